"""The kernels compile for real GPUs. The interpreter checks neither their types nor their shared memory.

As a program, this file compiles them for a compute capability such as 86, and prints the bytes that each one shares.
"""

import itertools
import os
import subprocess
import sys
from types import SimpleNamespace

import pytest
import torch

from everypoint.motion.backends.cuda import Cuda
from everypoint.motion.layers.gabor import Gabor, gabor_filter
from everypoint.motion.layers.linear import Layer, perceptron
from tests.shared import ROOT

RAYS, SAMPLES = 64, 32
NETWORKS = [  # the widths, the layer with a bias per ray, and the type of the inputs
    ((18, 256, 256, 256, 2), 1, torch.float32),  # a coupling of OmniMotion
    ((9, 256, 5), 0, torch.float32),  # its affine map
    ((512, 4), None, torch.bfloat16),  # the last layer of its field
    ((56, 28, 10), None, torch.float32),  # a coupling of CaDeX++
]


@pytest.mark.slow
def test_the_published_models_fit_the_shared_memory_of_an_rtx_3060():
    pytest.importorskip("triton")
    environment = os.environ | {"TRITON_INTERPRET": "0"}
    command = [sys.executable, "-m", __name__, "86"]
    done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    shared = [int(line) for line in done.stdout.split()]
    assert 16 * 1024 < max(shared) <= 99 * 1024


def compile_instead_of_launching(capability):
    import triton
    from triton.backends.compiler import GPUTarget

    target, run = GPUTarget("cuda", capability, 32), triton.JITFunction.run
    driver = {"get_current_target": lambda: target, "get_current_device": lambda: 0, "get_current_stream": lambda _: 0}
    triton.runtime.driver.set_active(SimpleNamespace(**driver))

    def compiled(self, *arguments, **options):
        print(run(self, *arguments, **options | {"warmup": True}).metadata.shared)  # noqa: T201

    triton.JITFunction.run = compiled


def zeros(*shape, dtype=torch.float32):
    return torch.zeros(shape, dtype=dtype, requires_grad=True)


def results_of_all_kernels():
    for widths, per_ray, dtype in NETWORKS:
        sides = enumerate(itertools.pairwise(widths))
        layers = [Layer(zeros(after, before), None if k == per_ray else zeros(after)) for k, (before, after) in sides]
        part = None if per_ray is None else zeros(RAYS, widths[per_ray + 1])
        yield perceptron(zeros(RAYS, SAMPLES, widths[0], dtype=dtype), layers, 0.01, part)
    points, filters = zeros(RAYS, SAMPLES, 3), Gabor(zeros(512, 3), zeros(512), zeros(512, 3), zeros(512))
    yield gabor_filter(points, filters, gabor_filter(points, filters))


if __name__ == "__main__":
    compile_instead_of_launching(int(sys.argv[1]))
    with Cuda("float32", half_precision=True).step():
        for result in results_of_all_kernels():
            result.sum().backward()
