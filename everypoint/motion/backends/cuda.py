"""The back end for CUDA: kernels with 16 bits for the hidden layers, and ``torch.compile`` for all other operations."""

import contextlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any, override

import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.motion.backends.base import Backend
from everypoint.motion.backends.compiling import run_compiled
from everypoint.motion.backends.probe import Probe
from everypoint.motion.layers.couplings import Chain, Pass
from everypoint.motion.layers.grids import rectified_sum
from everypoint.motion.layers.operations import plain, run_by


class Cuda(Backend):
    """With ``half_precision``, hidden layers use 16-bit floats. Otherwise they use the precision ``matmul``.

    The kernels are imported on first use, since Triton may be missing.
    """

    def __init__(self, matmul: str, *, half_precision: bool) -> None:
        super().__init__("float16" if half_precision else matmul)
        self._half_precision, self._probe = half_precision, Probe()

    @override
    def running(self) -> contextlib.AbstractContextManager[None]:
        return float32_sums() if self._half_precision else contextlib.nullcontext()

    @override
    def step(self) -> contextlib.AbstractContextManager[None]:
        forms: dict[Any, Callable[..., Tensor]] = {rectified_sum: partial(run_compiled, _gathered_sum)}
        if self._half_precision:
            from everypoint.motion.backends.kernels.forms import StepKernels

            forms |= StepKernels().forms()
        return run_by(partial(self._run, forms))

    @override
    def is_compound(self, operation: Callable[..., Any], arguments: Sequence[Any]) -> bool:
        if operation is Chain.through and self._half_precision:
            return not self._has_kernels(*arguments)
        return super().is_compound(operation, arguments)

    def _has_kernels(self, chain: Chain, points: Tensor, passes: Sequence[Pass], parts: Any) -> bool:
        """Whether kernels carry points through this whole chain, as its plain form would. The first call tries it."""
        from everypoint.motion.backends.kernels.forms import StepKernels, kernels_of

        if kernels_of(chain) is None or not len(points):
            return False
        with run_by(None), torch.cuda.device_of(points):
            return self._probe.agrees(StepKernels().through, chain, points, passes[0].frame, parts)

    def _run(
        self, forms: Mapping[Any, Callable[..., Tensor]], operation: Callable[..., Any], *arguments: Any, **options: Any
    ) -> Any:
        """Call a compound operation as it is written, and any other in its form for CUDA or else compiled."""
        if self.is_compound(operation, arguments):
            return plain(operation)(*arguments, **options)
        with run_by(None):  # the operations within this one stay plain
            if operation not in forms:
                return run_compiled(operation, *arguments, **options)
            tensor = next(value for value in arguments if isinstance(value, Tensor))
            with torch.cuda.device_of(tensor):  # Triton launches on the current GPU, wherever its tensors are
                return forms[operation](*arguments, **options)


@contextlib.contextmanager
def float32_sums() -> Iterator[None]:
    """Within the block, cuBLAS adds up 16-bit products in float32. A weight's gradient is a sum over all samples.

    By default it may round partial sums to 16 bits; see "Numerical accuracy" in torch's notes.
    """
    products = torch.backends.cuda.matmul
    with contextlib.ExitStack() as restoring:
        for switch in ("allow_fp16_reduced_precision_reduction", "allow_bf16_reduced_precision_reduction"):
            if getattr(products, switch):
                restoring.callback(setattr, products, switch, True)
                setattr(products, switch, False)
        yield


def _gathered_sum(table: Tensor, rows: Tensor, weights: Tensor, slope: float) -> Tensor:
    """:func:`rectified_sum` in operations that torch fuses. The gradient of ``embedding_bag`` would sort all rows."""
    return F.leaky_relu((table[rows] * weights[..., None]).sum(0), slope)
