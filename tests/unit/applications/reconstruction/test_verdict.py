"""Verdicts, paths and focal lengths from tracks with known cameras."""

from dataclasses import replace

import numpy as np
import pytest

from everypoint.applications.reconstruction import starts
from everypoint.applications.reconstruction.bundle import Freedom
from everypoint.applications.reconstruction.calibration import disagreement
from everypoint.applications.reconstruction.corners import CornerTracks
from everypoint.applications.reconstruction.incremental import Poses, grown, refined
from everypoint.applications.reconstruction.verdict import solve_shot, still_camera
from tests.unit.applications.reconstruction.room import path, path_error, random_tracks

FRAMES = 14


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in (1, 2))])
def test_a_moving_camera_is_found_among_things_that_move(seed):
    poses = path(FRAMES)
    verdict, bundle, focal_known, *_ = solve_shot(random_tracks(poses, movers=40, seed=seed), 600.0, calibrated=False)
    assert (verdict, focal_known) == ("moves", True)
    assert bundle.focals[0] == pytest.approx(400, rel=0.02)
    assert path_error(bundle.positions, poses[:, :3, 3]) < 0.02
    assert np.mean(bundle.trust < 0.1) == pytest.approx(1 / 3, abs=0.08)  # a few move as a point at rest could


@pytest.mark.slow
@pytest.mark.parametrize("noise", [0.02, 0.3])
def test_a_still_camera_has_no_focal_length(noise):
    tracks = random_tracks(path(FRAMES, turns=0, moves=0), movers=40, noise=noise)
    solution = solve_shot(tracks, 600.0, calibrated=False)
    assert (solution.verdict, solution.focal_known) == ("still", False)


@pytest.mark.slow
def test_a_turning_camera_gets_its_rotations_and_no_path():
    poses = path(FRAMES, moves=0)
    verdict, bundle, *_ = solve_shot(random_tracks(poses, movers=20), 600.0, calibrated=False)
    assert verdict == "turns"
    assert not bundle.positions.any()
    np.testing.assert_allclose(bundle.rotations.mT, poses[:, :3, :3], atol=0.003)


@pytest.mark.slow
def test_a_rigid_thing_that_passes_a_still_camera_does_not_move_the_camera():
    still = path(FRAMES, turns=0, moves=0)
    background, car = random_tracks(still), random_tracks(path(FRAMES, turns=0), points=50, seed=1)
    parts = [background.ids, car.ids + 1000], [background.times, car.times], [background.xy, car.xy]
    assert (
        solve_shot(CornerTracks.from_observations(*map(np.concatenate, parts), FRAMES), 600.0, calibrated=False).verdict
        == "still"
    )


@pytest.mark.slow
def test_a_zoom_is_no_path():
    tracks = random_tracks(path(FRAMES, turns=0.2, moves=0), focals=np.linspace(400, 480, FRAMES))
    solution = solve_shot(tracks, 600.0, calibrated=False)
    assert (solution.verdict, solution.bundle) == ("unsolved", None)
    assert "zooms" in solution.reason


@pytest.mark.slow
def test_a_frame_full_of_motion_is_not_solved():
    solution = solve_shot(random_tracks(path(FRAMES), movers=120, noise=1.5), 600.0, calibrated=False)
    assert (solution.verdict, solution.bundle) == ("unsolved", None)


@pytest.mark.slow
def test_a_camera_that_never_turns_does_not_show_its_focal_length():
    tracks = random_tracks(path(FRAMES, turns=0))
    unknown, given = (solve_shot(tracks, 600.0, calibrated=calibrated) for calibrated in (False, True))
    assert [(of.verdict, of.focal_known) for of in (unknown, given)] == [("moves", False), ("moves", True)]
    assert given.bundle.focals[0] == 600


@pytest.mark.slow
def test_the_principal_point_is_refined():
    tracks = random_tracks(path(30), points=300)
    bundle = solve_shot(replace(tracks, xy=np.add(tracks.xy, (9, -6))), 600.0, calibrated=False).bundle
    assert all(0.5 < share < 1.1 for share in bundle.centre / (9, -6))  # its prior holds it back


@pytest.mark.slow
def test_a_fisheye_does_not_lengthen_the_focal_length():
    tracks = random_tracks(path(FRAMES), spread=1.3, noise=0.05)
    tangents = np.linalg.norm(tracks.xy, axis=1, keepdims=True) / 400
    solution = solve_shot(replace(tracks, xy=tracks.xy * np.arctan(tangents) / tangents), 600.0, calibrated=False)
    assert solution.focal_known
    assert solution.bundle.focals[0] == pytest.approx(400, rel=0.015)  # k1 and k2 alone give 412


@pytest.mark.slow
def test_a_sideways_move_along_a_shallow_scene_is_no_pan(monkeypatch):
    monkeypatch.setattr("everypoint.applications.reconstruction.verdict.MAX_PARALLAX_PX", np.inf)  # as in a slower shot
    poses = path(FRAMES, turns=0.5, moves=0.5)
    tracks = random_tracks(poses, depths=(3.9, 4.1), spread=0.3, noise=0.3)
    solution = solve_shot(tracks, 400.0, calibrated=True)
    assert solution.verdict == "moves"
    np.testing.assert_allclose(solution.bundle.rotations.mT, poses[:, :3, :3], atol=0.035)  # a pan is 0.09 off


def test_parts_and_reversals_keep_every_observation():
    tracks = random_tracks(path(FRAMES))
    part, rows = tracks.part(4, 9), tracks.of_part(4, 9)
    np.testing.assert_array_equal(part.at(np.arange(len(part)), 4), tracks.at(rows, 8))
    assert {*map(tuple, np.column_stack([FRAMES - 1 - tracks.times, tracks.xy]))} == {
        *map(tuple, np.column_stack([tracks.backwards().times, tracks.backwards().xy]))
    }


def adjusted(tracks, poses):
    inverse = np.linalg.inv(poses)
    return refined(grown(tracks, Freedom.MOVE, 400.0, known=Poses(inverse[:, :3, :3], inverse[:, :3, 3] / 4)))


@pytest.mark.slow
def test_starts_that_agree_on_a_mirror_image_are_overruled(monkeypatch):
    poses = path(FRAMES)
    poses[:, 2, 3] = 0
    inside_out = starts.mirrored(adjusted(tracks := random_tracks(poses), poses), ())
    assert np.vdot(inside_out.positions, poses[:, :3, 3]) < 0
    monkeypatch.setattr("everypoint.applications.reconstruction.verdict.moving_cameras", lambda *_: [inside_out] * 2)
    found = solve_shot(tracks, 400.0, calibrated=False).bundle
    np.testing.assert_allclose(found.rotations.mT, poses[:, :3, :3], atol=0.01)


@pytest.mark.slow
def test_a_moving_camera_that_zooms_is_unsolved():
    solution = solve_shot(random_tracks(path(FRAMES), focals=np.linspace(400, 480, FRAMES)), 600.0, calibrated=False)
    assert (solution.verdict, solution.reason) == ("unsolved", "the camera zooms while it moves")


@pytest.mark.slow
def test_halves_of_the_frame_that_disagree_are_named():
    tracks = random_tracks(poses := path(FRAMES), points=300, noise=0.4)
    assert not disagreement(adjusted(tracks, poses))
    lower = tracks.xy[tracks.offsets[:-1] + tracks.lengths // 2, 1] > 0
    stretched = replace(tracks, xy=tracks.xy * np.where(lower, 1.15, 1)[tracks.ids, None])
    assert "disagree about it" in disagreement(adjusted(stretched, poses))


def test_a_camera_that_rests_for_most_of_a_busy_shot_is_not_still():
    resting, walking = random_tracks(path(30, turns=0, moves=0), noise=0.02), random_tracks(path(8), noise=0.02)
    parts = [resting.ids, walking.ids + 1000], [resting.times, walking.times + 29], [resting.xy, walking.xy]
    assert still_camera(resting, 600.0)
    assert not still_camera(CornerTracks.from_observations(*map(np.concatenate, parts), 37), 600.0)
