"""Compiles each operation by itself, for any number of rows.

All couplings therefore share their code, a new phase compiles only its new loss, and a further video finds nearly all
in torch's cache on disk.
"""

import functools
import warnings
from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor

from everypoint.motion.layers.operations import plain

VARIANTS = 64  # of one operation that a process may compile; beyond them, it runs in its plain form


def run_compiled(operation: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
    """Call the compiled form of an operation, which serves all lengths and strides of its tensors.

    Without gradients, the plain form runs. Such calls are too rare to be worth a second compilation.
    """
    if not torch.is_grad_enabled():
        return plain(operation)(*arguments, **options)
    arguments = tuple(value.contiguous() if isinstance(value, Tensor) else value for value in arguments)
    compiled = _compiled(operation)
    for value in arguments:
        if isinstance(value, Tensor) and value.ndim:
            torch._dynamo.maybe_mark_dynamic(value, 0)
    with torch._dynamo.config.patch(recompile_limit=VARIANTS):
        return compiled(*arguments, **options)


@functools.cache
def _compiled(operation: Callable[..., Any]) -> Callable[..., Any]:
    warnings.filterwarnings("ignore", "TensorFloat32 tensor cores")  # torch's advice; `optimize.matmul` decides that
    return torch.compile(plain(operation), dynamic=False)  # only the marked dimension varies
