"""Cameras and depth of rendered frames, through the Python interface."""

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.applications.reconstruction import parallax
from everypoint.applications.reconstruction.at_rest import with_geometry
from everypoint.applications.reconstruction.camera import Camera
from everypoint.applications.reconstruction.key_frames import solve_on_key_frames
from everypoint.applications.reconstruction.verdict import Solution
from everypoint.config.applications.measure import Lens
from everypoint.config.depth import ParallaxDepth, ZoeDepth
from everypoint.errors import ArtifactError, ConfigError, InputError
from everypoint.supervision.depth.prior import compute_depth, load_depth
from tests.unit.applications.reconstruction.conftest import CARD, FRAMES
from tests.unit.applications.reconstruction.room import (
    CAMERA,
    FOCAL,
    depth_error,
    path,
    path_error,
    projected,
    render,
    traced,
)


def test_the_cameras_and_the_depth_have_one_scale(walk):
    poses, video, geometry = walk
    [shot] = geometry.shots
    assert (shot.verdict, shot.unit) == ("moves", "relative")
    assert shot.camera.focal[0] == pytest.approx(FOCAL, rel=0.05)
    assert path_error(geometry.camera_to_world[:, :3, 3], poses[:, :3, 3]) < 0.04
    scale = np.linalg.norm(poses[-1, :3, 3]) / np.linalg.norm(geometry.camera_to_world[-1, :3, 3])
    assert np.isfinite(geometry.depth[~video.card]).mean() > 0.8
    assert np.nanmedian(np.abs(scale * geometry.depth / video.depth - 1)) < 0.05


def test_what_moves_is_masked_and_has_no_depth(walk):
    _, video, geometry = walk
    assert geometry.moving[video.card].mean() > 0.8
    assert geometry.moving[~video.card].mean() < 0.08
    assert np.isnan(geometry.depth[geometry.moving]).all()


def test_saved_geometry_comes_back_and_damage_is_named(walk, tmp_path):
    (geometry := walk[2]).save(tmp_path)
    loaded = everypoint.load_geometry(tmp_path)
    assert loaded.shots == geometry.shots
    for name in ("camera_to_world", "intrinsics", "depth", "moving", "points", "colours", "at_rest"):
        np.testing.assert_array_equal(getattr(loaded, name), getattr(geometry, name))
    np.save(tmp_path / "moving.npy", geometry.moving[:3])
    with pytest.raises(ArtifactError, match="do not fit"):
        everypoint.load_geometry(tmp_path)
    with pytest.raises(ArtifactError, match="--geometry"):
        everypoint.load_geometry(tmp_path / "elsewhere")


@pytest.mark.slow
def test_a_still_camera_gives_no_depth_and_no_focal_length():
    video = render(path(6, turns=0, moves=0), card=CARD)
    geometry = everypoint.reconstruct(video.frames, on_cut="ignore")
    assert [shot.verdict for shot in geometry.shots] == ["still"]
    assert np.isnan(geometry.depth).all()
    assert np.isnan(geometry.intrinsics).all()
    assert (geometry.camera_to_world == np.eye(4)).all()
    assert geometry.moving[video.card].mean() > 0.8


@pytest.mark.parametrize("frames", [2, 5])
def test_blank_or_very_short_videos_are_unsolved(frames):
    geometry = everypoint.reconstruct(np.zeros((frames, 32, 40, 3), np.uint8), on_cut="ignore")
    assert [(shot.start, shot.stop, shot.verdict) for shot in geometry.shots] == [(0, frames, "unsolved")]
    assert np.isnan(geometry.camera_to_world).all()


@pytest.mark.slow
def test_a_covered_lens_separates_two_shots():
    frames = render(path(11, turns=0, moves=0)).frames
    frames[4:7] = 0
    shots = everypoint.reconstruct(frames, on_cut="ignore").shots
    assert [shot[:3] for shot in shots] == [(0, 4, "still"), (4, 7, "unsolved"), (7, 11, "still")]


def test_too_long_a_video_and_a_prior_that_measures_nothing_are_refused(monkeypatch):
    monkeypatch.setattr("everypoint.applications.reconstruction.reconstruct.MAX_FRAMES", 3)
    with pytest.raises(InputError, match="--max-frames"):
        everypoint.reconstruct(np.zeros((4, 32, 32, 3), np.uint8))
    with pytest.raises(ConfigError, match="network or files"):
        everypoint.reconstruct(np.zeros((2, 32, 32, 3), np.uint8), depth={"kind": "constant"})


@pytest.mark.slow
def test_a_known_lens_is_undone():
    lens = {"focal": [FOCAL, 1.1 * FOCAL], "centre": [66, 45], "distortion": [-0.2, 0.03, 0, 0]}
    video = render(poses := path(FRAMES), Camera(tuple(lens["focal"]), (66.5, 45.5), Lens(**lens)))
    geometry = everypoint.reconstruct(video.frames, lens=lens, on_cut="ignore")
    assert path_error(geometry.camera_to_world[:, :3, 3], poses[:, :3, 3]) < 0.02
    assert depth_error(geometry.depth, video.depth) < 0.03
    np.testing.assert_allclose(geometry.intrinsics[0], [[FOCAL, 0, 66.5], [0, 1.1 * FOCAL, 45.5], [0, 0, 1]])


@pytest.mark.slow
def test_measured_depth_stays_and_gives_the_cameras_its_metres(walk, tmp_path):
    poses, video, _ = walk
    np.save(tmp_path / "depth.npy", video.depth.astype(np.float32))
    geometry = everypoint.reconstruct(video.frames, depth={"kind": "file", "folder": str(tmp_path / "depth.npy")})
    assert geometry.shots[0].unit == "metre"
    np.testing.assert_allclose(geometry.depth, video.depth, rtol=2e-3)  # float16
    assert np.abs(geometry.camera_to_world[:, :3, 3] - poses[:, :3, 3]).max() < 0.05


class TiltedDepth:
    """A network whose depth is wrong by up to 30 % across the frame, and by another factor in each frame."""

    def __init__(self, video):
        self.video, self.seen = video, []

    def maps(self, frames, meta, place):
        for frame in frames:
            self.seen.append(t := next(t for t, own in enumerate(self.video.frames) if (own == frame).all()))
            yield self.video.depth[t] * np.linspace(0.7, 1.3, frame.shape[1]) * (1 + 0.05 * t)

    def finish(self, depth):
        pass

    def describe(self):
        return {"unit": "relative"}


@pytest.mark.slow
def test_a_network_sees_key_frames_is_corrected_by_parallax_and_covers_what_moves(walk, monkeypatch):
    network = TiltedDepth(video := walk[1])
    monkeypatch.setattr(ZoeDepth, "open", lambda *_: network)
    geometry = everypoint.reconstruct(video.frames, depth={"kind": "zoedepth"}, depth_every=7, device="cpu")
    assert network.seen == [0, 6, 13]
    assert np.isfinite(geometry.depth).all()
    assert depth_error(geometry.depth, video.depth) < 0.03
    ratios = geometry.depth / video.depth
    assert np.median(ratios[video.card]) == pytest.approx(np.median(ratios), rel=0.15)


@pytest.mark.slow
def test_a_metric_network_gives_metres_to_a_camera_that_moves_forward(monkeypatch):
    poses = path(FRAMES)
    poses[:, 2, 3] = np.linspace(0, 1.2, FRAMES)
    video = render(poses)
    monkeypatch.setattr(TiltedDepth, "maps", lambda *_: video.depth[[0, 4, 9, 13]])
    monkeypatch.setattr(TiltedDepth, "describe", lambda _: {"unit": "metre"})
    monkeypatch.setattr(ZoeDepth, "open", lambda *_: TiltedDepth(video))
    geometry = everypoint.reconstruct(video.frames, depth={"kind": "zoedepth"}, depth_every=5, device="cpu")
    assert geometry.shots[0].unit == "metre"
    assert geometry.camera_to_world[-1, 2, 3] == pytest.approx(1.2, rel=0.06)


@pytest.mark.slow
def test_shots_share_no_track_and_keep_a_given_focal_length(monkeypatch):
    def weak_in_the_middle(tracks, *arguments, **options):
        weak = Solution("unsolved", reason="weak", weak_frames=(4,))
        return weak if tracks.frames == 9 else solve_on_key_frames(tracks, *arguments, **options)

    monkeypatch.setattr("everypoint.applications.reconstruction.cameras.solve_on_key_frames", weak_in_the_middle)
    geometry = everypoint.reconstruct(render(path(9, turns=0, moves=0)).frames, focal=FOCAL)
    assert [shot[:3] for shot in geometry.shots] == [(0, 4, "still"), (4, 5, "unsolved"), (5, 9, "still")]
    assert not len(geometry.tracks.seen_in_both(3, 5))
    assert (geometry.intrinsics[:, 0, 0] == FOCAL).all()


def test_a_wide_lens_does_not_fold_points_back_into_the_picture():
    camera = Camera((500, 500), (320.5, 180.5), Lens(focal=(500, 500), centre=(320, 180), distortion=(-0.2, 0, 0, 0)))
    np.testing.assert_allclose(camera.pixels(np.array([[0.5, 0, 1], [2.2, 0, 1]])), [[558, 180.5], [np.nan, np.nan]])


def test_a_network_gives_a_still_camera_one_scale(monkeypatch):
    video = render(path(7, turns=0, moves=0), card=CARD)
    monkeypatch.setattr(ZoeDepth, "open", lambda *_: TiltedDepth(video))
    depth = everypoint.reconstruct(video.frames, depth={"kind": "zoedepth"}, depth_every=3, device="cpu").depth
    np.testing.assert_allclose(np.median(depth / depth[0], axis=(1, 2)), 1, atol=0.01)


@pytest.mark.slow
def test_a_model_s_prior_from_parallax_is_filled_and_masked(walk, tmp_path):
    _, video, geometry = walk
    clip = everypoint.open_clip(video.frames, "draft", on_cut="ignore")
    compute_depth(clip.frames, clip.meta, ParallaxDepth(), tmp_path / "depth.npy")
    depth, mask = load_depth(tmp_path / "depth.npy")
    np.testing.assert_array_equal(np.where(mask, depth, np.nan), geometry.depth)
    still = everypoint.open_clip(video.frames[[0] * 4], "draft")
    with pytest.raises(InputError, match="no parallax: frames 0 to 3: the camera stands still"):
        compute_depth(still.frames, still.meta, ParallaxDepth(), tmp_path / "depth.npy")


def true_tracks(poses, video, queries):
    """The positions [T, N, 2], depths and visibility of points of the room that frame 0 shows at ``queries``."""
    points = traced(poses[0], queries)[0]
    xy, z = (np.array(of) for of in zip(*(projected(points, pose) for pose in poses), strict=True))
    column, row = xy.astype(int).clip(0, (127, 95)).transpose(2, 0, 1)
    in_sight = (video.depth[np.arange(len(poses))[:, None], row, column] > 0.9 * z) & (xy == xy.clip(0, (128, 96))).all(
        -1
    )
    return xy, z, in_sight


def given_tracks(xy, visible):
    queries = np.insert(xy[0], 0, 0, axis=1).astype(np.float32)
    ids = np.arange(len(queries)).astype(str)
    return everypoint.Tracks(np.float32(xy), visible, np.float32(visible), queries, ids, (96, 128), 25.0)


@pytest.fixture(scope="module")
def lost(walk):
    """Tracks of a tracker that has lost all points of the room after frame 4, and what geometry makes of them."""
    poses, video, geometry = walk
    xy, z, in_sight = true_tracks(poses, video, np.mgrid[50:125:8, 10:90:8].reshape(2, -1).T + 0.5)
    early = np.arange(FRAMES)[:, None] <= 4
    tracks = given_tracks(np.where(early[..., None], xy, xy[4]), in_sight & early)
    return xy, z, in_sight, tracks, with_geometry(tracks, geometry, video.frames, np.ones(xy.shape[1], bool))


@pytest.mark.slow
def test_lost_points_at_rest_follow_the_cameras_and_are_found_again(lost):
    xy, z, in_sight, tracks, found = lost
    assert found.at_rest[in_sight[:5].all(0)].mean() > 0.85
    assert np.median(np.linalg.norm(found.xy - xy, axis=-1)[5:][~in_sight[5:]]) < 1.5
    assert found.visible[5:][in_sight[5:]].mean() > 0.4
    assert found.visible[5:][~in_sight[5:]].mean() < 0.03
    assert depth_error(found.xyz[..., 2], z) < 0.03
    np.testing.assert_array_equal(found.xy[0], tracks.xy[0])


def test_a_track_with_geometry_depends_on_no_other(lost, walk):
    *_, tracks, found = lost
    some = np.array([40, 3, 77])
    alone = with_geometry(tracks.select(some), walk[2], walk[1].frames, np.ones(3, bool))
    np.testing.assert_allclose(alone.xy, found.select(some).xy, atol=1e-4)
    np.testing.assert_array_equal(alone.visible, found.visible[:, some])


@pytest.mark.slow
@pytest.mark.parametrize(
    "offsets", [0.25 * np.arange(FRAMES), 2.0 * (np.arange(FRAMES) - 9).clip(0)], ids=["slow", "late"]
)
def test_a_slow_or_briefly_resting_thing_is_not_pinned(offsets):
    card = np.column_stack([20 + offsets, np.full(FRAMES, 30.0)])
    frames = render(path(FRAMES, turns=0, moves=0), card=card).frames
    xy = np.stack([card + 12, np.full_like(card, 80)], axis=1)
    tracks = given_tracks(xy, np.ones(xy.shape[:2], bool))
    found = with_geometry(tracks, everypoint.reconstruct(frames, on_cut="ignore"), frames, np.ones(2, bool))
    assert found.at_rest.tolist() == [False, True]
    np.testing.assert_allclose(found.xy, tracks.xy, atol=1e-4)


@pytest.mark.slow
def test_corrected_points_stay_and_another_video_s_geometry_is_refused(walk):
    _, video, geometry = walk
    clip = everypoint.open_clip(video.frames, "draft", on_cut="ignore")
    corrections = everypoint.Corrections(np.array([0]), np.float32([[9, 70, 70]]), np.array([True]))
    tracks = clip.track([(0, 100, 20), (0, 100, 20)], None, corrections, geometry=geometry)
    assert (tracks.at_rest.tolist(), tracks.xy[9, 0].tolist()) == ([False, True], [70, 70])
    with pytest.raises(InputError, match="not the geometry of"):
        everypoint.track(video.frames[:5], [(0, 9, 9)], preset="draft", geometry=geometry)


@pytest.mark.slow
def test_a_vibration_of_faint_texture_is_kept():
    card = np.column_stack([20 + 0.4 * np.sin(np.arange(8)), np.full(8, 30.0)])
    frames = render(path(8, turns=0, moves=0), card=card).frames // 8
    tracks = given_tracks(card[:, None] + [(9, 9), (12, 12), (15, 10)], np.ones((8, 3), bool))
    found = with_geometry(tracks, everypoint.reconstruct(frames, on_cut="ignore"), frames, np.ones(3, bool))
    np.testing.assert_array_equal(found.xy, tracks.xy)


@pytest.mark.slow
@pytest.mark.parametrize("at", [0, 7, FRAMES - 1])
def test_a_pause_longer_than_any_track_changes_nothing(walk, at):
    _, video, geometry = walk
    order = np.insert(np.arange(FRAMES), at, [at] * 70)
    paused = everypoint.reconstruct(video.frames[order], on_cut="ignore")
    assert [shot.verdict for shot in paused.shots] == ["moves"]
    assert path_error(paused.camera_to_world[:, :3, 3], geometry.camera_to_world[order, :3, 3]) < 0.02
    assert np.isfinite(paused.depth[at + 35]).mean() > 0.6
    assert len(paused.corners_in(at + 35)[1]) > 0.7 * len(geometry.corners_in(at)[1])


@pytest.mark.slow
def test_a_banner_is_left_out():
    frames = render(poses := path(FRAMES)).frames
    frames[:, 76:] = frames[0, :20]
    geometry = everypoint.reconstruct(frames, on_cut="ignore")
    assert path_error(geometry.camera_to_world[:, :3, 3], poses[:, :3, 3]) < 0.05
    assert geometry.at_rest[geometry.tracks.ids][geometry.tracks.xy[:, 1] > 80].mean() < 0.02


@pytest.mark.slow
def test_a_flickering_exposure_does_not_bend_the_path():
    frames = render(poses := path(FRAMES)).frames
    frames[1::2] = cv2.convertScaleAbs(frames[1::2], alpha=0.7)
    geometry = everypoint.reconstruct(frames, on_cut="ignore")
    assert path_error(geometry.camera_to_world[:, :3, 3], poses[:, :3, 3]) < 0.04


@pytest.mark.slow
def test_an_unknown_wide_lens_is_estimated_and_has_depth_up_to_its_edges():
    video = render(path(FRAMES), CAMERA.with_distortion((-0.25, 0.08, 0, 0)))
    geometry = everypoint.reconstruct(video.frames, on_cut="ignore")
    [shot] = geometry.shots
    assert shot.camera.focal[0] == pytest.approx(FOCAL, rel=0.05)
    assert shot.camera.lens.distortion[0] == pytest.approx(-0.25, abs=0.05)
    assert "distorts" in str(shot)
    assert np.isfinite(geometry.depth[:, :, [2, -3]]).mean() > 0.7
    assert depth_error(geometry.depth, video.depth) < 0.04


def test_failed_flow_is_no_evidence_of_motion(walk, monkeypatch):
    _, video, geometry = walk
    monkeypatch.setattr(parallax, "_flow", lambda image, _: np.full((2, *image.shape[:2]), 5, np.float32))
    assert parallax.ShotParallax(video.frames, geometry, geometry.shots[0]).at(7)[1].mean() < 0.1
