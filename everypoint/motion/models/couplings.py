"""Couplings and their chain. A coupling is an invertible function of one coordinate, given the others and the time."""

from __future__ import annotations

from typing import Any

import torch
from torch import Tensor, nn


class Chain(nn.Module):
    """M: (local point, frame) <-> canonical point. Exactly invertible, so i -> j -> k equals i -> k.

    Points are [N, 3] or rays [N, K, 3], each with its frame [N]. ``parts`` are the values that depend only on the
    frame, which a subclass computes once per step in ``frame_parts``.
    """

    axes: list[int]  # the coordinate that each block changes; not a tensor, so that steps never wait for the device
    precision: torch.dtype | None = None  # of the coordinates; None: that of the points

    def draw_axes(self, blocks: int, generator: torch.Generator) -> None:
        """Use random permutations of (x, y, z). They are part of the state dict (``order``)."""
        order = torch.cat([torch.randperm(3, generator=generator) for _ in range(-(-blocks // 3))])
        self.register_buffer("order", order[:blocks].clone())
        self.axes = self.order.tolist()

    def _load_from_state_dict(self, state_dict: dict, prefix: str, *args: object) -> None:
        super()._load_from_state_dict(state_dict, prefix, *args)
        self.axes = self.order.tolist()

    def couple(self, block: int, value: Tensor, kept: Tensor, frame: Tensor, parts: Any, inverse: bool) -> Tensor:
        """A coordinate [...] after a block or its inverse, from the other two [..., 2]."""
        raise NotImplementedError

    def planar(self, x: Tensor, y: Tensor, z: Tensor, frame: Tensor, parts: Any, inverse: bool) -> tuple[Tensor, ...]:
        """A map of x and y before the couplings, or its inverse; by default none."""
        return x, y

    def canonical(self, points: Tensor, frame: Tensor, parts: Any) -> Tensor:
        """Local points of frames -> canonical points."""
        coordinates = list(points.to(dtype=self.precision).unbind(-1))
        coordinates[:2] = self.planar(*coordinates, frame, parts, inverse=False)
        return torch.stack(self._coupled(coordinates, frame, parts, inverse=False), -1)

    def local(self, points: Tensor, frame: Tensor, parts: Any) -> Tensor:
        """Canonical points -> local points of frames."""
        x, y, z = self._coupled(list(points.to(dtype=self.precision).unbind(-1)), frame, parts, inverse=True)
        return torch.stack([*self.planar(x, y, z, frame, parts, inverse=True), z], -1)

    def _coupled(self, coordinates: list[Tensor], frame: Tensor, parts: Any, inverse: bool) -> list[Tensor]:
        blocks = list(enumerate(self.axes))
        for block, axis in reversed(blocks) if inverse else blocks:
            kept = torch.stack(coordinates[:axis] + coordinates[axis + 1 :], -1)
            coordinates[axis] = self.couple(block, coordinates[axis], kept, frame, parts, inverse)
        return coordinates


class MonotonePiecewiseLinear:
    """Four knots and two outer slopes: CaDeX++'s coupling, with tails anchored at the outermost knots.

    With sigmoids d of the raw values, the knots lie at x = -d_2 - d_1, -d_1, d_3, d_3 + d_4 and likewise in y, the
    outer slopes are 2 d. Spacings lie in [guard, 1], outer slopes in [2 guard, 2 - 2 guard]; with 0.1 no slope is below
    0.1, and the round trip errs by less than 1e-6 in float32 over [-3, 3] for any parameters. A flatter piece would
    lose digits that no inverse can restore. Each piece is evaluated from one of its own knots, which avoids
    cancellation. :mod:`everypoint.motion.models.monotone` is a faster form with explicit gradients. Source: Song et
    al., Track Everything Everywhere Fast and Robustly, ECCV 2024.
    """

    count = 10

    def __init__(self, guard: float = 0.1) -> None:
        self.guard = guard

    def evaluate(self, value: Tensor, raw: Tensor) -> Tensor:
        """Local to canonical coordinates."""
        return piecewise(value, *self._knots(raw))

    def invert(self, value: Tensor, raw: Tensor) -> Tensor:
        """The exact inverse."""
        x, y, left, right = self._knots(raw)
        return piecewise(value, y, x, 1 / left, 1 / right)

    def _knots(self, raw: Tensor) -> tuple[Tensor, Tensor, Tensor, Tensor]:
        """Knots x, y [N, 4] ascending and outer slopes [N]."""
        share = torch.sigmoid(raw)
        spacing = (self.guard + (1 - self.guard) * share[:, :8]).reshape(-1, 2, 4)
        outer_left, inner_left, inner_right, outer_right = spacing.unbind(-1)  # [N, 2]: of x and of y
        knots = torch.stack(
            [-inner_left - outer_left, -inner_left, inner_right, inner_right + outer_right], -1
        )  # [N, 2, 4]
        slopes = 2 * self.guard + (2 - 4 * self.guard) * share[:, 8:]  # symmetric around 1, the identity's slope
        return knots[:, 0], knots[:, 1], slopes[:, 0], slopes[:, 1]


def piecewise(value: Tensor, x: Tensor, y: Tensor, left: Tensor, right: Tensor) -> Tensor:
    """Piecewise-linear function through knots (x, y) [N, 4] with the given outer slopes, at ``value`` [N]."""
    slope = (y[:, 1:] - y[:, :-1]) / (x[:, 1:] - x[:, :-1])  # [N, 3]
    piece = (value[:, None] > x[:, 1:3]).sum(-1, keepdim=True)  # [N, 1]: 0, 1 or 2
    x_left, y_left, inner = (table.gather(1, piece)[:, 0] for table in (x, y, slope))
    middle = y_left + inner * (value - x_left)
    below = y[:, 0] + left * (value - x[:, 0])
    above = y[:, 3] + right * (value - x[:, 3])
    return torch.where(value < x[:, 0], below, torch.where(value > x[:, 3], above, middle))
