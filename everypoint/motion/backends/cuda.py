"""The back end for CUDA: kernels with 16 bits for the hidden layers, and ``torch.compile`` for all other operations.

Each operation is compiled by itself, for any number of rows. All couplings therefore share their code, a new phase
compiles only its new loss, and a further video finds nearly all in torch's cache on disk.
"""

import contextlib
import functools
import inspect
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, override

import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.motion.backends.base import Backend
from everypoint.motion.layers.gabor import Gabor, gabor_filter
from everypoint.motion.layers.grids import rectified_sum
from everypoint.motion.layers.linear import Layer, hidden_layer, perceptron
from everypoint.motion.layers.operations import run_by

if TYPE_CHECKING:
    from everypoint.motion.backends.kernels.perceptron import PackedLayers

VARIANTS = 64  # of one operation that a process may compile; beyond them, it runs in its plain form


class Cuda(Backend):
    """Runs operations as Triton kernels or through ``torch.compile``.

    With ``half_precision``, hidden layers use 16-bit floats. Otherwise they use the precision ``matmul``.
    """

    def __init__(self, matmul: str, *, half_precision: bool) -> None:
        super().__init__("float16" if half_precision else matmul)
        self._half_precision = half_precision

    @override
    def step(self) -> contextlib.AbstractContextManager[None]:
        return run_by(_Step(half_precision=self._half_precision))


class _Step:
    """Runs the operations of one step. It imports the kernels on first use, since Triton may be missing."""

    def __init__(self, *, half_precision: bool) -> None:
        self._packed: dict[tuple[int, bool], PackedLayers] = {}
        half_kernels = {
            perceptron: self._perceptron,
            hidden_layer: self._hidden_layer,
            gabor_filter: self._gabor_filter,
        }
        self._kernels: dict[Any, Any] = {rectified_sum: self._rectified_sum, **(half_kernels if half_precision else {})}

    def __call__(self, operation: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        if operation in self._kernels:
            return self._kernels[operation](*arguments, **options)
        return run_compiled(operation, *arguments, **options)

    def _perceptron(self, x: Tensor, layers: Sequence[Layer], slope: float, part: Tensor | None = None) -> Tensor:
        from everypoint.motion.backends.kernels import perceptron as kernel

        network = layers[-1].weight.data_ptr(), torch.is_grad_enabled()
        if network not in self._packed:
            self._packed[network] = kernel.PackedLayers(layers)
        return kernel.perceptron(x, self._packed[network], slope, part)

    @staticmethod
    def _hidden_layer(x: Tensor, weight: Tensor, bias: Tensor) -> Tensor:
        from everypoint.motion.backends.kernels.gabor import RESULT

        return F.linear(x.to(RESULT), weight.to(RESULT), bias.to(RESULT))

    @staticmethod
    def _gabor_filter(x: Tensor, gabor: Gabor, gain: Tensor | None = None) -> Tensor:
        from everypoint.motion.backends.kernels import gabor as kernel

        if x.shape[-1] != 3:  # encoded points
            return run_compiled(gabor_filter, x, gabor, gain)
        return kernel.gabor_filter(x, gabor, gain)

    @staticmethod
    def _rectified_sum(table: Tensor, rows: Tensor, weights: Tensor, slope: float) -> Tensor:
        from everypoint.motion.backends.kernels import rows as kernel

        return kernel.rectified_sum(table, rows, weights, slope)


def run_compiled(operation: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
    """Call the compiled form of an operation, which serves all lengths and strides of its tensors."""
    arguments = tuple(value.contiguous() if isinstance(value, Tensor) else value for value in arguments)
    compiled = _compiled(operation)
    for value in arguments:
        if isinstance(value, Tensor) and value.ndim:
            torch._dynamo.maybe_mark_dynamic(value, 0)
    with torch._dynamo.config.patch(recompile_limit=VARIANTS):
        return compiled(*arguments, **options)


@functools.cache
def _compiled(operation: Callable[..., Any]) -> Callable[..., Any]:
    return torch.compile(inspect.unwrap(operation), dynamic=False)  # only the marked dimension varies
