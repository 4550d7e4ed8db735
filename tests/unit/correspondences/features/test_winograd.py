"""ResNet's faster layers equal torch's."""

import pytest
import torch
from torch import nn

from everypoint.base.networks.winograd import Winograd
from everypoint.correspondences.features.resnet import _pooled


@pytest.mark.slow_repeats
@pytest.mark.parametrize("size", [(1, 1), (4, 8), (5, 3), (22, 31)])
@torch.no_grad()
def test_convolution_and_pooling(size):
    torch.manual_seed(0)
    layer, x = nn.Conv2d(32, 32, 3, padding=1), torch.randn(2, 32, *size)
    torch.testing.assert_close(Winograd(layer)(x), layer(x), atol=1e-4, rtol=0)
    assert torch.equal(_pooled(x), nn.functional.max_pool2d(x, 3, 2, 1))


def test_other_layers_are_left_alone():
    layers = [nn.Conv2d(*sizes) for sizes in [(16, 16, 3, 1, 1), (16, 16, 3, 2, 1), (16, 32, 3, 1, 1), (8, 8, 3, 1, 1)]]
    assert [Winograd.suits(of) for of in layers] == [True, False, False, False]
