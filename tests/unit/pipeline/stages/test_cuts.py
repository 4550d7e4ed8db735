"""No point is visible across a cut, unless it has a label there."""

import dataclasses

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts.points import NO_CORRECTIONS, save_queries
from everypoint.base.artifacts.stored_tracks import load_tracks
from everypoint.base.artifacts.video import load_meta
from everypoint.base.track_arrays import TracksWithError
from everypoint.config.presets import load_preset
from everypoint.data.points.queries_csv import Place
from everypoint.data.video.sources.discover import discover
from everypoint.interfaces.viewer.tracking.board import Board, key_of
from everypoint.motion.files import save_model
from everypoint.pipeline.stages import frames, tracks
from everypoint.trackers.preview import Rank
from tests.stages import call
from tests.unit.supervision.long_tracks import made
from tests.unit.trackers.live.scenes import texture

CUT = 5
# The second shot shows the same view in other colours, so a tracker alone would follow the points into it.
FRAMES = np.array(made.images([made.BACKGROUND], 10))
FRAMES[CUT:] = FRAMES[CUT:] // 2 + np.uint8([0, 0, 120])


def with_cut(preset):
    footage = everypoint.open_clip(FRAMES, preset).footage
    footage = dataclasses.replace(footage, meta=dataclasses.replace(footage.meta, cuts=[CUT]))
    return everypoint.Clip.of(footage, preset)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("preset", ["draft", "motion-model"])
def test_the_stage_ends_tracks_at_a_cut(preset, tmp_path):
    (folder := tmp_path / "videos" / "clip").mkdir(parents=True)
    for t, image in enumerate(made.images([made.BACKGROUND], 10)):
        cv2.imwrite(str(folder / f"{t}.png"), image if t < 5 else image[::-1] // 2 + np.uint8([0, 0, 120]))
    stored, output = str(tmp_path / "frames" / "frames.npy"), tmp_path / "tracks.npz"
    call(frames, entry=discover(folder.parent)[0], options={}, output=stored)
    ids = np.array(["a", "b"])
    save_queries(tmp_path / "queries.npz", np.float32([[0, 48, 32], [9, 48, 32]]), ids, ids, NO_CORRECTIONS)
    options = load_preset(preset)
    files = {"queries": str(tmp_path / "queries.npz"), "output": str(output)}
    if preset == "motion-model":
        model = made.trained(preset, 1)
        model.video, files["model"] = load_meta(tmp_path / "frames"), str(tmp_path / "model.pt")
        save_model(files["model"], model)
    call(tracks, frames=stored, options=options, preset=preset, seed=0, device="cpu", threads=1, **files)
    assert not load_tracks(output).visible[np.repeat([[False, True], [True, False]], 5, 0)].any()


@pytest.mark.slow_repeats
@pytest.mark.parametrize("preset", ["draft", "live", "quick"])
def test_a_point_is_visible_only_in_the_shots_with_its_labels(preset):
    rows = {"t": [0, 9, 0, 8, 0, 8], "x": [48] * 6, "y": [32] * 6, "visible": [1, 1, 1, 1, 1, 0]}
    rows["id"] = ["first", "second", "both", "both", "occluded", "occluded"]
    clip = with_cut(preset)
    for found in (clip.track(rows), *clip.follow(rows)):
        assert found.visible.T.reshape(4, 2, CUT).any(-1).tolist() == [[1, 0], [0, 1], [1, 1], [1, 0]]
        assert not found.confidence[CUT:, 0].any()
        assert np.isnan(found.error[CUT:, 0]).all()


@pytest.mark.slow_repeats
@pytest.mark.parametrize("preset", ["draft", "live", "quick"])
def test_a_track_is_occluded_in_a_flash_and_then_goes_on(preset):
    wall = texture((96, 140), 0)
    video = np.stack([wall[:, t : t + 128] for t in range(10)])
    video[4:6] = 255
    clip = everypoint.open_clip(video, preset)
    assert (clip.meta.cuts, clip.meta.interruptions) == ([], [[4, 6]])
    points = [(0, 60, 40), (9, 51, 40), (4, 60, 40)]
    for found in (clip.track(points), list(clip.follow(points))[-1]):
        assert found.visible.T.tolist() == [[t not in (4, 5) for t in range(10)]] * 2 + [[t == 4 for t in range(10)]]
        np.testing.assert_allclose(found.xy[[0, 9], :2, 0], [[60, 60], [51, 51]], atol=1)
    assert clip.track(grid=3, query_frame=3, horizon=4).visible.any(1).tolist() == [True, False, False, True]
    if preset == "quick":
        assert np.flatnonzero(~clip.dense(0).visible.any((1, 2))).tolist() == [4, 5]


def test_a_horizon_ends_at_a_cut_and_a_grid_refills_after_it():
    clip = with_cut("draft")
    ahead = clip.track(grid=3, query_frame=3, horizon=4)
    assert ahead.visible.any(1).tolist() == [True, True, False, False]
    found = clip.track(grid=3, refill=True)
    assert found.visible.any(1).all()
    assert not (found.visible[:CUT].any(0) & found.visible[CUT:].any(0)).any()


@pytest.mark.slow
def test_dense_tracks_end_at_a_cut():
    assert with_cut("quick").dense(7).visible.any((1, 2)).tolist() == [False] * CUT + [True] * CUT


def test_the_viewer_applies_cuts_to_the_tracks_that_it_has_and_to_later_ones():
    board, keys = Board(10), [key_of([Place(t, 5, 5)]) for t in (0, 9)]
    visible = TracksWithError(np.ones((10, 1, 2)), np.ones((10, 1), bool), np.ones((10, 1)), np.ones((10, 1)))
    board.write(keys[:1], 0, visible, Rank.FINAL)
    board.set_cuts([CUT])
    board.write(keys[1:], 0, visible, Rank.DRAFT)
    assert board.rows(keys).visible.tolist() == [[True, False]] * CUT + [[False, True]] * CUT


@pytest.mark.slow
def test_a_stream_shows_no_point_in_another_shot_even_on_a_copy_of_its_surroundings():
    first, second = texture((192, 256), 0), texture((192, 256), 1) // np.uint8([1, 2, 3])
    second[60:100, 80:120] = first[60:100, 80:120]
    stream = everypoint.Stream(threads=1)
    stream.step(first)
    stream.add([(100, 80)])
    shown = [stream.step(frame).visible.tolist() for frame in (first, second, second)]
    stream.add([(30, 30), (100, 80)], frame=1)
    stream.add([(200, 150)])
    shown += [stream.step(frame).visible.tolist() for frame in (second, first, first)]
    assert shown[:4] == [[True], [False], [False], [False, False, False, True]]
    assert shown[-1] == [True, True, True, False]
