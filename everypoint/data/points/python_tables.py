"""Turns the tables of Python's libraries into CSV, so that the readers of files read and check them too."""

import csv
import io
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.numerics.conversion import to_numpy
from everypoint.data.points.table import NAMES, plain
from everypoint.errors import InputError, shown

TABLE_NAME = Path("the table (as CSV)")  # takes the place of a file's name in messages


def csv_of(table: Any) -> str | None:
    """The text of a table of pandas, Polars or Arrow, of records, or of a dictionary of columns.

    Returns None for anything that has no named columns.
    """
    if hasattr(table, "to_csv") and hasattr(table, "columns"):
        if all(isinstance(name, (int, np.integer)) for name in table.columns):
            return None
        has_index = any(table.index.names) or table.columns.nlevels > 1  # DeepLabCut's frames are an unnamed index
        return str(table.to_csv(index=has_index, lineterminator="\n"))
    if not (columns := _columns_of(table)):
        return None
    count, text = max(map(len, columns.values())), io.StringIO()
    if short := [name for name, cells in columns.items() if len(cells) < count]:
        raise InputError(f"the column {shown(short[0])} has {len(columns[short[0]])} rows, but another has {count}")
    rows = (map(_cell, row) for row in zip(*columns.values(), strict=True))
    csv.writer(text, lineterminator="\n").writerows([columns, *rows])
    return text.getvalue()


def in_order(row: Any) -> Any:
    """The cells of a row that names x and y, in the order of a plain row: t, x, y and others. Other rows stay."""
    cells = {plain(str(name)): value for name, value in _fields_of(row).items()}
    if not {"x", "y"} <= cells.keys():
        return row
    x, y = cells.pop("x"), cells.pop("y")
    others = [cells[name] for name in sorted(cells, key=lambda name: name not in NAMES["t"])]
    return [*others[:1], x, y, *others[1:]]


def _columns_of(table: Any) -> Mapping[Any, Any] | None:
    if hasattr(table, "to_pydict"):  # Arrow
        return dict(table.to_pydict())
    if hasattr(table, "to_dicts"):  # Polars, which numbers unnamed columns
        return None if table.columns[:1] == ["column_0"] else dict(table.to_dict(as_series=False))
    if isinstance(table, (np.ndarray, np.void)) and table.dtype.names:
        return {name: np.ravel(table[name]) for name in table.dtype.names}
    if isinstance(table, Mapping):
        return _of_dictionary(table)
    if fields := _fields_of(table):  # a single row
        return _of_dictionary(fields)
    if isinstance(table, (list, tuple)) and all(map(_fields_of, table)):
        records = list(map(_fields_of, table))
        names = dict.fromkeys(name for record in records for name in record)
        return {name: [record.get(name) for record in records] for name in names}
    return None


def _fields_of(record: Any) -> Mapping[Any, Any]:
    """The cells of a dictionary, a row of pandas or a named tuple; empty for a row without the names of columns."""
    if isinstance(record, Mapping):
        return record
    if isinstance(record, np.void) and record.dtype.names:
        return dict(zip(record.dtype.names, record.tolist(), strict=True))
    fields = record._asdict() if hasattr(record, "_asdict") else record.to_dict() if hasattr(record, "to_dict") else {}
    return fields if _are_columns(fields) else {}


def _are_columns(names: Iterable[Any]) -> bool:
    """Whether these are the names of columns, rather than of points or objects."""
    found = {plain(str(name).partition("(")[0]) for name in names}
    return {"x", "y"} <= found or not found.isdisjoint(NAMES["t"])


def _of_dictionary(table: Mapping[Any, Any]) -> dict[Any, list[Any]] | None:
    """The columns of a dictionary, where a single value counts for all rows; None if it names points or objects."""
    columns = {
        name: list(cells.values() if isinstance(cells, Mapping) else cells)
        for name, cells in table.items()
        if _is_sequence(cells)
    }
    has_marks = columns and all(cells and _is_sequence(cells[0]) for cells in columns.values())
    if has_marks or not _are_columns(table):
        return None
    count = max(map(len, columns.values()), default=1)
    return {name: columns.get(name, [value] * count) for name, value in table.items()}


def _is_sequence(value: Any) -> bool:
    return isinstance(value, Iterable) and not isinstance(value, (str, bytes)) and getattr(value, "ndim", 1) > 0


def _cell(value: Any) -> Any:
    """A plain value; None for NaN, which becomes an empty cell."""
    value = to_numpy(value).tolist() if hasattr(value, "dtype") else value
    if isinstance(value, bytes):
        return value.decode(errors="replace")
    return None if isinstance(value, float) and np.isnan(value) else value
