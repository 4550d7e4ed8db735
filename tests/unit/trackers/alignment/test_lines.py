"""Points on edges and cables, against the geometry that they are drawn from."""

import numpy as np
import pytest

from everypoint.base.track_arrays import TrackArrays
from everypoint.trackers.alignment.appearance import Appearance
from everypoint.trackers.alignment.lines import STRIDE, slid
from everypoint.trackers.alignment.templates import align_templates, wins
from everypoint.trackers.alignment.texture import noise_of, surfaces_of, texture

Y, X = np.indices((200, 240))
ALONG, ACROSS = np.array([np.sin(0.2), np.cos(0.2)]), np.array([np.cos(0.2), -np.sin(0.2)])
MIDDLE = np.array([120, 100])


def filmed(grey, seed=0):
    return np.random.default_rng(seed).normal(grey[..., None], 1, (*grey.shape, 3)).round().clip(0, 255).astype("u1")


def cable(middle=MIDDLE, half=500):
    """The grey of a black cable of 4 px on paint."""
    offset = np.stack([X, Y], -1) - middle
    return 190 - 150 * np.clip(2.5 - np.abs(offset @ ACROSS), 0, 1) * (np.abs(offset @ ALONG) < half)


def seen(xy):
    return TrackArrays(np.float32(xy), np.ones(xy.shape[:2], bool), np.ones(xy.shape[:2], np.float32))


def test_paint_lines_and_texture_are_told_apart():
    grey = cable(half=60)
    grey[:40, :40] += np.random.default_rng(1).normal(0, 20, (40, 40))
    places = [MIDDLE, MIDDLE + 9 * ACROSS, MIDDLE + 40 * ACROSS, MIDDLE + 59 * ALONG, (20, 20)]
    found = surfaces_of(filmed(grey)[None], np.column_stack([np.zeros(5), places]))
    assert found.plain.tolist() == [True, True, True, False, False]
    assert found.line.tolist() == [True, False, False, False, False]
    assert abs(found.along[0] @ ACROSS) < 0.03  # Sobel's filter prefers the axes by about a degree


def test_a_cable_is_a_line_up_to_the_border_of_the_frame():
    assert surfaces_of(filmed(cable([3, 100]))[None], np.float32([[0, 3, 100]])).line[0]


def test_a_faint_grain_beside_a_cable_counts_as_texture():
    grey = cable() + np.random.default_rng(1).normal(0, 4, X.shape) * (np.abs(X - 120) < 40)
    assert not surfaces_of(filmed(grey)[None], np.float32([[0, *MIDDLE]])).plain[0]


@pytest.mark.parametrize("kind", ["cable", "edge"])
def test_a_point_follows_a_bend_and_keeps_its_place_across_it(kind):
    outside = np.hypot(X - 20, Y - 10) - 170
    grey = 190 - 150 * np.clip(2.5 - np.abs(outside) if kind == "cable" else outside + 0.5, 0, 1)

    def at(angle, radius):
        return np.float32([20, 10] + np.reshape(radius, (-1, 1)) * np.column_stack([np.cos(angle), np.sin(angle)]))

    radius, goal = np.array([169, 170, 171.3]), [1.2, 0.3, 0.75]
    found = slid(filmed(grey), at([0.4, 1.0, 0.7], radius), at(goal, [180, 150, 171.3]))
    np.testing.assert_allclose(found, at(goal, radius), atol=0.6)


def test_a_point_stops_before_the_end_of_its_cable_and_one_on_paint_stays():
    start = np.float32([MIDDLE, MIDDLE + 40 * ACROSS])
    found = slid(filmed(cable(half=50)), start, start + 90 * ALONG)
    assert 50 - 1.5 * STRIDE < (found[0] - MIDDLE) @ ALONG < 50
    assert abs((found[0] - MIDDLE) @ ACROSS) < 0.3
    np.testing.assert_array_equal(found[1], start[1])


def test_a_patch_that_slides_along_an_edge_does_not_take_the_track_with_it():
    frames, queries = np.stack([filmed(cable(), n) for n in range(3)]), np.float32([[0, *MIDDLE]])
    found = seen(np.tile(MIDDLE, (3, 1, 1)))
    held = align_templates(frames, queries, found.tracks)
    held.warp[1:, :, :, 2] += 40 * ALONG  # it fits there as well
    held.deviation[:] = 0.1  # as jags make it seem
    assert wins(held, found, Appearance(None, queries))[1:].all()
    assert not wins(held, found, Appearance(None, queries), surfaces_of(frames, queries).plain)[1:].any()


def test_texture_is_measured_against_the_noise():
    grey = np.random.default_rng(1).normal(128, 3, (160, 160)).astype(np.float32)
    grey[:, 80:] += 60 * (np.indices((160, 80)) // 4 % 2).sum(0) % 120
    noise = noise_of(grey)
    assert 2.4 < noise < 3.3
    assert texture(grey, noise, 21)[:, :65].max() < 1
    assert texture(grey, noise, 21)[:, 95:].min() > 10
