"""The devices on which the compiled step is tested: CUDA, or in the slow tests a CPU with Triton's interpreter."""

import os
import shutil
from importlib import import_module
from importlib.util import find_spec

import pytest
import torch

from tests.unit.motion.backends.interpreter import mend_bfloat16

INTERPRETED = bool(os.environ.get("TRITON_INTERPRET") and find_spec("triton") and shutil.which("g++"))
ON_CPU = [pytest.mark.slow, pytest.mark.skipif(not INTERPRETED, reason="needs Triton's interpreter and a C++ compiler")]
ON_GPU = [pytest.mark.gpu, pytest.mark.skipif(not torch.cuda.is_available(), reason="there is no CUDA device")]


@pytest.fixture(params=[pytest.param("cpu", marks=ON_CPU), pytest.param("cuda", marks=ON_GPU)])
def device(request, monkeypatch):
    """The CPU computes as CUDA does, without its own loops and without oneDNN."""
    monkeypatch.setattr("everypoint.motion.backends.cpu.backend.LOOPS", {})
    monkeypatch.setattr(torch.backends.mkldnn, "enabled", False)
    if request.param == "cpu":
        mend_bfloat16(monkeypatch)
    with import_module("torch._inductor.config").patch({"cpp.vec_isa_ok": False}):  # scalar C++ compiles faster
        yield request.param


@pytest.fixture
def large_tiles(device, monkeypatch):
    """The interpreter takes as long for a small tile as for a large one. test_kernels.py has the real sizes."""
    if device == "cpu":
        from everypoint.motion.backends.kernels import cadex, chain, gabor, omnimotion, perceptron, planes

        for module in (cadex, gabor, omnimotion, perceptron, planes):
            for name, tiles in list(vars(module).items()):
                if isinstance(tiles, chain.Tiles):
                    monkeypatch.setattr(module, name, tiles._replace(rows=512, turns=2))
                elif isinstance(tiles, gabor.Tiles):
                    monkeypatch.setattr(module, name, tiles._replace(points=512, rows=256))
                elif isinstance(tiles, perceptron.Tiles):
                    monkeypatch.setattr(module, name, tiles._replace(rows=512, inner=512))
