"""Figures of the table's leading metric: by method, against run time, and by video.

They show dots instead of bars, so that an axis need not start at zero and can span just the differences.
"""

import textwrap
from typing import Any

import numpy as np
from matplotlib.figure import Figure

from everypoint.applications.report.data import finite
from everypoint.applications.report.experiment import METRICS, Comparison, Row
from everypoint.applications.report.figures.style import SPREAD, NoData, Style, printable, scale_axis, shortened
from everypoint.applications.report.scores import over_seeds

ROW_INCHES = 0.19
NAME_LETTERS = 24
MAX_NAMED_VIDEOS = 50
PUBLISHED = {"color": "#777777", "marker": "x", "markersize": 4, "linestyle": "none"}
ERROR_BARS: dict[str, Any] = {"elinewidth": 0.8, "capsize": 1.5}


def by_method(table: Comparison, style: Style) -> Figure:
    """One dot per row of the table, with the standard deviation over seeds, and its value at the right."""
    metric, rows = METRICS[table.leading], _scored_rows(table)
    names = [_published_name(row) if row.source else style.name(row.name) for row in rows]
    names = [textwrap.fill(name, NAME_LETTERS) for name in names]
    lines = max(name.count("\n") for name in names)
    figure = style.figure(0.42 + (ROW_INCHES + 0.1 * lines) * len(rows))
    axes = figure.subplots()
    for place, row in enumerate(rows):
        mean, spread = _percent(table, row)
        axes.errorbar(mean, place, xerr=spread, **ERROR_BARS, **(PUBLISHED if row.source else style.marker(row.name)))
    axes.set_yticks(range(len(rows)), names)
    axes.set(xlabel=_label(table), ylim=(len(rows) - 0.5, -0.5), xmargin=0.1)
    axes.locator_params("x", nbins=4)
    values = axes.secondary_yaxis("right")
    values.set_yticks(range(len(rows)), [metric.text(row.scores[table.leading].mean) for row in rows])
    values.spines["right"].set_visible(False)
    for side in (axes, values):
        side.tick_params("y", length=0)
    figure.numbers = [_numbers(table, row) | {"published in": row.source} for row in rows]
    return figure


def against_runtime(table: Comparison, style: Style) -> Figure:
    """One dot per method: its score against the elapsed time of all its jobs."""
    timed = [(row, row.total_seconds) for row in _scored_rows(table) if row.total_seconds]
    if not timed:
        raise NoData("The jobs of these results have recorded no times.")
    figure = style.figure(1.8, {row.name: style.marker(row.name) for row, _ in timed})
    axes = figure.subplots()
    for row, seconds in timed:
        mean, spread = _percent(table, row)
        axes.errorbar(seconds, mean, yerr=spread, **ERROR_BARS, **style.marker(row.name))
    scale_axis(axes, "x", [seconds for _, seconds in timed])
    axes.set(xlabel="time per video (s)", ylabel=_label(table), xmargin=0.1, ymargin=0.12)
    figure.numbers = [_numbers(table, row) | {axes.get_xlabel(): seconds} for row, seconds in timed]
    return figure


def by_video(table: Comparison, style: Style) -> Figure:
    """One row per video, from the best to the worst: its scores, and beside them their differences from the baseline.

    Scores are means over seeds. Videos lose their names if there are too many to read.
    """
    methods = [row.name for row in _scored_rows(table) if not row.source]
    metric, videos = METRICS[table.leading], over_seeds(table.videos, style.experiment.runs)
    values = [[finite(video.scores(method, table.mode).get(metric.key)) for video in videos] for method in methods]
    scores = metric.factor * np.array(values, float)  # [methods, videos]
    baseline = scores[methods.index(table.baseline) if table.baseline in methods else 0]
    order, is_named = np.argsort(-baseline, kind="stable"), len(videos) <= MAX_NAMED_VIDEOS
    panels = {_label(table): scores}
    if table.baseline in methods and len(methods) > 1:
        panels[f"Δ{metric.label} to baseline"] = scores - baseline
    height = 0.45 + max(ROW_INCHES * min(len(videos), 4), 0.125 * len(videos)) if is_named else 3.0
    figure = style.figure(height, {method: style.marker(method) for method in methods})
    all_axes = figure.subplots(1, len(panels), sharey=True, squeeze=False)[0]
    for axes, (label, shown) in zip(all_axes, panels.items(), strict=True):
        for method, own in zip(methods, shown, strict=True):
            marker = style.marker(method) | ({} if is_named else {"markersize": 1.5, "markeredgewidth": 0.4})
            if shown is scores or method != table.baseline:
                axes.plot(own[order], np.arange(1, len(videos) + 1), **marker)
            else:
                axes.axvline(0, color=marker["color"], linewidth=0.8)
        axes.set(xlabel=label, xmargin=0.1, ylim=(len(videos) + 0.6, 0.4))
        axes.locator_params("x", nbins=3)
        axes.tick_params("y", length=0)
    if is_named:
        all_axes[0].set_yticks(range(1, len(videos) + 1), [shortened(videos[k].name, 18) for k in order])
    else:
        all_axes[0].set_ylabel("videos, from the best to the worst")
    figure.numbers = [
        {"video": videos[k].name, "method": method} | {label: shown[m, k] for label, shown in panels.items()}
        for k in order
        for m, method in enumerate(methods)
    ]
    return figure


def _numbers(table: Comparison, row: Row) -> dict[str, Any]:
    mean, spread = _percent(table, row)
    return {"method": row.name, _label(table): mean, SPREAD: spread}


def _published_name(row: Row) -> str:
    return f"{printable(row.name)} (published{', other recipe' * bool(row.recipe_note)})"


def _scored_rows(table: Comparison) -> list[Row]:
    rows = [row for row in table.rows if row.scores[table.leading].mean is not None]
    if all(row.source for row in rows):
        raise NoData("No video has a score of every method.")
    return rows


def _percent(table: Comparison, row: Row) -> tuple[float, float | None]:
    """The mean of a row's leading metric, and its standard deviation if there are several seeds."""
    factor, score = METRICS[table.leading].factor, row.scores[table.leading]
    return factor * (score.mean or 0), None if score.std is None else factor * score.std


def _label(table: Comparison) -> str:
    return f"{METRICS[table.leading].label} (%), {table.mode}"
