"""The mock CUDA device as a whole machine, with a driver, memory and graphs, into which tests inject faults.

Messages are those of torch 2.11. As on a real GPU, a seed gives other random numbers than on the CPU.
"""

import contextlib
from dataclasses import dataclass

import pytest
import torch
from torch.overrides import TorchFunctionMode
from torch.utils._pytree import tree_leaves

from everypoint.motion.training.cuda_graph import CudaGraph
from everypoint.pipeline.jobs import devices
from tests.fakes import cuda

NO_KERNEL = (
    "CUDA error: no kernel image is available for execution on the device\n"
    "CUDA kernel errors might be asynchronously reported at some other API call"
)
NO_CAPTURE = "CUDA error: operation not permitted when stream is capturing\nCompile with `TORCH_USE_CUDA_DSA`"
NO_MEMORY = "CUDA out of memory. Tried to allocate 20.00 MiB. GPU 0 has a total capacity of 79.25 GiB"


@dataclass
class Machine:
    """A healthy A100 by default."""

    name: str = "NVIDIA A100-SXM4-80GB"
    capability: tuple[int, int] = (8, 0)
    driver: str = "580.65.06"
    free_bytes: int = 79 * 2**30  # no tensor may be larger
    wrong: tuple[str, ...] = ()  # functions whose results are half as large again
    graphs: str = "work"  # or fail to record, or stall: replays after the first do nothing


class _Faults(TorchFunctionMode):
    def __init__(self, machine):
        super().__init__()
        self._machine = machine

    def __torch_function__(self, func, types, args=(), kwargs=None):
        result = func(*args, **(kwargs or {}))
        for tensor in tree_leaves(result):
            if isinstance(tensor, torch.Tensor) and tensor.is_cuda:
                if self._machine.capability < (7, 5):
                    raise torch.AcceleratorError(NO_KERNEL)
                if tensor.numel() * tensor.element_size() > self._machine.free_bytes:
                    raise torch.OutOfMemoryError(NO_MEMORY)
                if getattr(func, "__name__", "") in self._machine.wrong:
                    return 1.5 * result
        return result


class _Generator(cuda._Generator):
    def manual_seed(self, seed):
        return super().manual_seed(seed ^ (self.place == cuda.CUDA))


def _graph_methods(machine):
    """Methods for CudaGraph that run the step again. tests/unit/motion/training/recorder.py is the strict replay."""

    def record(self, work):
        if machine.graphs == "fail":
            raise torch.AcceleratorError(NO_CAPTURE)
        self.work, self.results, self.replays = work, work(), 0  # counts as the first replay
        return self.results

    def replay(self):
        self.replays += 1
        if self.replays > 1 and machine.graphs == "work":
            self.results.update(self.work())

    nothing = dict.fromkeys(("__init__", "release"), lambda *_: None)
    return nothing | {"warm": lambda _, work: work(), "record": record, "replay": replay}


@contextlib.contextmanager
def gpu_machine(**faults):
    """Let this process run on a :class:`Machine` with a torch for CUDA 13."""
    machine = Machine(**faults)
    answers = {
        "is_available": lambda: int(machine.driver.partition(".")[0]) >= 580,
        "get_device_name": lambda *_: machine.name,
        "get_device_capability": lambda *_: machine.capability,
        "mem_get_info": lambda *_: (machine.free_bytes, 80 * 2**30),
        "max_memory_reserved": lambda *_: 2**30,
        "reset_peak_memory_stats": lambda *_: None,
    }
    with cuda.fake_cuda(), pytest.MonkeyPatch.context() as patch:
        patch.setenv(devices.STAND_INS, "0")
        patch.setattr(devices, "_nvidia_smi", lambda *_: f"{machine.driver}\n")
        patch.setattr(torch.version, "cuda", "13.0")
        patch.setattr(torch, "Generator", _Generator)
        for name, answer in answers.items():
            patch.setattr(torch.cuda, name, answer)
        for name, method in _graph_methods(machine).items():
            patch.setattr(CudaGraph, name, method)
        with _Faults(machine) if faults.keys() & {"capability", "free_bytes", "wrong"} else contextlib.nullcontext():
            yield
