"""Which back end a fit gets, and what happens if the fast one is wrong or does not compile."""

import logging

import pytest
import torch

from everypoint.config.optimize import LONG_FIT_STEPS, OptimizeOptions
from everypoint.errors import ResourceError
from everypoint.motion.backends import choice
from everypoint.motion.backends.base import Backend
from everypoint.motion.backends.check import Trial, deviations
from everypoint.motion.backends.cuda import Cuda
from everypoint.motion.layers.grids import rectified_sum
from everypoint.motion.layers.operations import operation, plain, run_by
from tests.unit.motion.training.made import same_state
from tests.unit.motion.training.test_no_sync import trainer_of

CUDA, CPU = torch.device("cuda"), torch.device("cpu")


@operation
def squares(values):
    return values.square().sum()


def trial():
    large, small = torch.full((100,), 3.0, requires_grad=True), torch.ones(2, requires_grad=True)
    return Trial(lambda: {"large": squares(large), "small": squares(small)}, [large, small])


def faithful(function, *arguments, **options):
    return plain(function)(*arguments, **options)


@pytest.fixture
def compile_by(monkeypatch):
    """Replaces torch's compiler by a function of an operation and its arguments, and the GPU by an A100."""
    monkeypatch.setattr(torch.cuda, "get_device_capability", lambda _: (8, 0))
    return lambda runner: monkeypatch.setattr("everypoint.motion.backends.cuda.run_compiled", runner)


@pytest.mark.parametrize(
    ("options", "device", "kind", "arithmetic"),
    [
        ({}, CUDA, "Cuda", "float16"),
        ({"precision": "float32"}, CUDA, "Cuda", "float32"),
        ({"precision": "float32", "matmul": "tf32"}, CUDA, "Cuda", "tf32"),
        ({"steps": LONG_FIT_STEPS - 1}, CUDA, "Backend", "float32"),
        ({"steps": 5, "compile": "always"}, CUDA, "Cuda", "float16"),
        ({"compile": "never", "matmul": "tf32"}, CUDA, "Backend", "tf32"),
        ({"matmul": "tf32"}, CPU, "Cpu", "float32"),
    ],
)
def test_the_choice(options, device, kind, arithmetic, compile_by, caplog):
    compile_by(faithful)
    chosen = choice.choose(OptimizeOptions(**{"steps": LONG_FIT_STEPS} | options), device, trial())
    assert (type(chosen).__name__, chosen.arithmetic) == (kind, arithmetic)
    assert not [record for record in caplog.records if record.levelno >= logging.WARNING]


@pytest.mark.parametrize("capability", [(7, 0), (7, 5)], ids=["V100", "T4"])
def test_a_card_without_bfloat16_compiles_in_float32(capability, compile_by, monkeypatch):
    compile_by(faithful)
    monkeypatch.setattr(torch.cuda, "get_device_capability", lambda _: capability)
    chosen = choice.choose(OptimizeOptions(steps=LONG_FIT_STEPS), CUDA, trial())
    assert (type(chosen).__name__, chosen.arithmetic) == ("Cuda", "float32")


def test_16_bit_products_are_summed_in_float32_in_the_check_and_in_both_passes_of_a_step(compile_by):
    products, seen = torch.backends.cuda.matmul, []

    def note(*_):
        seen.append(products.allow_fp16_reduced_precision_reduction or products.allow_bf16_reduced_precision_reduction)

    compile_by(lambda *given: (note(), faithful(*given))[1])
    backend = choice.choose(OptimizeOptions(steps=LONG_FIT_STEPS), CUDA, trial())
    assert seen == [False] * 2
    made = trainer_of("cadex")
    made.backend.running = backend.running
    made.model.depth.map.register_hook(note)
    made.step(0)
    note()
    assert seen[2:] == [False, True]


def test_the_compiled_step_has_no_embedding_bag(compile_by, monkeypatch):
    compile_by(faithful)
    draw = torch.Generator().manual_seed(0)
    table, weights = torch.randn(7, 3, generator=draw), torch.randn(4, 5, generator=draw)
    given = table, torch.randint(7, (4, 5), generator=draw), weights, 0.01
    expected = rectified_sum(*given)
    monkeypatch.delattr(torch.nn.functional, "embedding_bag")
    with Cuda("float32", half_precision=False).step():
        torch.testing.assert_close(rectified_sum(*given), expected)


def no_compiler(*_):
    raise RuntimeError("Failed to find C compiler.\nPlease specify it")


def wrong_slope(function, values):
    return function(values if len(values) > 2 else 2 * values - values.detach())


FAULTS = {
    "it does not compile here (Failed to find C compiler.)": no_compiler,
    "its loss large differs from the plain one by 10%": lambda f, x: f(x) * (1.1 if len(x) > 2 else 1),
    "its loss large differs from the plain one by inf%": lambda f, x: f(x) * torch.nan,
    "its gradient of squares differs from the plain one by 100%": wrong_slope,
}


@pytest.mark.parametrize("reason", FAULTS)
def test_a_faulty_step_is_explained_and_not_used(reason, compile_by, caplog):
    compile_by(FAULTS[reason])
    chosen = choice.choose(OptimizeOptions(steps=LONG_FIT_STEPS), CUDA, trial())
    assert (type(chosen), chosen.arithmetic) == (Backend, "float32")
    (warning,) = [record.message for record in caplog.records if record.levelno == logging.WARNING]
    assert warning.endswith(reason)
    with pytest.raises(ResourceError, match="set optimize.compile: auto") as raised:
        choice.choose(OptimizeOptions(compile="always"), CUDA, trial())
    assert raised.value.why == reason


def test_a_cpu_refuses_to_compile():
    with pytest.raises(ResourceError, match="it needs CUDA"):
        choice.choose(OptimizeOptions(compile="always"), CPU, trial())


@pytest.mark.slow_repeats
@pytest.mark.parametrize("name", ["cadex", "omnimotion", "omnimotion-lite", "omnimotion-depth", "omnimotion-fast"])
def test_the_check_changes_nothing_of_the_fit(name):
    class Faithful(Backend):
        def step(self):
            return run_by(faithful)

    checked, unchecked = trainer_of(name), trainer_of(name)
    found = deviations(Faithful("float32"), checked.trial())
    assert max(found.loss.error, found.gradient.error) < 1e-6
    for step in range(2):
        assert same_state(checked.step(step), unchecked.step(step))
    assert same_state(checked.state(), unchecked.state())


def test_a_runner_gets_the_operations_of_its_block_and_those_that_they_call():
    outer, seen = operation(lambda values: squares(values) + 1), []
    with run_by(lambda function, values: (seen.append(function), plain(function)(values))[1]):
        assert outer(torch.ones(2)) == 3
    squares(torch.ones(2))
    assert seen == [outer, squares]
