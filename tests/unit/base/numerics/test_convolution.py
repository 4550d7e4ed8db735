"""The compiled layers against torch's."""

import numpy as np
import pytest
import torch
import torch.nn.functional as F

from everypoint.base.numerics.convolution import Convolution


def normal(*shape):
    return np.random.default_rng(shape).standard_normal(shape, np.float32)


@pytest.mark.parametrize(("side", "stride", "size"), [(3, 1, (5, 7)), (4, 2, (6, 10)), (3, 1, (1, 1))])
def test_a_convolution_is_torchs(side, stride, size):
    image, weight, bias = normal(3, *size), normal(32, 3, side, side), normal(32)
    expected = F.conv2d(*map(torch.tensor, (image, weight, bias)), stride, 1).relu().permute(1, 2, 0)
    found = Convolution(weight, bias, relu=True).of_image(image.transpose(1, 2, 0), stride)
    np.testing.assert_allclose(found, expected, atol=2e-5)  # float32 sums of 48 products


def test_a_row_of_a_linear_layer_does_not_depend_on_its_batch():
    x, weight, bias = normal(7, 3, 29), normal(16, 29), normal(16)
    layer = Convolution(weight, bias)
    np.testing.assert_allclose(layer(x), x @ weight.T + bias, atol=2e-5)
    np.testing.assert_array_equal(layer(x)[5, 1], layer(x[5, 1]))
    with pytest.raises(ValueError, match="28 inputs"):
        layer(x[..., 1:])
