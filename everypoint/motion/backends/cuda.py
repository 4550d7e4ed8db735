"""The back end for CUDA: kernels with 16 bits for the hidden layers, and ``torch.compile`` for all other operations."""

import contextlib
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, override

import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.motion.backends.base import COMPOUND, Backend
from everypoint.motion.backends.compiling import run_compiled
from everypoint.motion.layers.gabor import Gabor, gabor_filter
from everypoint.motion.layers.grids import rectified_sum
from everypoint.motion.layers.linear import Layer, hidden_layer, perceptron
from everypoint.motion.layers.operations import plain, run_by

if TYPE_CHECKING:
    from everypoint.motion.backends.kernels.perceptron import PackedLayers

FIELD_TYPE = torch.bfloat16  # the field gives colours and opacities, but no coordinates


class Cuda(Backend):
    """With ``half_precision``, hidden layers use 16-bit floats. Otherwise they use the precision ``matmul``."""

    def __init__(self, matmul: str, *, half_precision: bool) -> None:
        super().__init__("float16" if half_precision else matmul)
        self._half_precision = half_precision

    @override
    def step(self) -> contextlib.AbstractContextManager[None]:
        return run_by(_Step(half_precision=self._half_precision).run)


class _Step:
    """The operations of one step. The kernels are imported on first use, since Triton may be missing."""

    def __init__(self, *, half_precision: bool) -> None:
        self._packed: dict[tuple[Tensor, bool], PackedLayers] = {}
        self._forms: dict[Any, Callable[..., Tensor]] = {rectified_sum: _rectified_sum}
        if half_precision:
            self._forms |= {perceptron: self._perceptron, hidden_layer: _hidden_layer, gabor_filter: _gabor_filter}

    def run(self, operation: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        """Call an operation's own form for CUDA, or else its compiled one."""
        if operation in COMPOUND:
            return plain(operation)(*arguments, **options)
        with run_by(None):  # the operations within this one stay plain
            if operation not in self._forms:
                return run_compiled(operation, *arguments, **options)
            with torch.cuda.device_of(arguments[0]):  # Triton launches on the current GPU, wherever its tensors are
                return self._forms[operation](*arguments, **options)

    def _perceptron(self, x: Tensor, layers: Sequence[Layer], slope: float, part: Tensor | None = None) -> Tensor:
        from everypoint.motion.backends.kernels import perceptron as kernel

        # The last weight identifies a network. Layers that were packed without gradients would not pass any on.
        key = layers[-1].weight, torch.is_grad_enabled()
        if key not in self._packed:
            self._packed[key] = kernel.PackedLayers(layers)
        return kernel.perceptron(x, self._packed[key], slope, part)


def _hidden_layer(x: Tensor, weight: Tensor, bias: Tensor) -> Tensor:
    return F.linear(x.to(FIELD_TYPE), weight.to(FIELD_TYPE), bias.to(FIELD_TYPE))


def _gabor_filter(x: Tensor, gabor: Gabor, gain: Tensor | None = None) -> Tensor:
    from everypoint.motion.backends.kernels import gabor as kernel

    if x.shape[-1] != 3:  # encoded points
        return run_compiled(gabor_filter, x, gabor, gain)
    return kernel.gabor_filter(x, gabor, gain, FIELD_TYPE)


def _rectified_sum(table: Tensor, rows: Tensor, weights: Tensor, slope: float) -> Tensor:
    from everypoint.motion.backends.kernels import rows as kernel

    return kernel.rectified_sum(table, rows, weights, slope)
