"""Mattes against the paper's formula, and against composites with known opacity."""

import cv2
import numpy as np
import pytest

from everypoint.applications.segmentation.matting import NOISE, cut_out, laplacian, matte_of
from everypoint.applications.segmentation.views import logits_of

RED, GREEN = np.array([200, 40, 60]), np.array([30, 160, 50])


def composite(alpha):
    ground = GREEN + 20 * np.sin(np.arange(alpha.shape[1]) / 9)[:, None]
    return (ground + alpha[..., None] * (RED - ground)).round().astype(np.uint8)


def disc(radius):
    return cv2.circle(np.zeros((100, 1200), np.float32), (60, 50), radius, 1, -1)  # the band reaches 7 px


def test_the_laplacian_is_that_of_the_paper():
    draw = np.random.default_rng(0)
    image, alpha = draw.random((6, 7, 3), np.float32) / 30, draw.random((6, 7), np.float32)
    true = np.zeros((42, 42))
    for window in np.lib.stride_tricks.sliding_window_view(np.arange(42).reshape(6, 7), (3, 3)).reshape(-1, 9):
        colours = image.reshape(-1, 3)[window].astype(float)
        colours -= colours.mean(0)
        inverse = np.linalg.inv(colours.T @ colours / 9 + NOISE * np.eye(3))
        true[np.ix_(window, window)] += np.eye(9) - (1 + colours @ inverse @ colours.T) / 9
    free = draw.random(42) < 0.6
    matrix, pull = laplacian(image, alpha, np.nonzero(free.reshape(6, 7)))
    np.testing.assert_allclose(matrix.toarray(), true[free][:, free], atol=1e-5)
    np.testing.assert_allclose(pull, -true[free][:, ~free] @ alpha.ravel()[~free], atol=1e-5)


def test_blur_and_a_strand_are_resolved_from_a_rough_and_unsure_mask():
    alpha = cv2.blur(disc(30), (7, 1))
    alpha[15:21, 60] = 0.7
    matte = matte_of(disc(32) - 0.5, composite(alpha))
    assert abs(matte / 255 - alpha).sum() < 0.1 * abs(disc(32) - alpha).sum()
    assert matte[15:20, 60].mean() / 255 == pytest.approx(0.7, abs=0.1)
    assert (matte[disc(24) > 0] == 255).all()
    assert not matte[disc(40) == 0].any()


def test_the_fringe_loses_the_colour_of_the_background():
    alpha = cv2.GaussianBlur(disc(30), (0, 0), 2)
    frame, fringe = composite(alpha), (alpha > 0.1) & (alpha < 0.9)
    cutout = cut_out(matte_of(logits_of(disc(30)), frame), frame)
    assert abs(cutout[fringe][:, :3] - RED).mean() < 0.2 * abs(frame[fringe] - RED).mean()
    assert (cutout[..., :3] == frame)[cutout[..., 3] == 255].all()


def test_a_part_that_is_thinner_than_the_band_stays():
    alpha = disc(20)
    alpha[49:52, 60:300] = 1
    assert abs(matte_of(logits_of(alpha), composite(alpha)) / 255 - alpha).max() < 0.1


@pytest.mark.slow_repeats
@pytest.mark.parametrize("mask", [np.zeros((4, 5)), np.ones((4, 5)), np.eye(2), np.eye(1, 9)])
def test_masks_without_an_edge_or_a_window_stay_as_they_are(mask):
    frame = composite(mask)
    assert (cut_out(matte_of(logits_of(mask), frame), frame)[..., 3] == 255 * mask).all()
