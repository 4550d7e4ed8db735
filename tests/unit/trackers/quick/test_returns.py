"""Points that leave the picture and return within one temporal window."""

import cv2
import numpy as np
import pytest

import everypoint
from tests.shared import cached
from tests.unit.trackers.live.scenes import returning

pytestmark = pytest.mark.slow


def test_points_are_tracked_again_when_the_camera_turns_back():
    """With ResNet's published weights: flows alone lose what leaves the frame."""
    cached("resnet18")
    h, w = 128, 192
    away_and_back = np.abs(np.linspace(-1, 1, 49)) ** 0.5
    left = np.round(400 * (1 - away_and_back)).astype(int)
    noise = np.random.default_rng(0).integers(0, 256, (h // 8, 80, 3), np.uint8)
    picture = cv2.resize(noise, (640, h), interpolation=cv2.INTER_CUBIC)
    images = np.stack([picture[:, x : x + w] for x in left])
    queries = np.float32([[0, x, y] for x in (40, 90, 140) for y in (40, 80)])
    found = everypoint.track(images, queries, on_cut="ignore")
    assert found.visible[20:29].mean() < 0.05
    np.testing.assert_allclose(found.xy[-1], queries[:, 1:], atol=0.5)
    assert found.visible[-1].all()


def test_points_are_found_in_a_turned_view():
    cached("resnet18")
    frames, maps = returning()
    points = np.float32([(x, y) for x in (90, 115, 140, 165) for y in (70, 95, 120)])
    found = everypoint.track(frames, np.insert(points + 0.5, 0, 0, axis=1), on_cut="ignore")
    truth = np.array([cv2.transform(points[None], warp)[0] for warp in maps[20:]]) + 0.5
    assert (found.visible[20:] & (np.linalg.norm(found.xy[20:] - truth, axis=-1) < 1)).mean() > 0.7
    assert found.visible[7:13].mean() < 0.1
