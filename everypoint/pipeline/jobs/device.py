"""Which device a job computes on, and with how many threads."""

from __future__ import annotations

import contextlib
import functools
import logging
import os
import platform
import re
import warnings
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any, NamedTuple

from everypoint.base.artifacts.runs import events
from everypoint.errors import ResourceError, first_line
from everypoint.pipeline.jobs import memory, slurm
from everypoint.pipeline.jobs.devices import (
    STAND_INS,
    VISIBLE,
    claim,
    claimable,
    driver_version,
    is_shared,
    locked,
    present,
)
from everypoint.pipeline.jobs.gpu_requests import NEEDED_GPUS, requested_gpus

if TYPE_CHECKING:
    import torch

logger = logging.getLogger(__name__)
BUILDS = "pytorch.org/get-started/locally"
CUDA_12 = "run `make venv TORCH_CUDA=12`, or `pip install torch==2.10.0 torchvision==0.25.0`"  # built for CUDA 12.8
OLDEST_DRIVER = {"12": 525, "13": 580}  # by the major version of CUDA; see NVIDIA's guide "CUDA Compatibility"
EXPECTED = "EVERYPOINT_EXPECTS_GPU"  # set in a cluster job that has requested a GPU, and so in its workers
ON_THE_CPU = "so this runs on the CPU"  # in every warning of a fall-back; the driver looks for it in the jobs' logs
UNUSABLE = "torch cannot use the GPU of this job"
NO_DEVICE = "there is no CUDA device"
TRY_ANOTHER = "try another GPU, and show this message to the machine's administrators"
BUSY = "busy or unavailable"  # in CUDA's message for a second process on a GPU in exclusive mode
SHARE_LESS = "lower jobs.per_gpu, since other jobs of this run may have filled the GPU; exclusive mode needs 1"
HARDWARE_ERROR = re.compile(  # CUDA's messages for a GPU that fails while it works
    r"CUDA(?: error:)? (?:uncorrectable \w+ error|unspecified launch failure|unknown error|.*busy or unavailable)"
)


class GpuFault(NamedTuple):
    """Why torch cannot use a GPU, and what the user can do."""

    cause: str
    cure: str


def device_of_job(device: str, resources: Mapping[str, Any], *, submitted: bool) -> str:
    """The configured device if a job with these resources may use a GPU, and otherwise ``cpu``.

    ``submitted``: the driver has sent this job to a cluster. :func:`prepare` then warns if a requested GPU is absent.
    """
    if requested_gpus(resources)[0]:
        if submitted:
            os.environ[EXPECTED] = "1"
        return device
    if resources.get("gpu") is None:  # a rule that does not count GPUs
        return device
    # A profile may set `gpu: 0` where every job of a partition gets a GPU.
    return device if device == "cuda" and (resources.get(NEEDED_GPUS) or slurm.has_gpu()) else "cpu"


def is_fault_of_node(sentence: str) -> bool:
    """Whether a job has failed because of its GPU, so that another node may do better."""
    if "built without CUDA" in sentence:
        return False
    return UNUSABLE in sentence or NO_DEVICE in sentence or bool(HARDWARE_ERROR.search(sentence))


def is_crowded_out(sentence: str) -> bool:
    """Whether a job that has failed beside others on its GPU may succeed on one of its own."""
    return memory.GPU_SHORTAGE in sentence or SHARE_LESS in sentence or BUSY in sentence


def prepare(device: str, threads: int = 1, *, network: bool = True) -> torch.device | str:
    """Set the threads of torch and OpenCV and return the device that ``auto``, ``cpu`` or ``cuda`` means here.

    ``network``: whether the job needs torch, whose import takes seconds. Outside a workflow's job, which has its GPU
    already, this process takes a free one (:mod:`.jobs.devices`). Raises :class:`ResourceError` for ``cuda`` on a
    machine without such a device, and also for ``auto`` if SLURM has given this job a GPU that torch cannot use.
    """
    import cv2

    cv2.setNumThreads(max(1, threads))
    if not network:
        return "cpu"
    if device in ("auto", "cuda"):  # a claim would hide a GPU that Python has chosen by its number
        claim()
    import torch

    torch.set_num_threads(max(1, threads))
    if device != "cpu" and slurm.has_gpu() and (fault := gpu_fault()):  # on the CPU it would hold that GPU for days
        raise ResourceError(UNUSABLE, fault.cause, f"{fault.cure}; or set device to cpu")
    return torch_device(device)


@contextlib.contextmanager
def borrowed_gpu(device: str) -> Iterator[str]:
    """Lock a free GPU for a block, and yield it as ``cuda:N``, for callers whose process lives on.

    CUDA may have started in such a process, and then ignores a new list of visible devices. So the GPU is chosen by its
    number. Where there is nothing to choose, this yields a device for which :func:`prepare` claims nothing.
    """
    import torch

    if device not in ("auto", "cuda") or not (names := claimable()):
        yield device
    elif not torch.cuda.is_available():
        yield str(torch_device(device))  # which explains why
    else:
        numbers = _cuda_numbers(names)
        with locked(list(numbers)) as name, torch.cuda.device(numbers[name]):
            try:
                yield f"cuda:{numbers[name]}" if torch_device(device).type == "cuda" else "cpu"
            finally:
                torch.cuda.empty_cache()  # for the next holder of the lock


def _cuda_numbers(names: list[str]) -> dict[str, int]:
    """The number that CUDA has for each of the :func:`present` devices that it shows to this process."""
    import torch

    numbers = range(torch.cuda.device_count())
    in_order = dict(zip(names, numbers, strict=False))
    if VISIBLE in os.environ or STAND_INS in os.environ:
        return in_order
    uuids = [str(torch.cuda.get_device_properties(number).uuid) for number in numbers]  # without "GPU-" or "MIG-"
    return {name: number for number in numbers for name in names if name.endswith(uuids[number])} or in_order


def torch_device(device: str) -> torch.device:
    """The device that ``auto``, ``cpu``, ``cuda`` or ``cuda:N`` means here; raises :class:`ResourceError` if absent.

    A GPU counts only if it can compute. Otherwise ``auto`` is the CPU, and a warning explains that once.
    """
    import torch

    from everypoint.base.numerics.reproducible import suit_processor

    suit_processor()
    if device == "cpu":
        return torch.device("cpu")
    seen = torch.cuda.is_available()
    gpu = torch.device("cuda" if device == "auto" else device)
    if seen and gpu.index and gpu.index >= (count := torch.cuda.device_count()):
        raise ResourceError(f"{NO_DEVICE} {gpu.index}", f"this process sees {count}, which are counted from 0")
    trouble = _failure_on_gpu(str(gpu)) if seen and gpu.index else gpu_fault()
    if seen and trouble is None:
        return gpu
    if device != "auto":
        why, cure = trouble or ("", "run where there is a GPU")
        what = "the GPU cannot compute" if seen else NO_DEVICE
        raise ResourceError(what, why, f"set device to auto or cpu, or {cure}")
    if trouble:
        _warn(f"torch cannot use this machine's GPU, {ON_THE_CPU}: {trouble.cause}; {trouble.cure}.")
    elif os.environ.get(EXPECTED):
        _warn(f"the job has requested a GPU but sees none, {ON_THE_CPU}; check gres in the profile.")
    return torch.device("cpu")


def gpu_fault() -> GpuFault | None:
    """Why torch cannot use this machine's GPU; None if it can, or if there is none."""
    import torch

    return _failure_on_gpu() if torch.cuda.is_available() else _why_unseen()


def _failure_on_gpu(device: str = "cuda") -> GpuFault | None:
    """Try one operation, because torch also lists GPUs for which its build has no kernels."""
    import torch

    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # a page about compute capabilities
            torch.ones(1, device=device).add(1).item()
    except (RuntimeError, torch.cuda.DeferredCudaCallError) as error:
        # A GPU that others have filled is no reason to spend days on the CPU, but a cluster has other nodes.
        if memory.shortage(error, "") and not slurm.has_gpu():
            return None
        cause = first_line(error).rstrip(".")
        if is_shared() and (memory.shortage(error, "") or BUSY in cause):
            return GpuFault(cause, SHARE_LESS)
        if "no kernel image" not in cause:
            return GpuFault(cause, TRY_ANOTHER)
        cure = (
            f"install a build of torch for this GPU: for a V100 {CUDA_12}; "
            f"for others see {BUILDS} (CUDA 12.6 for a P100 or GTX 10xx)"
        )
        return GpuFault(cause, cure)
    return None


def _why_unseen() -> GpuFault | None:
    """The fault of a GPU that the machine has, but that torch does not list."""
    import torch

    if not present():
        return None
    if (cuda := torch.version.cuda) is None:  # as pip installs it on Windows
        cure = f"install a build of torch with CUDA from {BUILDS}"
        return GpuFault(f"torch {torch.__version__} was built without CUDA", cure)
    driver, needed = driver_version(), OLDEST_DRIVER.get(cuda.partition(".")[0])
    how = f"see {BUILDS}" if platform.machine() == "aarch64" else CUDA_12  # whose build for ARM has no CUDA
    older = f"install a build of torch for an older CUDA: {how}"
    if driver is None or needed is None:
        cure = "check that `nvidia-smi` works on this machine" if cuda.startswith("12") else older
        return GpuFault(f"the driver does not start CUDA {cuda}", cure)
    if (major := int(driver.partition(".")[0])) >= needed:
        cure = "check CUDA_VISIBLE_DEVICES, start a container with --nv, or ask the machine's administrators"
        return GpuFault(f"CUDA {cuda} finds no GPU, although the driver {driver} is new enough", cure)
    cure = older if major >= OLDEST_DRIVER["12"] else f"ask for a driver from {OLDEST_DRIVER['12']} on, or a newer node"
    return GpuFault(f"the driver {driver} is too old for CUDA {cuda}, which needs {needed} or newer", cure)


@functools.cache
def _warn(sentence: str) -> None:
    """Warn once per process, also on the terminal of ``everypoint run``."""
    logger.warning("%s", sentence)
    events.tell("warning", text=sentence)
