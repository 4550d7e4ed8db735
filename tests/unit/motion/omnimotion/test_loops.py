"""The compiled couplings against the plain ones in float64."""

import copy

import pytest
import torch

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
    points, pull, frames = (torch.cat([of] * 17) for of in (points, pull, frames))  # more than one part

    def results(bijection):
        given = points.clone().requires_grad_()
        moved = getattr(bijection, way)(given, frames, bijection.frame_parts()._replace(compiled=True))
        return moved, *torch.autograd.grad((moved * pull).sum(), [given, *bijection.parameters()])

    true = results(copy.deepcopy(own).double())
    monkeypatch.delattr(NvpBijection, "couple")
    for one, other in zip(results(own), true, strict=True):
        assert (one - other).norm() <= 1e-3 * other.norm()


def test_there_and_back_in_one_call_is_the_same_as_in_two():
    draw = torch.Generator().manual_seed(0)
    own = NvpBijection(5, NvpOptions(hidden=24, code_features=8, affine="none", code_length=2), draw)
    points, i = torch.randn(11, 3, 3, generator=draw).requires_grad_(), torch.arange(11) % 5
    parts, j = own.frame_parts()._replace(compiled=True), (i + 2) % 5
    found = [
        (moved, *torch.autograd.grad(moved.square().sum(), [points, *own.parameters()], retain_graph=True))
        for moved in (own.carry(points, i, j, parts), own.local(own.canonical(points, i, parts), j, parts))
    ]
    torch.testing.assert_close(*found, rtol=1e-4, atol=1e-4)  # the gradients are added in another order
    torch.testing.assert_close(own.codes().norm(dim=1), torch.full((5,), 2.0))
