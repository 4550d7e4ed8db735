"""Fills the marked blocks of the manual from the CSV files. ``benchmarks/tables.yaml`` defines their columns.

A block begins with the line ``<!-- table: NAME -->`` and ends with ``<!-- end -->``. If that list lacks the name, the
block shows the file of a script as it is.
"""

import re
import statistics
from collections.abc import Callable, Sequence
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Literal

import yaml

from benchmarks.common.runs import ROOT, markdown
from benchmarks.workflow.records import ORIGIN, RESULTS, Row, read_rows, write_if_changed
from benchmarks.workflow.suites import BENCHMARKS, Strict

PAGES = (ROOT / "README.md", BENCHMARKS / "RESULTS.md")
BLOCK = re.compile(r"(?ms)^<!-- table: ([\w-]+) -->\n.*?^<!-- end -->$")
SUMMARIES: dict[str, Callable[[list[float]], float]] = {"mean": statistics.fmean, "min": min, "max": max, "sum": sum}


class Column(Strict):
    """One figure per tracker, from the rows of its clips."""

    title: str
    value: str  # a column of the CSV file
    suite: str = ""  # by default that of the table
    clips: tuple[str, ...] = ("*",)  # patterns of names
    by: Literal["mean", "min", "max", "sum"] = "mean"
    per: str = ""  # divide the sum of the values by the sum of this column instead
    times: float = 1
    digits: int = 1

    def rows(self, rows: Sequence[Row]) -> list[Row]:
        """Those of a tracker's rows that have this column's clips and a value."""
        return [row for row in rows if row.get(self.value) and any(fnmatchcase(row["clip"], of) for of in self.clips)]

    def figure(self, rows: Sequence[Row]) -> float | None:
        """The summary of a tracker's rows; None if it is not defined."""
        rows = self.rows(rows)
        values = [float(row[self.value]) for row in rows]
        if self.per:
            total = sum(float(row[self.per]) for row in rows)
            return self.times * sum(values) / total if total else None
        return self.times * SUMMARIES[self.by](values) if values else None


class Table(Strict):
    """One row per tracker."""

    suite: str
    trackers: tuple[str, ...] = ()  # by default all of the suite
    columns: list[Column]


def suite_rows(suite: str, results: Path = RESULTS) -> dict[str, list[Row]]:
    """The rows of a suite by tracker, followed by those that third parties have measured."""
    grouped: dict[str, list[Row]] = {}
    for row in read_rows(results / f"{suite}.csv") + read_rows(results / f"{suite}.third-parties.csv"):
        grouped.setdefault(row["tracker"], []).append(row)
    return grouped


def of_trackers(table: Table, results: Path) -> str:
    """A table of ``tables.yaml`` in Markdown."""
    suites = {name: suite_rows(name, results) for name in {table.suite, *(of.suite for of in table.columns)} - {""}}
    lines = []
    for tracker in table.trackers or suites[table.suite]:
        cells, used = [], []
        for column in table.columns:
            rows = suites[column.suite or table.suite].get(tracker, [])
            figure = column.figure(rows)
            cells.append("" if figure is None else f"{figure:,.{column.digits}f}")
            used += column.rows(rows)
        is_ours = any(row["commit"] for row in used)
        lines.append(([f"`{tracker}`" if is_ours else tracker, *cells], used))
    return _with_origins(["", *(column.title for column in table.columns)], lines)


def of_script(rows: Sequence[Row]) -> str:
    """The file of a script in Markdown."""
    header = [column for column in (rows[0] if rows else ()) if column not in ORIGIN]
    return _with_origins(header, [([row[column] for column in header], [row]) for row in rows])


def _with_origins(header: list[str], lines: list[tuple[list[str], list[Row]]]) -> str:
    """A table from the cells and the rows of each line. If their versions differ, each line names its own."""

    def distinct(rows: Sequence[Row], column: str) -> str:
        return ", ".join(dict.fromkeys(row[column] for row in rows if row[column]))

    every = [row for _, rows in lines for row in rows]
    if not every:
        return "This has not been measured yet."
    versions, commits, processors, libraries = (distinct(every, column) for column in ORIGIN[:4])
    if "," in versions:
        table = markdown([*header, "version"], [[*cells, distinct(rows, "version")] for cells, rows in lines])
    else:
        table = markdown(header, [cells for cells, _ in lines])
    footer = f"Measured with version {versions} (commit {commits}) on {processors}, under {libraries}."
    return f"{table}\n\n<sub>{footer}</sub>"


def definitions() -> dict[str, Table]:
    """The tables of ``tables.yaml`` by name."""
    listed = yaml.safe_load((BENCHMARKS / "tables.yaml").read_text("utf-8"))
    return {name: Table.model_validate(table) for name, table in listed.items()}


def filled(text: str, results: Path = RESULTS) -> str:
    """The text of a page with all its blocks made from the files."""
    tables = definitions()

    def block(match: re.Match[str]) -> str:
        name = match[1]
        table = of_trackers(tables[name], results) if name in tables else of_script(read_rows(results / f"{name}.csv"))
        return f"<!-- table: {name} -->\n{table}\n<!-- end -->"

    return BLOCK.sub(block, text)


def fill_pages() -> None:
    """Update the blocks of all pages."""
    for page in PAGES:
        write_if_changed(page, filled(page.read_text("utf-8")))
