"""The grid of a key frame, and the network that encodes it."""

import numpy as np
import pytest

from everypoint.config.features import Vit
from everypoint.correspondences.features.dinov2 import MODEL, Dinov2
from everypoint.correspondences.features.key_frames import unit
from everypoint.correspondences.features.zoom import ZOOM, grid_for, own_motion
from tests.fakes.cuda import fake_cuda
from tests.unit.correspondences.features.test_vit import authors_file
from tests.unit.correspondences.flow.scenes import shifted_texture


@pytest.mark.slow
def test_the_network_agrees_with_timm_on_both_devices(tmp_path):
    weights = authors_file(tmp_path, MODEL)
    frames = shifted_texture(1, (42, 70), (0, 0))
    expected = Vit(model=MODEL, weights=weights, resize="omnitrackfast").open().features(frames)[0]
    np.testing.assert_allclose(unit(Dinov2(weights, "cpu")(frames[0])), expected, atol=2e-4)  # float16
    assert np.vecdot(unit(Dinov2(weights, "cpu", "bfloat16")(frames[0])), expected).min() > 0.999
    with fake_cuda():
        np.testing.assert_allclose(unit(Dinov2(weights, "cuda")(frames[0])), expected, atol=2e-4)


def test_cells_are_small_squares_on_what_moves_against_the_camera():
    frames = shifted_texture(2, (288, 512), (4, 0)).copy()
    frames[:, 100:160, 300:380] = frames[0, :60, :80]  # the camera follows it
    grid = grid_for(own_motion(*frames), (288, 512), 300)
    width, height = (np.diff(edges)[np.searchsorted(edges, at)] for edges, at in zip(grid, (335, 125), strict=True))
    assert width == pytest.approx(height, abs=2)
    assert np.diff(grid.across).max() == pytest.approx(ZOOM * width, rel=0.2)


@pytest.mark.parametrize("size", [(480, 854), (140, 4000), (900, 140)])
def test_the_resampled_frame_and_the_coordinates_agree(size):
    motion = np.zeros((36, 64))
    motion[5:9, 40:50] = 1
    grid = grid_for(motion, size, 700)
    assert np.prod(grid.shape) <= 700
    cells, pixels = (np.dstack(np.indices(shape, np.float32)[::-1]) for shape in (grid.shape, size))
    np.testing.assert_allclose(grid.resample(pixels, 1), grid.to_frame(cells), atol=0.01)
    np.testing.assert_allclose(grid.to_cells(grid.to_frame(cells)), cells, atol=0.01)
