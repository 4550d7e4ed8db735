"""The kernels compile for real GPUs. The interpreter checks neither their types nor their shared memory.

As a program, this file compiles them for a compute capability such as 86, and prints the bytes that each one shares.
"""

import os
import subprocess
import sys
from types import SimpleNamespace
from unittest import mock

import pytest
import torch

from everypoint.config.presets import load_preset
from everypoint.motion.backends.cuda import Cuda
from everypoint.motion.backends.probe import Probe
from tests.shared import ROOT


@pytest.mark.slow
@pytest.mark.parametrize(("capability", "least", "most"), [(86, 16, 99), (90, 99, 227)], ids=["RTX 3060", "H100"])
def test_the_published_models_fit_the_shared_memory(capability, least, most):
    """The limits are in KiB. Only the H100 gets the resident layers, which need more than other cards have."""
    pytest.importorskip("triton")
    environment = os.environ | {"TRITON_INTERPRET": "0"}
    command = [sys.executable, "-m", __name__, str(capability)]
    done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    shared = [int(line) for line in done.stdout.split()]
    assert least * 1024 < max(shared) <= most * 1024


def compile_instead_of_launching(capability):
    import triton
    from triton.backends.compiler import GPUTarget

    from everypoint.motion.backends.kernels import forms, resident

    target, run = GPUTarget("cuda", capability, 32), triton.JITFunction.run
    driver = {"get_current_target": lambda: target, "get_current_device": lambda: 0, "get_current_stream": lambda _: 0}
    triton.runtime.driver.set_active(SimpleNamespace(**driver))

    def compiled(self, *arguments, **options):
        print(run(self, *arguments, **options | {"warmup": True}).metadata.shared)  # noqa: T201

    triton.JITFunction.run = compiled
    forms._filter_is_unedited = lambda _: True
    resident.is_hopper, resident._processors = lambda _: capability == 90, lambda _: 132


def results_of_all_kernels():
    """Of the published models. No kernel runs, so the values mean nothing."""
    omnimotion, cadex = (load_preset(name).model.build(4, (32, 32), 0) for name in ("omnimotion", "cadex"))
    rays, frame = torch.zeros(64, 32, 3, requires_grad=True), torch.zeros(64, dtype=torch.int64)
    of_rays, of_points = omnimotion.frame_parameters(), cadex.frame_parameters()
    with mock.patch.object(Probe, "agrees"), Cuda("float32", half_precision=True).step():
        yield omnimotion.bijection.canonical(rays, frame, of_rays)
        yield omnimotion.field.net(rays)
        yield cadex.bijection.canonical(rays[:, 0], frame, of_points)


if __name__ == "__main__":
    compile_instead_of_launching(int(sys.argv[1]))
    torch.compiler.set_stance("force_eager")
    for result in results_of_all_kernels():
        result.sum().backward()
