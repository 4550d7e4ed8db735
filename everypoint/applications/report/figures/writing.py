"""Draw each figure of an experiment, and write its files."""

import csv
import functools
import io
import logging
import math
import textwrap
import warnings
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import matplotlib
from matplotlib.figure import Figure

from everypoint.applications.report.data import VideoReport
from everypoint.applications.report.experiment import Comparison, Experiment
from everypoint.applications.report.figures import curves, pictures, scores
from everypoint.applications.report.figures.catalogue import FORMATS, FigureName
from everypoint.applications.report.figures.style import LETTERS_PER_INCH, RC, Chart, NoData, Style, printable
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.stored_tracks import spreadsheet_safe
from everypoint.errors import EverypointError

WITHOUT_DATE = {"pdf": {"CreationDate": None}, "svg": {"Date": None}}  # so that equal results give equal bytes
OF_TABLE = {
    "scores": scores.by_method,
    "runtime": scores.against_runtime,
    "videos": scores.by_video,
    "thresholds": curves.by_threshold,
    "time": curves.by_time,
}
OF_VIDEO = {
    "trails": pictures.annotated_trails,
    "grid": pictures.grid_trails,
    "depth": pictures.pseudo_depth,
    "canonical": pictures.canonical_space,
}


def write_figures(
    folder: Path, videos: Sequence[VideoReport], tables: Sequence[Comparison], experiment: Experiment
) -> None:
    """Write each figure of the experiment in both formats, and a chart's numbers as CSV. One without data shows why."""
    style = Style(experiment)
    logging.getLogger("fontTools").setLevel(logging.WARNING)  # it logs 60 lines per PDF
    with matplotlib.rc_context(matplotlib.rcParamsDefault | RC), warnings.catch_warnings():
        warnings.filterwarnings("ignore", "Glyph .* missing from")  # a name may be in any script
        for name in experiment.figure_names:
            try:
                figure = draw(name, videos, tables, style)
            except (NoData, EverypointError) as why:  # a damaged file must not prevent the report
                figure = _notice(str(why), style)
            for suffix in FORMATS:
                save = functools.partial(figure.savefig, format=suffix, metadata=WITHOUT_DATE[suffix])
                atomic.write_with(folder / f"{name.stem}.{suffix}", save)
                figure.set_layout_engine("none")  # the layout takes half of the time, and need not be repeated
            if "csv" in name.suffixes:
                atomic.write_bytes(folder / f"{name.stem}.csv", _csv(figure).encode("utf-8", "replace"))


def draw(name: FigureName, videos: Sequence[VideoReport], tables: Sequence[Comparison], style: Style) -> Figure:
    """One figure; raises :class:`NoData` if it has nothing to show. Charts cover the videos of their table."""
    if name.kind in OF_VIDEO:
        names = name.subject, f"{name.subject}-shot01"  # the first shot stands for a video that is split
        return OF_VIDEO[name.kind](next((of for of in videos if of.name in names), VideoReport(name.subject)), style)
    if name.kind in OF_TABLE:
        table = next((table for table in tables if table.mode == name.subject), Comparison(name.subject, "", []))
        return OF_TABLE[name.kind](table, style)
    if name.kind == "convergence":
        return curves.convergence(tables[0].videos, style, in_seconds=name.subject == "seconds")
    return {"training": curves.training, "filter": curves.rejected}[name.kind](tables[0].videos, style)


def _csv(figure: Figure) -> str:
    """The numbers of a chart; empty for a notice. Missing values are empty cells."""
    rows, text = figure.numbers if isinstance(figure, Chart) else (), io.StringIO()
    if rows:
        csv.writer(text, lineterminator="\n").writerows([rows[0].keys(), *(map(_cell, row.values()) for row in rows)])
    return text.getvalue()


def _cell(value: Any) -> str:
    if isinstance(value, str):
        return spreadsheet_safe(value)
    return "" if value is None or not math.isfinite(value) else f"{value:.10g}"


def _notice(text: str, style: Style) -> Figure:
    figure = Figure((style.width, 0.8))
    lines = textwrap.fill(printable(text), round(0.9 * style.width * LETTERS_PER_INCH))
    figure.text(0.5, 0.5, lines, ha="center", va="center", color="#555555")
    return figure
