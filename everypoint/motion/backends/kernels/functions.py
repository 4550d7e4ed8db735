"""Elementwise functions that several kernels share."""

import math

import torch
import triton
import triton.language as tl

TURN = tl.constexpr(2 * math.pi)
HARDWARE_SINES = tl.constexpr(not triton.knobs.runtime.interpret)
LARGEST_FLOAT16 = tl.constexpr(torch.finfo(torch.float16).max)


@triton.jit
def sine_and_cosine(angle: tl.tensor) -> tuple[tl.tensor, tl.tensor]:
    """The GPU's own instructions err by 1e-6 within one turn, which is less than the rounding of a large angle."""
    angle -= TURN * tl.floor(angle * (1 / TURN) + 0.5)
    if HARDWARE_SINES:
        sine = tl.inline_asm_elementwise("sin.approx.ftz.f32 $0, $1;", "=f,f", [angle], tl.float32, True, 1)
        cosine = tl.inline_asm_elementwise("cos.approx.ftz.f32 $0, $1;", "=f,f", [angle], tl.float32, True, 1)
    else:
        sine, cosine = tl.sin(angle), tl.cos(angle)
    return sine, cosine


@triton.jit
def tanh(x: tl.tensor) -> tl.tensor:
    """The hyperbolic tangent, with an absolute error of 1e-7."""
    return 2 * tl.sigmoid(2 * x) - 1


@triton.jit
def clamped(x: tl.tensor, low: tl.tensor, high: tl.tensor) -> tl.tensor:
    """``x`` within its limits. NaN stays NaN, so that a fit notices when it diverges."""
    return tl.where(x < low, low, tl.where(x > high, high, x))


@triton.jit
def narrowed(values: tl.tensor, TYPE: tl.constexpr) -> tl.tensor:
    """Values in another type. Those beyond the range of float16 saturate, since couplings can send points far away."""
    if tl.float16 == TYPE and values.dtype != TYPE:
        values = tl.clamp(values.to(tl.float32), -LARGEST_FLOAT16, LARGEST_FLOAT16, tl.PropagateNan.ALL)
    return values.to(TYPE)


@triton.jit
def gated(values: tl.tensor, gate: tl.tensor, SLOPE: tl.constexpr) -> tl.tensor:
    """Values times ``SLOPE`` where the gate is not positive: a leaky rectifier, or the gradient that passes one."""
    return tl.where(gate > 0, values, values * SLOPE)
