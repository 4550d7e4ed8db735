"""The curves of an experiment: for each method, the mean over its seeds and their standard deviation."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import numpy as np

from everypoint.applications.report.charts import Series
from everypoint.applications.report.data import VideoReport, finite
from everypoint.applications.report.scores import means_of
from everypoint.base.artifacts.runs.fit_log import fits_of
from everypoint.evaluate.tapvid import THRESHOLDS

Runs = Mapping[str, Sequence[str]]  # method -> one run per seed
Rows = Sequence[Mapping[str, Any]]  # of train.jsonl
Curve = np.ndarray  # [points, columns]: ascending x, and then the values there


def by_threshold(videos: Sequence[VideoReport], runs: Runs, mode: str) -> list[Series]:
    """The percentage of visible points within 1, 2, 4, 8 and 16 px."""
    means = means_of(videos).get(mode, {})
    shares = {run: [mean.values.get(f"pts_within_{px}") for px in THRESHOLDS] for run, mean in means.items()}
    return _series(runs, {run: _percent_curve(THRESHOLDS, own) for run, own in shares.items()})


def by_time(videos: Sequence[VideoReport], runs: Runs, mode: str) -> list[Series]:
    """δ avg in percent, against the number of frames since the query."""
    shares = {run: mean.by_time for run, mean in means_of(videos).get(mode, {}).items()}
    return _series(runs, {run: _percent_curve([2**k for k in range(len(own))], own) for run, own in shares.items()})


def convergence(videos: Sequence[VideoReport], runs: Runs, *, in_seconds: bool = False) -> list[Series]:
    """AJ in percent during training, against the step or against the mean seconds per video until that step.

    A video counts only if every run that was scored covers it, so that methods can be compared. A finished fit keeps
    its last score. Temporal windows add their seconds.
    """
    names = [run for own in runs.values() for run in own]
    logs = [{run: video.results[run].train_rows for run in names if run in video.results} for video in videos]
    scored = [{run: curve for run, rows in log.items() if len(curve := _scores_of(rows))} for log in logs]
    scored_runs = {run for curves in scored for run in curves}
    common = [curves for curves in scored if curves.keys() == scored_runs]
    means = {run: _mean([curves[run] for curves in common]) for run in scored_runs}
    return _series(runs, means, x_column=2 if in_seconds else 0)


def held_out_errors(video: VideoReport, runs: Runs) -> tuple[list[Series], str]:
    """The held-out error on one video against the step, and which points it covers: ``moving`` or ``all``."""
    logs = {run: video.results[run].train_rows for own in runs.values() for run in own if run in video.results}
    moving = all("error_moving" in row for rows in logs.values() for row in rows if "error" in row)
    key, points = ("error_moving", "moving") if moving else ("error", "all")
    curves = {run: _mean([_columns(fit, ("step", key)) for fit in fits_of(rows)]) for run, rows in logs.items()}
    return _series(runs, curves), points


def _scores_of(rows: Rows) -> Curve:
    """The columns step, AJ in percent and seconds of one video's training."""
    fits = [curve for fit in fits_of(rows) if len(curve := _columns(fit, ("step", "average_jaccard", "seconds")))]
    return _mean(fits) * (1, 100, len(fits)) if fits else np.zeros((0, 3))


def _columns(rows: Rows, keys: Sequence[str]) -> Curve:
    return _complete([finite(row.get(key)) for key in keys] for row in rows)


def _percent_curve(x: Sequence[float], shares: Sequence[float | None]) -> Curve:
    return _complete([at, None if share is None else 100 * share] for at, share in zip(x, shares, strict=True))


def _complete(points: Iterable[Sequence[float | None]]) -> Curve:
    return np.array([point for point in points if None not in point], float)


def _aligned(curves: Sequence[Curve]) -> np.ndarray:
    """Curves [curves, points, columns] at all their x, from where all have begun. Each keeps its last values."""
    x = np.unique(np.concatenate([curve[:, 0] for curve in curves]))
    x = x[x >= max(curve[0, 0] for curve in curves)]
    values = [[x, *(np.interp(x, curve[:, 0], column) for column in curve.T[1:])] for curve in curves]
    return np.array(values).swapaxes(1, 2)


def _mean(curves: Sequence[Curve]) -> Curve:
    known = [curve for curve in curves if len(curve)]
    return _aligned(known).mean(0) if known else np.zeros((0, 2))


def _series(runs: Runs, curves: Mapping[str, Curve], x_column: int = 0) -> list[Series]:
    """The column 1 of each run's curve, summarised over the seeds of each method that has any."""
    series = []
    for slot, (method, own) in enumerate(runs.items()):
        if known := [curves[run] for run in own if len(curves.get(run, ()))]:
            seeds = _aligned(known)
            x, y = seeds[..., x_column].mean(0), seeds[..., 1]
            spread = y.std(0, ddof=1).tolist() if len(seeds) > 1 else ()
            series.append(Series(method, x.tolist(), y.mean(0).tolist(), slot, spread))
    return series
