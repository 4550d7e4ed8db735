"""Long tracks are visible in both frames or lost, and the stage ``filter`` tells why as far as it knows."""

import dataclasses
import shutil

import numpy as np
import pytest

import everypoint
from everypoint.applications.inspection.choice import chosen_pairs
from everypoint.applications.inspection.fit_files import FitFiles
from everypoint.applications.inspection.supervision import Supervision
from everypoint.base.artifacts import atomic
from everypoint.config.presets import load_preset
from everypoint.pipeline.stages import filter as filter_stage
from tests.unit.applications.inspection import made
from tests.unit.applications.inspection.made import FRAMES, SCALE, folder_of
from tests.unit.supervision.long_tracks import made as world

TRACKS = world.exact_tracks(frames=FRAMES, count=1200)
SOURCE = np.float32([[10, 56], [75, 8], [20, 58]])  # in frame 0; the second meets other features, the third strays


@pytest.fixture(scope="module")
def video(tmp_path_factory):
    video = made.video_with_flows(tmp_path_factory.mktemp("results"))
    xy, visible, _ = world.truth(np.column_stack([np.zeros(3), SOURCE]), frames=FRAMES)
    given = {"xy": xy.swapaxes(0, 1), "visible": visible.T, "cycle_error": np.float32([[0, 0, 9]] * FRAMES)}
    atomic.save_npz(source := folder_of(video, "source_tracks") / "tracks.npz", **given, start=np.zeros(3, int))
    made.finish(source.parent)
    filter_stage.run(
        meta=video / "frames/video.json",
        options=load_preset("omnimotion-raft", {"omnimotion-raft": {"sparse": {"cotracker": {}}}}),
        output=folder_of(video, "filter") / "masks.npz",
        device="cpu",
        threads=1,
        flow=[folder_of(video, "flow") / "1of1"],
        source_tracks=[source],
        features=folder_of(video, "features") / "features.npy",
    )
    made.finish(folder_of(video, "filter"), flow="flow", features="features", source_tracks="source_tracks")
    made.finish(folder_of(video, "long_tracks"), masks="filter")
    made.save_still_model(video, "raft", TRACKS, long_tracks="long_tracks")
    return video


def test_a_pair_has_the_tracks_that_are_visible_in_both_frames(video):
    pair, both = everypoint.load_matches(video).pair(3, 1), TRACKS.visible[:, [3, 1]].all(axis=1)
    for found, t in ((pair.xy_i, 3), (pair.xy_j, 1)):
        np.testing.assert_allclose(made.in_working_pixels(found), TRACKS.xy[both, t], atol=1e-4)


def test_tracks_behind_the_square_have_failed_the_cycle_check(video):
    found = everypoint.load_matches(video).outcomes(0, 4)
    shown = TRACKS.visible[:, 0]
    own, end = found.outcome[: shown.sum()], TRACKS.xy[shown, 4]
    leaves = (end[:, 0] < 0) | (end[:, 0] > 95) | (end[:, 1] > 63)
    assert np.array_equal(own == "kept", TRACKS.visible[shown, 4])
    assert np.array_equal(own == "leaves", leaves)
    assert (own[~TRACKS.visible[shown, 4] & ~leaves] == "cycle").mean() > 0.8  # the others lie at the square's edge
    assert not found.notes


def test_the_tracks_of_a_source_have_the_reasons_of_their_own_checks(video):
    found = everypoint.load_matches(video).outcomes(0, 3)
    assert found.outcome[-2:].tolist() == ["appearance", "cycle"]
    assert made.in_working_pixels(found.xy[-2:]).tolist() == SOURCE[1:].tolist()
    assert found.pixels is None
    assert found.notes == ("The reason for a lost track is unknown: the filter has checked only gaps of 1, 2, 4.",)


def test_a_copied_model_still_has_its_tracks(video, tmp_path):
    for name in ("frames", "optimize"):
        shutil.copytree(video / name, tmp_path / "clip" / name)
    found = everypoint.load_matches(tmp_path / "clip").outcomes(0, 4)
    assert set(found.outcome) == {"kept", "lost", "leaves"}
    assert "the long tracks are neither in the results nor in their store" in found.notes[0]


def test_a_model_that_stands_still_misses_the_square_by_its_motion(video):
    supervision = Supervision(FitFiles.of(video, "raft"), made.META)
    errors = supervision.errors(0, 4, share=0.02)
    on_square = world.shown(made.in_working_pixels(errors.xy_i), 0, (world.BACKGROUND, world.SQUARE)) == 1
    assert np.array_equal(errors.moving, on_square)
    assert errors.moving_share < 0.2 < 0.5 == errors.moving.mean()  # the sample favours the subject
    np.testing.assert_allclose(errors.error, 4 * SCALE * np.where(on_square, 4, np.hypot(1, 0.5)), atol=0.01)


def test_the_pictures_show_the_error_on_the_square_and_count_the_tracks(video):
    view = Supervision(FitFiles.of(video, "raft"), made.META).view(0, 4, lambda _: np.zeros((2, 2, 3), np.uint8), 384)
    _, tracks, error, target = view.panels
    assert tracks.legend[0][1:] == ("visible in both frames", str(TRACKS.visible[:, [0, 4]].all(axis=1).sum()))
    assert "32.0 px for moving ones and 8.9 px for still ones" in view.notes[0]
    # Every error is in the last class, so red dots lie wherever a track starts or ends: none behind the square.
    for panel, empty in ((error, np.s_[90:160, 170:230]), (target, np.s_[90:160, 50:110])):
        is_red = panel.image[..., 0] > panel.image[..., 1] + 100.0
        assert is_red.mean() > 0.05
        assert not is_red[empty].any()


def test_the_report_chooses_the_pair_in_which_the_subject_is_missed_most(tmp_path):
    xy = np.repeat(TRACKS.xy[:, :1], 12, axis=1)
    xy[:100, 11] += 20  # some points jump in the last frame, and nothing else moves
    appearance = np.zeros((12, 1, 1, 0), np.int8)
    tracks = dataclasses.replace(TRACKS, xy=xy, visible=np.ones(xy.shape[:2], bool), appearance=appearance)
    made.save_still_model(tmp_path, "fast", tracks)
    chosen = chosen_pairs(Supervision(FitFiles.of(tmp_path, "fast"), dataclasses.replace(made.META, frames=12)))
    assert list(chosen) == [(5, 6), (2, 10), (3, 11)]
    assert "largest error" in chosen[3, 11]
