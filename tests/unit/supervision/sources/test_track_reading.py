"""Tracks from a file are compared with the video: they are placed right, or refused with the cause."""

import functools

import cv2
import numpy as np
import pytest

from everypoint.base.artifacts.external.tracks import tracks_in
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.matches import TrackFiles
from everypoint.correspondences.flow.agreement import FlowReference
from everypoint.errors import InputError
from everypoint.supervision.sources.base import SparseVideo
from everypoint.supervision.sources.track_reading import fit_to_video

T, SIZE = 8, (96, 160)
GRID = np.mgrid[50:156:8, 4:92:8].reshape(2, -1).T


def shift(times):
    """Pixels by which the texture has moved to the left. It accelerates, so that each frame has a motion of its own."""
    return 2 * times + times * (times + 1) / 2


def exact(times=range(T)):
    """Index points [T, N, 2]."""
    return np.float32([GRID - (shift(t), 0) for t in times])


@functools.cache
def video(count=T):
    texture = cv2.GaussianBlur(np.random.default_rng(0).random((96, 220, 3)), (0, 0), 1.5)
    texture = cv2.normalize(texture, None, 0, 255, cv2.NORM_MINMAX).astype(np.uint8)
    frames = np.stack([texture[:, int(shift(t)) :][:, :160] for t in range(count)])
    return frames, VideoMeta("clip", "clip", "", 25.0, count, *SIZE, *SIZE), FlowReference(frames)


def fitted(tracks, count=T, arrays=None, **options):
    _, meta, flow = video(count)
    arrays = {"tracks": tracks, "visibility": np.ones(tracks.shape[:-1], bool)} | (arrays or {})
    return fit_to_video(tracks_in(arrays, "a.npz"), meta, TrackFiles(**options), flow)


def resized(xy, size):
    return (xy + 0.5) / SIZE[::-1] * size[::-1] - 0.5 * (size != (1, 1))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("tracks", "message", "cure"),
    [
        (resized(exact(), (256, 256)), "height 256 and width 256; set sparse.tracks.size", {"size": (256, 256)}),
        (resized(exact(), (48, 80)), "height 48 and width 80; set sparse.tracks.size", {"size": (48, 80)}),
        (resized(exact(), (1, 1)), r"normalised; set sparse.tracks.size to \[1, 1\]", {"size": (1, 1)}),
        (exact()[..., ::-1], "x and y seem to be swapped; set sparse.tracks.columns to yx", {"columns": "yx"}),
        (exact()[:-1], "does not fit the video: its tracks are 7 x 154; 8 frames", None),
        (exact()[:4], "read as 154 frames of 4 points for 8 frames in use", None),
        (exact(np.arange(2 * T) / 2), "16 frames where the video has 8, so their rate seems to differ", None),
        (exact(range(-4, T)), "start 4 frames before the video", None),
        (exact()[::-1], "run backwards", None),
        (exact([0] * T), "steps agree with the optical flow.*check: false", None),
    ],
)
def test_a_mistake_is_named_and_its_option_cures_it(tracks, message, cure):
    with pytest.raises(InputError, match=message):
        fitted(tracks)
    if cure:
        np.testing.assert_allclose(fitted(tracks, **cure).xy, exact(), atol=1e-3)


@pytest.mark.parametrize("by_point", [False, True])
def test_the_flow_finds_the_frames_of_a_longer_source(by_point):
    found = fitted(exact().swapaxes(0, 1) if by_point else exact(), count=6)
    np.testing.assert_allclose(found.xy, exact(range(6)), atol=1e-3)


@pytest.mark.slow
def test_the_file_may_state_its_size():
    found = fitted(resized(exact(), (48, 80)), arrays={"frame_size": np.array([48, 80])})
    np.testing.assert_allclose(found.xy, exact(), atol=1e-3)


@pytest.mark.slow
def test_the_source_compares_with_its_frames_unless_told_not_to(tmp_path):
    np.savez(tmp_path / "still.npz", tracks=exact([0] * T))
    given = SparseVideo(*video()[:2], place=tmp_path / "still.npz")
    with pytest.raises(InputError, match="do not fit the video"):
        next(TrackFiles().open(10).tracks(given, 0))
    assert next(TrackFiles(check=False).open(10).tracks(given, 0))[1].all()


@pytest.mark.slow
def test_random_layouts_are_placed_right_or_refused_with_their_cause():
    outcomes = []
    for seed in range(40):
        random = np.random.default_rng(seed)
        size = [SIZE, SIZE, (48, 80), (256, 256), (480, 854), (1, 1)][random.integers(6)]
        swapped, by_point, batch, stated = random.random(4) < (0.3, 0.5, 0.5, 0.5)
        rows = random.permutation(len(GRID))[: random.choice([40, len(GRID)])]
        tracks = resized(exact()[:, rows], size)[..., :: -1 if swapped else 1]
        tracks = tracks.swapaxes(0, 1) if by_point else tracks
        try:
            found = fitted(tracks[None] if batch else tracks, size=size if stated else None)
        except InputError as error:
            causes = ["sparse.tracks.size"] * (size != SIZE and not stated) + ["columns"] * int(swapped)
            assert any(cause in str(error) for cause in causes), (seed, str(error))  # noqa: PT017
            outcomes.append("refused")
        else:
            np.testing.assert_allclose(found.xy, exact()[:, rows], atol=1e-3, err_msg=str(seed))
            outcomes.append("placed")
    assert 10 < outcomes.count("placed") < 30
