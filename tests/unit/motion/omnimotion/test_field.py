"""The canonical field: its network and what it sees."""

import math

import pytest
import torch
from pydantic import ValidationError

from everypoint.config.models import FieldOptions, RayField
from everypoint.motion.omnimotion.method import contract
from everypoint.motion.omnimotion.variants.model import VariantField

SMALL = {"hidden": 16, "layers": 2}


def field(seed: int = 0, **changes) -> VariantField:
    return VariantField(FieldOptions(**{**SMALL, **changes}), torch.Generator().manual_seed(seed))


def anywhere(*shape: int, seed: int = 1) -> torch.Tensor:
    """Canonical points inside and far outside of the unit ball."""
    return torch.randn(*shape, 3, generator=torch.Generator().manual_seed(seed)) * 2


def parameters(made: VariantField) -> int:
    return sum(parameter.numel() for parameter in made.parameters())


def test_published_field_has_the_published_parameters():
    assert parameters(field(hidden=512, layers=3)) == 806_404


@pytest.mark.parametrize("encoding, width", [("none", 3), ("periodic-63", 63)])
def test_width_of_what_the_network_sees(encoding, width):
    made = field(hidden=256, layers=3, encoding=encoding)
    filters, linears, last = 4 * (256 * 2 * width + 256 * 2), 3 * (256 * 256 + 256), 256 * 4 + 4
    assert parameters(made) == filters + linears + last


@pytest.mark.slow_repeats
@pytest.mark.parametrize("changes", [{}, {"encoding": "periodic-63"}])
@pytest.mark.parametrize("shape", [(7,), (5, 6)])
def test_colour_and_opacity_lie_between_0_and_1(changes, shape):
    colour, alpha = field(**changes)(anywhere(*shape))
    assert (colour.shape, alpha.shape) == ((*shape, 3), shape)
    for values in (colour, alpha):
        assert ((values >= 0) & (values <= 1)).all()
        assert values.std() > 0


@pytest.mark.slow_repeats
@pytest.mark.parametrize("encoding", ["none", "periodic-63"])
@torch.no_grad()
def test_field_is_its_network_at_the_contracted_point(encoding):
    made, at = field(encoding=encoding).double(), anywhere(40).double()
    got = made(at)
    for n in range(40):
        u = contract(at[n])
        seen = u.tolist()
        for k in range({"none": 0, "periodic-63": 10}[encoding]):
            seen += [math.sin(2**k * value) for value in u.tolist()] + [math.cos(2**k * value) for value in u.tolist()]
        raw = made.net(torch.tensor([seen], dtype=torch.float64))[0].tolist()
        expected = [1 / (1 + math.exp(-value)) for value in raw[:3]]
        assert got[0][n].tolist() == pytest.approx(expected, abs=1e-9)
        sigma = math.log1p(math.exp(raw[3] - 1))
        assert math.isclose(float(got[1][n]), 1 - math.exp(-sigma), abs_tol=1e-9)


def test_initial_values_come_from_the_generator_alone():
    torch.manual_seed(1)
    first, other = field(), field(seed=5)
    torch.manual_seed(2)
    for (name, a), b in zip(first.state_dict().items(), field().state_dict().values(), strict=True):
        assert torch.equal(a, b), name
    assert any(not torch.equal(a, b) for a, b in zip(first.parameters(), other.parameters(), strict=True))


def test_rays_that_end_where_they_begin_are_refused():
    with pytest.raises(ValidationError, match="larger than near"):
        RayField(near=2.0, far=2.0)


def test_damped_waves_calm_the_gradient():
    points, found = torch.rand(200, 3, generator=torch.Generator().manual_seed(0)).requires_grad_(), []
    for damp in (False, True):
        options = FieldOptions(hidden=16, encoding="periodic-63", damp_waves=damp)
        alpha = VariantField(options, torch.Generator().manual_seed(0))(points)[1]
        found.append(torch.autograd.grad(alpha.sum(), points)[0].norm())
    assert 0 < 50 * found[1] < found[0]
