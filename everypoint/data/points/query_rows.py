"""The rows of a table of points, each checked for itself, for its video and against the others."""

import logging
import math
import re
import unicodedata
from array import array
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.points import NO_RANGE
from everypoint.base.artifacts.stored_tracks import DOUBTFUL, spreadsheet_safe
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.reading.text import WESTERN
from everypoint.data.points.numbers import MISSING, Numbers
from everypoint.data.points.table import SOURCE_FRAME, Table, plain
from everypoint.data.points.units import FROM_1, name_and_unit, unit_in
from everypoint.data.points.visibility import Status, Visibility
from everypoint.data.video.paths import shown
from everypoint.errors import InputError

log = logging.getLogger(__name__)

_ESCAPED = re.compile(r"'+[=+@-]")


class Place(NamedTuple):
    """A point's position in one frame as a person has set it: one row of the file."""

    t: int  # counts the frames in use, or in a row of the file those of the source
    x: float = math.nan  # raster pixels of the original frame; NaN for hidden points whose place is unknown
    y: float = math.nan
    visible: bool = True
    until: int | None = None  # the last frame of an occlusion, counted like t; see `Corrections`


class Rows(NamedTuple):
    """The rows of a file as columns, which take a fraction of the memory of texts."""

    ids: list[str]  # in the order of their first rows
    track: np.ndarray  # int [R], which id
    line: np.ndarray  # int [R]
    t: np.ndarray  # int [R], frame of the source
    x: np.ndarray  # float [R]; NaN for hidden points whose place is unknown
    y: np.ndarray
    visible: np.ndarray  # bool [R]
    until: np.ndarray  # int [R], the last frame of an occlusion, or NO_RANGE

    def places(self) -> list[Place]:
        """The label of each row."""
        rows = zip(*(of.tolist() for of in (self.t, self.x, self.y, self.visible, self.until)), strict=True)
        return [Place(t, x, y, visible, None if until == NO_RANGE else until) for t, x, y, visible, until in rows]


def rows_of(table: Table) -> Iterator[tuple[int, str, list[str]]]:
    """Line number, id and cells of each row, without a row of units below the header. The default id is the line."""
    label = table.columns.get("id")
    for index, (line, cells) in enumerate(table.rows()):
        if index > 0 or not _are_units(table, cells):
            yield line, (label is not None and text_in(cells[label])) or str(line), cells


def _are_units(table: Table, cells: list[str]) -> bool:
    if not any(map(str.isdigit, "".join(cells))):
        return True
    return any(unit_in(cells[table.columns[name]]) for name in "txy") or cells[table.columns["x"]].endswith((")", "]"))


def units_of(table: Table) -> tuple[str, ...]:
    """The units of t, x and y, from the header or the row below it. Frames and pixels have none."""
    _, first = next(table.rows(), (0, []))
    below = first if first and _are_units(table, first) else [""] * len(table.header)
    columns = [table.columns[name] for name in "txy"]
    return tuple(name_and_unit(table.header[column])[1] or unit_in(below[column]) for column in columns)


def read_rows(table: Table, visibility: Visibility | None = None) -> Rows:
    """The rows of a table that are not unsure, each checked for itself. A row without an id is named by its line."""
    numbers, tracks, visibility = Numbers(), dict[str, int](), visibility or Visibility(table)
    track, lines, ts, statuses, untils = (array("q") for _ in range(5))
    xs, ys = array("d"), array("d")
    t, x, y = (table.columns[name] for name in "txy")
    for line, name, cells in rows_of(table):
        status = visibility.of(cells, line)
        is_blank = status != Status.VISIBLE and all(cells[k].strip().lower() in MISSING for k in (x, y))
        hidden = is_blank or status == Status.ABSENT
        for values, column, text in ((xs, "x", cells[x]), (ys, "y", cells[y])):
            value = math.nan if hidden else numbers.read(text.strip(), line)
            if not math.isfinite(value) and not hidden:
                raise table.wrong(line, f"{column} is {shown(text.strip())[:40]!r}, which is not a number")
            values.append(value)
        track.append(tracks.setdefault(name, len(tracks)))
        lines.append(line)
        ts.append(frame_of(cells[t], numbers, table, line))
        statuses.append(status)
        untils.append(until_of(cells, ts[-1], table, line))
        if untils[-1] != NO_RANGE and status == Status.VISIBLE:
            raise table.wrong(line, "until is the last frame of an occlusion, but the row is visible", "empty the cell")
    if doubt := numbers.doubt():
        raise table.wrong(*doubt)
    columns = [np.asarray(column) for column in (track, lines, ts, xs, ys)]
    visible, unsure = np.equal(statuses, Status.VISIBLE), np.equal(statuses, Status.UNLABELLED)
    if plain(table.header[t]) == SOURCE_FRAME:  # a row that somebody has picked from tracks.csv is meant as a query
        visible |= unsure & (np.bincount(columns[0])[columns[0]] == 1)
    return Rows(list(tracks), *(column[visible | ~unsure] for column in (*columns, visible, np.asarray(untils))))


def until_of(cells: list[str], t: int, table: Table, line: int) -> int:
    """The last frame of the occlusion that a row starts in frame t, or ``NO_RANGE``."""
    if "until" not in table.columns or (text := cells[table.columns["until"]]).strip().lower() in MISSING:
        return NO_RANGE
    if (until := frame_of(text, Numbers(), table, line, "until")) < t:
        raise table.wrong(line, f"the occlusion starts in frame {t}, but until is {until}")
    return until


def frame_of(text: str, numbers: Numbers, table: Table, line: int, column: str = "t") -> int:
    """The frame number in a cell."""
    text = text.strip()
    if text.isdecimal() and len(text) < 10:
        return int(text)
    value = numbers.read(text, line)
    column = shown(table.header[table.columns[column]].strip())[:40] if column in table.columns else column
    if not math.isfinite(value):
        raise table.wrong(line, f"{column} is {shown(text)[:40]!r}, which is not a number")
    if value != int(value) or not 0 <= value < 1e15:
        raise table.wrong(line, f"{column} is {value:g}, but it must be a frame number (0, 1, 2 ...)")
    return int(value)


def label_of(text: str) -> str:
    """The name of a track. Accents are stored in one way, since Macs split letters from them."""
    text = text.strip()
    return text if text.isascii() else unicodedata.normalize("NFC", text)


def cell_of(text: str) -> str:
    """A name as a cell that no spreadsheet runs as a formula, and that :func:`text_in` turns back."""
    return f"'{text}" if _ESCAPED.match(text) else spreadsheet_safe(text)


def text_in(cell: str) -> str:
    """The name in a cell, without the apostrophe that keeps it from being a formula."""
    text = label_of(cell)
    return text[1:] if _ESCAPED.match(text) else text


def check_rows(table: Table, rows: Rows, meta: VideoMeta, last: int | None) -> None:
    """Raise :class:`InputError` for rows that do not fit the video or each other."""
    if not rows.ids:
        raise InputError(f"{table.name} contains no queries", cure="add rows t,x,y,id or remove the file")
    if last is not None and (rows.t > last).any():
        k, counted = int(np.argmax(rows.t > last)), rows.t.min() > 0 and rows.t.max() == last + 1
        cure = f"if frames are counted from 1, call their column 'frame ({FROM_1})'" if counted else ""
        raise table.wrong(rows.line[k], f"t is {rows.t[k]}, but the last frame of the video is {last}", cure)
    height, width = meta.original_size
    outside = rows.visible & ~((rows.x >= 0) & (rows.x <= width) & (rows.y >= 0) & (rows.y <= height))
    for k in np.flatnonzero(outside)[:1]:
        raise outside_frame(f"line {rows.line[k]} of {table.name} is wrong", rows.x[k], rows.y[k], meta)
    meta.bounds.check_scale(table.name, np.column_stack([rows.x, rows.y])[rows.visible])
    order = np.lexsort((rows.t, rows.track))
    same = (np.diff(rows.track[order]) == 0) & (np.diff(rows.t[order]) == 0)
    if same.any():
        k = order[1:][same].min()
        why = f"the track {shown(rows.ids[rows.track[k]])!r} has another row for frame {rows.t[k]}"
        raise table.wrong(rows.line[k], why, "keep one of them, or give it another id")
    for track in np.flatnonzero(np.bincount(rows.track, rows.visible, len(rows.ids)) == 0)[:1]:
        what = f"{table.name} shows the track {shown(rows.ids[track])!r} in no frame"
        why = f"its rows are occluded, absent or unsure, or have a confidence below {DOUBTFUL}"
        raise InputError(what, why, "add a visible row for it, or its track's id to its row")


def warn_of(table: Table, rows: Rows) -> None:
    """Warn of likely mistakes: a legacy encoding, and a missing column id."""
    if table.encoding == WESTERN and not all(map(str.isascii, rows.ids)):
        log.warning("%s is not Unicode; if names look wrong, save it as 'CSV UTF-8'", table.name)
    if "id" not in table.columns and len(table.header) > 3 + len(table.columns.keys() & {"visible", "until"}):
        log.warning("%s has no column id, so points are named by their lines", table.name)


def warn_of_alike(file: str, ids: list[str]) -> None:
    """Warn of ids that differ only in case, spaces or a full stop."""
    alike: dict[str, str] = {}
    for name in ids:
        key = " ".join(unicodedata.normalize("NFKC", name).casefold().replace("\0", " ").split()).rstrip(" .")
        if alike.setdefault(key, name) != name:
            log.warning("%s: %r and %r are two tracks; are they the same?", file, alike[key], name)


def outside_frame(what: str, x: float, y: float, meta: VideoMeta) -> InputError:
    """The error about a visible point that lies outside the frame."""
    why = f"({x:g}, {y:g}) lies outside the frame of {meta.original_width}x{meta.original_height} pixels"
    return InputError(what, why, "x and y are pixels of the original size")
