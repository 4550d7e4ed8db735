"""Patches against the exact motion of rendered scenes: thin things, and the last look at the original frames."""

import functools

import cv2
import numpy as np
import pytest

from everypoint.base.track_arrays import TrackArrays, TracksWithError
from everypoint.data.scenes import truth
from everypoint.data.scenes.presets import preset
from everypoint.data.scenes.render import render
from everypoint.data.scenes.thin import PIXEL
from everypoint.trackers.alignment.appearance import Appearance
from everypoint.trackers.alignment.full_resolution import at_full_resolution
from everypoint.trackers.alignment.templates import align_templates, wins
from everypoint.trackers.base import TrackInputs


@functools.cache
def thin(name):
    """Eight frames, index queries on the things in front, and their true tracks."""
    scene = preset(name, (480, 854), 16)
    queries = truth.sample_points(scene, 80)
    queries = queries[(truth.surface_points(scene, queries)[0] > (name == "hand")) & (queries[:, 0] >= 8)]
    xy = truth.ground_truth(scene, queries)[0][8:] - 0.5
    return render(scene, range(8, 16), samples=2), np.float32(queries - [8, 0.5, 0.5]), np.float32(xy)


def competed(frames, queries, xy):
    found = TrackArrays(xy, np.ones(xy.shape[:2], bool), np.ones(xy.shape[:2], np.float32))
    held = align_templates(frames, queries, xy)
    return np.where(wins(held, found, Appearance(None, queries))[..., None], held.warp[..., 2], xy)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "share"), [("rods4", 0.9), ("rods8", 0.95), ("rods16", 0.95), ("foot", 0.7), ("hand", 0.8)]
)
def test_patches_hold_things_whose_flows_stay_behind(name, share):
    frames, queries, true = thin(name)
    behind = np.tile(queries[:, 1:], (8, 1, 1))
    assert np.mean(np.linalg.norm(behind - true, axis=-1) < 3) < 0.2
    assert np.mean(np.linalg.norm(competed(frames, queries, behind) - true, axis=-1) < 3) > share


@pytest.mark.slow
def test_patches_turn_with_the_spokes_of_a_wheel():
    """The flows keep the points in place on the car, where every third frame shows another spoke."""
    scene = preset("wheel", (480, 854), 16)
    angle = np.arange(5) * 2 * np.pi / 5
    hub = truth.ground_truth(scene, np.array([[0, 427 - 0.6 / PIXEL, 240]]))[0][:8] - 0.5
    queries = np.column_stack([0 * angle, hub[0] + 22 * np.column_stack([np.sin(angle), -np.cos(angle)])])
    true = truth.ground_truth(scene, queries + np.array([0, 0.5, 0.5]))[0][:8] - 0.5
    on_car = np.float32(true[0] + hub - hub[0])
    assert np.linalg.norm(on_car - true, axis=-1)[1:].min() > 8
    found = competed(render(scene, range(8), samples=2), np.float32(queries), on_car)
    assert np.mean(np.linalg.norm(found - true, axis=-1)[1:] < 1) > 0.75


def test_a_patch_does_not_follow_the_flows_to_a_twin():
    """Equal things pass at 10 px per frame, 30 px apart. From the third frame on the flows have the next one."""
    row = np.tile(
        cv2.GaussianBlur(np.random.default_rng(0).integers(0, 256, (60, 30, 3), np.uint8), (0, 0), 1), (1, 7, 1)
    )
    frames = np.stack([np.roll(row, 10 * t, axis=1) for t in range(6)])
    true = np.float32([[[60 + 10 * t, 30]] for t in range(6)])
    hopped = true + np.float32([30, 0]) * (np.arange(6) >= 2)[:, None, None]
    np.testing.assert_allclose(competed(frames, np.float32([[0, 60, 30]]), np.float32(hopped)), true, atol=0.1)


@pytest.mark.slow
def test_a_point_is_held_alike_alone_and_among_others():
    frames, queries, true = thin("rods8")
    alone = competed(frames, queries[3:4], true[:, 3:4] + 1)
    np.testing.assert_allclose(alone, competed(frames, queries, true + 1)[:, 3:4], atol=1e-3)


def test_plain_frames_and_places_far_outside_change_no_track():
    xy = np.float32([[[0, 0], [20, 20]], [[-900, 5], [25, 20]], [[3, 1], [30, 20]]])
    frames = np.full((3, 40, 40, 3), 90, np.uint8)
    np.testing.assert_allclose(competed(frames, np.float32([[0, 0, 0], [1, 25, 20]]), xy), xy)


STEP = np.array([1.3, -0.7])  # px of the original per frame
SCALE = np.array([3, 2.5])  # of the original


def moving(turn=0.0):
    """Twelve frames of a texture that moves by STEP, and changes into another by ``turn`` radians per frame."""
    a, b = (cv2.GaussianBlur(of, (0, 0), 3) for of in np.random.default_rng(0).normal(0, 350, (2, 200, 240, 3)))
    pictures = [np.float32(128 + np.cos(turn * t) * a + np.sin(turn * t) * b) for t in range(12)]
    moved = [cv2.warpAffine(of, np.column_stack([np.eye(2), t * STEP]), (240, 200)) for t, of in enumerate(pictures)]
    return np.clip(np.random.default_rng(2).normal(moved, 1), 0, 255).round().astype(np.uint8)


def looked(frames, own):
    """Tracks of 80x80 working frames that tremble by 0.4 px, the same after the last look, and the truth."""
    rng, count = np.random.default_rng(1), len(own)
    true = rng.uniform(20, 55, (count, 2)) + np.arange(12)[:, None, None] * STEP / SCALE
    xy = true + rng.normal(0, 0.4, true.shape) * (np.arange(12)[:, None] != own)[..., None]
    found = TracksWithError(np.float32(xy), np.ones((12, count), bool), *np.ones((2, 12, count), np.float32))
    found.visible[3, 0] = False
    queries, shapes = np.column_stack([own, true[own, range(count)]]), np.tile(np.eye(2), (12, count, 1, 1))
    video = TrackInputs(np.empty((len(frames), 80, 80, 3)), originals=lambda numbers: iter(frames[numbers]))
    return found, at_full_resolution(found, queries, shapes, video), true


@pytest.mark.slow
def test_the_last_look_places_visible_points_and_knows_how_well():
    before, after, true = looked(moving(), np.arange(140) * 5 % 12)  # more than one group
    off = np.linalg.norm(after.tracks - true, axis=-1)[after.visible]
    assert np.quantile(off, 0.95) * SCALE.max() < 0.05  # px of the original
    assert 1 < after.error[after.visible].mean() / off.mean() < 6  # it allows for compression, which this has not
    np.testing.assert_array_equal(after.tracks[3, 0], before.tracks[3, 0])


@pytest.mark.slow
def test_neighbouring_frames_calm_a_track_whose_query_no_longer_fits():
    before, after, true = looked(moving(turn=0.14), np.zeros(12, int))  # the last frames are unrelated to the first
    trembles = [np.diff(of.tracks - true, axis=0)[7:].std() for of in (before, after)]
    assert trembles[1] < trembles[0] / 4


def test_frames_that_confirm_nothing_change_nothing():
    frames = np.random.default_rng(0).integers(0, 256, (12, 200, 240, 3), np.uint8)
    before, after, _ = looked(frames, np.zeros(12, int))
    for old, new in zip(before, after, strict=True):
        np.testing.assert_array_equal(old[1:], new[1:])
