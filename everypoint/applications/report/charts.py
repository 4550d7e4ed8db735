"""Small charts as inline SVG. The page's style sheet sets their colours, for dark and light mode.

Charts contain no colours, scripts or styles. Series k has the classes ``series s<k mod 8>``, which also set a dash
pattern, so that series differ without colour. All text is escaped here.
"""

from __future__ import annotations

import bisect
import itertools
import math
from collections.abc import Sequence
from dataclasses import dataclass

from markupsafe import Markup

from everypoint.applications.report.data import finite

WIDTH, HEIGHT = 440, 260
LEFT, RIGHT, TOP, BOTTOM = 48, 12, 14, 40
MOST_POINTS = 240  # longer series are averaged in buckets


@dataclass(frozen=True)
class Series:
    """One line, or one colour of bars. Values that are None or NaN leave a gap."""

    name: str
    x: Sequence[float]
    y: Sequence[float | None]
    slot: int = 0  # number of the colour; a preset has the same one in all charts
    spread: Sequence[float] = ()  # the standard deviation of each value over seeds, if there are several


def line_chart(
    title: str,
    series: Sequence[Series],
    x_label: str,
    y_label: str,
    *,
    y_range: tuple[float, float] | None = None,
    log_y: bool = False,
    phases: Sequence[float] = (),
) -> Markup:
    """Draw a line chart; empty without finite values. With ``log_y``, values up to 0 leave gaps.

    ``phases`` are the ascending x at which the second and all later phases begin. Lines break there.
    """
    lines = [_clean(line, log_y) for line in series]
    lines = [line for line in lines if any(value is not None for value in line.y)]
    if not lines:
        return Markup("")
    values = [value for line in lines for value in line.y if value is not None]
    xs = [x for line in lines for x in line.x]
    low, high = y_range or (min(values) if log_y else min(0.0, *values), max(values))
    frame = _Frame((min(xs), max(xs)), (low, high), log_y)
    body = Markup("").join(_line(frame, line, phases) for line in lines)
    marks = frame.x_axis(x_label) + frame.y_axis(y_label) + _phases(frame, phases)
    return _svg(title, marks + body, lines)


def bar_chart(title: str, labels: Sequence[str], series: Sequence[Series], x_label: str, y_label: str) -> Markup:
    """Draw one group of bars per label, with one bar per series; empty without values.

    Values are percentages. ``Series.x`` is not used.
    """
    bars = [Series(bar.name, [], [finite(value) for value in bar.y], bar.slot) for bar in series]
    bars = [bar for bar in bars if any(value is not None for value in bar.y)]
    if not bars or not labels:
        return Markup("")
    frame = _Frame((-0.5, len(labels) - 0.5), (0, 100), False)
    step = frame.width / len(labels)
    width = max(1.0, min(26.0, step * 0.78 / len(bars)))
    parts = []
    for k, bar in enumerate(bars):
        for group, value in enumerate(bar.y[: len(labels)]):
            if value is not None:
                x = frame.x(group) + (k - len(bars) / 2) * width
                parts.append(_bar(frame, bar, labels[group], x, width - min(1.5, width * 0.15), value))
    every = math.ceil(len(labels) / 12)
    ticks = Markup("").join(_tick(frame.x(g), label) for g, label in enumerate(labels) if g % every == 0)
    marks = frame.y_axis(y_label) + ticks + _axis_title(x_label)
    return _svg(title, marks + Markup("").join(parts), bars, bars=True)


class _Frame:
    """The plotting area: converts data to SVG units and draws ticks and grid lines."""

    def __init__(self, x_range: tuple[float, float], y_range: tuple[float, float], log_y: bool) -> None:
        self.log_y = log_y
        self.width, self.height = WIDTH - LEFT - RIGHT, HEIGHT - TOP - BOTTOM
        self.x_low, self.x_high = _widened(*x_range)
        low, high = (math.log10(value) for value in y_range) if log_y else y_range
        self.y_low, self.y_high = _widened(low, high)
        if log_y:
            self.y_ticks = _log_ticks(self.y_low, self.y_high)
        else:
            self.y_ticks = _ticks(self.y_low, self.y_high)
            self.y_high = max(self.y_high, self.y_ticks[-1])

    def x(self, value: float) -> float:
        return LEFT + (value - self.x_low) / (self.x_high - self.x_low) * self.width

    def y(self, value: float) -> float:
        value = math.log10(value) if self.log_y else value
        share = (value - self.y_low) / (self.y_high - self.y_low)
        return TOP + (1 - min(max(share, -0.02), 1.02)) * self.height

    def x_axis(self, label: str) -> Markup:
        whole = [value for value in _ticks(self.x_low, self.x_high, 6) if self.x_low <= value <= self.x_high]
        return Markup("").join(_tick(self.x(value), number(value)) for value in whole) + _axis_title(label)

    def y_axis(self, label: str) -> Markup:
        parts = []
        for tick in self.y_ticks:
            y = self.y(10**tick if self.log_y else tick)
            text = number(10**tick if self.log_y else tick)
            parts.append(
                Markup(
                    '<line class="grid" x1="{}" x2="{}" y1="{}" y2="{}"/>'
                    '<text class="tick" x="{}" y="{}" text-anchor="end">{}</text>'
                ).format(LEFT, WIDTH - RIGHT, _n(y), _n(y), LEFT - 6, _n(y + 3.5), text)
            )
        middle = TOP + self.height / 2
        title = Markup(
            '<text class="axis" x="11" y="{y}" text-anchor="middle" transform="rotate(-90 11 {y})">{text}</text>'
        )
        return Markup("").join(parts) + title.format(y=_n(middle), text=label)


def _phases(frame: _Frame, starts: Sequence[float]) -> Markup:
    """A vertical line where each phase begins, and the numbers of the phases above the plot."""
    if not starts:
        return Markup("")
    edges = [frame.x(x) for x in (frame.x_low, *starts, frame.x_high)]
    line = Markup('<path class="phase" d="M{} {}V{}"/>')
    name = Markup('<text x="{}" y="{}" text-anchor="middle">{}</text>')
    parts = [line.format(_n(x), TOP, HEIGHT - BOTTOM) for x in edges[1:-1]]
    for k, (left, right) in enumerate(itertools.pairwise(edges), 1):
        parts.append(name.format(_n((left + right) / 2), TOP - 4, f"phase {k}" if right - left > 45 else k))
    return Markup("").join(parts)


def _line(frame: _Frame, line: Series, phases: Sequence[float]) -> Markup:
    """Draw a line with gaps. A single point between gaps becomes a dot."""
    paths, dots = [], []
    values = zip(line.x, line.y, strict=True)
    for (known, _), run in itertools.groupby(values, lambda of: (of[1] is not None, bisect.bisect(phases, of[0]))):
        points = [(_n(frame.x(x)), _n(frame.y(y))) for x, y in run] if known else []
        if len(points) > 1:
            paths.append("M" + "L".join(f"{x} {y}" for x, y in points))
        else:
            dots += points
    title = Markup("<title>{}</title>").format(line.name)
    body = Markup('<path class="line" d="{}">{}</path>').format("".join(paths), title) if paths else Markup("")
    for x, y in dots:
        body += Markup('<circle class="dot" cx="{}" cy="{}" r="2.5">{}</circle>').format(x, y, title)
    return Markup('<g class="series s{}">{}</g>').format(line.slot % 8, body)


def _bar(frame: _Frame, bar: Series, label: str, x: float, width: float, value: float) -> Markup:
    top = frame.y(value)
    shape = (
        '<rect class="bar series s{}" x="{}" y="{}" width="{}" height="{}" rx="1.5"><title>{}, {}: {}</title></rect>'
    )
    height = max(frame.y(frame.y_low) - top, 0.5)
    return Markup(shape).format(bar.slot % 8, _n(x), _n(top), _n(width), _n(height), bar.name, label, number(value))


def _tick(x: float, text: str) -> Markup:
    return Markup('<text class="tick" x="{}" y="{}" text-anchor="middle">{}</text>').format(
        _n(x), HEIGHT - BOTTOM + 15, text
    )


def _axis_title(text: str) -> Markup:
    x = LEFT + (WIDTH - LEFT - RIGHT) / 2
    return Markup('<text class="axis" x="{}" y="{}" text-anchor="middle">{}</text>').format(_n(x), HEIGHT - 6, text)


def _svg(title: str, body: Markup, series: Sequence[Series], *, bars: bool = False) -> Markup:
    """The figure: heading, drawing with a text alternative, and a legend if there are several series."""
    names = ", ".join(entry.name for entry in series)
    legend = Markup("")
    if len(series) > 1:
        item = Markup('<li class="series s{}"><svg viewBox="0 0 22 8" aria-hidden="true">{}</svg>{}</li>')
        swatch = Markup('<path class="line" d="M1 4H21"/>')
        if bars:
            swatch = Markup('<rect class="bar" x="7" width="12" height="8" rx="1.5"/>')
        legend = Markup('<ul class="legend">{}</ul>').format(
            Markup("").join(item.format(entry.slot % 8, swatch, entry.name) for entry in series)
        )
    drawing = Markup('<svg viewBox="0 0 {} {}" role="img" aria-label="{}">{}</svg>').format(
        WIDTH, HEIGHT, f"{title}; series: {names}", body
    )
    return Markup('<figure class="chart"><figcaption>{}</figcaption>{}{}</figure>').format(title, drawing, legend)


def _clean(series: Series, log_y: bool) -> Series:
    """Keep the values that can be drawn, and average long series in equal buckets."""
    y = [finite(value) for value in series.y]
    if log_y:
        y = [value if value is not None and value > 0 else None for value in y]
    x = [float(value) for value in series.x]
    if len(y) > MOST_POINTS:
        edges = [round(k * len(y) / MOST_POINTS) for k in range(MOST_POINTS + 1)]
        spans = list(itertools.pairwise(edges))
        x, y = [_mean(x[a:b]) for a, b in spans], [_mean(y[a:b]) for a, b in spans]
    return Series(series.name, x, y, series.slot)


def _mean(values: Sequence[float | None]) -> float | None:
    known = [value for value in values if value is not None]
    return sum(known) / len(known) if known else None


def _widened(low: float, high: float) -> tuple[float, float]:
    return (low, high) if high > low else (low - 0.5, high + 0.5)


def _ticks(low: float, high: float, most: int = 5) -> list[float]:
    """Round numbers (1, 2, 2.5 or 5 times a power of ten) from ``low`` or below to ``high`` or above."""
    rough = (high - low) / most
    power = 10 ** math.floor(math.log10(rough))
    step = next(factor * power for factor in (1, 2, 2.5, 5, 10) if factor * power >= rough * 0.999)
    first, last = math.floor(low / step + 1e-9), math.ceil(high / step - 1e-9)
    return [round(k * step, 12) for k in range(first, last + 1)]


def _log_ticks(low: float, high: float) -> list[float]:
    """Exponents of the labels on a logarithmic axis: powers of ten, with values between them if there are few."""
    factors = (1,) if high - low > 2.5 else (1, 2, 5) if high - low > 0.7 else (1, 1.5, 2, 3, 4, 5, 6, 7, 8, 9)
    powers = range(math.floor(low), math.ceil(high) + 1)
    ticks = [power + math.log10(factor) for power in powers for factor in factors]
    inside = [tick for tick in ticks if low - 1e-9 <= tick <= high + 1e-9]
    return inside if len(inside) > 1 else [low, high]


def number(value: float) -> str:
    """A short label for a number.

    >>> number(12.5), number(0.002), number(20_000)
    ('12.5', '0.002', '20k')
    """
    if abs(value) >= 10_000:
        for unit, size in (("G", 1e9), ("M", 1e6), ("k", 1e3)):
            if abs(value) >= size:
                return f"{value / size:.3g}{unit}"
    return f"{value:.3g}" if abs(value) < 1000 else f"{value:.0f}"


def _n(value: float) -> str:
    """A coordinate with one decimal, without a trailing zero."""
    return f"{value:.1f}".removesuffix(".0")
