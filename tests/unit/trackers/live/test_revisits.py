"""The live tracker finds points again by matching whole frames."""

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.trackers.live.networks import load_networks
from everypoint.trackers.live.points import VIEWS
from everypoint.trackers.live.tracker import LiveTracker
from everypoint.trackers.revisit import memory
from tests.unit.trackers.live.scenes import SIZE, panning, returning, texture

pytestmark = pytest.mark.slow

FRAMES, MAPS = returning()
POINTS = np.float32([(x, y) for x in (90, 115, 140, 165) for y in (70, 95, 120)])


def last_estimates(frames, points, *, revisits=True):
    tracker = LiveTracker(load_networks(), revisits=revisits)
    tracker.step(frames[0])
    tracker.add(points)
    for frame in frames[1:]:
        tracker.step(frame)
    return tracker.estimates()


def test_points_return_with_a_view_that_has_turned():
    def found(estimates):
        return estimates.visible & (np.linalg.norm(estimates.xy - cv2.transform(POINTS[None], MAPS[-1])[0], axis=1) < 1)

    assert found(last_estimates(FRAMES, POINTS)).mean() > 0.8
    assert found(last_estimates(FRAMES, POINTS, revisits=False)).mean() < 0.4


def test_a_return_depends_neither_on_other_points_nor_on_when_the_point_is_added():
    query = 3, 120, 90
    alone = everypoint.track(FRAMES, [query], preset="live", on_cut="ignore")
    among = everypoint.track(FRAMES, [(0, 50, 50), query, (3, 99, 99), (9, 90, 90)], preset="live", on_cut="ignore")
    assert alone.visible[-1, 0]
    np.testing.assert_equal([alone.xy[:, 0], alone.confidence[:, 0]], [among.xy[:, 1], among.confidence[:, 1]])
    stream = everypoint.Stream()
    for frame in FRAMES:
        stream.step(frame)
    stream.add(query[1:], frame=3)
    np.testing.assert_array_equal(stream.positions.xy, alone.xy[-1])


def test_no_keypoints_are_detected_while_all_points_are_sure(monkeypatch):
    monkeypatch.setattr(memory, "detect", None)
    assert last_estimates(panning(18), POINTS).visible.all()


def test_a_point_keeps_only_a_few_views():
    tracker, wall = LiveTracker(load_networks(), revisits=True), texture(SIZE, 0)
    for t in range(82):
        tracker.step(wall)
        tracker.add(POINTS[:1])
        tracker.keep(np.array([True, False][: t + 1]))
    tracker.step(wall)
    assert 1 < len(tracker.state()["memory"]) <= VIEWS


def test_a_returned_point_that_lies_on_a_twin_moves_to_the_place_that_the_matches_confirm():
    wall, point = texture(SIZE, 0), np.float32([[90, 95]])
    wall[83:108, 148:173] = wall[83:108, 78:103]
    tracker = LiveTracker(load_networks(), revisits=True)
    tracker.step(wall)
    tracker.add(point)
    points = tracker._points
    points.move(np.arange(1), points.xy + np.float32([70, 0]) * tracker._observations[-1].size[1] / SIZE[1])
    points.support.restart(np.arange(1), points.xy)
    points.may_be_twin[:] = True
    for _ in range(14):
        tracker.step(wall)
    np.testing.assert_allclose(tracker.estimates().xy, point, atol=0.5)
    assert tracker.estimates().confidence[0] > 0.9
