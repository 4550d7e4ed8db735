"""What all figures share: fonts, the colour, dashes and marker of each method, and the legend."""

import math
import textwrap
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.ticker import LogLocator, MaxNLocator, NullFormatter

from everypoint.applications.report.charts import number
from everypoint.applications.report.experiment import Experiment

RC: dict[Any, Any] = {
    "font.size": 7.5,
    "axes.titlesize": 7.5,
    "axes.titlepad": 3,
    "axes.labelpad": 2,
    "axes.linewidth": 0.6,
    "axes.grid": True,
    "axes.axisbelow": True,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.formatter.useoffset": False,
    "grid.color": "#e6e6e6",
    "grid.linewidth": 0.5,
    "legend.frameon": False,
    "legend.fontsize": 7,
    "legend.handlelength": 2.8,
    "legend.columnspacing": 1.2,
    "legend.labelspacing": 0.3,
    "legend.borderaxespad": 0.1,
    **{f"{axis}tick.labelsize": 7 for axis in "xy"},
    **{f"{axis}tick.major.size": 2.5 for axis in "xy"},
    **{f"{axis}tick.major.width": 0.6 for axis in "xy"},
    **{f"{axis}tick.major.pad": 2 for axis in "xy"},
    "savefig.dpi": 400,  # of trails that are too many for vectors
    "pdf.fonttype": 42,  # TrueType, since publishers refuse fonts of type 3
    "svg.hashsalt": "everypoint",
    "text.parse_math": False,  # names stay text
}
COLOURS = "#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#000000"  # Okabe and Ito's
MARKERS = "osD^vph<>"
DASHES = (4, 2.5), (1, 1.5), (6, 2, 1, 2), (2.5, 2.5), (8, 4)  # of all methods but the first
LETTERS_PER_INCH = 17
LEGEND_ROW_INCHES, LEGEND_HANDLE_LETTERS = 0.135, 7
SPREAD, DIFFERENCE = "standard deviation over seeds", "difference from the baseline"  # columns of a chart's numbers
LOG_RATIO = 8  # an axis is logarithmic if its values span a larger factor


class NoData(Exception):  # noqa: N818 - a state of the results, and no error
    """A declared figure has nothing to show. Its file then shows this message."""


class Chart(Figure):
    """A figure with the numbers that it plots: one row per point, by the names of the columns."""

    numbers: Sequence[Mapping[str, Any]] = ()


@dataclass(frozen=True)
class Style:
    """How the methods of one experiment look in all its figures."""

    experiment: Experiment

    @property
    def width(self) -> float:
        """Of a figure, in inches."""
        return self.experiment.width_inches

    @cached_property
    def slots(self) -> Mapping[str, int]:
        """The position of each method."""
        return {method: slot for slot, method in enumerate(self.experiment.runs)}

    def name(self, method: str) -> str:
        """The display name of a method."""
        return printable(self.experiment.display_names.get(method, method))

    def marker(self, method: str) -> dict[str, Any]:
        """The arguments of ``plot`` for single values. Markers are open and shrink, so that none covers another."""
        slot = self.slots[method]
        return {
            "color": COLOURS[slot % len(COLOURS)],
            "linestyle": "none",
            "marker": MARKERS[slot % len(MARKERS)],
            "markersize": self._between(method, 5.0, 3.0),
            "markerfacecolor": "none",
            "markeredgewidth": 0.8,
        }

    def line(self, method: str) -> dict[str, Any]:
        """The arguments of ``plot`` for a curve. Later ones are thinner and dashed, so earlier ones show below them."""
        slot = self.slots[method]
        dashes = (0, DASHES[(slot - 1) % len(DASHES)]) if slot else "solid"
        return self.marker(method) | {"linestyle": dashes, "linewidth": self._between(method, 1.6, 0.9)}

    def _between(self, method: str, first: float, last: float) -> float:
        return first + (last - first) * self.slots[method] / max(1, len(self.slots) - 1)

    def figure(self, height: float, legend: Mapping[str, Mapping[str, Any]] | None = None) -> Chart:
        """A figure with this height in inches, below a ``legend`` that gives each method's arguments of ``plot``."""
        if not legend:
            return Chart((self.width, height), layout="constrained")
        letters = round(self.width * LETTERS_PER_INCH)
        names = [textwrap.fill(self.name(method), letters - LEGEND_HANDLE_LETTERS) for method in legend]
        columns = max(1, letters // (max(map(len, names)) + LEGEND_HANDLE_LETTERS))
        rows = math.ceil(len(names) / columns) + sum(name.count("\n") for name in names)
        figure = Chart((self.width, height + LEGEND_ROW_INCHES * rows), layout="constrained")
        handles = [Line2D([], [], **arguments) for arguments in legend.values()]
        figure.legend(handles, names, loc="outside upper center", ncols=columns)
        return figure


def scale_axis(axes: Axes, axis: str, values: Sequence[float], *, ticks: int = 5) -> None:
    """Give the axis ``x`` or ``y`` short labels, and a logarithmic scale if its ``values`` differ widely."""
    own = axes.xaxis if axis == "x" else axes.yaxis
    if max(values) > LOG_RATIO * min(values) > 0:
        axes.set(**{f"{axis}scale": "log"})
        own.set_major_locator(LogLocator(subs=(1,) if max(values) > 300 * min(values) else (1, 2, 5)))
        own.set_minor_formatter(NullFormatter())
    else:
        own.set_major_locator(MaxNLocator(ticks, steps=[1, 2, 5, 10]))
    own.set_major_formatter(lambda value, _: number(value))


def printable(name: str) -> str:
    """A name without the characters that a font or XML cannot have."""
    return "".join(sign if sign.isprintable() else "?" for sign in name)


def shortened(name: str, letters: int) -> str:
    """A printable name of at most so many letters. Its end stays, where the names of clips usually differ."""
    name, kept = printable(name), (letters - 1) // 2
    return name if len(name) <= letters else f"{name[:kept]}\N{HORIZONTAL ELLIPSIS}{name[-kept:]}"
