"""The compiled couplings against the plain ones in float64."""

import copy

import pytest
import torch

from everypoint.base.numerics.reproducible import small_products_by_torch
from everypoint.config.models import NvpOptions
from everypoint.motion.omnimotion.bijection import NvpBijection


@pytest.mark.parametrize("way", ["canonical", "local"])
@pytest.mark.parametrize(
    ("options", "last_bias"),
    [
        ({"layers": 2, "affine": "none"}, None),
        ({"layers": 3, "affine": "small", "frequencies": 6, "blocks": 4}, None),
        ({"layers": 1, "affine": "none", "frequencies": 1, "blocks": 1}, 8.0),  # around both limits
        ({"layers": 2, "affine": "none", "blocks": 1}, -12.0),
    ],
)
def test_points_and_all_gradients_are_those_of_the_plain_form(way, options, last_bias, monkeypatch):
    draw = torch.Generator().manual_seed(0)
    own = NvpBijection(5, NvpOptions(hidden=24, code_features=8, **options), draw)
    if last_bias:
        own.conditioners[0].last.bias.data.fill_(last_bias)
    (points, pull), frames = torch.randn(2, 11, 3, 3, generator=draw), torch.arange(11) % 5

    def results(bijection):
        given = points.clone().requires_grad_()
        moved = getattr(bijection, way)(given, frames, bijection.frame_parts()._replace(compiled=True))
        return moved, *torch.autograd.grad((moved * pull).sum(), [given, *bijection.parameters()])

    true = results(copy.deepcopy(own).double())
    monkeypatch.delattr(NvpBijection, "couple")
    with small_products_by_torch():
        small = results(own)
    usual = results(own)
    monkeypatch.setattr("platform.machine", lambda: "aarch64")
    monkeypatch.setattr(
        "everypoint.base.numerics.reproducible._PRODUCT", lambda *_: pytest.fail("oneDNN is slow on ARM")
    )
    for found in (small, usual, results(own)):
        for one, other in zip(found, true, strict=True):
            assert (one - other).norm() <= 1e-3 * other.norm()
