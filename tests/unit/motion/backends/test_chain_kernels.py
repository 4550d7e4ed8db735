"""The kernels of whole chains of couplings against the plain form in float64, in values and gradients."""

import contextlib
import copy

import pytest
import torch

from everypoint.motion.backends.cuda import Cuda
from everypoint.motion.layers.couplings import Chain, Pass
from tests.unit.motion.backends.test_backends import FRAMES, at_the_limits
from tests.unit.motion.cadex import made_cadex
from tests.unit.motion.omnimotion import made_rays

VALUES = 2**-9  # a few roundings to 11 bits
GRADIENTS = 0.05  # rounding flips one rectifier in some thousands, and the error is the root of that share
MODELS = {
    "omnimotion": lambda: made_rays.omnimotion(nvp={"hidden": 32, "frequencies": 2}),
    "published-omnimotion": lambda: made_rays.omnimotion(nvp={"hidden": 256, "layers": 3, "blocks": 1}),
    "around-both-limits": lambda: at_the_limits(8.0, hidden=32, layers=2),
    "cadex": lambda: made_cadex.model(wild=1.0, blocks=2),
    "published-cadex": lambda: made_cadex.model(wild=0.5, full=True, blocks=1),
    "no-coarse-plane": lambda: made_cadex.model(wild=1.0, blocks=1, plane_resolutions=(17,)),
}


@pytest.fixture
def backend(large_tiles):
    """test_backends.py also compiles the other operations, which takes far longer."""
    with torch.compiler.set_stance("force_eager"):
        yield Cuda("float32", half_precision=True)


def given_to(model, device):
    """640 points, also outside of the scene, and their frames. The first 512 are of one frame, as in a real batch."""
    draw, shape = torch.Generator().manual_seed(1), (20, 32, 3) if model.has_rays else (640, 3)
    points = 5 * torch.rand(shape, generator=draw, dtype=torch.float64) - 2.5
    frame = torch.randint(FRAMES, shape[:1], generator=draw)
    frame[: len(frame) * 4 // 5] = 1
    return points.to(device), frame.to(device)


def answers(model, inverse, backend=None):
    """The moved points, their gradient, and those of the couplings' weights."""
    chain = model.bijection
    weights = list(chain.conditioners.parameters())
    points, frame = given_to(model, weights[0].device)
    parts = chain.frame_parts()
    with backend.step() if backend else contextlib.nullcontext():
        moved = chain.through(points.requires_grad_(), [Pass(frame, inverse)], parts)
    pull = torch.rand(points.shape, generator=torch.Generator().manual_seed(2)).to(moved)
    return [found.detach().cpu().double() for found in (moved, *torch.autograd.grad(moved, [points, *weights], pull))]


def has_kernels(backend, model, device):
    points, frame = given_to(model, device)
    arguments = model.bijection, points, [Pass(frame, inverse=False)], model.frame_parameters()
    return not backend.is_compound(Chain.through, arguments)


@pytest.mark.parametrize("name", MODELS)
def test_values_and_gradients_are_the_plain_ones(name, backend, device):
    model = MODELS[name]()
    reference = copy.deepcopy(model).double()
    assert has_kernels(backend, model.to(device), device)
    for inverse in (False, True):
        (moved, *gradients), (true, *expected) = answers(model, inverse, backend), answers(reference, inverse)
        assert (moved - true).norm() < VALUES * true.norm()
        for found, wanted in zip(gradients, expected, strict=True):
            assert (found - wanted).norm() <= GRADIENTS * wanted.norm()


@pytest.mark.parametrize("name", ["omnimotion", "cadex"])
def test_a_round_trip_is_exact_and_nan_stays_in_its_point(name, backend, device):
    model = MODELS[name]().to(device)
    assert has_kernels(backend, model, device)
    (points, frame), parts = given_to(model, device), model.frame_parameters()
    points[0] = torch.nan
    with backend.step():
        back = model.bijection.through(points, [Pass(frame, inverse=False), Pass(frame, inverse=True)], parts)
    assert back[0].isnan().all()
    assert (back - points)[1:].abs().max() < 1e-12


@pytest.mark.parametrize("name", ["omnimotion", "no-coarse-plane"])
def test_an_edited_coupling_is_not_ignored(name, backend, device, monkeypatch, caplog):
    model = MODELS[name]().to(device)
    couple = type(model.bijection).couple

    def weaker(self, block, value, *others):
        return value.lerp(couple(self, block, value, *others), 0.9)

    monkeypatch.setattr(type(model.bijection), "couple", weaker)
    assert not has_kernels(backend, model, device)
    assert caplog.text.count("runs in plain torch") == 1
