"""Figures with one curve per method. A band around a curve is the standard deviation over seeds."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from everypoint.applications.report import plots, seed_curves
from everypoint.applications.report.charts import Series
from everypoint.applications.report.data import VideoReport
from everypoint.applications.report.experiment import Comparison
from everypoint.applications.report.figures.style import (
    DIFFERENCE,
    LETTERS_PER_INCH,
    SPREAD,
    Chart,
    NoData,
    Style,
    scale_axis,
    shortened,
)

MAX_PANELS = 9  # of held-out errors
MAX_MARKERS = 8  # per curve
BAND_OPACITY = 0.18


def by_threshold(table: Comparison, style: Style) -> Figure:
    """The share of points within each threshold."""
    series = seed_curves.by_threshold(table.videos, style.experiment.runs, table.mode)
    return _with_differences(series, style, "threshold (px)", "points within it (%)")


def by_time(table: Comparison, style: Style) -> Figure:
    """Position accuracy against the distance from the query."""
    series = seed_curves.by_time(table.videos, style.experiment.runs, table.mode)
    return _with_differences(series, style, "frames from the query, up to", "δ avg (%)")


def convergence(videos: Sequence[VideoReport], style: Style, *, in_seconds: bool) -> Figure:
    """AJ during training."""
    series = seed_curves.convergence(videos, style.experiment.runs, in_seconds=in_seconds)
    if not series:
        raise NoData(
            "No video has scores during the training of every model. Set optimize.score_every for all of them."
        )
    figure = _figure(style, 1.9, series)
    axes = figure.subplots()
    _draw(axes, series, style)
    ends = [line.x[-1] for line in series]
    scale_axis(axes, "x", ends)  # logarithmic only if a short training would vanish beside a long one
    axes.set(xlabel="training time per video (seconds)" if in_seconds else "training steps", ylabel="AJ (%), strided")
    figure.numbers = _numbers(series, axes.get_xlabel(), axes.get_ylabel())
    return figure


def training(videos: Sequence[VideoReport], style: Style) -> Figure:
    """The held-out error of the first videos, with one panel per video and set of correspondences.

    An error is measured against the correspondences that a model learns from, so only models that share them compare.
    """
    groups: dict[str, dict[str, Sequence[str]]] = {}
    for method, runs in style.experiment.runs.items():
        if any(run in video.results and video.results[run].train_rows for video in videos for run in runs):
            groups.setdefault(style.experiment.supervision.get(method, ""), {})[method] = runs
    errors = {
        video.name + f", set {number}" * (len(groups) > 1): seed_curves.held_out_errors(video, runs)
        for video in videos[: max(1, MAX_PANELS // max(1, len(groups)))]
        for number, runs in enumerate(groups.values(), 1)
    }
    points = {name: points for name, (series, points) in errors.items() if series}
    if not points:
        raise NoData("No model has finished its training.")
    shared = set(points.values())
    titles = {name: name if len(shared) == 1 else f"{name} ({own})" for name, own in points.items()}
    label = f"error of {shared.pop()} points (px)" if len(shared) == 1 else "held-out error (px)"
    steps = "training steps" + "\nsets are different correspondences: errors do not compare" * (len(groups) > 1)
    figure, panels = _panels({titles[name]: errors[name][0] for name in points}, style, steps, label)
    for axes, series in panels:
        scale_axis(axes, "x", [line.x[-1] for line in series], ticks=3)
        scale_axis(axes, "y", [y for line in series for y in line.y if y is not None], ticks=4)
    return figure


def rejected(videos: Sequence[VideoReport], style: Style) -> Figure:
    """What each check of the filter has rejected."""
    checks = plots.rejected_by_gap(videos, style.experiment.runs, style.slots)
    if not checks:
        raise NoData("No filter has recorded what it rejected.")
    figure, panels = _panels(checks, style, "gap (frames)", "rejected (%)")
    for axes, _ in panels:
        _powers_of_two(axes)
    return figure


def _with_differences(series: Sequence[Series], style: Style, x_label: str, y_label: str) -> Figure:
    """The curves, and below them their differences from the baseline, which may be too small to see above."""
    if not series:
        raise NoData("No video has a score of every method.")
    baseline = next((line for line in series if line.name == style.experiment.baseline), None)
    others = [line for line in series if line is not baseline]
    if baseline is None or not others:
        figure = _figure(style, 1.9, series)
        upper = lower = figure.subplots()
    else:
        figure = _figure(style, 2.6, series)
        upper, lower = figure.subplots(2, sharex=True, height_ratios=(3, 2))
        _draw(lower, [_difference(line, baseline) for line in series], style)
        lower.set_ylabel("Δ to baseline")
        figure.align_ylabels()
    _draw(upper, series, style)
    _powers_of_two(lower)
    upper.set_ylabel(y_label)
    lower.set_xlabel(x_label)
    figure.numbers = _numbers(series, x_label, y_label, baseline if others else None)
    return figure


def _difference(line: Series, baseline: Series) -> Series:
    below = np.interp(line.x, baseline.x, np.array(baseline.y, float), left=np.nan, right=np.nan)
    return replace(line, y=(np.array(line.y, float) - below).tolist())


def _numbers(
    series: Sequence[Series], x_label: str, y_label: str, baseline: Series | None = None
) -> list[dict[str, Any]]:
    """One row per point of the curves, with the labels of the axes as the names of its columns."""
    rows = []
    for line in series:
        columns: dict[str, Sequence[float | None]] = {x_label: line.x, y_label: line.y}
        columns[SPREAD] = line.spread or [None] * len(line.x)
        columns |= {DIFFERENCE: _difference(line, baseline).y} if baseline else {}
        rows += [{"method": line.name} | {name: of[k] for name, of in columns.items()} for k in range(len(line.x))]
    return rows


def _panels(
    panels: Mapping[str, Sequence[Series]], style: Style, x_label: str, y_label: str
) -> tuple[Figure, list[tuple[Axes, Sequence[Series]]]]:
    """A figure with the curves of each title in a panel of their own, and these panels."""
    columns = min(len(panels), 2 if len(panels) <= 4 else 3)
    rows = math.ceil(len(panels) / columns)
    figure = _figure(style, max(1.9, 0.25 + rows), [line for series in panels.values() for line in series])
    drawn = []
    for number, (title, series) in enumerate(panels.items(), 1):
        letters = int(0.8 * LETTERS_PER_INCH * style.width / columns)
        axes = figure.add_subplot(rows, columns, number, title=shortened(title, letters))
        _draw(axes, series, style, markers=MAX_MARKERS // columns)
        drawn.append((axes, series))
    figure.supxlabel(x_label, fontsize="medium")
    figure.supylabel(y_label, fontsize="medium")
    labels = x_label.partition("\n")[0], y_label
    figure.numbers = [{"panel": title} | row for title, series in panels.items() for row in _numbers(series, *labels)]
    return figure, drawn


def _figure(style: Style, height: float, series: Sequence[Series]) -> Chart:
    methods = sorted({line.name for line in series}, key=style.slots.__getitem__)
    return style.figure(height, {method: style.line(method) for method in methods})


def _draw(axes: Axes, series: Sequence[Series], style: Style, markers: int = MAX_MARKERS) -> None:
    for line in series:
        arguments, y = style.line(line.name), np.array(line.y, float)
        axes.plot(line.x, y, markevery=math.ceil(len(y) / markers), **arguments)
        if line.spread:
            low, high = y - line.spread, y + line.spread
            axes.fill_between(line.x, low, high, color=arguments["color"], alpha=BAND_OPACITY, linewidth=0)
    axes.margins(0.05, 0.08)


def _powers_of_two(axes: Axes) -> None:
    axes.set_xscale("log", base=2)
    axes.xaxis.set_major_formatter("{x:g}")
