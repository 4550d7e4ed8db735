"""Annotations beside a video are compared with its length and its flow before anything is scored."""

import cv2
import numpy as np
import pytest

from everypoint.base.artifacts import atomic
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from everypoint.evaluate.files import load_ground_truth
from everypoint.pipeline.stages import frames as frames_stage
from everypoint.pipeline.stages import queries as stage
from tests.stages import call
from tests.unit.supervision.sources.test_track_reading import SIZE, T, exact, video


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("annotated")
    (folder / "clip").mkdir()
    for t, frame in enumerate(video()[0]):
        cv2.imwrite(str(folder / "clip" / f"{t}.png"), frame)
    call(
        frames_stage,
        entry=Entry("clip", "images", folder / "clip"),
        options={},
        output=str(folder / "frames/video.json"),
    )
    return folder


def shares(times=range(T), count=15):
    return ((exact(times)[:, 3::10][:, :count] + 0.5) / SIZE[::-1]).swapaxes(0, 1)


def run(folder, points):
    """The stored points and the notes."""
    np.savez(folder / "clip.annotations.npz", points=points, occluded=np.zeros(points.shape[:2], bool))
    entry = Entry("clip", "images", folder / "clip", annotations=folder / "clip.annotations.npz")
    frames, output = folder / "frames" / "video.json", folder / "queries" / "queries.npz"
    call(stage, entry=entry, options={}, evaluate={}, frames=str(frames), output=str(output))
    return atomic.load_npz(output.with_name("annotations.npz"))["points"], atomic.read_json(
        output.with_name("notes.json")
    )


@pytest.mark.parametrize(
    ("points", "message"),
    [
        (shares().swapaxes(0, 1), "frames first: it has 8 points in 15 frames, but the video has 8"),
        pytest.param(shares(count=T).swapaxes(0, 1), "frames first", marks=pytest.mark.slow),
        (shares(np.arange(2 * T) / 2), "16 frames and the whole video 8, so its rate seems to differ"),
        pytest.param(shares()[..., ::-1], "x and y seem to be swapped", marks=pytest.mark.slow),
    ],
)
def test_misread_annotations_are_refused(folder, points, message):
    with pytest.raises(InputError, match=message):
        run(folder, points)


@pytest.mark.parametrize(("frames", "notes"), [pytest.param(T, 0, marks=pytest.mark.slow), (T + 1, 1)])
def test_right_annotations_are_used_and_surplus_frames_are_noted(folder, frames, notes):
    points, noted = run(folder, shares(range(frames)))
    np.testing.assert_allclose(points, shares(), atol=1e-6)
    assert ["has 9 frames, but the whole video has 8" in note for note in noted] == [True] * notes


def test_frames_first_are_noticed_without_the_video(tmp_path):
    points = np.random.default_rng(0).random((1, 15, 2)) + np.arange(T)[:, None, None] / 100
    np.savez(tmp_path / "a.npz", points=points, occluded=np.zeros((T, 15), bool))
    with pytest.raises(InputError, match="frames first"):
        load_ground_truth(tmp_path / "a.npz")
