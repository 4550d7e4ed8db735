"""The README's plot of accuracy against time, from the rows of the suite ``whole``."""

import io
import math
from typing import NamedTuple

from benchmarks.common.runs import ROOT
from benchmarks.workflow.digests import digest
from benchmarks.workflow.records import RESULTS, read_rows
from benchmarks.workflow.tables import Column, suite_rows
from everypoint.base.artifacts import atomic

PLOT = ROOT / "docs" / "images" / "accuracy-and-time.svg"
AJ = Column(title="Average Jaccard", value="aj")
TIME = Column(title="milliseconds per frame, on one core", value="seconds", per="frames", times=1000)
DEFAULT, BASELINE, PEERS = "quick", "lucas-kanade", ("BootsTAPNext", "CoTracker3")
# Each label's offset from its dot, in points. Neighbours face different ways.
OFFSETS = {
    BASELINE: (7, -3),
    "draft": (7, -3),
    "live": (7, -3),
    DEFAULT: (8, 2),
    "motion-model": (-72, -13),
    "cadex-fast": (-52, -11),
    "omnimotion-fast": (-40, -25),
}
BLUE, ORANGE, GREY = "#0b62b8", "#c8500a", "#666666"


class Figures(NamedTuple):
    """All that the plot shows."""

    dots: dict[str, tuple[float, float]]  # milliseconds and AJ
    lines: dict[str, float]  # the AJ of peers, whose times are unknown
    noise: float  # two standard errors of the default's AJ


def figures() -> Figures:
    """The figures of the committed rows."""
    rows = suite_rows("whole")
    dots = {name: (TIME.figure(rows[name]) or 0, AJ.figure(rows[name]) or 0) for name in OFFSETS if name in rows}
    mirrored = next(row for row in read_rows(RESULTS / "noise.csv") if row["tracker"] == f"`{DEFAULT}`")
    noise = 2 * float(mirrored["root mean square"]) / math.sqrt(len(rows[DEFAULT]))
    return Figures(dots, {name: AJ.figure(rows[name]) or 0 for name in PEERS}, noise)


def is_current() -> bool:
    """Whether the file shows today's figures. It has their digest, since each matplotlib draws differently."""
    return PLOT.exists() and f"figures {digest(figures())}" in PLOT.read_text("utf-8")


def draw() -> None:
    """Write the plot, unless it is current."""
    if is_current():
        return
    import matplotlib as mpl
    from matplotlib.figure import Figure

    shown, figure = figures(), Figure(figsize=(7, 3.6), layout="constrained")
    axes = figure.subplots()
    for name, score in shown.lines.items():
        axes.axhline(score, color=GREY, linestyle="--", linewidth=1)
        note = f"{name}, in a third party's run"
        axes.text(0.01, score + 0.8, note, color=GREY, transform=axes.get_yaxis_transform())
    axes.errorbar(*shown.dots[DEFAULT], yerr=shown.noise, color=ORANGE, capsize=3)
    for name, dot in shown.dots.items():
        colour = {DEFAULT: ORANGE, BASELINE: GREY}.get(name, BLUE)
        label = {DEFAULT: f"{name} (default)", BASELINE: "OpenCV's Lucas-Kanade"}.get(name, name)
        axes.plot(*dot, "o", color=colour)
        axes.annotate(label, dot, OFFSETS[name], textcoords="offset points", color=colour)
    axes.set(xscale="log", xlabel=TIME.title, ylabel=AJ.title, xmargin=0.14, ymargin=0.15)
    axes.xaxis.set_major_formatter("{x:,g}")
    axes.spines[["top", "right"]].set_visible(False)
    text = io.StringIO()
    with mpl.rc_context({"svg.hashsalt": "everypoint", "svg.fonttype": "none"}):
        figure.savefig(text, format="svg", metadata={"Date": None, "Description": f"figures {digest(shown)}"})
    atomic.write_text(PLOT, text.getvalue())
