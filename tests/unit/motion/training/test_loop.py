"""The training loop: resuming, signals, divergence, and no waiting for the device."""

import copy
import signal
from collections.abc import Callable
from pathlib import Path

import pytest
import torch
from torch.utils._python_dispatch import TorchDispatchMode

from everypoint.base.artifacts.checkpoint import Checkpoints
from everypoint.errors import EXIT_TRY_AGAIN, TrainingError
from everypoint.motion.cadex.training import CadexTrainer
from everypoint.motion.training.loop import Fitting
from tests.unit.motion.training.made import STEPS, jsonl, same_state, tiny_preset, trainer

Hook = Callable[[CadexTrainer, int], None]


def run(folder: Path, before: Hook | None = None, preset=None, fingerprint: str = "f") -> CadexTrainer:
    """One try of a run in ``folder``; ``before`` is called with every step before it is taken."""
    preset = preset or tiny_preset()
    made = trainer(preset)
    if before is not None:
        step = made.step
        made.step = lambda number: (before(made, number), step(number))[1]
    Fitting(made, Checkpoints(folder / "checkpoints", fingerprint)).train()
    return made


def signalled_at(step: int, number: signal.Signals = signal.SIGTERM) -> Hook:
    """A real signal to this process while it takes the step."""
    return lambda _, current: signal.raise_signal(number) if current == step else None


def stopped_at(folder: Path, step: int, number: signal.Signals = signal.SIGTERM) -> None:
    with pytest.raises(SystemExit) as stop:
        run(folder, signalled_at(step, number))
    assert stop.value.code == EXIT_TRY_AGAIN == 75


def timeless(rows: list[dict]) -> list[dict]:
    return [{name: value for name, value in row.items() if name != "seconds"} for row in rows]


def steps_taken(made: CadexTrainer) -> set[int]:
    return {int(state["step"]) for state in made.optimizer.state_dict()["state"].values()}


@pytest.fixture(scope="module")
def undisturbed(tmp_path_factory) -> tuple[dict, list[dict]]:
    """Final state and rows of a run without stops."""
    folder = tmp_path_factory.mktemp("undisturbed")
    made = run(folder)
    return made.state(), jsonl(folder)


def test_a_fit_without_held_out_matches_logs_no_error(tmp_path, caplog):
    made = trainer(tiny_preset())
    made.sampler.held_out = made.sampler.held_out[:0]
    with caplog.at_level("INFO"):
        Fitting(made, Checkpoints(tmp_path / "checkpoints", "f")).train()
    assert f"{STEPS} of {STEPS} steps" in caplog.text
    assert "median error" not in caplog.text


@pytest.mark.slow
def test_rows_are_means_over_the_steps_since_the_last_row(tmp_path):
    losses = []
    made = trainer(tiny_preset())
    step = made.step

    def noting(number: int) -> dict:
        values = step(number)
        losses.append(float(values["loss"]))
        return values

    made.step = noting
    Fitting(made, Checkpoints(tmp_path / "checkpoints", "f")).train()
    rows = jsonl(tmp_path)
    assert [row["step"] for row in rows] == [10, 20, 24]
    for row, part in zip(rows, (losses[:10], losses[10:20], losses[20:])):
        assert row["loss"] == pytest.approx(sum(part) / len(part), rel=1e-5)
        assert row["loss"] == pytest.approx(sum(row.get(term, 0) for term in made.plan(STEPS - 1).weights), rel=1e-5)
    assert rows[0]["seconds"] <= rows[1]["seconds"] <= rows[2]["seconds"]


@pytest.mark.slow
def test_training_lowers_the_loss(tmp_path):
    """On the same batches: the rows are means over different ones, which vary more than a short run gains."""
    state, rows = run(tmp_path, preset=tiny_preset(steps=200, learning_rate=1e-2)).state(), jsonl(tmp_path)
    made = trainer(tiny_preset())
    batches = [copy.deepcopy(made.draw(step)) for step in range(STEPS)]

    def loss() -> float:
        return sum(term.item() for batch in batches for term in made.losses(batch, made.plan(0))[0].values())

    before = loss()
    made.load_state(copy.deepcopy(state))
    assert loss() < before
    assert all(row["error"] > 0 for row in rows)


@pytest.mark.slow
@pytest.mark.parametrize(
    "stops",
    [(0,), (5,), (9,), (6, 13), (7, 12, 20, 22)],
    ids=["first", "between rows", "at a row", "around a refresh", "many"],
)
def test_a_stopped_and_resumed_run_is_the_undisturbed_one_bit_for_bit(tmp_path, undisturbed, stops):
    for n, step in enumerate(stops):
        stopped_at(tmp_path, step, (signal.SIGTERM, signal.SIGUSR1, signal.SIGINT)[n % 3])
    resumed = run(tmp_path)
    state, rows = undisturbed
    assert same_state(resumed.state(), state)
    assert timeless(jsonl(tmp_path)) == timeless(rows)  # none missing, none twice
    assert steps_taken(resumed) == {STEPS}


@pytest.mark.slow
@pytest.mark.parametrize("share", [0.01, 0.5, 0.99, 1.0])
def test_a_resumed_run_takes_exactly_the_planned_steps(tmp_path, undisturbed, share):
    at = min(int(share * STEPS), STEPS - 1)
    taken: list[int] = []

    def count(made: CadexTrainer, step: int) -> None:
        taken.append(step)
        if len(taken) == at + 1:
            signal.raise_signal(signal.SIGTERM)

    if at < STEPS - 1:
        with pytest.raises(SystemExit):
            run(tmp_path, count)
    else:
        run(tmp_path, count)  # asked to stop in the last step: finished instead
    resumed = run(tmp_path, count)
    assert taken == list(range(STEPS))
    assert steps_taken(resumed) == {STEPS}
    assert same_state(resumed.state(), undisturbed[0])


@pytest.mark.slow
def test_the_signal_handlers_before_come_back(tmp_path):
    def mine(*_: object) -> None:
        raise AssertionError

    before = signal.signal(signal.SIGUSR1, mine)
    try:
        stopped_at(tmp_path, 3, signal.SIGTERM)
        assert signal.getsignal(signal.SIGUSR1) is mine
        assert signal.getsignal(signal.SIGTERM) == signal.SIG_DFL
    finally:
        signal.signal(signal.SIGUSR1, before)


@pytest.mark.slow
def test_a_checkpoint_is_written_when_the_time_has_come_even_between_rows(tmp_path):
    preset = tiny_preset(steps=12, log_every=1000, checkpoint_seconds=1e-9)
    run(tmp_path, preset=preset)
    found = sorted(path.name for path in (tmp_path / "checkpoints").iterdir())
    assert found == [f"checkpoint-{step:08d}.{suffix}" for step in (11, 12) for suffix in ("json", "pt")]


def test_a_run_beyond_its_time_ends_and_does_not_go_on_when_resumed(tmp_path):
    preset = tiny_preset(max_seconds=1e-3, checkpoint_seconds=1e-9, log_every=5)  # the first step takes longer
    taken: list[int] = []
    for _ in range(2):
        run(tmp_path, lambda _, step: taken.append(step), preset=preset)
    assert taken == [0]
    assert [row["step"] for row in jsonl(tmp_path)] == [1]  # between rows: steps of a second must not add up to minutes


@pytest.mark.slow
def test_without_held_out_matches_the_rows_are_still_json(tmp_path, monkeypatch):
    monkeypatch.setattr("everypoint.motion.training.setup.HOLDOUT", 0.0)
    run(tmp_path)
    assert [row["error"] for row in jsonl(tmp_path)] == [None] * 3


@pytest.mark.slow
def test_equal_seeds_give_equal_runs_and_others_do_not(tmp_path, undisturbed):
    assert same_state(run(tmp_path / "same").state(), undisturbed[0])
    made = trainer(tiny_preset(), seed=1)
    Fitting(made, Checkpoints(tmp_path / "c", "f")).train()
    assert not same_state(made.state(), undisturbed[0])


# ------------------------------------------------------------------------------------------------ divergence


def poison_loss(at: int) -> Hook:
    """From step ``at`` on the loss is NaN."""

    def before(made: CadexTrainer, step: int) -> None:
        if step == at:
            losses = made.losses

            def poisoned(*given):
                terms, error = losses(*given)
                return {name: term * float("nan") for name, term in terms.items()}, error

            made.losses = poisoned

    return before


def poison_gradient(at: int, value: float = float("nan")) -> Hook:
    """In step ``at`` one gradient is not finite while the loss is."""

    def before(made: CadexTrainer, step: int) -> None:
        if step == at:
            made.model.depth.map.register_hook(lambda grad: torch.full_like(grad, value))

    return before


def both(*hooks: Hook) -> Hook:
    return lambda made, step: [hook(made, step) for hook in hooks]


def last_good(folder: Path) -> dict:
    state = Checkpoints(folder / "checkpoints", "f").load()
    values = [*state["model"].values(), *state["sampler"].values(), *state["sums"].values()]
    values += [value for moment in state["optimizer"]["state"].values() for value in moment.values()]
    assert all(value.isfinite().all() for value in values)
    return state


@pytest.mark.slow
@pytest.mark.parametrize("poison", [poison_loss, poison_gradient], ids=["loss", "gradient"])
@pytest.mark.parametrize("at", [0, 13, STEPS - 1])
def test_a_divergence_at_any_rate_ends_the_run_and_keeps_a_good_checkpoint(tmp_path, poison, at, monkeypatch):
    monkeypatch.setattr("everypoint.motion.training.loop.MAX_RETRIES", 2)
    with pytest.raises(TrainingError, match=r"1/4 of the learning rates.*not finite") as error:
        run(tmp_path, poison(at))
    assert "learning_rate" in str(error.value)
    assert last_good(tmp_path)["step"] == at // 10 * 10
    assert [row["step"] for row in jsonl(tmp_path)] == [10, 20][: at // 10]  # what went well is told


def poison_once(at: int, value: float = float("nan")) -> Hook:
    """Before step ``at`` of the first try, Adam's second moments become ``value``. If infinite, nothing moves again."""

    def before(made: CadexTrainer, step: int) -> None:
        if step == at and made.rate_factor == 1:
            for moments in made.optimizer.state_dict()["state"].values():
                moments["exp_avg_sq"].fill_(value)

    return before


@pytest.mark.slow
@pytest.mark.parametrize("value", [float("nan"), float("inf")])
def test_neither_a_signal_nor_the_clock_saves_a_diverged_state_or_changes_the_result(tmp_path, value):
    expected = run(tmp_path / "whole", poison_once(13, value))
    assert [row.get("retries") for row in jsonl(tmp_path / "whole")] == [None, 1, 1]
    assert steps_taken(expected) == {STEPS}
    often = run(tmp_path / "clock", poison_once(13, value), tiny_preset(checkpoint_seconds=1e-9))
    with pytest.raises(SystemExit):
        run(tmp_path, both(poison_once(13, value), signalled_at(13)))
    assert last_good(tmp_path)["step"] == 11
    for other in (often, run(tmp_path)):
        assert same_state(other.state(), expected.state())


@pytest.mark.slow
def test_without_the_flow_loss_the_held_out_error_may_rise(tmp_path):
    made, errors = trainer(tiny_preset(losses={"flow": 0})), iter([1.0, 10.0, 20.0, 30.0])
    made.held_out_errors = lambda: {"error": next(errors)}
    Fitting(made, Checkpoints(tmp_path / "checkpoints", "f")).train()
    assert made.rate_factor == 1


# ------------------------------------------------------------------------------------------------ the step


class Waiting(TorchDispatchMode):
    """Counts operators that make the host wait for the device or give shapes that depend on values."""

    NAMES = (
        "_local_scalar_dense",
        "nonzero",
        "masked_select",
        "is_nonzero",
        "unique",
        "equal",
        "repeat_interleave",
        "bincount",
    )

    def __init__(self) -> None:
        super().__init__()
        self.seen: list[str] = []
        self.waited: list[str] = []

    def __torch_dispatch__(self, function, types, args=(), kwargs=None):
        name = str(function)
        self.seen.append(name)
        by_mask = "aten.index" in name and any(
            item is not None and item.dtype in (torch.bool, torch.uint8)
            for item in (args[1] if len(args) > 1 and isinstance(args[1], list | tuple) else ())
        )
        sized = "repeat_interleave" in name and (kwargs or {}).get("output_size") is not None  # its shape is known
        if by_mask or (any(part in name for part in self.NAMES) and not sized):
            self.waited.append(name)
        return function(*args, **(kwargs or {}))


@pytest.mark.slow
def test_a_step_never_waits_for_the_device(tmp_path):
    fitting = Fitting(trainer(), Checkpoints(tmp_path / "checkpoints", "f"))
    fitting.start(0, {})
    fitting.step(1)
    with fitting.opened, Waiting() as mode:
        for step in range(2, 7):
            fitting.step(step)
    assert mode.waited == []
    assert any("index_add" in name for name in mode.seen)  # the backward pass was watched too
    assert any("adam" in name for name in mode.seen)


def test_the_watch_would_notice_an_item_and_a_mask():
    with Waiting() as mode:
        values = torch.arange(4.0)
        values[values > 1].sum().item()
    assert len(mode.waited) >= 2


class Sums(TorchDispatchMode):
    """Notes gradients of ``x[rows]``: several threads add them up in no fixed order, so no two runs are equal."""

    def __init__(self) -> None:
        super().__init__()
        self.found: list[str] = []

    def __torch_dispatch__(self, function, types, args=(), kwargs=None):
        accumulates = args[3] if len(args) > 3 else (kwargs or {}).get("accumulate", False)
        if "index_put" in str(function) and accumulates is True:
            self.found.append(str(function))
        return function(*args, **(kwargs or {}))


def test_gradients_are_added_up_in_a_fixed_order_whatever_the_threads():
    with Sums() as mode:
        trainer(tiny_preset()).step(0)
    assert mode.found == []


def test_the_watch_over_sums_would_notice_one():
    values = torch.zeros(3, requires_grad=True)
    with Sums() as mode:
        values[torch.tensor([0, 0, 1])].sum().backward()
    assert mode.found != []
