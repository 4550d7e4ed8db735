"""Counts the clips of a data set, and groups their failures and warnings by cause."""

import collections
import os
import re
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc

from everypoint.dataset.clip_tables import read_tables
from everypoint.dataset.layout import DONE, FAILED, UNFINISHED, Layout
from everypoint.errors import shown, some

CAUSES_IN_TERMINAL = 5


def by_cause(rows: Iterable[Mapping[str, Any]], column: str = "cause") -> list[tuple[str, list[str]]]:
    """The names of clips by the lines of a column, the most frequent first.

    Messages that differ only in names and numbers form one group, which has the message of its first clip.
    """
    groups: dict[str, tuple[str, list[str]]] = {}
    for row in rows:
        for message in (row[column] or "").splitlines():
            groups.setdefault(_without_particulars(message, row), (message, []))[1].append(row["name"])
    return sorted(groups.values(), key=lambda group: -len(group[1]))


def _without_particulars(message: str, row: Mapping[str, Any]) -> str:
    """A message without the name of its clip, paths and numbers."""
    message = message.replace(shown(os.path.basename(row["source"])), "")
    words = (word for word in message.split() if word.strip(":;,.") != row["name"])
    return re.sub(r"\S*[./\\]\w\S*|\d[\d, ]*", "", " ".join(words))


def further_shots(table: pa.Table) -> int:
    """How many rows the split videos of a table have besides their first ones."""
    names = table["name"].filter(table["shots"].is_valid()).to_pylist()
    return sum(not name.endswith("-shot01") for name in names)


def summary_lines(results: Path, totals: Mapping[str, int]) -> list[str]:
    """What a run has made, for the terminal. ``totals`` are the numbers of its clips by preset."""
    lines = []
    for preset, total in totals.items():
        columns = ["name", "status", "cause", "source", "warnings", "attempt", "shots"]
        table = read_tables(Layout(results, preset), columns)
        total += further_shots(table)
        counts = collections.Counter(table["status"].to_pylist())
        others = [f", {counts[status]:,} {status}" for status in (FAILED, UNFINISHED) if counts[status]]
        if spared := pc.count(table["attempt"]).as_py():
            others.insert(0, f" ({spared:,} of them keep earlier tracks, because new ones could not be made)")
        lines.append(f"{preset}: {counts[DONE]:,} of {total:,} clips have tracks{''.join(others)}.")
        lines += _cause_lines(by_cause(table.filter(pc.field("cause").is_valid()).to_pylist()))
        if warned := table.filter(pc.field("warnings").is_valid()).to_pylist():
            lines += ["Warnings:", *_cause_lines(by_cause(warned, "warnings"))]
    places = {"report": "report.html", "failures": "failures.csv", "clips": "clips", "tracks": "tracks"}
    return lines + [f"  {name:<8} {results / file}" for name, file in places.items() if (results / file).exists()]


def _cause_lines(causes: Sequence[tuple[str, list[str]]]) -> list[str]:
    lines = [
        f"  {some(names)}: {message.removeprefix(names[0] + ': ')}" for message, names in causes[:CAUSES_IN_TERMINAL]
    ]
    if len(causes) > CAUSES_IN_TERMINAL:
        lines.append(f"  and {len(causes) - CAUSES_IN_TERMINAL} other causes")
    return lines
