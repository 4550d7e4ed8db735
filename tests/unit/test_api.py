"""The Python interface gives what the workflow's stages give, and leaves nothing behind."""

import gc
import inspect
import shutil
import subprocess
import sys
import tempfile

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.applications.report.overlay import overlay_frames
from everypoint.base.artifacts.points import Corrections
from everypoint.base.artifacts.video import load_frames
from everypoint.config.presets import load_preset
from everypoint.config.sections import FramesOptions, OverlayOptions
from everypoint.data.scenes import presets
from everypoint.data.scenes.render import render
from everypoint.data.scenes.truth import ground_truth
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import EverypointError
from everypoint.pipeline.stages import frames as frames_stage
from everypoint.pipeline.stages import queries as queries_stage
from everypoint.pipeline.stages import tracks as tracks_stage
from tests.shared import cached
from tests.stages import call
from tests.unit.correspondences.flow.scenes import shifted_texture
from tests.unit.trackers.quick.short_steps import shorten_steps

SIZE, FRAMES = (48, 64), 6


@pytest.fixture(scope="module")
def images() -> np.ndarray:
    return np.stack(list(render(presets.preset("two_planes", SIZE, FRAMES), samples=1)))


@pytest.fixture(scope="module")
def video(images, tmp_path_factory):
    """The frames as a folder of images."""
    folder = tmp_path_factory.mktemp("videos") / "clip"
    folder.mkdir()
    for number, image in enumerate(images):
        cv2.imwrite(str(folder / f"{number:03d}.png"), image[..., ::-1])
    return folder


@pytest.mark.slow
def test_the_import_is_quick():
    heavy = "{'torch', 'cv2', 'numpy', 'pydantic', 'everypoint.api'}"
    code = f"import sys, everypoint; assert not {heavy} & set(sys.modules); assert callable(everypoint.track)"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0


def test_tracks_equal_those_of_the_workflow_byte_for_byte(video, tmp_path):
    """The stages frames, queries and tracks, called as their jobs call them, with the default preset."""
    entry = Entry("clip", "images", video)
    frames, queries, made = (str(tmp_path / name / "a.npz") for name in ("frames", "queries", "tracks"))
    call(frames_stage, entry=entry, options={"start": 1, "max_side": 48}, output=frames)
    call(queries_stage, entry=entry, options={"grid": 3}, evaluate={}, frames=frames, output=queries)
    call(
        tracks_stage,
        frames=frames,
        queries=str(tmp_path / "queries" / "queries.npz"),
        options=load_preset("quick"),
        preset="quick",
        seed=0,
        output=made,
        device="cpu",
        threads=1,
        entry=entry,
    )
    found = everypoint.track(video, grid=3, start=1, max_side=48)
    found.save(tmp_path / "mine.npz")
    assert (tmp_path / "mine.npz").read_bytes() == (tmp_path / "tracks" / "a.npz").read_bytes()
    np.testing.assert_array_equal(found.frames, load_frames(tmp_path / "frames"))


@pytest.mark.slow
def test_a_shrunk_video_is_tracked_at_its_own_size_in_all_its_parts(monkeypatch):
    shorten_steps(monkeypatch, 5, lag=2)
    scene = presets.preset("two_planes", (384, 384), 40)
    large, points = render(scene, range(8), samples=1), [(1, x, y) for x in (80, 190, 300) for y in (50, 90, 230)]
    true = ground_truth(scene, points)[0][:8]
    exact, resized = (everypoint.track(large, points, **size) for size in ({"max_side": 64}, {"resize": (64, 64)}))
    off = [np.median(np.linalg.norm(of.xy - true, axis=-1)[5:]) for of in (exact, resized)]
    assert off[0] < 0.06 < off[1] / 2
    assert off[0] / 4 < np.nanmedian(exact.error[5:]) < 4 * off[0]
    assert np.median(exact.confidence) > 0.95
    assert not exact.error[1].any()


@pytest.mark.slow
def test_an_open_clip_still_tracks_when_its_source_is_gone(video, tmp_path, caplog):
    clip = everypoint.open_clip(shutil.copytree(video, tmp_path / "clip"), max_side=32, max_frames=2)
    shutil.rmtree(tmp_path / "clip")
    assert clip.track([(0, 30, 20)]).xy.shape == (2, 1, 2)
    assert "only as exact as the shrunk frames" in caplog.text


@pytest.mark.slow
def test_an_array_gives_the_tracks_of_its_video(video, images):
    points = [(0, 30, 20), (4, 12.5, 30)]
    one, two = (everypoint.track(source, points, preset="chain") for source in (video, images))
    np.testing.assert_array_equal(one.xy, two.xy)
    np.testing.assert_array_equal(one.visible, two.visible)
    assert one.query_ids.tolist() == ["0", "1"]
    assert everypoint.track(images, grid=2, preset="chain", fps=10, stride=2, max_frames=3).fps == 5


@pytest.mark.slow
def test_a_clip_held_open_gives_equal_tracks_in_every_call(images):
    clip = everypoint.open_clip(images, "chain")
    first, _, again = clip.track(grid=3), clip.track([(2, 5, 5)]), clip.track(grid=3)
    np.testing.assert_array_equal(first.xy, again.xy)


@pytest.mark.slow
def test_a_mask_keeps_the_points_inside_it(images, tmp_path):
    mask = np.zeros((24, 32), np.uint8)
    mask[:, 16:] = 1
    cv2.imwrite(str(tmp_path / "mask.png"), np.stack([255 * mask] * 3, axis=-1))
    clip = everypoint.open_clip(images, "chain")
    for given in (mask, tmp_path / "mask.png"):
        found = clip.track(grid=4, mask=given, query_frame=2)
        assert set(found.queries[:, 0]) == {2}
        assert sorted(set(found.queries[:, 1])) == [40, 56]


opened: list[tuple[str, str]] = []  # files with their mode, and new folders, since the last test cleared it


def _listen(event: str, arguments: tuple) -> None:
    if event in ("open", "os.mkdir"):
        opened.append((str(arguments[0]), str(arguments[1]) if event == "open" else "new folder"))


sys.addaudithook(_listen)


@pytest.mark.slow
def test_no_file_is_written_unless_asked(video, images):
    everypoint.track(images[::-1], grid=3)  # the first call of a process may cache bytecode and machine code
    opened.clear()
    everypoint.track(video, grid=3)
    everypoint.track(images, grid=3)
    assert (str(video / "000.png"), "r") in opened
    assert [item for item in opened if item[1] not in ("r", "rb")] == []


@pytest.mark.parametrize(
    ("arguments", "options", "sentence"),
    [
        ([[(0, 65, 20)]], {}, r"point \(0, 65, 20\) is not in the video: .* 6 frames of 64x48 pixels"),
        ([[(0, 1, 1), (6, 1, 1)]], {}, r"point \(6, 1, 1\) is not in the video"),
        ([[(0.5, 1, 1)]], {}, "is not in the video"),
        ([[(0, np.nan, 1)]], {}, "is not in the video"),
        ([[(1, 1)]], {}, r"points have the shape \[1, 2\]: each must be \(t, x, y\)"),
        (["points.csv"], {}, "points.csv cannot be opened"),
        ([[(0, 1, 1), (1, 1)]], {}, "points are not rows of numbers"),
        ([[(0, 1, 1)], ["a", "b"]], {}, "2 ids do not name 1 points"),
        ([[(0, 1, 1), (0, 2, 2)], ["a", "a"]], {}, "2 ids do not name 2 points: each point needs its own"),
        ([[(0, 1, 1)]], {"grid": 4}, "points cannot be combined with a grid"),
        ([], {"grid": 0}, "track: grid is 0"),
        ([], {"grid": 4, "mask": np.zeros((4, 4))}, "no grid point of frames lies in its mask"),
        ([], {"preset": "quik"}, "did you mean 'quick'"),
        ([], {"max_sid": 4}, "unknown key 'max_sid', did you mean 'max_side'"),
        ([], {"on_cut": "split"}, "open each shot by itself"),
        ([], {"device": "gpu"}, "there is no device 'gpu'"),
        ([], {"max_frames": 1}, "needs at least 2 frames|leave one frame"),
    ],
)
def test_mistakes_are_one_sentence(images, arguments, options, sentence):
    with pytest.raises(EverypointError, match=sentence):
        everypoint.track(images, *arguments, **({"preset": "chain"} | options))


@pytest.mark.parametrize(
    ("column", "place", "visible", "sentence"),
    [
        (0, (6, 1, 1), True, r"point \(6, 1, 1\) is not in the video"),
        (0, (-1, np.nan, np.nan), False, r"point \(-1, 0, 0\) is not in the video"),
        (0, (2, 999, 1), True, "is not in the video"),
        (1, (2, 1, 1), True, "names point 1: the 1 points are counted from 0"),
    ],
)
def test_corrections_lie_in_the_video(images, column, place, visible, sentence):
    corrections = Corrections(np.array([column]), np.array([place], np.float32), np.array([visible]))
    with pytest.raises(EverypointError, match=sentence):
        everypoint.open_clip(images, "chain").track([(0, 1, 1)], corrections=corrections)


def test_videos_that_cannot_be_read(images, video, tmp_path):
    with pytest.raises(EverypointError, match="there is no video"):
        everypoint.track(tmp_path / "none.mp4")
    with pytest.raises(EverypointError, match=r"int64 \[48, 64, 3\]; pass uint8"):
        everypoint.track(images.astype(np.int64))
    for name in ("a", "b"):
        shutil.copytree(video, tmp_path / name)
    with pytest.raises(EverypointError, match=" 2 videos; name one, such as"):
        everypoint.track(tmp_path)


@pytest.mark.slow
def test_the_suffix_decides_what_is_drawn(images, tmp_path):
    tracks = everypoint.track(images, grid=2, preset="chain")
    tracks.draw(tmp_path / "trails.PNG", trail=4)
    *_, last = overlay_frames(images, tracks, OverlayOptions(trail=4))
    assert np.array_equal(cv2.imread(tmp_path / "trails.PNG", cv2.IMREAD_COLOR_RGB), last)
    with pytest.raises(EverypointError, match="that format is not written"):
        tracks.draw(tmp_path / "trails.gif")


@pytest.mark.slow
def test_tracks_of_a_file_have_no_frames_to_draw_on(images, tmp_path):
    everypoint.track(images, grid=2, preset="chain").save(tmp_path / "tracks.npz")
    with pytest.raises(EverypointError, match="without frames"):
        everypoint.load_tracks(tmp_path / "tracks.npz").draw(tmp_path / "overlay.mp4")


def test_help_shows_every_argument_with_its_default():
    shown = {name: of.default for name, of in inspect.signature(everypoint.track).parameters.items()}
    assert shown.items() >= (FramesOptions().model_dump() | {"preset": "quick", "device": "auto"}).items()


def test_tracks_print_as_one_line():
    seen = np.array([[True, True], [True, False]])
    tracks = everypoint.Tracks(np.zeros((2, 2, 2)), seen, seen * 1.0, np.zeros((2, 3)), ["a", "b"], (48, 64), 25.0)
    assert str(tracks) == "Tracks(points=2, frames=2, size=64x48, fps=25, visible=75%)"


@pytest.mark.slow
@pytest.mark.parametrize(("name", "options"), [("chain", {}), ("quick", {"features": None})])
def test_a_tracker_computes_the_stored_flows_that_it_reads(name, options, tmp_path, monkeypatch):
    flow = {"kind": "raft", "weights": str(cached("raft-things")), "iterations": 4, "gaps": [1]}
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    frames = shifted_texture(3, (128, 128), (2, 1))
    found = everypoint.track(frames, [(0, 60, 60)], preset=name, options=options | {"flow": flow})
    np.testing.assert_allclose(found.xy[:, 0], [(60, 60), (62, 61), (64, 62)], atol=0.5)
    gc.collect()
    assert not list(tmp_path.glob("everypoint-*"))
