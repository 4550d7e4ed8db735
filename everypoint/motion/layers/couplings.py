"""A chain of couplings. A coupling is an invertible function of one coordinate, given the others and the time.

OmniMotion's coordinates are float64, because in float32 its bijection loses its inverse at large weights.
"""

from typing import Any

import numpy as np
import torch
from torch import Tensor, nn

COMPILED = ("cpu",)


def has_compiled_loops(device: torch.device) -> bool:
    """Whether the couplings of any model may run as compiled loops there. Other devices use plain torch."""
    return device.type in COMPILED


class Chain(nn.Module):
    """M: (local point, frame) <-> canonical point. Exactly invertible, so i -> j -> k equals i -> k.

    Points are [N, 3] or rays [N, K, 3], each with its frame [N]. ``parts`` are the values that depend only on the
    frame, which a subclass computes once per step in ``frame_parts``.
    """

    axes: list[int]  # the coordinate that each block changes; not a tensor, so that steps never wait for the device
    precision: torch.dtype | None = None  # of the coordinates; None: that of the points
    order: Tensor

    def draw_axes(self, blocks: int, generator: torch.Generator, *, cyclic: bool = False) -> None:
        """Use random permutations of (x, y, z), or that order itself. They are part of the state dict (``order``)."""
        order = torch.cat([torch.randperm(3, generator=generator) for _ in range(-(-blocks // 3))])
        self.register_buffer("order", torch.arange(blocks) % 3 if cyclic else order[:blocks].clone())
        self.axes = self.order.tolist()

    def _load_from_state_dict(self, state_dict: dict, prefix: str, *args: object) -> None:
        super()._load_from_state_dict(state_dict, prefix, *args)
        self.axes = self.order.tolist()

    def stops(self, *inverses: bool) -> np.ndarray:
        """For compiled loops, the couplings [S, 4] of some passes: block, axis, whether it is inverted, and pass."""
        blocks = list(enumerate(self.axes))
        rows = [
            (block, axis, inverse, number)
            for number, inverse in enumerate(inverses)
            for block, axis in (reversed(blocks) if inverse else blocks)
        ]
        return np.array(rows, np.int64)

    def couple(self, block: int, value: Tensor, kept: Tensor, frame: Tensor, parts: Any, inverse: bool) -> Tensor:
        """A coordinate [...] after a block or its inverse, from the other two [..., 2]."""
        raise NotImplementedError

    def planar(self, x: Tensor, y: Tensor, z: Tensor, frame: Tensor, parts: Any, inverse: bool) -> tuple[Tensor, ...]:
        """A map of x and y before the couplings, or its inverse; by default none."""
        return x, y

    def canonical(self, points: Tensor, frame: Tensor, parts: Any) -> Tensor:
        """Local points of frames -> canonical points."""
        x, y, z = points.to(dtype=self.precision).unbind(-1)
        coordinates = [*self.planar(x, y, z, frame, parts, inverse=False), z]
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
