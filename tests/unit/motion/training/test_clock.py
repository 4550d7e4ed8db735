"""Compiling is no training time. The clocks here only move when a test says so."""

import time
from types import SimpleNamespace

import numba
import pytest
import torch
from numba.core import event

from everypoint.base.artifacts.checkpoint import Checkpoints
from everypoint.motion.training.clock import TrainingClock
from everypoint.motion.training.loop import Fitting
from tests.unit.motion.training.made import jsonl, tiny_preset, trainer

pytestmark = pytest.mark.slow


@pytest.fixture
def now(monkeypatch):
    found = SimpleNamespace(seconds=0.0)
    for module, name in ((time, "monotonic"), (event, "timer")):
        monkeypatch.setattr(module, name, lambda: found.seconds)
    return found


def test_the_rows_leave_out_what_numba_compiles_and_the_log_tells_it(now, tmp_path, caplog):
    made = trainer(tiny_preset(steps=4, log_every=2))
    step = made.step

    def compiling(number):
        now.seconds += 1
        if number == 2:
            with event.install_listener("numba:compile", Slow()):
                numba.njit(lambda: 1)()
        return step(number)

    class Slow(event.RecordingListener):
        def on_start(self, _):
            now.seconds += 12

    made.step = compiling
    with caplog.at_level("INFO"):
        Fitting(made, Checkpoints(tmp_path / "checkpoints", "f")).train()
    assert [row["seconds"] for row in jsonl(tmp_path)] == [2, 4]
    assert "compiling during the fit took 12.0 s" in caplog.text


def test_what_torch_compiles_is_left_out_once_also_in_a_pause(now):
    with (clock := TrainingClock()).running():
        clock.start(5)
        with clock.paused():
            torch.compile(lambda x: x + 1, backend="eager")(torch.ones(1))
        assert clock.seconds() == pytest.approx(5)
        torch.compile(lambda x: x + 2, backend="eager")(torch.ones(1))
        assert clock.seconds() < 5  # its time was subtracted, although the test's clock has stood still
