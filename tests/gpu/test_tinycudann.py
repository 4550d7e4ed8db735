"""The real tiny-cuda-nn computes what torch computes, with the same flat parameters."""

import pytest
import torch

from tests.unit.motion.omnimotion.test_tinycudann import assert_alike, codes_and_gradient


@pytest.mark.gpu
@pytest.mark.skipif(not torch.cuda.is_available(), reason="needs a CUDA device")
def test_both_agree():
    pytest.importorskip("tinycudann")
    assert_alike(codes_and_gradient("tinycudann", "cuda"), codes_and_gradient("torch", "cuda"))
