"""Chooses the back end of a fit, and that of inference."""

import contextlib
import logging
import time

import torch

from everypoint.config.optimize import OptimizeOptions
from everypoint.errors import ResourceError, first_line
from everypoint.motion.backends.base import Backend
from everypoint.motion.backends.check import Trial, deviations
from everypoint.motion.backends.cpu.backend import Cpu
from everypoint.motion.backends.cuda import Cuda

BFLOAT16_CAPABILITY = (8, 0)  # the A100 and RTX 30 series; not the V100, T4 or RTX 20 series

logger = logging.getLogger(__name__)


def for_inference(model: torch.nn.Module) -> contextlib.AbstractContextManager[None]:
    """The block in which a fitted model answers."""
    return Cpu(training=False).running() if next(model.parameters()).device.type == "cpu" else contextlib.nullcontext()


def uncompiled(options: OptimizeOptions, device: torch.device) -> Backend:
    """The back end for a fit that needs no torch.compile."""
    if device.type == "cpu":
        return Cpu(training=True)
    return Backend(options.matmul if device.type == "cuda" else "float32")


def choose(options: OptimizeOptions, device: torch.device, trial: Trial, *, allows_half: bool = True) -> Backend:
    """The back end for a fit. That for CUDA must compile, and agree with the plain one on ``trial``.

    Otherwise the plain one follows after a warning, or a :class:`ResourceError` if ``optimize.compile`` is ``always``.
    """
    if not options.compiles_on_cuda or (options.compile == "auto" and device.type != "cuda"):
        return uncompiled(options, device)
    fast = Cuda(options.matmul, half_precision=allows_half and options.precision == "auto" and _has_bfloat16(device))
    started = time.monotonic()
    complaint = _complaint(fast, trial) if device.type == "cuda" else f"it needs CUDA, but the device is {device.type}"
    if complaint is None:
        logger.info("the compiled step in %s agrees with the plain one", fast.arithmetic)
        logger.info("compiling and checking it took %.1f s, which is no training time", time.monotonic() - started)
        return fast
    if options.compile == "always":
        raise ResourceError("the compiled step cannot be used", complaint, "set optimize.compile: auto")
    logger.warning("the fit goes on with the slower plain step, since the compiled one cannot be used: %s", complaint)
    return uncompiled(options, device)


def _has_bfloat16(device: torch.device) -> bool:
    """Whether a device multiplies in bfloat16, the type of the 16-bit gradients. Older GPUs only emulate it."""
    return device.type == "cuda" and torch.cuda.get_device_capability(device) >= BFLOAT16_CAPABILITY


def _complaint(backend: Backend, trial: Trial) -> str | None:
    """Why a back end must not be used; None if it may."""
    logger.info("compiling the step")
    try:
        return deviations(backend, trial).complaint
    except torch.OutOfMemoryError:  # the plain step needs more
        raise
    except Exception as error:  # compilers raise many types, and a fault of the model recurs in the plain step
        logger.debug("the compiled step has failed", exc_info=error)
        return f"it does not compile here ({first_line(error)})"
