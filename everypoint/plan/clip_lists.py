"""Reads lists of clips: text files with one path per line, and tables as spreadsheets save them."""

from __future__ import annotations

import csv
import logging
import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from everypoint.errors import InputError, shown, some
from everypoint.points.table import SEPARATORS, Sheet, Table, plain
from everypoint.video.beside import TABLES, WORKBOOKS, labels_advice
from everypoint.video.paths import VIDEO_SUFFIXES, bytes_of

COLUMNS = {  # the names under which people write each column, the best first
    "path": ("path", "videopath", "filepath", "clippath", "file", "filename", "videofile", "video", "source", "clip"),
    "name": ("name", "clipname", "clipid"),
    "start": ("start", "startframe", "framestart", "firstframe", "first"),
    "end": ("end", "endframe", "frameend", "stop", "stopframe"),
    "last": ("last", "lastframe"),
    "queries": ("queries", "queriesfile", "queryfile"),
}
SAMPLED_ROWS = 100  # that decide from which folder relative paths start
_SUFFIXES = "|".join(re.escape(suffix) for suffix in sorted(VIDEO_SUFFIXES | {".tif", ".tiff"}))
_PATH_AND_LABEL = re.compile(rf"(.*?(?:{_SUFFIXES}))\s+\S.*", re.IGNORECASE)  # as in the lists of Kinetics and UCF101
_RANGE_OR_QUERIES = re.compile("start|end|stop|quer")

logger = logging.getLogger(__name__)


class Row(NamedTuple):
    """One chosen video or folder. ``where`` names its line for messages, and ``end`` is the frame after the last."""

    where: str
    path: str
    name: str | None = None
    start: int | None = None
    end: int | None = None
    queries: str | None = None


def is_list(path: str) -> bool:
    """Whether a path names a list of clips, judging by its suffix."""
    return path.lower().endswith((*TABLES, *WORKBOOKS, ".lst", ".list")) and not os.path.isdir(path)


def read_list(file: Path) -> list[Row]:
    """Read the rows of a list; raises :class:`InputError` for a wrong one.

    Relative paths start either at the list's folder or at the working directory. The one in which more files of a
    sample exist is used for all rows, and the list's folder wins a tie.
    """
    if not file.is_file():
        raise InputError(f"there is no list {shown(file)}", cure="check its path")
    if file.stat().st_size < 100 and not bytes_of(file).strip():
        raise _empty(file)
    sheet = Sheet(file)
    table = _table_of(sheet)
    rows = list(_table_rows(table) if table else _plain_rows(sheet))
    if not rows:
        raise _empty(file)
    sample = rows[:: max(1, len(rows) // SAMPLED_ROWS)]
    base = max(
        (str(file.parent), os.curdir), key=lambda base: sum(os.path.exists(_located(row.path, base)) for row in sample)
    )
    return [
        row._replace(path=_located(row.path, base), queries=row.queries and _located(row.queries, base)) for row in rows
    ]


def _empty(file: Path) -> InputError:
    return InputError(f"{shown(file)} lists no clips", cure="write the path of one video per line")


def _located(written: str, base: str) -> str:
    """A path of a list, which may have been written on Windows."""
    path = os.path.normpath(os.path.join(base, os.path.expanduser(written)))
    if "\\" in written and not os.path.exists(path):
        return os.path.normpath(os.path.join(base, written.replace("\\", "/")))
    return path


def _is_clip(cell: str, sheet: Sheet) -> bool:
    """Whether a cell is the path of a video, unlike a title or a column's name."""
    return os.path.splitext(cell)[1].lower() in VIDEO_SUFFIXES or _exists(cell, sheet)


def _exists(written: str, sheet: Sheet) -> bool:
    folders = str(sheet.path.parent), os.curdir
    return bool(written) and any(os.path.exists(_located(written, base)) for base in folders)


def _table_of(sheet: Sheet) -> Table | None:
    """Find the header of a list and return its table; None if the list has no header.

    The header is the line above the first clip that has a column of paths, and the most other known columns. A file
    with the columns x and y, or with DeepLabCut's ``scorer``, contains labels, and gets the advice to import it.
    """
    headers = []
    for table in sheet.tables(COLUMNS):
        cells = [cell.strip() for cell in table.header]
        if "path" not in table.columns and any(_is_clip(cell, sheet) for cell in cells):
            break
        headers.append(table)
    best = max(headers, key=lambda table: ("path" in table.columns, len(table.columns)), default=None)
    if best and "path" in best.columns:
        return best
    if sheet.find({"x": ["x"], "y": ["y"]}, "xy") or sheet.find({"scorer": ["scorer"]}, ["scorer"]):
        raise InputError(f"{shown(sheet.path)} is not a video file", cure=labels_advice(sheet.path))
    if best and best.columns and len(best.header) > 1:
        raise InputError(f"{sheet.name} has no column path", cure="give this name to the column of the videos")
    return None


def _table_rows(table: Table) -> Iterator[Row]:
    unknown = (name for number, name in enumerate(table.header) if number not in table.columns.values())
    if meant := [name for name in unknown if _RANGE_OR_QUERIES.match(plain(name))]:
        logger.warning(
            "%s: the column %s is not read; ranges are start and end, in frames, and files of points are queries",
            table.name,
            shown(some(meant, 3)),
        )
    for line, cells in table.without_comments().rows():
        values = {column: cells[number].strip() for column, number in table.columns.items()}
        if not values["path"]:
            raise table.wrong(line, "it has no path")
        start, end, last = (_frame(values.get(name, ""), name, table, line) for name in ("start", "end", "last"))
        end = last + 1 if end is None and last is not None else end
        name, queries = values.get("name") or None, values.get("queries") or None
        yield Row(f"line {line} of {table.name}", values["path"], name, start, end, queries)


def _frame(cell: str, column: str, table: Table, line: int) -> int | None:
    """The number in a cell; pandas writes 10.0 in columns with gaps. 1.000 is refused, since it may be a thousand."""
    if not cell:
        return None
    if match := re.fullmatch(r"([0-9]{1,9})(?:[.,]0{0,2})?", cell):
        return int(match[1])
    raise table.wrong(line, f"{column} is {shown(cell)!r}", "write a frame's number, from 0 and in digits alone")


def _plain_rows(sheet: Sheet) -> Iterator[Row]:
    """The paths of a list without a header. Lines above the first path are titles."""
    lines = [(number, text.strip()) for number, text in enumerate(sheet.lines(), 1)]
    lines = [(number, text) for number, text in lines if text.strip(SEPARATORS + '" ') and not text.startswith("#")]
    paths = [(number, *_path_in(text, sheet)) for number, text in lines]
    first = next((index for index, (_, path, _) in enumerate(paths) if _is_clip(path, sheet)), 0)
    if first:
        titles = shown(some([path for _, path, _ in paths[:first]]))
        logger.warning("%s: %s is no video, and is taken as a title", sheet.name, titles)
    if any(more for _, _, more in paths[first:]):
        logger.warning("%s has no header such as path,name,start,end, so only its paths are read", sheet.name)
    return (Row(f"line {number} of {sheet.name}", path) for number, path, _ in paths[first:])


def _path_in(line: str, sheet: Sheet) -> tuple[str, bool]:
    """The path in a line, and whether the line has other values too."""
    if not any(sign in line for sign in SEPARATORS + '" ') or _exists(line, sheet):
        return line, False
    for separator in (sign for sign in SEPARATORS + '"' if sign in line):
        try:
            cells = next(csv.reader([line], delimiter="," if separator == '"' else separator, skipinitialspace=True))
        except csv.Error:
            continue
        cells = [cell.strip() for cell in cells if cell.strip()]
        if path := next((cell for cell in cells if _is_clip(cell, sheet)), None):
            return path, len(cells) > 1
    match = _PATH_AND_LABEL.fullmatch(line)
    return (match[1], True) if match else (line.strip(SEPARATORS + '"'), False)
