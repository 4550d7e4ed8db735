"""The training loop of one video's model, with its log, early stopping and recovery from a collapse."""

import logging
import math
import time
from collections.abc import Callable
from typing import Any, override

import torch
from torch import Tensor

from everypoint.base.artifacts.checkpoint import Checkpoints
from everypoint.base.artifacts.runs.fit_link import linked
from everypoint.base.artifacts.runs.fit_log import EXTRA_LOSS, RETRIES, Health, fit_warnings, held_out_error
from everypoint.base.host.progress import Progress
from everypoint.base.networks.training import Loop
from everypoint.errors import TrainingError
from everypoint.motion.model import VideoModel
from everypoint.motion.training.clock import TrainingClock
from everypoint.motion.training.pictures import Pictures
from everypoint.motion.training.snapshots import Snapshots, remove_snapshots
from everypoint.motion.training.subject_log import SubjectLog
from everypoint.motion.training.trainer import Trainer

CURVE_SECONDS = 10.0  # at least, between two writes of train.jsonl besides those at checkpoints
MAX_RETRIES = 10  # each halves the learning rates
OVERFLOWED = "overflowed"  # in a checkpoint: whether the fit has changed from float16 to float32
NOISE_SHARE = 0.01  # of the longer side; an error that training may cause although the untrained model had none

logger = logging.getLogger(__name__)


class CollapseError(Exception):
    """The present state is not finite, or its loss or its held-out error has risen steeply."""


class NotFiniteError(CollapseError):
    """The present state is not finite."""


class Fitting(Loop):
    """One run in the folder around ``checkpoints``.

    After a collapse, the last good state becomes the newest checkpoint, and the run resumes from it with half of the
    learning rates. If float16 may have overflowed, it first resumes in float32, at the same rates.
    Good states are those of log rows, so the result does not depend on when checkpoints were due.

    With the entries that ``as_model`` gives, each checkpoint is also the file of an unfinished model.
    """

    rate_option = "optimize.learning_rate"

    def __init__(
        self,
        trainer: Trainer,
        checkpoints: Checkpoints,
        pictures: Pictures | None = None,
        snapshots: Snapshots | None = None,
        as_model: Callable[[VideoModel], dict[str, Any]] = lambda _: {},
        subject_log: SubjectLog | None = None,
    ) -> None:
        super().__init__(trainer, checkpoints)
        self._pictures, self._snapshots, self._as_model = pictures, snapshots, as_model
        self._subject_log = subject_log
        self._pictured_step, self._curve_written = 0, -math.inf
        self._clock = TrainingClock()  # it also counts the steps that a collapse has cost
        if names := trainer.plugins.in_step:
            self.rate_option += f", or check the values and gradients of the plug-in {' and '.join(names)}"

    @override
    def resume(self) -> None:
        """Run the steps that are left, and again after each collapse. Raises :class:`TrainingError` if that fails."""
        with linked(self.folder), self._clock.running():
            while True:
                try:
                    return super().resume()
                except CollapseError as collapse:
                    self._prepare_retry(collapse)

    def _prepare_retry(self, collapse: CollapseError) -> None:
        """Save the last good state as the newest checkpoint, with the remedy for a collapse."""
        step = self._good["step"]
        remedy = {RETRIES: self._retries, OVERFLOWED: self._has_overflowed}
        if isinstance(collapse, NotFiniteError) and self.trainer.backend.arithmetic == "float16":
            logger.warning("%s: returning to step %d in float32, since float16 may have overflowed", collapse, step)
            remedy[OVERFLOWED] = True
        elif self._retries < MAX_RETRIES:
            logger.info("%s: returning to step %d with half of the learning rates", collapse, step)
            remedy[RETRIES] += 1
        else:
            what = f"the training diverges after step {step}, even with 1/{2**self._retries} of the learning rates"
            raise TrainingError(what, str(collapse), f"lower {self.rate_option}")
        self.trainer.load_state(self._good)
        self.checkpoints.save(step, self._good | remedy | self._unfinished_model(step))

    def described_model(self) -> VideoModel:
        """The model as it is now, with all that its file tells about its fit."""
        self.trainer.write_depth_maps()
        model = self.trainer.model
        model.warnings, model.fitted_on = fit_warnings(self.rows), self.fitted_on
        model.loss_state = self.trainer.plugins.parameters.values()
        return model

    def _unfinished_model(self, step: int) -> dict[str, Any]:
        """The entries by which the checkpoint after ``step`` steps can be loaded as a model."""
        model = self.described_model()
        model.warnings = [f"the fit is unfinished: this is its state after step {step:,} of {self.options.steps:,}"]
        return self._as_model(model)

    @override
    def require_finite(self, finite: bool, step: int) -> None:
        """Count values that are not finite as a collapse."""
        if not finite:
            raise NotFiniteError("the loss or a weight is not finite")

    @override
    def start(self, done: int, state: dict[str, Any]) -> None:
        """Restore the loop's state, or measure the untrained model. It also runs after each collapse."""
        self._sums = {name: value.to(self.trainer.device) for name, value in state.get("sums", {}).items()}
        self._phase, self._phase_start = state.get("phase", ("", 1))
        self._first_loss_of_phase = state.get("phase_loss", math.inf)
        self._retries, self._error_baseline = state.get(RETRIES, 0), state.get("first_error")
        self.trainer.rate_factor = 0.5**self._retries
        self._has_overflowed = state.get(OVERFLOWED, False)
        if self._has_overflowed and self.trainer.backend.arithmetic == "float16":
            self.trainer.accelerate(allows_half=False)
            self.trainer.load_state(state)  # the trial of a back end plans other steps
        before, now = state.get("fitted_on", []), _hardware(self.trainer)
        self.fitted_on: list[dict[str, str]] = before if now in before else [*before, now]
        if not done:
            remove_snapshots(self.folder)
        if not state:
            errors = self.trainer.held_out_errors()
            self._error_baseline = max(held_out_error(errors) or 0, NOISE_SHARE * max(self.trainer.model.frame_size))
            self.rows = [{"step": 0, "phase_start": 1, "seconds": 0.0, **errors}] if self.trainer.warm_started else []
        self._health = Health(self.rows, self._error_baseline)
        self._good: dict[str, Any] = state.get("last_good") or self._copied_state(done)  # a retry starts from it
        self._board = self.board("", done) if self.options.tensorboard else None
        self._clock.start(self.rows[-1]["seconds"] if self.rows else 0.0)
        left = (self.options.max_seconds or math.inf) - self._clock.seconds()
        self._progress = self.opened.enter_context(
            Progress(self.options.steps, "training", unit="steps", skipped=done, max_seconds=left, logger=logger)
        )
        self._log_progress()

    @override
    def state(self) -> dict[str, Any]:
        self.require_finite(all(map(math.isfinite, self._sums.values())), self._progress.done)
        return self._own_state() | {"last_good": self._good} | self._unfinished_model(self._progress.done)

    def _own_state(self) -> dict[str, Any]:
        baselines = {"phase_loss": self._first_loss_of_phase, "first_error": self._error_baseline}
        progress = {"sums": self._sums, "phase": (self._phase, self._phase_start), RETRIES: self._retries}
        return progress | baselines | {"fitted_on": self.fitted_on, OVERFLOWED: self._has_overflowed}

    def _copied_state(self, step: int) -> dict[str, Any]:
        """The content of a checkpoint after ``step`` steps. A GPU keeps it, since a download would idle it."""
        return _copied(self.trainer.state() | self._own_state()) | {"step": step, "rows": list(self.rows)}

    @override
    def step(self, step: int) -> bool:
        if self.rows and (self._is_out_of_time(self.rows[-1]["seconds"]) or self._is_stuck()):  # rows survive a resume
            self._show_pictures(step - 1, self.rows[-1]["seconds"], forced=True)
            return False
        terms, phase = self.trainer.step(step - 1), repr(self.trainer.last_phase)
        if self._phase not in ("", phase):  # the loss is another one now, and a row does not average two
            self._sums, self._phase_start = {}, step
        if self._phase != phase:
            self._phase, self._first_loss_of_phase = phase, _own_loss(terms)
        for name, value in terms.items():  # added on the device, without waiting for it
            self._sums[name] = self._sums.get(name, 0) + value
        self._progress.advance()
        seconds = self._clock.seconds()
        is_last, snapshot = step == self.options.steps, self._snapshots and self._snapshots.is_due(step)
        if is_last or step % self.options.log_every == 0 or self._is_out_of_time(seconds):
            self._row(step, seconds)
            self._show_pictures(step, seconds, forced=bool(is_last or snapshot))
        elif snapshot:
            self._snapshot_row(step, seconds)
            self._show_pictures(step, seconds, forced=True)
        return True

    def _is_out_of_time(self, seconds: float) -> bool:
        return seconds >= (self.options.max_seconds or math.inf)

    def _is_stuck(self) -> bool:
        """Whether the held-out error no longer falls."""
        patience = self.options.early_stop
        if patience is None:
            return False
        errors = [row["error"] for row in self.rows if not math.isnan(row.get("error", math.nan))]  # NaN: not measured
        return len(errors) > patience and min(errors[-patience:]) >= min(errors[:-patience])

    def _check_for_collapse(self, row: dict[str, Any]) -> None:
        """Record a new row of the log, and raise :class:`CollapseError` if it shows a collapse.

        The held-out error is a median, so the collapse of a few frames shows only in the loss.
        """
        self._health.add(row)
        if not self.options.roll_back:
            return
        first, loss = float(self._first_loss_of_phase), _own_loss(row)
        if loss > self.trainer.max_loss_rise * max(first, 1):
            raise CollapseError(f"the loss rose from {first:.1f} to {loss:.1f}")
        if self._health.collapsed and self.trainer.lowers_error:
            raise CollapseError(self._health.rise)

    def _snapshot(self, step: int) -> dict[str, float]:
        """The values of a snapshot if one is due, or after ``optimize.steps``. Its time is no training time."""
        if not self._snapshots or not (self._snapshots.is_due(step) or step == self.options.steps):
            return {}
        with self._clock.paused():
            self.trainer.write_depth_maps()
            return self._snapshots.take(self.trainer.model, step)

    def _row(self, step: int, seconds: float) -> None:
        """Append a log row with the mean losses and the held-out errors. Here the host waits for the device."""
        count, trainer = min((step - 1) % self.options.log_every, step - self._phase_start) + 1, self.trainer
        errors = trainer.held_out_errors()  # first, so that its work is queued behind the steps that still run
        row, self._sums = {name: float(value) / count for name, value in self._sums.items()}, {}
        self.require_finite(math.isfinite(row["loss"]) and trainer.is_finite(), step)
        row |= {"seconds": round(seconds, 3), "learning_rate": trainer.rates[0]} | errors
        self._check_for_collapse({"step": step, **row})
        row |= self._subject_log.row(trainer.last_matches) if self._subject_log else {}
        row |= self._snapshot(step) | ({RETRIES: self._retries} if self._retries else {})
        self.rows.append({"step": step, "phase_start": self._phase_start, **row})
        if self._health.good_step == step or held_out_error(row) is None or not trainer.lowers_error:
            self._good = self._copied_state(step)
        self._show_row(step, row)
        if self._subject_log and step in (self.options.log_every, self.options.steps):  # hard mining changes the share
            self._subject_log.log(self.rows)

    def _snapshot_row(self, step: int, seconds: float) -> None:
        """Append the row of a snapshot between two regular ones. A held-out error in it could stop the fit early."""
        self.require_finite(self.trainer.is_finite(), step)
        values = self._snapshot(step)
        self.rows.append({"step": step, "phase_start": self._phase_start, "seconds": seconds, **values})
        self._show_row(step, values)

    def _log_progress(self) -> None:
        """Log the step and the time left, with the latest error and score. ``everypoint status`` parses this line."""
        parts = [self._progress.line()]
        if row := next((row for row in reversed(self.rows) if held_out_error(row) is not None), None):
            parts.append("median error {error:.2f} px".format(**row))
            if "motion" in row:
                parts.append("moving points {error_moving:.2f}, still ones {error_still:.2f}".format(**row))
        if row := next((row for row in reversed(self.rows) if "average_jaccard" in row), None):
            parts.append("AJ {average_jaccard:.1%} at step {step}".format(**row))
        logger.info("%s", "; ".join(parts))

    def _show_row(self, step: int, values: dict[str, float]) -> None:
        """Pass the newest row on to the log, ``train.jsonl`` and TensorBoard."""
        self._log_progress()
        if time.monotonic() - self._curve_written >= CURVE_SECONDS:
            self._write_rows()
            self._curve_written = time.monotonic()
        if self._board is not None:
            for name, number in values.items():
                self._board.add_scalar(name, number, step)

    def _show_pictures(self, step: int, seconds: float, *, forced: bool) -> None:
        """Give TensorBoard the pictures if they are due. Their time is no training time."""
        if self._board and self._pictures and step > self._pictured_step and self._pictures.due(seconds, forced=forced):
            self._pictured_step = step
            with self._clock.paused():
                self.trainer.write_depth_maps()
                for name, picture in self._pictures.make(self.trainer.model).items():
                    self._board.add_image(name, picture, step, dataformats="HWC")


def _hardware(trainer: Trainer) -> dict[str, str]:
    """The device of a trainer, and the arithmetic of its hidden layers."""
    device = torch.cuda.get_device_name(trainer.device) if trainer.device.type == "cuda" else trainer.device.type
    return {"device": device, "arithmetic": trainer.backend.arithmetic}


def _own_loss(terms: dict[str, Any]) -> Any:
    """The loss without the terms of plug-ins, whose weights may grow with the steps."""
    return terms["loss"] - sum(value for name, value in terms.items() if name.startswith(EXTRA_LOSS))


def _copied(state: Any) -> Any:
    """Nested dictionaries with copies of their tensors."""
    if isinstance(state, dict):
        return {name: _copied(value) for name, value in state.items()}
    return state.detach().clone() if isinstance(state, Tensor) else state
