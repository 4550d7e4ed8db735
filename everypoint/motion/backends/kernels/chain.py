"""Carries points through a chain of couplings whose kernels leave no small operation between them."""

from collections.abc import Sequence
from typing import Any, NamedTuple, Protocol, override

import torch
import triton
import triton.language as tl
from torch import Tensor
from torch.autograd.function import once_differentiable

from everypoint.motion.layers.couplings import Chain, Pass


class Stop(NamedTuple):
    """One coupling on the way of the points."""

    block: int
    axis: int  # that it changes
    inverse: bool
    pass_number: int


class Tiles(NamedTuple):
    """A program takes ``rows`` points at a time, and does so ``turns`` times."""

    rows: int
    turns: int
    warps: int
    stages: int


class Couplings(Protocol):
    """The kernels of one kind of coupling. Each coordinate of N points is a tensor [N]."""

    weights: Sequence[Tensor]  # all that gets a gradient, besides the points

    def forward(self, stop: Stop, value: Tensor, kept: Sequence[Tensor]) -> tuple[Tensor, Sequence[Tensor]]:
        """The moved coordinate, and the tensors that :meth:`backward` needs."""

    def backward(
        self, stop: Stop, saved: Sequence[Tensor], grad: Tensor, grad_kept: Sequence[Tensor], into: Sequence[Tensor]
    ) -> Tensor:
        """The gradient of the coordinate before the coupling, from ``grad`` of the moved one.

        It adds the gradients of the two other coordinates to ``grad_kept``, and those of ``weights`` to ``into``.
        """


def carry(couplings: Couplings, chain: Chain, points: Tensor, passes: Sequence[Pass]) -> Tensor:
    """See :meth:`everypoint.motion.layers.couplings.Chain.through`."""
    blocks = list(enumerate(chain.axes))
    stops = [
        Stop(block, axis, inverse, number)
        for number, (_, inverse) in enumerate(passes)
        for block, axis in (reversed(blocks) if inverse else blocks)
    ]
    return _Carry.apply(couplings, stops, points, *couplings.weights)


def launch(kernel: Any, tiles: Tiles, hidden: Tensor, *others: Any) -> None:
    """Run a kernel over the rows of a ``hidden`` layer [N, width] or its gradient, and set its last five arguments."""
    points, width = hidden.shape
    grid = (triton.cdiv(points, tiles.rows * tiles.turns),)
    sizes = points, width, tiles.rows, tiles.turns, tiles.stages
    kernel[grid](hidden, *others, *sizes, num_warps=tiles.warps, enable_fp_fusion=True)


@triton.jit
def rows_of(turn: tl.tensor, ROWS: tl.constexpr, TURNS: tl.constexpr) -> tl.tensor:
    """The points [ROWS] of this program's turn."""
    return (tl.program_id(0).to(tl.int64) * TURNS + turn) * ROWS + tl.arange(0, ROWS)


def _without(coordinates: list[Tensor], axis: int) -> list[Tensor]:
    return coordinates[:axis] + coordinates[axis + 1 :]


def zeros_like_each(tensors: Sequence[Tensor]) -> list[Tensor]:
    """Zeros in the shapes of some tensors, as views of one, which a single kernel fills."""
    sizes = [tensor.numel() for tensor in tensors]
    padded = [size + -size % 4 for size in sizes]  # Triton's wide accesses need addresses that 16 bytes divide
    parts = tensors[0].new_zeros(sum(padded)).split(padded)
    return [part[:size].view(tensor.shape) for part, size, tensor in zip(parts, sizes, tensors, strict=True)]


class _Carry(torch.autograd.Function):
    """Points [..., 3] after all stops. Only a round trip needs float64, so their gradients are float32."""

    @staticmethod
    @override
    def forward(ctx: Any, couplings: Couplings, stops: list[Stop], points: Tensor, *_: Tensor) -> Tensor:
        coordinates = list(points.reshape(-1, 3).T.contiguous())
        ctx.couplings, ctx.visits = couplings, []
        for stop in stops:
            kept = _without(coordinates, stop.axis)
            coordinates[stop.axis], saved = couplings.forward(stop, coordinates[stop.axis], kept)
            ctx.visits.append((stop, saved))
        return torch.stack(coordinates, -1).view_as(points)

    @staticmethod
    @once_differentiable
    @override
    def backward(ctx: Any, grad: Tensor) -> tuple[Tensor | None, ...]:
        grads = list(grad.reshape(-1, 3).T.to(torch.float32, copy=True, memory_format=torch.contiguous_format))
        into = zeros_like_each(ctx.couplings.weights)
        for stop, saved in reversed(ctx.visits):
            grads[stop.axis] = ctx.couplings.backward(stop, saved, grads[stop.axis], _without(grads, stop.axis), into)
        return None, None, torch.stack(grads, -1).view_as(grad), *into
