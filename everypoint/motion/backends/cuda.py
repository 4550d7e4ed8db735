"""The back end for CUDA: 16 bits for the hidden layers, and ``torch.compile`` for all other operations."""

import contextlib
from collections.abc import Callable
from typing import Any, override

import torch.nn.functional as F
from torch import Tensor

from everypoint.motion.backends import half
from everypoint.motion.backends.base import COMPOUND, Backend
from everypoint.motion.backends.compiling import run_compiled_in_training
from everypoint.motion.layers.gabor import gabor_filter
from everypoint.motion.layers.grids import rectified_sum
from everypoint.motion.layers.linear import hidden_layer, perceptron
from everypoint.motion.layers.operations import plain, run_by

HALF_FORMS: dict[Callable[..., Any], Callable[..., Any]] = {
    perceptron: half.perceptron,
    hidden_layer: half.hidden_layer,
    gabor_filter: half.gabor_filter,
}


class Cuda(Backend):
    """With ``half_precision``, hidden layers use 16-bit floats. Otherwise they use the precision ``matmul``."""

    def __init__(self, matmul: str, *, half_precision: bool) -> None:
        super().__init__("float16" if half_precision else matmul)
        self._replacements = {rectified_sum: _compiled_sum} | (HALF_FORMS if half_precision else {})
        self._sums = half.float32_sums if half_precision else contextlib.nullcontext

    @override
    def running(self) -> contextlib.AbstractContextManager[None]:
        return self._sums()

    @override
    def step(self) -> contextlib.AbstractContextManager[None]:
        return run_by(self._run)

    def _run(self, operation: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        if operation in COMPOUND:
            return plain(operation)(*arguments, **options)
        with run_by(None):
            if operation in self._replacements:
                return self._replacements[operation](*arguments, **options)
            return run_compiled_in_training(operation, *arguments, **options)


def _compiled_sum(table: Tensor, rows: Tensor, weights: Tensor, slope: float) -> Tensor:
    return run_compiled_in_training(_gathered_sum, table, rows, weights, slope)


def _gathered_sum(table: Tensor, rows: Tensor, weights: Tensor, slope: float) -> Tensor:
    """:func:`rectified_sum` in operations that torch fuses. The gradient of ``embedding_bag`` would sort all rows."""
    return F.leaky_relu((table[rows] * weights[..., None]).sum(0), slope)
