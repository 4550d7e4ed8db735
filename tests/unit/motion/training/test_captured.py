"""A step replayed is the step: every trainer, every phase, bit for bit, by a recorder in place of a CUDA graph.

What a graph would freeze (a number of Python's, a tensor that was replaced by another, a branch) the recorder freezes
too; so equal bits over a whole run say that nothing of a step is left to the host. tests/gpu has CUDA's graphs.
"""

import itertools
import logging
from collections.abc import Callable

import pytest
import torch

from everypoint.errors import ResourceError
from everypoint.motion.omnimotion.training import FieldTrainer
from everypoint.motion.training.cuda_graph import WARM_UP, CapturedStep, captured_step
from everypoint.motion.training.trainer import Trainer
from tests.unit.motion.omnimotion import test_ray_trainers as rays
from tests.unit.motion.training import test_no_sync
from tests.unit.motion.training.made import same_state
from tests.unit.motion.training.recorder import Recorder
from tests.unit.motion.training.test_loop import Waiting
from tests.unit.motion.training.test_no_sync import VARIANTS, trainer_of

as_on_cuda = test_no_sync.as_on_cuda  # code for a CPU alone is not recorded
PRESETS = (*VARIANTS, "cadex", "cadex-nomatch", *test_no_sync.FROM_TRACKS)
OTHERS = {
    "clipped": lambda: rays.trainer("field", gradient_clip=0.1, nvp={"freeze_code": 0.5, "affine": "large"}),
    "pixels": lambda: rays.trainer("pixels", gradient_clip=0.1, nvp={"freeze_code": 0.6}, rays={"hard_share": 0}),
    "cosine": lambda: rays.trainer("field", decay="cosine"),
}


def made_of(name: str) -> Trainer:
    return OTHERS[name]() if name in OTHERS else trainer_of(name)


def recorded(made: Trainer) -> tuple[Trainer, list[Recorder]]:
    """The trainer with its steps recorded, and the recorders of its phases."""
    recorders: list[Recorder] = []

    def graph(_: torch.device) -> Recorder:
        recorders.append(Recorder())
        return recorders[-1]

    made.captured = CapturedStep(made._from_tensors, made.device, graph, required=True)
    return made, recorders


REFUSED = (*Waiting.NAMES, "rand", "normal_", "uniform", "bernoulli", "multinomial", "lift_fresh", "_pin_memory")


@pytest.mark.slow
@pytest.mark.parametrize("name", [*PRESETS, *OTHERS])
def test_replayed_steps_are_the_steps(name):
    """And no recorded operator waits, draws, or makes a tensor of the host's numbers."""
    plain, (captured, recorders) = made_of(name), recorded(made_of(name))
    tapes, phases = {}, []
    for step in range(plain.options.steps):
        assert same_state(plain.step(step), captured.step(step)), step
        assert plain.rates == captured.rates
        phases.append(plain.plan(step).phase)
        tapes |= {id(recorder): recorder.tape for recorder in recorders if recorder.tape}
    assert same_state(plain.state(), captured.state())
    changes = sum(a != b for a, b in itertools.pairwise(phases))
    assert (changes == 0) == (name in ("omnimotion-depth", "motion-model", "cadex-fast"))
    assert len(recorders) == changes + 1
    assert captured.captured.replayed >= plain.options.steps - WARM_UP * len(recorders)
    names = [operator for tape in tapes.values() for operator in tape.names]
    assert [operator for operator in names if any(part in operator for part in REFUSED)] == []
    assert any("_fused_adam_" in operator for operator in names)
    noted = any("index_put" in operator for operator in names)
    assert noted != name.startswith(("cadex", *test_no_sync.FROM_TRACKS))  # these do not accumulate errors


@pytest.mark.slow
@pytest.mark.parametrize("name", ["omnimotion-lite", "omnimotion-depth"])
def test_a_captured_run_goes_on_from_a_plain_one_and_the_other_way(name):
    """The codes of the lite variant freeze at step 16."""
    whole = made_of(name)
    for step in range(20):
        whole.step(step)
    for first in (False, True):
        before, behind = made_of(name), made_of(name)
        recorded(before if first else behind)
        for step in range(9):
            before.step(step)
        for step in range(6):  # a graph on other tensors than those of the state
            behind.step(step)
        behind.load_state(before.state())
        for step in range(9, 20):
            behind.step(step)
        assert same_state(whole.state(), behind.state()), first


@pytest.mark.slow
def test_a_training_writes_the_same_rows(tmp_path):
    """Sums over many steps are not those of the last one many times."""
    rows = []
    for folder, made in (("plain", rays.trainer("pixels")), ("captured", recorded(rays.trainer("pixels"))[0])):
        rows.append(rays.trained(made, tmp_path / folder))
    for row in (*rows[0], *rows[1]):
        assert row.pop("seconds") >= 0
    assert rows[0] == rows[1]


# ------------------------------------------------------------------------------------------ what would be noticed


def departs(made: Trainer, plain: Trainer) -> bool:
    """Whether replayed steps differ from the plain ones."""
    recorded(made)
    return any(not same_state(plain.step(step), made.step(step)) for step in range(12))


@pytest.mark.slow
def test_a_number_of_the_host_in_the_step_would_be_noticed():
    both = [trainer_of("omnimotion-depth") for _ in range(2)]
    for made in both:
        made.seen, losses = 0, made.losses

        def counting(*given, made=made, losses=losses):
            made.seen += 1
            terms, error = losses(*given)
            return {name: term * made.seen for name, term in terms.items()}, error

        made.losses = counting
    assert departs(*both)


@pytest.mark.slow
def test_a_tensor_put_in_the_place_of_another_would_be_noticed():
    both = [trainer_of("omnimotion-depth") for _ in range(2)]
    for made in both:

        def note(given, error, errors=made.sampler._errors):
            errors.error = errors.error.index_put((given.rows,), error)

        made.note = note
    assert departs(*both)


@pytest.mark.slow
def test_nothing_departs_without_a_cause():
    assert not departs(trainer_of("omnimotion-depth"), trainer_of("omnimotion-depth"))


# ------------------------------------------------------------------------------------------------ phases


class Counting(Recorder):
    """Notes what is asked of it."""

    def __init__(self, calls: list[str]) -> None:
        super().__init__()
        self.calls = calls

    def warm(self, work):
        self.calls.append("warm")
        return super().warm(work)

    def record(self, work):
        self.calls.append("record")
        return super().record(work)

    def replay(self) -> None:
        self.calls.append("replay")
        super().replay()

    def release(self) -> None:
        self.calls.append("release")
        super().release()


def squares(phase: object, given: torch.Tensor, numbers: torch.Tensor) -> dict[str, torch.Tensor]:
    return {"sum": given.square().sum() * numbers[0], "last": given[-1] + numbers[1]}


def stepped(calls: list[str], **changes) -> CapturedStep:
    return CapturedStep(squares, torch.device("cpu"), lambda _: Counting(calls), **changes)


def test_a_phase_is_warm_then_recorded_then_replayed():
    calls: list[str] = []
    step = stepped(calls)
    kept = [step("a", torch.tensor([1.0, number]), [2.0, 0.5]) for number in range(5)]
    assert calls == [*["warm"] * WARM_UP, "record", "replay", "replay"]
    for number in range(2):
        step("b", torch.tensor([1.0, number]), [2.0, 0.5])
    assert calls[6:] == ["release", "warm", "warm"]
    assert [float(found["sum"]) for found in kept] == [2 * (1 + number**2) for number in range(5)]  # not overwritten
    assert [float(found["last"]) for found in kept] == [number + 0.5 for number in range(5)]


def test_other_shapes_are_another_phase():
    calls: list[str] = []
    step = stepped(calls)
    for size in (2, 2, 2, 2, 3):
        found = step("a", torch.ones(size), [1.0, 0.0])
        assert float(found["sum"]) == size
    assert calls[-2:] == ["release", "warm"]


def test_memory_that_runs_out_in_the_warm_up_is_no_failure_of_graphs():
    def hungry(*_: object) -> dict[str, torch.Tensor]:
        raise torch.OutOfMemoryError("CUDA out of memory")

    for required in (False, True):
        with pytest.raises(torch.OutOfMemoryError):
            CapturedStep(hungry, torch.device("cpu"), lambda _: Recorder(), required=required)("a", None, [1.0])


def refusing(calls: list[str], where: str) -> Callable[[torch.device], Counting]:
    """Makes recorders that fail as CUDA would, when they are made or in one of their methods."""

    def fail(*_: object) -> None:
        raise RuntimeError("operation not permitted when stream is capturing\nmore of it")

    def make(_: torch.device) -> Counting:
        graph = Counting(calls)
        return fail() if where == "make" else setattr(graph, where, fail) or graph

    return make


@pytest.mark.slow
@pytest.mark.parametrize("where", ["make", "warm", "record", "replay"])
def test_where_graphs_fail_training_continues_without_them_after_one_warning(where, caplog):
    """This is the default on CUDA, whatever the driver and the card."""
    plain, made = trainer_of("omnimotion-depth"), trainer_of("omnimotion-depth")
    calls: list[str] = []
    made.captured = CapturedStep(made._from_tensors, made.device, refusing(calls, where))
    with caplog.at_level(logging.WARNING):
        for step in range(WARM_UP + 2):
            assert same_state(plain.step(step), made.step(step)), step
    assert same_state(plain.state(), made.state())
    assert [record.message for record in caplog.records] == [
        "the step cannot be captured in a CUDA graph and runs without one: "
        "operation not permitted when stream is capturing"
    ]
    assert len(calls) == {"make": 0, "warm": 0, "record": WARM_UP, "replay": WARM_UP + 1}[where]  # no second attempt


def test_where_graphs_are_required_a_failure_is_an_error():
    step = CapturedStep(squares, torch.device("cpu"), refusing([], "record"), required=True)
    with pytest.raises(ResourceError, match=r"not permitted.*set optimize\.capture: auto"):
        for _ in range(6):
            step("a", torch.ones(2), [1.0, 0.0])


# ------------------------------------------------------------------------------------------------ the option


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("choice", "device", "expected"),
    [
        ("auto", "cuda", True),
        ("always", "cuda", True),
        ("never", "cuda", False),
        ("auto", "cpu", False),
        ("never", "cpu", False),
    ],
)
def test_graphs_are_for_cuda(choice, device, expected):
    assert (captured_step(squares, choice, torch.device(device)) is not None) == expected


def test_a_cpu_has_no_graphs():
    with pytest.raises(ResourceError, match="only CUDA has graphs"):
        captured_step(squares, "always", torch.device("cpu"))
    made = rays.trainer("field")
    assert isinstance(made, FieldTrainer)
    assert made.captured is None
