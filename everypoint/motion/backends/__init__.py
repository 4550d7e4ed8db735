"""How a training step is computed. :func:`choose` is the only place that decides it.

The methods are plain torch, with some functions marked as operations (:mod:`everypoint.motion.layers.operations`).

``plain``    runs the operations as they are written, on any device.
``cuda``     compiles them, and gives the hidden layers 16 bits through the ``kernels``.
``check``    compares the two at the start of a fit.

On CUDA, the step of either back end is then recorded as a graph (:mod:`everypoint.motion.training.cuda_graph`).
"""

import torch

from everypoint.config.optimize import LONG_FIT_STEPS, OptimizeOptions
from everypoint.errors import ResourceError
from everypoint.motion.backends.cuda import Cuda
from everypoint.motion.backends.plain import Backend

__all__ = ["Backend", "choose"]


def choose(options: OptimizeOptions, device: torch.device) -> Backend:
    """The back end that the options ask for. Raises :class:`ResourceError` if they insist on CUDA's without a GPU."""
    if options.compile == "always" and device.type != "cuda":
        raise ResourceError("optimize.compile is always", f"the device is {device.type}, not CUDA", "set it to auto")
    pays = device.type == "cuda" and options.steps >= LONG_FIT_STEPS
    if options.compile == "always" or (options.compile == "auto" and pays):
        return Cuda(options.matmul, narrow=options.precision == "auto")
    return Backend(options.matmul if device.type == "cuda" else "float32")
