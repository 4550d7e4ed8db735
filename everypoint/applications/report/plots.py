"""The charts of the report, drawn from scores, filter statistics and training logs."""

from __future__ import annotations

import base64
import itertools
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from statistics import fmean
from typing import Any

from markupsafe import Markup

from everypoint.applications.report.charts import Series, bar_chart, line_chart
from everypoint.applications.report.data import VideoReport
from everypoint.applications.report.scores import Means
from everypoint.applications.report.seed_curves import Runs, convergence
from everypoint.base.artifacts.runs.fit_log import EXTRA_LOSS
from everypoint.evaluate.tapvid import THRESHOLDS

Slots = Mapping[str, int]  # preset -> colour
CHECKS = {"Cycle check": "cycle_rejected", "Appearance check": "appearance_vetoed"}  # and their keys in filter.json
APART = 6  # colour of moving points, with that of still ones after it; few reports have so many presets
MOST_PICTURES = 8  # of the pseudo-depth during one fit


def over_time(metrics: Mapping[str, Mapping[str, Any]], mode: str, slots: Slots) -> Markup:
    """AJ and median error by frame, with one line per preset, from the ``metrics.json`` of each."""
    jaccard, error = [], []
    for preset, measured in metrics.items():
        curves = measured["per_frame"].get(mode, {})
        values = percent(curves.get("average_jaccard", ()))
        jaccard.append(Series(preset, range(len(values)), values, slots[preset]))
        values = curves.get("error_median", ())
        error.append(Series(preset, range(len(values)), values, slots[preset]))
    return line_chart(f"AJ by frame ({mode})", jaccard, "frame", "AJ, %", y_range=(0, 100)) + line_chart(
        f"Median error by frame ({mode})", error, "frame", "px at 256x256"
    )


def accuracy_by_time(means: Means, slots: Slots) -> Markup:
    """Position accuracy against the number of frames since the query, with one chart per query mode."""
    figures = Markup("")
    for mode, group in means.items():
        bars = [Series(preset, [], percent(mean.by_time), slots[preset]) for preset, mean in group.items()]
        labels = [str(2**k) for k in range(max((len(bar.y) for bar in bars), default=0))]
        title = f"Accuracy by time since the query ({mode})"
        figures += bar_chart(title, labels, bars, "frames from the query, up to", "δ avg, %")
    return figures


def delta_by_threshold(metrics: Mapping[str, Mapping[str, Any]], mode: str, slots: Slots) -> Markup:
    """Share of visible points within 1, 2, 4, 8 and 16 px."""
    bars = []
    for preset, measured in metrics.items():
        scores = measured["modes"].get(mode, {})
        shares = percent([scores.get(f"pts_within_{threshold}") for threshold in THRESHOLDS])
        bars.append(Series(preset, [], shares, slots[preset]))
    labels = [f"{threshold} px" for threshold in THRESHOLDS]
    return bar_chart(f"Points within a threshold ({mode})", labels, bars, "error below", "visible points, %")


def rejected_by_gap(videos: Sequence[VideoReport], runs: Runs, slots: Slots) -> dict[str, list[Series]]:
    """For each check of the filter, the share of correspondences that it has rejected, by their gap in frames.

    A line is the mean over a method's videos. It has only the gaps at which the check ran, as ``filter.json`` tells.
    """
    found: dict[str, list[Series]] = {}
    for (check, key), (method, own) in itertools.product(CHECKS.items(), runs.items()):
        by_gap: dict[int, list[float]] = {}
        for result in (video.results[run] for video in videos for run in own if run in video.results):
            for gap, shares in (result.filter_stats or {}).get("by_gap", {}).items():
                if key in shares:
                    by_gap.setdefault(int(gap), []).append(100 * shares[key])
        if gaps := sorted(by_gap):
            found.setdefault(check, []).append(
                Series(method, gaps, [fmean(by_gap[gap]) for gap in gaps], slots[method])
            )
    return found


def filter_charts(videos: Sequence[VideoReport], runs: Runs, slots: Slots) -> Markup:
    """One chart per check of :func:`rejected_by_gap`."""
    figures, labels = Markup(""), ("gap in frames", "rejected, %")
    for check, series in rejected_by_gap(videos, runs, slots).items():
        gaps, title = sorted({gap for line in series for gap in line.x}), f"Rejected by the {check.lower()}"
        if len(gaps) > 12:
            figures += line_chart(title, series, *labels, y_range=(0, 100))
        else:  # few gaps, often powers of two, are easier to read as bars
            bars = [replace(of, y=list(map(dict(zip(of.x, of.y, strict=True)).get, gaps))) for of in series]
            figures += bar_chart(title, list(map(str, gaps)), bars, *labels)
    return figures


def loss_curve(training: Mapping[str, Sequence[Mapping[str, Any]]], slots: Slots) -> Markup:
    """The training loss and the held-out errors of each preset. Phases are marked, because their losses differ."""
    figures = Markup("")
    for preset, rows in training.items():
        slot, starts = slots[preset], sorted({row.get("phase_start", 1) for row in rows})[1:]
        label = "loss"
        losses = [row for row in rows if "loss" in row]  # the row of a finished model at step 0 has none
        if starts:  # another loss may be larger, which would look like a failure
            firsts = {row.get("phase_start"): row.get("loss") for row in reversed(losses)}
            label = "loss, % of each phase's first"
            losses = [{**row, "loss": 100 * row["loss"] / (firsts[row.get("phase_start")] or 1)} for row in losses]
        axes = "step; each phase has its own loss" if starts else "step", label
        figures += _by_step(f"Training loss of {preset}", losses, {preset: "loss"}, slot, axes, starts)
        for key in sorted({key for row in rows for key in row if key.startswith(EXTRA_LOSS)}):
            name = key.removeprefix(EXTRA_LOSS)
            figures += _by_step(f"Loss {name} of {preset}", losses, {name: key}, slot, ("step", "weighted"), starts)
        errors = {"all points": "error"}
        if any("error_moving" in row for row in rows):
            errors = {"moving points": "error_moving", "still points": "error_still"}
            slot = APART
        measured = [row for row in rows if row.keys() & errors.values()]  # the row of a snapshot may have none
        figures += _by_step(f"Held-out error of {preset}", measured, errors, slot, ("step", "median, px"), starts)
    return figures


def scores_by_step(video: VideoReport, runs: Runs) -> Markup:
    """AJ during training, with one line per method; empty unless ``optimize.score_every`` has recorded some."""
    return line_chart("AJ of the model during training (strided)", convergence([video], runs), "step", "AJ, %")


def depth_by_step(preset: str, pictures: Mapping[int, Path]) -> Markup:
    """A strip of a fit's pictures of the pseudo-depth, evenly spread from the first to the last; empty without any."""
    if not pictures:
        return Markup("")
    steps = sorted(pictures)
    shown = sorted({steps[round(k * (len(steps) - 1) / (MOST_PICTURES - 1))] for k in range(MOST_PICTURES)})
    item = Markup('<li><img src="data:image/png;base64,{}" alt="Pseudo-depth at step {}">{}</li>')
    encoded = {step: base64.b64encode(pictures[step].read_bytes()).decode() for step in shown}
    items = Markup("").join(item.format(data, step, f"{step:,}") for step, data in encoded.items())
    caption = f"Pseudo-depth of {preset} in the middle frame, by step; near is red"
    return Markup('<figure class="chart strip"><figcaption>{}</figcaption><ol>{}</ol></figure>').format(caption, items)


def _by_step(
    title: str,
    rows: Sequence[Mapping[str, Any]],
    keys: Mapping[str, str],
    slot: int,
    labels: tuple[str, str],
    phases: Sequence[int],
) -> Markup:
    """One line per name and key of the rows, on a logarithmic axis if they span more than a factor of 5."""
    steps = [row["step"] for row in rows]
    series = [Series(name, steps, [row.get(keys[name]) for row in rows], slot + k) for k, name in enumerate(keys)]
    values = [value for line in series for value in line.y if value is not None]
    log_y = bool(values) and max(values) > 5 * min(values) > 0
    return line_chart(title, series, *labels, log_y=log_y, phases=phases)


def percent(shares: Sequence[float | None]) -> list[float | None]:
    """Fractions in percent; missing ones stay missing."""
    return [None if share is None else 100 * share for share in shares]
