"""Colours of dense motion: they move with the pixels, hidden ones vanish, and stretched surfaces have no holes."""

import cv2
import numpy as np

from everypoint.interfaces.viewer.tracking.colours import Colours, splat
from tests.unit.interfaces.viewer import made


def picture(colours: Colours, t: int) -> np.ndarray:
    return cv2.imdecode(np.frombuffer(colours.png(t), np.uint8), cv2.IMREAD_UNCHANGED)


def test_colours_move_with_their_pixels():
    colours = Colours(made.moving(3, {}))
    own, later = picture(colours, 3), picture(colours, 5)
    assert own.shape == (made.HEIGHT // 2, made.WIDTH // 2, 4)
    assert (own[..., 3] == 255).all()
    lower = made.HEIGHT // 4
    assert np.array_equal(later[lower:, 2:], own[lower:, :-2])  # 2 frames of 2 px are 2 cells
    assert not later[:lower].any()
    assert not later[:, :2].any()


def test_a_surface_that_comes_closer_has_no_holes():
    rows, columns = np.indices((20, 30))
    xy = np.stack([columns, rows], axis=-1).reshape(-1, 2) * 1.7
    drawn = splat(xy, np.full((len(xy), 3), 9, np.uint8), (20, 30))
    assert (drawn == [9, 9, 9, 255]).all()


def test_what_leaves_the_frame_is_not_drawn():
    drawn = splat(np.array([[-50.0, 3], [1e6, 3], [4, -9]]), np.full((3, 3), 9, np.uint8), (20, 30))
    assert not drawn.any()
