import pytest
import torch

from tests.gpu.triton_device import INTERPRETED


@pytest.fixture(autouse=True)
def as_the_interpreter_needs(monkeypatch):
    """Triton's interpreter computes with numpy, which has no bfloat16. It must not meet the CPU's own loops either."""
    if INTERPRETED:
        monkeypatch.setattr("everypoint.motion.backends.kernels.perceptron.GRADIENT", torch.float16)
        monkeypatch.setattr("everypoint.motion.backends.kernels.gabor.RESULT", torch.float16)
        monkeypatch.setattr("everypoint.motion.layers.couplings.COMPILED", ())
        monkeypatch.setattr(torch.backends.mkldnn, "enabled", False)
