"""Which device a job computes on, and with how many threads."""

from __future__ import annotations

import functools
import logging
import warnings
from typing import TYPE_CHECKING

from everypoint.artifacts import events
from everypoint.errors import ResourceError
from everypoint.jobs import memory
from everypoint.jobs.devices import claim, present

if TYPE_CHECKING:
    import torch

logger = logging.getLogger(__name__)
BUILDS = "pytorch.org/get-started/locally"


def prepare(device: str, threads: int = 1, *, network: bool = True) -> torch.device | str:
    """Set the threads of torch and OpenCV and return the device that ``auto``, ``cpu`` or ``cuda`` means here.

    ``network``: whether the job needs torch, whose import takes seconds. Of several GPUs this process takes a free one
    (:mod:`everypoint.jobs.devices`). Raises :class:`ResourceError` for ``cuda`` on a machine without such a device.
    """
    import cv2

    cv2.setNumThreads(max(1, threads))
    if not network:
        return "cpu"
    if device != "cpu":
        claim()
    import torch

    torch.set_num_threads(max(1, threads))
    return torch_device(device)


def torch_device(device: str) -> torch.device:
    """The device that ``auto``, ``cpu`` or ``cuda`` means here; raises :class:`ResourceError` if there is none.

    A GPU counts only if it can compute. Otherwise ``auto`` is the CPU, and a warning explains that once.
    """
    import torch

    from everypoint.numerics.reproducible import suit_processor

    suit_processor()
    if device == "cpu":
        return torch.device("cpu")
    seen = torch.cuda.is_available()
    trouble = _failure_on_gpu() if seen else _why_unseen()
    if seen and trouble is None:
        return torch.device("cuda")
    if device == "cuda":
        why, cure = trouble or ("", "run where there is a GPU")
        what = "the GPU cannot compute" if seen else "there is no CUDA device"
        raise ResourceError(what, why, f"set device to auto or cpu, or {cure}")
    if trouble:
        _warn("torch cannot use this machine's GPU, so this runs on the CPU: {}; {}.".format(*trouble))
    return torch.device("cpu")


def _failure_on_gpu() -> tuple[str, str] | None:
    """Try one operation; returns cause and cure if it fails. torch lists GPUs for which its build has no kernels."""
    import torch

    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # a page about compute capabilities
            torch.ones(1, device="cuda").add(1).item()
    except (RuntimeError, torch.cuda.DeferredCudaCallError) as error:
        if memory.shortage(error, ""):  # a GPU that others have filled is no reason to spend days on the CPU
            return None
        cure = f"install a build of torch for this GPU from {BUILDS} (CUDA 12.6 for a V100, P100 or GTX 10xx)"
        return str(error).strip().partition("\n")[0].rstrip("."), cure
    return None


def _why_unseen() -> tuple[str, str] | None:
    """Cause and cure if the machine has a GPU that torch does not list."""
    import torch

    if not present():
        return None
    if torch.version.cuda is None:  # as pip installs it on Windows
        return f"torch {torch.__version__} was built without CUDA", f"install a build with CUDA from {BUILDS}"
    cure = (
        f"install a build of torch for an older CUDA from {BUILDS}; for a GPU from 2018 on, a newer driver also helps"
    )
    return f"the driver does not start CUDA {torch.version.cuda}", cure


@functools.cache
def _warn(sentence: str) -> None:
    """Warn once per process, also on the terminal of ``everypoint run``."""
    logger.warning("%s", sentence)
    events.tell("warning", text=sentence)
