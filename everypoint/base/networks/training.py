"""The loop of every training: resuming, checks of finite values, checkpoints and ``train.jsonl``.

Checkpoints contain everything that the next step depends on. A run that was killed and resumed therefore ends with the
same weights; on a CPU, bit for bit.
"""

import contextlib
import json
import logging
import math
import time
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.checkpoint import Checkpoints
from everypoint.base.host import progress, system
from everypoint.errors import EXIT_TRY_AGAIN, MissingPackageError, TrainingError, require

logger = logging.getLogger(__name__)


class Loop:
    """One run of a trainer, which has ``options``, ``state``, ``load_state`` and ``is_finite``."""

    writes = True  # false in all but one of several processes
    rate_option = "learning_rate"

    def __init__(self, trainer: Any, checkpoints: Checkpoints) -> None:
        self.trainer, self.options, self.checkpoints = trainer, trainer.options, checkpoints
        self.folder = checkpoints.folder.parent
        self.rows: list[dict[str, Any]] = []
        self.opened = contextlib.ExitStack()  # closed when the run ends, in whatever way
        self._stops: list[int] = []  # signals

    def start(self, done: int, state: dict[str, Any]) -> None:
        """Get ready after ``done`` steps; ``state`` has what :meth:`state` gave then, or is empty."""

    def step(self, step: int) -> bool:
        """Take a step, counted from 1, or return False to end early."""
        raise NotImplementedError

    def state(self) -> dict[str, Any]:
        """What a checkpoint needs besides the trainer's state and the rows."""
        return {}

    def anywhere(self, here: bool) -> bool:
        """Whether something holds in any process of the run. All of them wait for the answer."""
        return here

    def train(self) -> None:
        """Run all steps that are left. A signal to stop ends in a checkpoint and ``SystemExit(EXIT_TRY_AGAIN)``."""
        with system.handling(system.SAVES, lambda number, _: self._stops.append(number)):
            self.resume()

    def resume(self) -> None:
        """Run the steps that follow the newest checkpoint."""
        with self.opened:
            state, steps = self.checkpoints.load() or {}, self.options.steps
            done = state.get("step", 0)
            if state:
                self.trainer.load_state(state)
                self.rows = state["rows"]
                logger.info("resumed after step %d of %d", done, steps)
            self.start(done, state)
            saved = time.monotonic()
            self.opened.callback(self._write_rows)
            while done < steps and self.step(done := done + 1):
                asked = self.anywhere(bool(self._stops))
                if asked or self.anywhere(time.monotonic() - saved > self.options.checkpoint_seconds):
                    self._save(done)
                    saved = time.monotonic()
                if asked and done < steps:
                    raise SystemExit(EXIT_TRY_AGAIN)
            self.require_finite(self.trainer.is_finite(), done)

    def require_finite(self, finite: bool, step: int) -> None:
        """Raise :class:`TrainingError` unless all is ``finite``. The loss can be so although a gradient was not."""
        if not finite:
            cure = f"lower {self.rate_option}; the last good checkpoint is kept"
            raise TrainingError(f"the training diverged around step {step}", "the loss or a weight is not finite", cure)

    def board(self, name: str, done: int) -> Any:
        """A writer of TensorBoard's events into ``events/NAME``; None without that package."""
        try:
            require("tensorboard", "a log for TensorBoard")
        except MissingPackageError as error:
            logger.info("%s", error)
            return None
        from torch.utils.tensorboard import SummaryWriter  # slow import

        return self.opened.enter_context(SummaryWriter(str(self.folder / "events" / name), purge_step=done + 1))

    def _save(self, step: int) -> None:
        self.require_finite(self.trainer.is_finite(), step)
        if self.writes:
            path = self.checkpoints.save(step, {**self.trainer.state(), **self.state(), "rows": self.rows})
            logger.info("saved a checkpoint: %s", path)
            progress.saved.set()
        self._write_rows()
        self.anywhere(False)  # no process ends before the checkpoint is written

    def _write_rows(self) -> None:
        if self.writes:  # JSON has no NaN
            rows = ({name: of if math.isfinite(of or 0) else None for name, of in row.items()} for row in self.rows)
            lines = (json.dumps(row, sort_keys=True) + "\n" for row in rows)
            atomic.write_text(self.folder / "train.jsonl", "".join(lines))
