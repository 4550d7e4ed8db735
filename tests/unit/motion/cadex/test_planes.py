"""Look-up tables: the fast path against grid_sample, an independent loop and numerical gradients."""

import pytest
import torch
import torch.nn.functional as F
from pydantic import ValidationError

from everypoint.config.models import Planes
from everypoint.geometry import sample_resized
from everypoint.motion.cadex import networks as planes
from everypoint.motion.cadex.networks import TimeGrid
from everypoint.motion.layers.grids import DepthGrid, bilinear_rows


def generator(seed: int = 0) -> torch.Generator:
    return torch.Generator().manual_seed(seed)


def gradients(value: torch.Tensor, *inputs: torch.Tensor) -> tuple[torch.Tensor, ...]:
    weight = torch.randn(value.shape, generator=generator(9), dtype=value.dtype)
    return torch.autograd.grad((value * weight).sum(), inputs)


def test_bilinear_rows_is_the_mean_weighted_by_opposite_areas():
    table = torch.randn(7, 2, generator=generator(), dtype=torch.float64)
    rows = torch.tensor([[0, 5], [1, 6], [3, 2], [4, 2]])
    fa, fb = torch.tensor([0.25, 0.9], dtype=torch.float64), torch.tensor([0.5, 0.0], dtype=torch.float64)
    mixed = bilinear_rows(table, rows, fa, fb)
    for n in range(2):
        a, b = float(fa[n]), float(fb[n])
        weights = [(1 - a) * (1 - b), (1 - a) * b, a * (1 - b), a * b]
        expected = sum(weight * table[rows[corner, n]] for corner, weight in enumerate(weights))
        torch.testing.assert_close(mixed[n], expected, rtol=0, atol=1e-15)


def test_bilinear_rows_has_right_gradients_of_table_and_both_positions():
    table = torch.randn(6, 3, generator=generator(), dtype=torch.float64, requires_grad=True)
    rows = torch.tensor([[0, 2, 0], [1, 2, 1], [3, 2, 3], [4, 5, 4]])  # row 2 three times in one cell; a cell shared
    fa = torch.tensor([0.3, 0.0, 1.0], dtype=torch.float64, requires_grad=True)
    fb = torch.tensor([0.8, 1.0, 0.4], dtype=torch.float64, requires_grad=True)
    assert torch.autograd.gradcheck(bilinear_rows, (table, rows, fa, fb))


@pytest.mark.parametrize("bad", [float("nan"), float("inf"), -float("inf")])
def test_a_point_that_is_not_finite_is_no_crash_and_nan_stays_nan(bad):
    depth = DepthGrid(2, (3, 4), (12, 16))
    points = torch.tensor([[bad, 0.0], [0.5, 0.5]])
    values = depth(points, torch.tensor([1, 1]))
    assert values[0].isnan() == points[0, 0].isnan()  # infinity lies on the border
    assert values[1].isfinite()


@pytest.mark.parametrize("options", [{"plane_resolutions": (1,)}, {"plane_resolutions": ()}])
def test_grids_that_cannot_be_are_refused_when_the_options_are_read(options):
    with pytest.raises(ValidationError):
        Planes(**options)


# ------------------------------------------------------------------------------------------------ depth maps


def depth_grid(frames: int, size: tuple[int, int], frame_size: tuple[int, int]) -> DepthGrid:
    grid = DepthGrid(frames, size, frame_size).double()
    with torch.no_grad():
        grid.map.normal_(generator=generator(4))
    return grid


@pytest.mark.slow_repeats
@pytest.mark.parametrize("size", [(2, 2), (4, 6), (5, 3), (16, 20)])
def test_depth_follows_the_raster_rule(size):
    """The same numbers as geometry.sample_resized, values and gradients, inside, on the border and outside."""
    frame_size = (16, 20)
    grid = depth_grid(3, size, frame_size)
    xy = torch.rand(300, 2, generator=generator(5), dtype=torch.float64) * torch.tensor([26.0, 22.0]) - 3
    xy[:4] = torch.tensor([[-0.5, -0.5], [19.5, 15.5], [0.0, 15.0], [19.0, 0.0]])
    xy.requires_grad_()
    frame = torch.randint(3, (300,), generator=generator(6))
    maps = grid.maps()
    every = torch.stack([sample_resized(maps[t][None], xy, frame_size)[:, 0] for t in range(3)])
    expected = every.gather(0, frame[None])[0]
    torch.testing.assert_close(grid(xy, frame), expected, rtol=0, atol=1e-12)
    (map_mine, xy_mine), (map_theirs, xy_theirs) = (
        gradients(value, grid.map, xy) for value in (grid(xy, frame), expected)
    )
    torch.testing.assert_close(map_mine, map_theirs, rtol=0, atol=1e-10)
    torch.testing.assert_close(xy_mine[4:], xy_theirs[4:], rtol=0, atol=1e-10)  # the first four may sit on a kink


def test_depth_of_a_cell_centre_is_the_cell():
    grid = depth_grid(2, (2, 3), (8, 12))  # cells of 4 x 4 pixels: centre of the first at raster 2 = index 1.5
    centres = torch.tensor([[1.5 + 4 * x, 1.5 + 4 * y] for y in range(2) for x in range(3)], dtype=torch.float64)
    for t in range(2):
        value = grid(centres, torch.full((6,), t))
        torch.testing.assert_close(value, grid.maps()[t].reshape(-1), rtol=0, atol=1e-12)


def test_depth_of_one_frame_never_reads_another():
    grid = depth_grid(3, (2, 2), (8, 8))
    corners = torch.tensor([[-9.0, -9.0], [30.0, 30.0], [-9.0, 30.0], [30.0, -9.0]], dtype=torch.float64)
    grid(corners, torch.full((4,), 1)).sum().backward()
    touched = (grid.map.grad.reshape(3, 4) != 0).sum(-1)
    assert touched.tolist() == [0, 4, 0]


# ------------------------------------------------------------------------------------------------ time grids


@pytest.mark.slow_repeats
@pytest.mark.parametrize("frames", [2, 5, 19, 20, 25, 100])
def test_time_grids_have_the_published_sizes_within_2_and_the_number_of_frames(frames):
    grid = TimeGrid(frames, 3, generator())
    sizes = [parameter.shape[-1] for parameter in grid.grids]
    assert all(2 <= size <= frames for size in sizes)
    if frames == 100:
        assert sizes == [5, 25, 65]
    assert grid().shape == (frames, 9)


def test_time_grid_is_linear_between_nodes_and_meets_the_ends(monkeypatch):
    monkeypatch.setattr(planes, "TIME_FACTORS", (10,))
    grid = TimeGrid(7, 2, generator()).double()  # 7 * 10 // 20 = 3 nodes at frames 0, 3, 6
    nodes = next(iter(grid.grids))[0].T
    features = grid()
    torch.testing.assert_close(features[[0, 3, 6]], nodes)
    torch.testing.assert_close(features[1], nodes[0] + (nodes[1] - nodes[0]) / 3)
    expected = F.interpolate(nodes.T[None], 7, mode="linear", align_corners=True)[0].T
    torch.testing.assert_close(features, expected)
