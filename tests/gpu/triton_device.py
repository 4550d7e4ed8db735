"""The device of the tests that tests/unit/motion/backends/test_interpreted.py also runs in Triton's interpreter."""

import os

import pytest
import torch

INTERPRETED = bool(os.environ.get("TRITON_INTERPRET"))
DEVICE = "cpu" if INTERPRETED else "cuda"
MARKS = [
    pytest.mark.gpu,
    pytest.mark.skipif(not (INTERPRETED or torch.cuda.is_available()), reason="there is no CUDA device"),
]
