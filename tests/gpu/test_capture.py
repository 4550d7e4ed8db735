"""Steps replayed as CUDA graphs are the plain steps. Skipped where there is no CUDA device.

tests/unit/motion/training/test_captured.py shows on a CPU that nothing of a step is left to the host; here are what
only CUDA has: streams, memory of graphs, waiting.
"""

import contextlib
import gc
import itertools
import logging
from collections.abc import Iterator

import pytest
import torch

from everypoint.base.numerics.reproducible import products_in
from everypoint.motion.training.cuda_graph import WARM_UP, CapturedStep
from everypoint.motion.training.trainer import Trainer
from tests.unit.motion.training.test_no_sync import FROM_TRACKS, VARIANTS, trainer_of

pytestmark = [pytest.mark.gpu, pytest.mark.skipif(not torch.cuda.is_available(), reason="there is no CUDA device")]

PRESETS = (*VARIANTS, "cadex", "cadex-nomatch", *FROM_TRACKS)
STEPS = 50
SLOW = {  # what rounding differs by grows with the rates
    "steps": STEPS, "learning_rate": 1e-4, "depth_learning_rate": 1e-4, "code_learning_rate": 1e-4,
    "field_learning_rate": 1e-4,
}  # fmt: skip
MIB = 2**20


def losses(made: Trainer, steps: range) -> list[float]:
    found = [made.step(step)["loss"] for step in steps]
    return torch.stack(found).tolist()


@contextlib.contextmanager
def waiting_is_an_error() -> Iterator[None]:
    torch.cuda.set_sync_debug_mode("error")
    try:
        yield
    finally:
        torch.cuda.set_sync_debug_mode("default")


def follow(mine: Trainer, other: Trainer) -> None:
    """Give a trainer the state of another in place, because a graph keeps its tensors."""
    with torch.no_grad():
        for to, of in zip(mine.model.state_dict().values(), other.model.state_dict().values(), strict=True):
            to.copy_(of)
        moments = other.optimizer.state_dict()["state"]
        for number, values in mine.optimizer.state_dict()["state"].items():
            for name, value in values.items():
                value.copy_(moments[number][name])
    mine.sampler.load_state(other.sampler.state())


@pytest.mark.parametrize("name", PRESETS)
def test_captured_steps_are_the_steps(name, caplog):
    """Each by itself: over many steps, differences in the last digits grow."""
    plain, captured = (trainer_of(name, "cuda", capture=choice, **SLOW) for choice in ("never", "always"))
    caplog.clear()  # of warnings that a model lacks what one of the rates is for
    seen = set()
    for step in range(STEPS):
        with caplog.at_level(logging.WARNING):
            expected, found = (losses(made, range(step, step + 1)) for made in (plain, captured))
        assert found == pytest.approx(expected, rel=1e-4)
        for mine, other in zip(plain.model.parameters(), captured.model.parameters(), strict=True):
            assert (mine - other).norm() <= 1e-3 * mine.norm() + 1e-6
        follow(captured, plain)
        seen |= set(expected)
    assert len(seen) == STEPS  # something is trained
    assert captured.captured.recorded >= 1
    assert captured.captured.replayed >= STEPS // 2
    assert not caplog.records


@pytest.mark.parametrize("name", ["omnimotion", "cadex-nomatch"])
def test_a_graph_keeps_the_precision_that_it_was_recorded_in(name):
    """TF32 is near float32, and replayed steps are the plain ones of the same precision."""
    exact = losses(trainer_of(name, "cuda", capture="never", **SLOW), range(10))
    plain, captured = (trainer_of(name, "cuda", capture=choice, **SLOW) for choice in ("never", "always"))
    with products_in("tf32", "cuda"):
        expected, found = (losses(made, range(10)) for made in (plain, captured))
    assert found == pytest.approx(expected, rel=1e-4)
    assert expected == pytest.approx(exact, rel=2e-2)


def test_graphs_are_the_default():
    made = trainer_of("omnimotion", "cuda")
    losses(made, range(20))
    assert made.captured.recorded >= 1
    assert trainer_of("omnimotion", "cuda", capture="never").captured is None


@pytest.mark.parametrize("name", PRESETS)
def test_a_replayed_step_never_waits(name):
    """With its draws, its notes, its refreshes and sweeps."""
    made, phases = trainer_of(name, "cuda"), []
    watched = 0
    for step in range(made.options.steps):
        made.before(step)
        phases.append(made.plan(step).phase)
        ready = len(phases) > WARM_UP + 1 and len(set(phases[-WARM_UP - 2 :])) == 1
        with waiting_is_an_error() if ready else contextlib.nullcontext():
            made.step(step)
        watched += ready
    assert watched >= made.options.steps // 3
    assert made.captured.replayed >= watched


def test_a_wait_is_noticed():
    values = torch.ones(3, device="cuda")
    with pytest.raises(RuntimeError, match="synchroniz"), waiting_is_an_error():
        values.sum().item()


@pytest.mark.parametrize("name", ["cadex-nomatch", "cadex"])
def test_a_resumed_run_is_the_run(name):
    whole, first, second = (trainer_of(name, "cuda", **SLOW) for _ in range(3))
    expected = losses(whole, range(30))
    found = losses(first, range(13))
    losses(second, range(6))  # a graph of other tensors than those of the state
    second.load_state(first.state())
    found += losses(second, range(13, 30))
    assert found == pytest.approx(expected, rel=1e-4)


def reserved() -> int:
    """Bytes that are still reserved after all that can be freed is free."""
    gc.collect()
    torch._C._cuda_clearCublasWorkspaces()  # it keeps some for every stream, so for every graph
    torch.cuda.empty_cache()
    return torch.cuda.memory_reserved()


def test_graphs_give_their_memory_back():
    """One graph at a time, whatever the number of phases; nothing stays when the last is gone."""
    losses(trainer_of("omnimotion-lite", "cuda", capture="never"), range(2))  # libraries' own memory
    before = reserved()
    made, held, phases = trainer_of("omnimotion-lite", "cuda"), [], []
    for step in range(made.options.steps):
        made.step(step)
        phases.append(made.plan(step).phase)
        held.append(torch.cuda.memory_reserved() - before)
    assert sum(a != b for a, b in itertools.pairwise(phases)) >= 2
    assert held[-1] <= 2 * held[10] + 32 * MIB
    del made
    assert reserved() - before <= 8 * MIB


# Last, because after a failed recording torch 2.11 frees no memory of this process any more.
def test_what_waits_cannot_be_recorded_and_is_left_to_the_caller(caplog):
    def waiting(phase: object, given: torch.Tensor, numbers: torch.Tensor) -> dict[str, torch.Tensor]:
        return {"sum": given.sum() * given.max().item() + numbers[0]}

    step, stream = CapturedStep(waiting, torch.device("cuda")), torch.cuda.current_stream()
    found = [step("a", torch.tensor([1.0, number], device="cuda"), [0.5]) for number in range(WARM_UP + 3)]
    assert [float(each["sum"]) for each in found[:WARM_UP]] == [1.5, 2.5, 6.5]
    assert found[WARM_UP:] == [None] * 3
    assert [record.levelname for record in caplog.records] == ["WARNING"]
    assert "runs without one" in caplog.text
    assert torch.cuda.current_stream() == stream
    assert float(torch.ones(3, device="cuda").sum()) == 3  # the device still works
    assert torch.rand(3, device="cuda").unique().numel() == 3  # and so does its generator
