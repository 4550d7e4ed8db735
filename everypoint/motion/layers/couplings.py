"""A chain of couplings. A coupling is an invertible function of one coordinate, given the others and the time."""

from collections.abc import Sequence
from typing import Any, NamedTuple, override

import torch
from torch import Tensor, nn

from everypoint.motion.layers.operations import operation


class Pass(NamedTuple):
    """One way through all couplings: from frames [N] into the canonical space, or the ``inverse``."""

    frame: Tensor
    inverse: bool


class Chain(nn.Module):
    """M: (local point, frame) <-> canonical point. Exactly invertible, so i -> j -> k equals i -> k.

    Points are [N, 3] or rays [N, K, 3], each with its frame [N]. ``parts`` are the values that depend only on the
    frame, which a subclass computes once per step in ``frame_parts``.
    """

    axes: list[int]  # the coordinate that each block changes; not a tensor, so that steps never wait for the device
    precision: torch.dtype | None = None  # of the coordinates; None: that of the points
    order: Tensor

    def set_axes(self, order: Tensor) -> None:
        """Set the coordinates [blocks] that the couplings change. They are part of the state dict."""
        self.register_buffer("order", order.clone())
        self.axes = order.tolist()

    @override
    def _load_from_state_dict(self, state_dict: dict[str, Any], prefix: str, *args: Any, **options: Any) -> None:
        super()._load_from_state_dict(state_dict, prefix, *args, **options)
        self.axes = self.order.tolist()

    def couple(self, block: int, value: Tensor, kept: Tensor, frame: Tensor, parts: Any, inverse: bool) -> Tensor:
        """A coordinate [...] after a block or its inverse, from the other two [..., 2]."""
        raise NotImplementedError

    def canonical(self, points: Tensor, frame: Tensor, parts: Any) -> Tensor:
        """Local points of frames -> canonical points."""
        return self.through(points.to(dtype=self.precision), [Pass(frame, inverse=False)], parts)

    def local(self, points: Tensor, frame: Tensor, parts: Any) -> Tensor:
        """Canonical points -> local points of frames."""
        return self.through(points.to(dtype=self.precision), [Pass(frame, inverse=True)], parts)

    def carry(self, points: Tensor, i: Tensor, j: Tensor, parts: Any) -> Tensor:
        """Local points of frames i -> local points of frames j."""
        return self.through(points.to(dtype=self.precision), [Pass(i, inverse=False), Pass(j, inverse=True)], parts)

    @operation
    def through(self, points: Tensor, passes: Sequence[Pass], parts: Any) -> Tensor:
        """Points after some passes. An inverse pass undoes the couplings in reverse order."""
        coordinates, blocks = list(points.unbind(-1)), list(enumerate(self.axes))
        for frame, inverse in passes:
            for block, axis in reversed(blocks) if inverse else blocks:
                kept = torch.stack(coordinates[:axis] + coordinates[axis + 1 :], -1)
                coordinates[axis] = self.couple(block, coordinates[axis], kept, frame, parts, inverse)
        return torch.stack(coordinates, -1)


def random_axes(blocks: int, generator: torch.Generator) -> Tensor:
    """The axes [blocks] of a chain: random permutations of (x, y, z)."""
    return torch.cat([torch.randperm(3, generator=generator) for _ in range(-(-blocks // 3))])[:blocks]
