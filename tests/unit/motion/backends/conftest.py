"""The devices on which the compiled step is tested: a CPU in the slow tests, and CUDA if there is a GPU."""

import shutil
from importlib import import_module

import pytest
import torch

ON_CPU = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("g++"), reason="needs a C++ compiler")]
ON_GPU = [pytest.mark.gpu, pytest.mark.skipif(not torch.cuda.is_available(), reason="there is no CUDA device")]


@pytest.fixture(params=[pytest.param("cpu", marks=ON_CPU), pytest.param("cuda", marks=ON_GPU)])
def device(request, monkeypatch):
    """The CPU computes as CUDA does, without its own loops and without oneDNN."""
    monkeypatch.setattr("everypoint.motion.backends.cpu.backend.LOOPS", {})
    monkeypatch.setattr(torch.backends.mkldnn, "enabled", False)
    with import_module("torch._inductor.config").patch({"cpp.vec_isa_ok": False}):  # scalar C++ compiles faster
        yield request.param
