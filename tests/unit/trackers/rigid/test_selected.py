"""With the selection, rigid templates find the small and fast things that a tracker has lost."""

import numpy as np
import pytest
from scipy.ndimage import gaussian_filter, map_coordinates

import everypoint
from benchmarks.common.easy_scenes import easy_scene, rigid_track
from everypoint.trackers.alignment.templates import align_templates
from everypoint.trackers.quick.proposal import Sources
from everypoint.trackers.quick.selection import Selection
from everypoint.trackers.quick.sources import rigid
from everypoint.trackers.quick.video import AllFrames
from everypoint.trackers.rigid.loops import FrameMatcher
from everypoint.trackers.rigid.templates import cut_templates, surfaces
from everypoint.trackers.selection.candidates import at_rest, by_templates, tracked
from everypoint.trackers.selection.cues import Cues
from everypoint.trackers.track_inputs import TrackInputs
from tests.shared import cached
from tests.unit.supervision.long_tracks.made import small

SIZE = 128, 128
Y, X = np.indices(SIZE)
PATH = np.column_stack([15 + 6.3 * np.arange(16), np.full(16, 60)])


def ball_frames():
    """A plain ball of 16 px on PATH, before a plain wall."""
    cover = np.array([(8.5 - np.hypot(X - x, Y - y)).clip(0, 1) for x, y in PATH])
    return (200 - cover[..., None] * [10, 150, 120]).astype(np.uint8)


def selected(frames, queries, xy=None, **inputs):
    """The selection with rigid templates, given a track ``xy``. By default, it loses every point at once."""
    queries, every = np.float32(queries), AllFrames.of(TrackInputs(frames, **inputs))
    rest = at_rest(queries, len(frames))
    is_query = np.arange(len(frames))[:, None] == queries[:, 0]
    track = tracked("track", np.float32(rest.xy if xy is None else xy), is_query | (xy is not None))
    given = [track, by_templates(align_templates(frames, queries, track.xy)), rest]
    return Selection(every, Cues(frames)).select(Sources(every, of_every_frame=[rigid]).propose(queries, given))


def test_the_loops_agree_with_scipy_and_find_a_shift():
    image = (128 + 250 * gaussian_filter(np.random.default_rng(0).normal(size=(*SIZE, 3)), (2, 2, 0))).astype(np.uint8)
    templates, _ = cut_templates(surfaces, image[None], np.float32([[0, 50, 60]]))
    rows = np.arange(len(templates.turn))
    for x, y, angle in [(50.7, 59.2, 0.3), (0.5, 127.2, -1)]:
        at = templates.offsets @ [1, 1j] * np.exp(1j * angle) + x + 1j * y
        read = [map_coordinates(1.0 * of, [at.real, at.imag], order=1, mode="nearest") for of in image.T]
        low, high = templates.ramp.T[..., None]
        difference = (np.linalg.norm(np.stack(read, -1) - templates.colours, axis=-1) - low) / (high - low)
        found = FrameMatcher(templates, image).cost(rows, np.tile([x, y, angle], (len(rows), 1)))
        np.testing.assert_allclose(found, ((difference.clip(0, 1) - templates.expected) ** 2).mean(1), atol=1e-4)
    shifted = FrameMatcher(templates, np.roll(image, (-7, 12), (0, 1)))
    peaks = shifted.search(rows, np.tile([50, 60, 0], (len(rows), 1)), np.full(len(rows), 15), 1)
    assert (peaks[:, 0] == [62, 53, 0]).all()


@pytest.mark.slow
def test_a_ball_is_found_in_both_directions_and_the_wall_does_not_follow_it():
    queries = [[5, *PATH[5]], [5, *PATH[5] + [0, 12]]]
    found = selected(ball_frames(), queries)
    assert found.visible[:, 0].all()
    np.testing.assert_allclose(found.tracks[:, 0], PATH, atol=0.5)
    assert np.ptp(found.tracks[:, 1], axis=0).max() < 0.5
    np.testing.assert_allclose(selected(ball_frames(), queries[:1]).tracks, found.tracks[:, :1], atol=1e-3)


def test_a_right_track_stays_right():
    found = selected(ball_frames(), [[0, *PATH[0]]], PATH[:, None])
    assert found.visible.all()
    np.testing.assert_allclose(found.tracks[:, 0], PATH, atol=0.5)


@pytest.mark.slow
@pytest.mark.parametrize("align", [True, False])
def test_a_model_that_is_not_refined_is_checked_unless_the_caller_declines(align, tmp_path, monkeypatch):
    """The model learns that nothing moves, so it misses the ball."""
    resting = np.tile(np.random.default_rng(0).uniform(5, 120, (80, 2)), (16, 1, 1))
    np.savez(file := tmp_path / "tracks.npz", tracks=resting, visibility=np.ones((16, 80), bool))
    changes = {"flow": None, "sparse": {"tracks": {"file": str(file), "check": False}}, "windows": {"align": align}}
    model = everypoint.fit(ball_frames(), device="cpu", options=small("motion-model", 2, refine=False, **changes))
    query = [(0, *PATH[0] + 0.5)]
    assert not model.track(query).visible[8:].any()
    for name in ("UNSUPPORTED_VISIBLE_ABOVE", "MIN_VISIBLE_ABOVE"):  # occluded points have no error
        monkeypatch.setattr(f"everypoint.motion.inference.selection.{name}", -1)
    checked, alone = model.track(query), model.track(query, refine=False)
    np.testing.assert_array_equal(checked.xy, alone.xy)
    true_error = np.linalg.norm(checked.xy[:, 0] - 0.5 - PATH, axis=1)
    np.testing.assert_allclose(checked.error[8:, 0], true_error[8:], atol=1)
    assert (checked.confidence[8:] < 0.3).all()
    assert (alone.error[8:, 0] < true_error[8:] / 2).all()


@pytest.mark.slow
def test_a_ball_is_found_behind_a_pillar_but_not_beyond_a_cut():
    random, shown, hidden = np.random.default_rng(0), [], []
    for left, grey in zip(random.integers(40, 59, 12), random.integers(20, 120, 12)):
        frames = ball_frames()
        frames[:, :, left : left + 22] = grey
        visible = selected(frames, [[0, *PATH[0]]], cuts=(14,)).visible[:, 0]
        assert not visible[14:].any()
        from_middle = np.abs(PATH[:14, 0] - left - 10.5)
        shown.extend(visible[:14][from_middle > 11 + 8])  # the whole ball is beside the pillar
        hidden.extend(~visible[:14][from_middle < 11])  # its centre is behind it
    assert np.mean(shown) > 0.95
    assert np.mean(hidden) > 0.9  # the others lie just behind an edge


def test_a_faint_marker_keeps_apart_from_its_twin_while_a_bone_passes():
    path = PATH / [5, 1] + [40, 0]
    greys = []
    for t, (x, y) in enumerate(path):
        markers = sum(np.exp(-((X - x) ** 2 + (Y - y - offset) ** 2) / 2) for offset in (0, 10))
        greys.append((130 + 50 * np.sin(X / 9 + t / 3)) * (1 - 0.4 * markers))
    found = selected(np.uint8(greys)[..., None].repeat(3, -1), [[0, *path[0]]])
    np.testing.assert_allclose(found.tracks[:, 0], path, atol=0.5)


@pytest.mark.slow
def test_a_part_of_the_sweep():
    scenes = (easy_scene(0, number, size=SIZE) for number in range(20))
    failed = [scene.description for scene in scenes if scene.score(*rigid_track(scene)) < 90]
    assert len(failed) <= 1, failed  # the whole sweep has the same bar, 95 % of the scenes


@pytest.mark.slow
def test_quick_follows_a_rolling_ball():
    cached("resnet18")
    scene = easy_scene(0, 5, size=SIZE)
    found = everypoint.track(scene.frames, [scene.query])
    assert scene.score(found.xy[:, 0], found.visible[:, 0]) >= 90


@pytest.mark.slow
def test_quick_follows_a_small_fast_ball_within_a_horizon():
    cached("resnet18")
    path, visible = np.column_stack([10 + 15 * np.arange(8), 60 + 6 * (np.arange(8) % 2)]), []
    cover = np.array([(5.5 - np.hypot(X - x, Y - y)).clip(0, 1) for x, y in path])[..., None]
    for seed in range(4):
        floor = 128 + 300 * gaussian_filter(np.random.default_rng(seed).normal(size=(*SIZE, 3)), (2, 2, 0))
        frames = (floor + cover * ([250, 20, 20] - floor)).clip(0, 255).astype(np.uint8)
        found = everypoint.track(frames, grid=32, mask=cover[2, ..., 0] > 0.99, query_frame=2, horizon=5)
        centre = np.linalg.norm(found.xy[0] - 0.5 - path[2], axis=1).argmin()
        visible.append(found.visible[1:, centre])
        np.testing.assert_allclose(found.xy[:, centre] - found.xy[0, centre], path[2:7] - path[2], atol=1.5)
    assert np.mean(visible) > 0.85
