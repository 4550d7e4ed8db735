"""Every back end of every model against the plain form in float64, in values and gradients."""

import ast
import copy
import inspect
from importlib import import_module
from typing import NamedTuple

import pytest
import torch

from everypoint.config.models import Lattice
from everypoint.motion.backends.check import GRADIENT_TOLERANCE, LOSS_TOLERANCE
from everypoint.motion.backends.cpu import backend as cpu
from everypoint.motion.backends.cpu.backend import Cpu
from everypoint.motion.backends.cuda import Cuda
from tests.unit.motion.cadex import made_cadex
from tests.unit.motion.omnimotion import made_rays

FRAMES, COUNT = 5, 600  # more points than one part of the loops has


class Tolerance(NamedTuple):
    """Relative errors, and the least share of the points whose own gradients are that close."""

    values: float
    gradients: float
    share: float


class Answers(NamedTuple):
    """See :func:`answers`."""

    values: list
    of_points: list
    of_weights: list


FLOAT32, HALF = Tolerance(1e-5, 1e-3, 0.95), Tolerance(LOSS_TOLERANCE, GRADIENT_TOLERANCE, 0.8)


def lattice(wild=0.1):
    model, draw = Lattice(side=9).build(FRAMES, made_rays.SIZE, 0), torch.Generator().manual_seed(0)
    for parameter in model.bijection.parameters():
        parameter.data = wild * torch.randn(parameter.shape, generator=draw)
    return model


def at_the_limits(bias, **changes):
    model = made_rays.omnimotion(nvp={"layers": 1, "affine": "none", "frequencies": 1, "blocks": 1} | changes)
    model.bijection.conditioners[0].last.bias.data.fill_(bias)
    return model


MODELS = {
    "omnimotion": lambda: made_rays.omnimotion(nvp={"hidden": 24, "layers": 3, "blocks": 4}),
    "cadex": lambda: made_cadex.model(wild=1.0, blocks=6),
    "lattice": lattice,
}
VARIANTS = {
    "six-frequencies": lambda: made_rays.omnimotion(nvp={"frequencies": 6}),
    "wide": lambda: made_rays.omnimotion(nvp={"hidden": 144}),
    "fast": lambda: made_rays.omnimotion(nvp={"affine": "none", "code_length": 2, "axes": "cyclic"}),
    "lite": lambda: made_rays.omnimotion(nvp={"code": "hash"}, field={"encoding": "periodic-63"}),
    "depth": made_rays.pixels,
    "around-both-limits": lambda: at_the_limits(8.0),
    "beyond-both-limits": lambda: at_the_limits(-12.0),
    "cadex-fast": lambda: made_cadex.model(wild=0.3, time_grids="frames"),
}


def given_to(model, count=COUNT):
    """Points, also outside of the scene, and two frames for each."""
    draw = torch.Generator().manual_seed(1)
    shape = (count // 3, 3, 3) if hasattr(model, "near") else (count, 3)
    points = 2.6 * torch.rand(shape, generator=draw, dtype=torch.float64) - 1.3
    return points, *torch.randint(FRAMES, (2, len(points)), generator=draw)


def answers(model, backend=None, counted=True):
    """What the bijection and the field give, the gradients of their points, and those of the weights.

    Only the points or rays that are ``counted`` have a gradient.
    """
    weights = list(model.parameters())
    points, i, j = (values.to(weights[0].device) for values in given_to(model))
    chain, given = model.bijection, [points.clone().requires_grad_() for _ in range(3 + model.has_rays)]
    with backend.step() if backend else torch.enable_grad():
        parts = chain.frame_parts()
        values = [chain.canonical(given[0], i, parts), chain.local(given[1], j, parts)]
        values += [chain.carry(given[2], i, j, parts)]
        if model.has_rays:
            colour, alpha = model.field(given[3].to(weights[0].dtype))
            values += [colour * alpha[..., None]]
    pull = torch.randn(points.shape, generator=torch.Generator().manual_seed(2))
    pulls = [(pull.movedim(0, -1) * counted).movedim(-1, 0).to(value) for value in values]
    gradients = torch.autograd.grad(values, given + weights, pulls, materialize_grads=True)
    groups = values, gradients[: len(given)], gradients[len(given) :]
    return Answers(*([found.detach().cpu().double() for found in group] for group in groups))


def assert_agree(model, backend, reference, tolerance):
    """Rounding flips a rectifier for a few points, whose gradients then jump. The weights' gradients omit these."""
    found, true = answers(model, backend), answers(reference)
    for ours, theirs in zip(found.values, true.values, strict=True):
        assert (ours - theirs).norm() <= tolerance.values * theirs.norm()
    ours, theirs = (torch.stack(of.of_points).flatten(2) for of in (found, true))
    agree = ((ours - theirs).norm(dim=2) <= tolerance.gradients * theirs.norm(dim=2)).all(0)
    assert agree.float().mean() > tolerance.share
    found, true = answers(model, backend, agree), answers(reference, None, agree)
    for ours, theirs in zip(found.of_weights, true.of_weights, strict=True):
        assert (ours - theirs).norm() <= tolerance.gradients * theirs.norm()


@pytest.mark.parametrize("name", MODELS | VARIANTS)
@pytest.mark.parametrize("training", [True, False])
def test_the_back_end_for_a_cpu_has_the_plain_values_and_gradients(name, training, caplog):
    model = (MODELS | VARIANTS)[name]()
    assert_agree(model, Cpu(training=training), copy.deepcopy(model).double(), FLOAT32)
    assert "plain torch" not in caplog.text


@pytest.mark.usefixtures("large_tiles")
@pytest.mark.parametrize("name", MODELS)
@pytest.mark.parametrize("half", [False, True])
def test_the_back_end_for_cuda_has_the_plain_values_and_gradients(name, half, device):
    model = MODELS[name]()
    reference = copy.deepcopy(model).double()
    # A CPU only traces the operations. Generating their C++ takes minutes, and test_compiled_step.py does that.
    with torch.compiler.set_stance(force_backend="aot_eager" if device == "cpu" else None):
        assert_agree(model.to(device), Cuda("float32", half_precision=half), reference, HALF if half else FLOAT32)


@pytest.mark.parametrize("name", MODELS)
def test_the_loops_replace_all_couplings_in_training(name, monkeypatch):
    model, backend = MODELS[name](), Cpu(training=True)
    before = answers(model, backend)
    monkeypatch.setattr(type(model.bijection), "couple", None)
    torch.testing.assert_close(answers(model, backend), before, rtol=0, atol=0)


@pytest.mark.parametrize("model", [MODELS["omnimotion"], made_cadex.model, lambda: lattice(wild=0.0)])
def test_an_edited_coupling_is_not_ignored_even_where_it_starts_as_the_identity(model, monkeypatch, caplog):
    model = model()
    couple = type(model.bijection).couple

    def weaker(self, block, value, *others):
        return value.lerp(couple(self, block, value, *others), 0.9)

    monkeypatch.setattr(type(model.bijection), "couple", weaker)
    torch.testing.assert_close(answers(model, Cpu(training=True)).values, answers(model).values, rtol=1e-4, atol=1e-4)
    assert caplog.text.count("runs in plain torch") == 1


@pytest.mark.parametrize("name", ["omnimotion", "cadex"])
def test_what_is_carried_in_pieces_does_not_depend_on_them(name, monkeypatch):
    monkeypatch.setattr(cpu, "POINTS_AT_ONCE", 70)
    monkeypatch.setattr(cpu.layers, "ROWS_AT_ONCE", 32)
    assert_agree(MODELS[name](), Cpu(training=False), MODELS[name]().double(), FLOAT32)


@pytest.mark.parametrize("name", ["cadex", "lattice"])
@pytest.mark.parametrize("training", [True, False])
def test_no_points(name, training):
    model = MODELS[name]()
    none, i, j = given_to(model, 0)
    with Cpu(training=training).running():
        out = model.bijection.carry(none.requires_grad_(), i, j, model.frame_parameters())
    assert out.shape == (0, 3)
    out.sum().backward()


@pytest.mark.parametrize("name", MODELS)
@pytest.mark.parametrize("bad", [float("nan"), float("inf"), -float("inf"), -1e300])
@pytest.mark.parametrize("training", [True, False])
def test_a_point_that_is_not_finite_harms_no_other_and_is_never_an_index(name, bad, training):
    model = MODELS[name]()
    points, i, j = given_to(model, 30)
    points[0] = bad
    with Cpu(training=training).running():
        out = model.bijection.carry(points, i, j, model.frame_parameters())
    assert not (out[0].abs() < 1e100).all()
    assert out[1:].isfinite().all()
    out.sum().backward()


@pytest.mark.parametrize("module", ["omnimotion.method", "omnimotion.networks", "cadex.method", "cadex.networks"])
def test_a_method_never_asks_for_its_device(module):
    source = inspect.getsource(import_module(f"everypoint.motion.{module}"))
    attributes = {node.attr for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Attribute)}
    assert not attributes & {"is_cpu", "is_cuda", "cuda", "cpu", "type", "is_grad_enabled"}
