"""What the rows of a motion model's ``train.jsonl`` tell about its fit."""

import itertools
import json
import math
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from everypoint.errors import ArtifactError

MISSED = 0.5  # error of moving points as a share of their own motion; a model of the camera alone has 1
GOOD_FACTOR = 1.5  # a state is good while its held-out error is within this factor of the lowest so far
COLLAPSE_FACTOR = 3.0  # it has collapsed beyond this factor ...
COLLAPSE_PX = 2.0  # ... if the error has also risen by this much
DECLINE_PX = 1.0  # a fit has declined if it ends in a state that is not good, and this much above its lowest error
SNAPSHOTS = "snapshots"  # the folder beside train.jsonl with pictures of the pseudo-depth
EXTRA_LOSS = "loss/"  # precedes the name of a plug-in's loss in a row
RETRIES = "retries"  # in a row: how often the fit has returned to a good state and halved its learning rates
SCORES = {"average_jaccard": "AJ", "average_pts_within_thresh": "δ avg", "occlusion_accuracy": "OA"}  # of a snapshot


class Health:
    """Follows the held-out error of one fit, row by row. ``first`` is that of the untrained model, if it is known."""

    def __init__(self, rows: Sequence[Mapping[str, Any]] = (), first: float | None = None) -> None:
        self.good_step = 0  # of the last good row
        self.collapsed = False  # whether no good row has followed a collapse
        self.rise = ""  # describes the latest collapse
        self._lowest = math.inf if first is None else first
        for row in rows:
            self.add(row)

    def add(self, row: Mapping[str, Any]) -> None:
        """Judge the next row."""
        error = held_out_error(row)
        if error is None:
            return
        self._lowest = min(self._lowest, error)
        if error <= GOOD_FACTOR * self._lowest:
            self.good_step = row["step"]
            self.collapsed = False
        elif not self.collapsed and error > max(COLLAPSE_FACTOR * self._lowest, self._lowest + COLLAPSE_PX):
            self.collapsed = True
            self.rise = f"the held-out error rose from {self._lowest:.1f} to {error:.1f} px"


def load_rows(path: Path) -> list[dict[str, Any]]:
    """The rows of a JSONL file."""
    try:
        return [json.loads(line) for line in path.read_text().splitlines()]
    except ValueError as error:
        raise ArtifactError(f"{path} is damaged", str(error)) from error


def snapshot_path(folder: Path, step: int) -> Path:
    """The picture of the pseudo-depth at a step of the fit in ``folder``."""
    return folder / SNAPSHOTS / f"{step:07d}.png"


def held_out_error(row: Mapping[str, Any]) -> float | None:
    """The larger of the errors of all points and of moving ones, in px. The first alone would miss a small subject."""
    errors = (row.get(name) for name in ("error", "error_moving"))
    return max((error for error in errors if error is not None and math.isfinite(error)), default=None)


def fits_of(rows: Sequence[Mapping[str, Any]]) -> list[list[Mapping[str, Any]]]:
    """The rows of each fit. A long video has one per temporal window."""
    return [list(own) for _, own in itertools.groupby(rows, lambda row: row.get("window"))]


def collapse(rows: Sequence[Mapping[str, Any]]) -> str:
    """A sentence if the training of a finished model has collapsed at some time; otherwise empty."""
    for fit in fits_of(rows):
        if (health := Health(fit)).collapsed:  # without a flow loss, or in an earlier release, which restored a state
            state = f"the state of step {health.good_step}" if fit[-1].get("restored") else "the collapsed state"
            return f"the training collapsed after step {health.good_step}: {health.rise}. The model is {state}"
    if count := max((row.get(RETRIES, 0) for row in rows), default=0):
        return (
            f"the training collapsed {'once' if count == 1 else f'{count} times'}. It returned to its last good state, "
            f"and finished with 1/{2**count} of the learning rates"
        )
    return ""


def decline(rows: Sequence[Mapping[str, Any]]) -> str:
    """A sentence if a finished model is clearly worse than it has been, without a collapse; otherwise empty."""
    for fit in fits_of(rows):
        errors = {row["step"]: error for row in fit if (error := held_out_error(row)) is not None}
        if not errors or Health(fit).collapsed:
            continue
        best_step = min(errors, key=errors.__getitem__)
        lowest, last = errors[best_step], errors[max(errors)]
        if last > max(GOOD_FACTOR * lowest, lowest + DECLINE_PX):
            return (
                f"the fit became worse after step {best_step}: the held-out error rose from {lowest:.1f} to "
                f"{last:.1f} px. Raise optimize.steps or the batch (model.sampler)"
            )
    return ""


def fit_warnings(rows: Sequence[Mapping[str, Any]]) -> list[str]:
    """A sentence for each sign that a finished fit has failed."""
    return [sentence for sentence in (collapse(rows), decline(rows), missed_motion(rows)) if sentence]


def fit_warnings_in(path: Path) -> list[str]:
    """The :func:`fit_warnings` of a ``train.jsonl``; none if that is missing or damaged."""
    try:
        return fit_warnings(load_rows(path))
    except OSError, ArtifactError:
        return []


def missed_motion(rows: Sequence[Mapping[str, Any]]) -> str:
    """A sentence if the finished model does not follow what moves against the camera; otherwise empty."""
    return next(filter(None, (_missed(_saved_row(fit)) for fit in fits_of(rows))), "")


def _saved_row(fit: Sequence[Mapping[str, Any]]) -> Mapping[str, Any]:
    """The row that describes the saved model."""
    if not fit[-1].get("restored"):
        return fit[-1]
    step = Health(fit).good_step
    return next(row for row in fit if row["step"] == step)


def _missed(last: Mapping[str, Any]) -> str:
    """A warning if a log row shows that the model has not learned the moving points; otherwise empty."""
    moving, still, motion = (last.get(name) for name in ("error_moving", "error_still", "motion"))
    if moving is None or still is None or motion is None or moving <= MISSED * motion:
        return ""
    return (
        f"the fit has missed what moves: held-out points that move {motion:.1f} px against the camera are "
        f"{moving:.1f} px off, and still ones {still:.1f} px. To see why, open Supervision in the report or in "
        "everypoint view. Or use quick for the moving points"
    )
