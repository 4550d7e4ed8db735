"""The figures of an experiment as PDF and SVG files, in the width of one column of a paper."""

from __future__ import annotations

import functools
import math
import re
import warnings
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import matplotlib
import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from everypoint.applications.report import plots
from everypoint.applications.report.charts import Series
from everypoint.applications.report.experiment import METRICS, Comparison
from everypoint.applications.report.plots import Runs
from everypoint.applications.report.scores import means_of, over_seeds
from everypoint.base.artifacts import atomic
from everypoint.evaluate.tapvid import THRESHOLDS

WIDTH_INCHES, HEIGHT_INCHES, BAR_INCHES = 3.3, 2.0, 0.2
MOST_VIDEOS = 9  # whose training curves are drawn
COLOURS = "#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#000000"  # Okabe and Ito's
MARKERS = "osD^vPX*"
PUBLISHED_COLOUR = "#999999"
FILE_NAME = re.compile(r"((scores|thresholds|time)-(first|strided|badja)|filter|training)\.(pdf|svg)")  # of any figure
WITHOUT_DATE = {"pdf": {"CreationDate": None}, "svg": {"Date": None}}  # so that equal results give equal bytes
STYLE: dict[Any, Any] = {
    "font.size": 8,
    "axes.titlesize": 8,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "figure.constrained_layout.use": True,
    "legend.frameon": False,
    "lines.markersize": 3,
    "lines.linewidth": 1.2,
    "pdf.fonttype": 42,  # TrueType, since publishers refuse fonts of type 3
    "svg.hashsalt": "everypoint",
    "text.parse_math": False,  # names stay text
}


def write_figures(folder: Path, tables: Sequence[Comparison], runs: Runs) -> list[str]:
    """Write each figure in both formats, and return the names of the files.

    Figures that only an earlier experiment in this folder had are deleted. The user's own files stay.
    """
    written = []
    with matplotlib.rc_context(matplotlib.rcParamsDefault | STYLE), warnings.catch_warnings():
        warnings.filterwarnings("ignore", "Glyph .* missing from")  # a name may be in any script
        for name, figure in _figures(tables, runs):
            for suffix, metadata in WITHOUT_DATE.items():
                save = functools.partial(figure.savefig, format=suffix, metadata=metadata)
                atomic.write_with(folder / f"{name}.{suffix}", save)
                written.append(f"{name}.{suffix}")
    for path in list(folder.iterdir()):
        if FILE_NAME.fullmatch(path.name) and path.name not in written:
            path.unlink()
    return written


def _figures(tables: Sequence[Comparison], runs: Runs) -> Iterator[tuple[str, Figure]]:
    """Each figure that has data, with its name. All are means over the videos and seeds of their table."""
    slots = {method: slot for slot, method in enumerate(runs)}
    for table in (table for table in tables if table.mode and table.videos):
        means = means_of(over_seeds(table.videos, runs))[table.mode]
        yield f"scores-{table.mode}", _scores(table)
        by_threshold, by_time = [], []
        for method, mean in means.items():
            shares = [mean.values.get(f"pts_within_{threshold}") for threshold in THRESHOLDS]
            by_threshold.append(Series(method, THRESHOLDS, plots.percent(shares), slots[method]))
            frames = [2**k for k in range(len(mean.by_time))]
            by_time.append(Series(method, frames, plots.percent(mean.by_time), slots[method]))
        yield from _curves(f"thresholds-{table.mode}", {"": by_threshold}, "threshold (px)", "points within it (%)")
        yield from _curves(f"time-{table.mode}", {"": by_time}, "frames from the query, up to", "δ avg (%)")
    videos = tables[0].videos
    yield from _curves("filter", plots.rejected_by_gap(videos, runs, slots), "gap (frames)", "rejected (%)")
    errors = {}
    for video in videos[:MOST_VIDEOS]:
        series, points = plots.held_out_errors(video, runs, slots)
        errors[f"{video.name}, {points} points"] = series
    yield from _curves("training", errors, "step", "held-out error (px)", powers_of_two=False)


def _scores(table: Comparison) -> Figure:
    """One bar per method for the table's leading metric, with the standard deviation over seeds."""
    metric = METRICS[table.leading]
    figure = Figure((WIDTH_INCHES, 0.55 + BAR_INCHES * len(table.rows)))
    axes = figure.subplots()
    for slot, row in enumerate(table.rows):
        score = row.scores[table.leading]
        if score.mean is not None:
            colour = PUBLISHED_COLOUR if row.source else COLOURS[slot % len(COLOURS)]
            spread = None if score.std is None else metric.factor * score.std
            bar = axes.barh(slot, metric.factor * score.mean, 0.7, xerr=spread, color=colour, capsize=2)
            axes.bar_label(bar, [metric.text(score.mean)], padding=2)
    axes.set_yticks(
        range(len(table.rows)), [_printable(row.name) + " (published)" * bool(row.source) for row in table.rows]
    )
    axes.set(xlabel=f"{metric.label} (%), {table.mode}", xlim=(0, 100), ylim=(len(table.rows) - 0.5, -0.5))
    return figure


def _curves(
    name: str, panels: Mapping[str, Sequence[Series]], x_label: str, y_label: str, *, powers_of_two: bool = True
) -> Iterator[tuple[str, Figure]]:
    """Yield a figure with one panel per title, unless there are no values."""
    panels = {title: [line for line in lines if any(y is not None for y in line.y)] for title, lines in panels.items()}
    panels = {title: lines for title, lines in panels.items() if lines}
    if not panels:
        return
    columns = min(3, len(panels))
    rows = math.ceil(len(panels) / columns)
    legend: dict[str, Any] = {}
    methods = {line.name for lines in panels.values() for line in lines}
    height = HEIGHT_INCHES * rows + BAR_INCHES * math.ceil(len(methods) / 2)
    figure = Figure((WIDTH_INCHES * min(2, columns), height))
    for number, (title, lines) in enumerate(panels.items(), 1):
        axes = figure.add_subplot(rows, columns, number, title=_printable(title), xlabel=x_label, ylabel=y_label)
        legend |= {_printable(line.name): _draw(axes, line, marked=powers_of_two) for line in lines}
        axes.set_ylim(bottom=0)
        axes.grid(color="#e6e6e6", linewidth=0.5)
        if powers_of_two:
            axes.set_xscale("log", base=2)
            axes.xaxis.set_major_formatter("{x:g}")
    figure.legend(list(legend.values()), list(legend), loc="outside upper center", ncols=2)
    yield name, figure


def _draw(axes: Axes, line: Series, *, marked: bool) -> Any:
    """Draw one line, and return its handle for the legend."""
    marker = MARKERS[line.slot % len(MARKERS)] if marked or len(line.x) == 1 else ""
    colour = COLOURS[line.slot % len(COLOURS)]
    return axes.plot(line.x, np.array(line.y, float), color=colour, marker=marker, clip_on=False)[0]


def _printable(name: str) -> str:
    """A name without the characters that a font or XML cannot have."""
    return "".join(sign if sign.isprintable() else "?" for sign in name)
