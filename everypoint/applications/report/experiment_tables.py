"""The table of an experiment as text: for the page, and as CSV, Markdown and LaTeX."""

import csv
import io
import re
import unicodedata
from collections.abc import Container, Sequence
from dataclasses import replace
from typing import NamedTuple

from everypoint.applications.report.experiment import CONFIDENCE, METRICS, Comparison, Row, Score
from everypoint.applications.report.scores import Metric
from everypoint.applications.report.tables import shared_protocol, time_text
from everypoint.base.artifacts.stored_tracks import spreadsheet_safe
from everypoint.evaluate.protocol import coverage

NONE = "\N{EN DASH}"
MINUS = "\N{MINUS SIGN}"
HEADINGS = "AJ ↑", "δ avg ↑", "OA ↑", "TC ↓", "PCK-T ↑", "PCK-T, shown ↑"
LATEX = {
    **{sign: f"\\{sign}" for sign in "#$%&_{}"},
    **{sign: f"{{{sign}}}" for sign in "[*"},  # at the start of a row they would be arguments of \\
    "\\": r"\textbackslash{}",
    "~": r"\textasciitilde{}",
    "^": r"\textasciicircum{}",
    "<": r"\textless{}",
    ">": r"\textgreater{}",
    "|": r"\textbar{}",
    "±": r"$\pm$",
    "↑": r"$\uparrow$",
    "↓": r"$\downarrow$",
    "\N{MULTIPLICATION SIGN}": r"$\times$",
    MINUS: "$-$",
    NONE: "--",
}
GREEK = "αβγδεζηθικλμνξπρστυφχψωΓΔΘΛΞΠΣΦΨΩ"  # the letters that have a command in LaTeX


class TextTable(NamedTuple):
    """Plain text, which each format escapes."""

    head: list[str]
    rows: list[list[str]]
    caption: str


def text_table(table: Comparison) -> TextTable:
    """The cells of a comparison, without empty columns."""
    sources = list(dict.fromkeys(row.source for row in table.rows if row.source))
    head = ["Method", *HEADINGS, f"Δ{METRICS[table.leading].label}", "Seeds", "Training", "Total"]
    rows = [_cells(table, row, sources) for row in table.rows]
    filled = [k for k in range(len(head)) if any(row[k] != NONE for row in rows)]
    cited = [f"({k}) As published in {source}." for k, source in enumerate(sources, 1)]
    caption = " ".join([*_explanations(table), *cited, *table.notes])
    return TextTable([head[k] for k in filled], [[row[k] for k in filled] for row in rows], caption)


def _cells(table: Comparison, row: Row, sources: Sequence[str]) -> list[str]:
    name = f"{row.name} ({sources.index(row.source) + 1})" if row.source else table.shown(row.name)
    name += ", other recipe" * bool(row.recipe_note)
    times = [time_text(seconds) if seconds else NONE for seconds in (row.training_seconds, row.total_seconds)]
    difference = _difference(row.scores[table.leading])
    return [name, *map(_mean, METRICS, row.scores), difference, str(row.seeds or NONE), *times]


def _mean(metric: Metric, score: Score) -> str:
    return metric.text(score.mean) + ("" if score.std is None else f" ± {metric.text(score.std)}")


def _difference(score: Score) -> str:
    values = score.difference, score.low, score.high
    texts = [_signed(100 * value) for value in values if value is not None]
    return "{} [{}, {}]".format(*texts) if len(texts) == 3 else "".join(texts) or NONE


def _signed(percent: float) -> str:
    """A difference with one decimal, or with two if that would hide it. Zero has no sign."""
    if abs(percent) < 0.005:
        return "0.00"
    return f"{percent:+.{1 if abs(percent) >= 0.05 else 2}f}".replace("-", MINUS)


def _coverage(table: Comparison, metrics: Container[Metric] = METRICS) -> list[str]:
    """The sentence about those metrics that only some of the videos have, if there are any."""
    counts = [max((row.scores[k].videos or 0 for row in table.rows), default=0) for k in range(len(METRICS))]
    counted = {HEADINGS[k][:-2]: count for k, count in enumerate(counts) if METRICS[k] in metrics}
    return [sentence] if (sentence := coverage(counted, len(table.videos))) else []


def _explanations(table: Comparison) -> list[str]:
    count = len(table.videos)
    protocols = [of.metrics["protocol"] for video in table.videos for of in video.results.values() if of.metrics]
    protocol = ", ".join(shared_protocol(protocols, table.mode)) if protocols else "no scores"
    sentences = [f"Means over {count} video{'s' * (count != 1)} ({protocol}).", *_coverage(table)]
    scores = [row.scores[table.leading] for row in table.rows]
    if any(score.std is not None for score in scores):
        sentences.append("± is the standard deviation over seeds.")
    if any(score.difference is not None for score in scores):
        has_interval = any(score.low is not None for score in scores)
        interval = f", with its {100 * CONFIDENCE:.0f} % confidence interval over videos" * has_interval
        baseline = table.shown(table.baseline)
        sentences.append(f"Δ{METRICS[table.leading].label} is the paired difference from {baseline}{interval}.")
    return [*sentences, "Times are elapsed times per video; the total includes shared stages."]


def score_lines(tables: Sequence[Comparison]) -> list[str]:
    """The main scores as aligned text for a terminal; none without ground truth."""
    lines = []
    for table in (table for table in tables if table.mode and table.videos):
        measured = [row for row in table.rows if not row.source]
        papers = [row for row in table.rows if row.recipe_note is not None]  # of the methods that ran
        renamed = [replace(row, name=f"{row.name}, published", source="") for row in papers]
        head, rows, _ = text_table(replace(table, rows=measured + renamed, display_names={}))
        shown = [k for k, heading in enumerate(head) if heading.endswith("↑")]
        title = f"{table.mode}, {len(table.videos)} video{'s' * (len(table.videos) != 1)}"
        cells = [[title, *(head[k].removesuffix(" ↑").replace("δ", "delta") for k in shown)]]
        cells += [[row[0], *(row[k].replace("±", "+-").replace(NONE, "-") for k in shown)] for row in rows]
        first, *widths = (max(map(len, column)) for column in zip(*cells, strict=True))
        lines += ["  ".join([name.ljust(first), *map(str.rjust, scores, widths)]) for name, *scores in cells]
        lines += [line.replace("δ", "delta") for line in _coverage(table, [of for of in METRICS if of.better > 0])]
    return lines + [sentence for table in tables for sentence in table.unscored_note]


def as_csv(tables: Sequence[Comparison]) -> str:
    """All statistics of all metrics, in the units of ``metrics.csv``."""
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    scores = [f"{metric.key}_{part}" for metric in METRICS for part in Score._fields]
    times = ["training_seconds", "total_seconds"]
    writer.writerow(["method", "mode", "baseline", "videos", "seeds", *scores, *times, "source", "note"])
    for table in tables:
        for row in table.rows:
            values = [len(table.videos), row.seeds or None, *(value for score in row.scores for value in score)]
            values += [row.training_seconds, row.total_seconds]
            numbers = ["" if value is None else f"{value:.8g}" for value in values]
            names = map(spreadsheet_safe, (row.name, table.mode, table.baseline))
            writer.writerow([*names, *numbers, *map(spreadsheet_safe, (row.source, " ".join(table.notes)))])
    return text.getvalue()


def as_markdown(tables: Sequence[Comparison]) -> str:
    """Tables in GitHub's Markdown, each with its caption below it."""
    lines = []
    for head, rows, caption in map(text_table, tables):
        alignment = [":--", *["--:"] * len(head[1:])]
        escaped = [[_markdown(name), *cells] for name, *cells in rows]
        lines += [f"| {' | '.join(cells)} |" for cells in (head, alignment, *escaped)]
        lines += ["", _markdown(caption), ""]
    return "\n".join(lines)


def _markdown(text: str) -> str:
    return re.sub(r"[\\`*_\[\]<>|&~$]", r"\\\g<0>", " ".join(text.split()))


def as_latex(tables: Sequence[Comparison]) -> str:
    """Floating tables that a paper can include. They span both columns, and shrink if they are still too wide."""
    lines = [r"% Needs \usepackage{booktabs,graphicx}."]
    for head, rows, caption in map(text_table, tables):
        first, *body = (" & ".join(map(_latex, cells)) + r" \\" for cells in (head, *rows))
        lines += [r"\begin{table*}", r"\centering", r"\resizebox{\ifdim\width>\linewidth\linewidth\else\width\fi}{!}{%"]
        lines += [rf"\begin{{tabular}}{{l{'r' * len(head[1:])}}}", r"\toprule", first, r"\midrule", *body]
        lines += [r"\bottomrule", r"\end{tabular}}", rf"\caption{{{_latex(caption)}}}", r"\end{table*}", ""]
    return "\n".join(lines)


def _latex(text: str) -> str:
    return "".join(_greek(sign) if sign in GREEK else LATEX.get(sign, sign) for sign in " ".join(text.split()))


def _greek(letter: str) -> str:
    name = unicodedata.name(letter).split()[-1].replace("LAMDA", "LAMBDA")
    return f"$\\{name.capitalize() if letter.isupper() else name.lower()}$"


FILES = {"report/table.csv": as_csv, "report/table.md": as_markdown, "report/table.tex": as_latex}
