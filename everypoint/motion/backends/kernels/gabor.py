"""Gabor filters of 3-D points in float32, without a single intermediate tensor. Only their results have 16 bits."""

from typing import Any, NamedTuple, override

import torch
import triton
import triton.language as tl
from torch import Tensor
from torch.autograd.function import once_differentiable

from everypoint.motion.backends.kernels.chain import zeros_like_each
from everypoint.motion.backends.kernels.functions import sine_and_cosine
from everypoint.motion.layers.gabor import Gabor


class Tiles(NamedTuple):
    """A program keeps some filters in registers, and walks through its points a few ``rows`` at a time."""

    points: int
    rows: int
    filters: int
    warps: int
    stages: int


FORWARD = Tiles(64, 2, 256, 1, 3)
BACKWARD = Tiles(128, 2, 128, 1, 3)


def gabor_filter(x: Tensor, gabor: Gabor, gain: Tensor | None, dtype: torch.dtype) -> Tensor:
    """See :func:`everypoint.motion.layers.gabor.gabor_filter`. ``x`` is [..., 3], and the result has ``dtype``."""
    gain = None if gain is None else gain.flatten(0, -2).contiguous()
    parameters = (values.contiguous() for values in gabor)
    return _Filter.apply(x.flatten(0, -2).contiguous(), gain, dtype, *parameters).unflatten(0, x.shape[:-1])


class _Filter(torch.autograd.Function):
    """The filters of rows [M, 3]. The backward pass computes them again."""

    @staticmethod
    @override
    def forward(ctx: Any, x: Tensor, gain: Tensor | None, dtype: torch.dtype, *gabor: Tensor) -> Tensor:
        out = x.new_empty(len(x), len(gabor[0]), dtype=dtype)
        _launch(_filter_kernel, FORWARD, out.shape, x, gain, *gabor, out)
        ctx.save_for_backward(x, gain, *gabor)
        return out

    @staticmethod
    @once_differentiable
    @override
    def backward(ctx: Any, grad: Tensor) -> tuple[Tensor | None, ...]:
        x, gain, *gabor = ctx.saved_tensors
        grad_x, *grad_gabor = zeros_like_each([x, *gabor])
        grad_gain = None if gain is None else torch.empty_like(gain)
        gradients = grad.contiguous(), grad_x, grad_gain, *grad_gabor
        _launch(_filter_backward_kernel, BACKWARD, grad.shape, x, gain, *gabor, *gradients)
        return grad_x, grad_gain, None, *grad_gabor


def _launch(kernel: Any, tiles: Tiles, shape: torch.Size, *tensors: Tensor | None) -> None:
    rows, filters = shape
    grid = triton.cdiv(rows, tiles.points), triton.cdiv(filters, tiles.filters)
    sizes = filters, tiles.points, tiles.rows, tiles.filters, tiles.stages
    kernel[grid](*tensors, rows, *sizes, num_warps=tiles.warps, enable_fp_fusion=True)


@triton.jit
def _vectors(table: tl.tensor, index: tl.tensor, mask: tl.tensor) -> tuple[tl.tensor, ...]:
    """The three columns of some rows of a table [N, 3]."""
    first = table + 3 * index
    return tl.load(first, mask, other=0.0), tl.load(first + 1, mask, other=0.0), tl.load(first + 2, mask, other=0.0)


@triton.jit
def _add_vectors(table: tl.tensor, index: tl.tensor, mask: tl.tensor, x: tl.tensor, y: tl.tensor, z: tl.tensor) -> None:
    tl.atomic_add(table + 3 * index, x, mask, sem="relaxed")
    tl.atomic_add(table + 3 * index + 1, y, mask, sem="relaxed")
    tl.atomic_add(table + 3 * index + 2, z, mask, sem="relaxed")


@triton.jit
def _filter_kernel(
    points: tl.tensor,
    gain: tl.tensor,
    weight: tl.tensor,
    bias: tl.tensor,
    mu: tl.tensor,
    gamma: tl.tensor,
    out: tl.tensor,
    rows: tl.tensor,
    FILTERS: tl.constexpr,
    POINTS: tl.constexpr,
    TILE_ROWS: tl.constexpr,
    TILE_FILTERS: tl.constexpr,
    STAGES: tl.constexpr,
) -> None:
    filters = tl.program_id(1) * TILE_FILTERS + tl.arange(0, TILE_FILTERS)
    column = filters[None, :]
    exists = filters < FILTERS
    wx, wy, wz = _vectors(weight, filters, exists)
    mx, my, mz = _vectors(mu, filters, exists)
    phase, decay = tl.load(bias + filters, exists, other=0.0), tl.load(gamma + filters, exists, other=0.0)
    for start in tl.range(0, POINTS, TILE_ROWS, num_stages=STAGES):
        index = (tl.program_id(0) * POINTS + start + tl.arange(0, TILE_ROWS)).to(tl.int64)
        row = index[:, None]
        at, inside = row * FILTERS + column, (row < rows) & exists
        x, y, z = _vectors(points, index, index < rows)
        x, y, z = x[:, None], y[:, None], z[:, None]
        dx, dy, dz = x - mx, y - my, z - mz
        sine, _ = sine_and_cosine(phase + x * wx + y * wy + z * wz)
        value = sine * tl.exp(-0.5 * decay * (dx * dx + dy * dy + dz * dz))
        if gain is not None:
            value *= tl.load(gain + at, inside)
        tl.store(out + at, value, inside)


@triton.jit
def _filter_backward_kernel(
    points: tl.tensor,
    gain: tl.tensor,
    weight: tl.tensor,
    bias: tl.tensor,
    mu: tl.tensor,
    gamma: tl.tensor,
    grad: tl.tensor,
    grad_points: tl.tensor,
    grad_gain: tl.tensor,
    grad_weight: tl.tensor,
    grad_bias: tl.tensor,
    grad_mu: tl.tensor,
    grad_gamma: tl.tensor,
    rows: tl.tensor,
    FILTERS: tl.constexpr,
    POINTS: tl.constexpr,
    TILE_ROWS: tl.constexpr,
    TILE_FILTERS: tl.constexpr,
    STAGES: tl.constexpr,
) -> None:
    filters = tl.program_id(1) * TILE_FILTERS + tl.arange(0, TILE_FILTERS)
    column = filters[None, :]
    exists = filters < FILTERS
    wx, wy, wz = _vectors(weight, filters, exists)
    mx, my, mz = _vectors(mu, filters, exists)
    phase, decay = tl.load(bias + filters, exists, other=0.0), tl.load(gamma + filters, exists, other=0.0)
    zeros = tl.zeros((TILE_ROWS, TILE_FILTERS), tl.float32)
    grad_wx, grad_wy, grad_wz, grad_phase = zeros, zeros, zeros, zeros
    grad_mx, grad_my, grad_mz, grad_decay = zeros, zeros, zeros, zeros
    for start in tl.range(0, POINTS, TILE_ROWS, num_stages=STAGES):
        index = (tl.program_id(0) * POINTS + start + tl.arange(0, TILE_ROWS)).to(tl.int64)
        row = index[:, None]
        at, inside = row * FILTERS + column, (row < rows) & exists
        x, y, z = _vectors(points, index, index < rows)
        x, y, z = x[:, None], y[:, None], z[:, None]
        dx, dy, dz = x - mx, y - my, z - mz
        squared = dx * dx + dy * dy + dz * dz
        sine, cosine = sine_and_cosine(phase + x * wx + y * wy + z * wz)
        grad_sine = tl.load(grad + at, inside, other=0.0) * tl.exp(-0.5 * decay * squared)
        if gain is not None:
            tl.store(grad_gain + at, grad_sine * sine, inside)
            grad_sine *= tl.load(gain + at, inside, other=0.0)
        grad_angle, grad_exponent = grad_sine * cosine, grad_sine * sine
        pull = grad_exponent * decay  # times (x - mu), it is the gradient of mu
        grad_wx += grad_angle * x
        grad_wy += grad_angle * y
        grad_wz += grad_angle * z
        grad_phase += grad_angle
        grad_mx += pull * dx
        grad_my += pull * dy
        grad_mz += pull * dz
        grad_decay += grad_exponent * squared
        grad_x = tl.sum(grad_angle * wx - pull * dx, 1)
        grad_y = tl.sum(grad_angle * wy - pull * dy, 1)
        grad_z = tl.sum(grad_angle * wz - pull * dz, 1)
        _add_vectors(grad_points, index, index < rows, grad_x, grad_y, grad_z)
    _add_vectors(grad_weight, filters, exists, tl.sum(grad_wx, 0), tl.sum(grad_wy, 0), tl.sum(grad_wz, 0))
    _add_vectors(grad_mu, filters, exists, tl.sum(grad_mx, 0), tl.sum(grad_my, 0), tl.sum(grad_mz, 0))
    tl.atomic_add(grad_bias + filters, tl.sum(grad_phase, 0), exists, sem="relaxed")
    tl.atomic_add(grad_gamma + filters, -0.5 * tl.sum(grad_decay, 0), exists, sem="relaxed")
