"""Cosine similarity of features at pairs of points, fast for hundreds of thousands of points."""

from __future__ import annotations

import functools

import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.base.numerics import bilinear
from everypoint.geometry import xy_like

CHUNK = 4096  # points per step, so that their feature vectors (8 MiB for 256 channels) stay in the cache
GPU_CHUNK = 131072  # the same on a GPU, where each step costs the host fifty launches
GRAM_CHUNK = 65536  # points per step, so that their 16 products (4 MiB) stay in the cache
PRODUCTS_PER_POINT = 32  # with fewer cell products than this per point, computing them all first is faster


class FeatureMap:
    """The features of one frame, stored so that sampling a point reads four contiguous rows.

    grid_sample would read C scattered values per point. The result equals :func:`everypoint.geometry.sample_resized`,
    which is the simple reference.
    """

    def __init__(self, features: Tensor, frame_size: tuple[int, int]) -> None:
        """``features`` are [h, w, C] of any float type and cover a frame of ``frame_size`` (H, W)."""
        self.shape = features.shape[:2]
        self.rows = features.reshape(-1, features.shape[-1]).float().contiguous()  # [h * w, C]
        self._scale = xy_like(self.rows, self.shape[1] / frame_size[1], self.shape[0] / frame_size[0])

    def sample(self, points: Tensor) -> Tensor:
        """Bilinear features [N, C] at index points [N, 2] of the frame."""
        corners, weights = self.corners(points)
        return F.embedding_bag(corners, self.rows, per_sample_weights=weights, mode="sum")

    def corners(self, points: Tensor) -> tuple[Tensor, Tensor]:
        """The four cells around index points [N, 2], int64 [N, 4], and their bilinear weights [N, 4].

        The order is top left, top right, bottom left, bottom right.
        """
        cells, fx, fy = bilinear.tensor_corners(*((points + 0.5) * self._scale - 0.5).nan_to_num().T, *self.shape)
        return cells.T.contiguous(), torch.stack([(1 - fx) * (1 - fy), fx * (1 - fy), (1 - fx) * fy, fx * fy], dim=1)

    @functools.cached_property
    def _neighbour_products(self) -> Tensor:
        """Products of each cell with itself, its right and lower neighbours and the lower right one, [5, h * w].

        The last row is the product of the right and the lower neighbour. At an edge, a cell is its own neighbour.
        """
        grid = self.rows.reshape(*self.shape, -1)
        right = torch.cat([grid[:, 1:], grid[:, -1:]], dim=1)
        below, diagonal = (torch.cat([part[1:], part[-1:]]) for part in (grid, right))
        pairs = ((grid, grid), (grid, right), (grid, below), (grid, diagonal), (right, below))
        return torch.stack([torch.linalg.vecdot(a, b).flatten() for a, b in pairs])

    def squares(self, corners: Tensor, weights: Tensor) -> Tensor:
        """Squared lengths [N] of the bilinear features at points given by their corners and weights."""
        itself, right, below, down, up = self._neighbour_products
        top_left, top_right, low_left, _ = corners.unbind(1)
        a, b, c, d = weights.unbind(1)
        squares = (itself[corners] * weights.square()).sum(1)
        along = a * b * right[top_left] + c * d * right[low_left] + a * c * below[top_left] + b * d * below[top_right]
        return squares + 2 * (along + a * d * down[top_left] + b * c * up[top_left])


def similarity(first: FeatureMap, points_i: Tensor, second: FeatureMap, points_j: Tensor) -> Tensor:
    """Cosine [N] between the features of ``first`` at points_i [N, 2] and of ``second`` at points_j [N, 2].

    If there are many more points than cells, it first computes the products of all cells of both maps. Each point then
    reads 16 products instead of eight feature vectors.
    """
    if len(first.rows) * len(second.rows) < PRODUCTS_PER_POINT * len(points_i):
        return _similarity_by_products(first, points_i, second, points_j)
    chunk = GPU_CHUNK if points_i.is_cuda else CHUNK
    cosines = [
        _cosine(first.sample(a), second.sample(b))
        for a, b in zip(points_i.split(chunk), points_j.split(chunk), strict=True)
    ]
    return torch.cat(cosines) if cosines else points_i.new_empty(0)


def _similarity_by_products(first: FeatureMap, points_i: Tensor, second: FeatureMap, points_j: Tensor) -> Tensor:
    products = (first.rows @ second.rows.T).flatten()  # [cells_i * cells_j]
    cosines = []
    for a, b in zip(points_i.split(GRAM_CHUNK), points_j.split(GRAM_CHUNK), strict=True):
        (corners_i, weights_i), (corners_j, weights_j) = first.corners(a), second.corners(b)
        read = products[corners_i[:, :, None] * len(second.rows) + corners_j[:, None]]  # [n, 4, 4]
        dot = ((read * weights_j[:, None]).sum(2) * weights_i).sum(1)
        lengths = first.squares(corners_i, weights_i) * second.squares(corners_j, weights_j)
        cosines.append(dot * lengths.clamp(min=1e-12).rsqrt())
    return torch.cat(cosines)


def _cosine(a: Tensor, b: Tensor) -> Tensor:
    """Cosine of the rows of two arrays [N, C]; 0 for zero vectors."""
    squares = torch.linalg.vecdot(a, a) * torch.linalg.vecdot(b, b)
    return torch.linalg.vecdot(a, b) * squares.clamp(min=1e-12).rsqrt()
