"""Edit a table of points in place. An edit changes only the cells that it concerns, and rows keep their order."""

import bisect
import collections
import itertools
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.points import NO_RANGE, Role
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.numbers import Numbers
from everypoint.data.points.query_rows import (
    Place,
    cell_of,
    frame_of,
    outside_frame,
    read_rows,
    rows_in_use,
    rows_of,
    text_in,
)
from everypoint.data.points.roles import ROLE_COLUMNS, roles_in
from everypoint.data.points.table import Table
from everypoint.data.video.paths import shown
from everypoint.errors import InputError

Column = str | tuple[str, int]  # our name of a column; else its title, and how many columns before it have that title
Cells = dict[Column, str]


@dataclass(eq=False)
class Row:
    """One row of a table. ``values`` are the x, y, visible and until that its cells mean, if it is a label."""

    cells: Cells
    t: int = -1  # frame of the source
    values: dict[str, float | None] = field(default_factory=dict)
    steps: tuple[int, int] | None = None  # its t and until among the frames in use, if it concerns any of them


class RemovedTrack(NamedTuple):
    """What :meth:`TableEditor.restore` needs to bring a track back."""

    rows: list[tuple[int, Row]]  # with their indices in the table
    role: Role
    linked_from: list[str]  # the tracks that had a line to it


class TableEditor:
    """A table of points, for the frames in use of a video.

    Attributes:
        roles: the present role of every track, by id.
    """

    def __init__(self, table: Table, meta: VideoMeta) -> None:
        self._meta, self._used = meta, meta.used_range
        self._table, _ = table.with_columns("id", "visible")
        columns, labels, roles = _columns_of(self._table), read_rows(table), roles_in(table)
        by_line = {line: Row(dict(zip(columns, cells, strict=False))) for line, cells in table.rows()}
        self._rows = list(by_line.values())
        self._tracks: dict[str, list[Row]] = {}
        for line, name, _ in rows_of(table):
            self._tracks.setdefault(name, []).append(row := by_line[line])
            row.t = frame_of(row.cells["t"], Numbers(), table, line)
            if not text_in(row.cells.get("id", "")):  # it is named by its line, which may change now
                row.cells["id"] = cell_of(name)
        arrays = labels.line, labels.x, labels.y, labels.visible, labels.until, *rows_in_use(labels, meta)
        for line, x, y, visible, until, step, last, is_used in zip(*(of.tolist() for of in arrays), strict=True):
            row = by_line[line]
            row.values = _values(x, y, visible, until)
            row.steps = (step, last) if is_used else None
        self._sign = "," if any("," in row.cells[name] for row in self._rows for name in "xy") else "."
        self.roles = {name: roles.get(name, Role()) for name in self._tracks}

    # -------------------------------------------------------------------------------------------------- tracks

    def has_other_frames(self, name: str) -> bool:
        """Whether a track has rows in frames that are not in use."""
        return any(row.t not in self._used for row in self._tracks.get(name, ()))

    def rename(self, names: Mapping[str, str]) -> None:
        """Give tracks new ids, all at once, in all their rows and in the lines that lead to them."""
        for old, new in names.items():
            if new in self._tracks and new not in names:
                raise InputError(f"{shown(old)!r} cannot be called {shown(new)!r}", "another point has that name")
            for row in self._tracks[old]:
                row.cells["id"] = cell_of(new)
        self._tracks = {names.get(name, name): rows for name, rows in self._tracks.items()}
        self.roles = {names.get(name, name): role for name, role in self.roles.items()}
        for name, role in self.roles.items():
            self.set_role(name, role._replace(lines=tuple(names.get(end, end) for end in role.lines)))

    def remove(self, name: str) -> RemovedTrack:
        """Delete a track in all frames, and the lines that lead to it."""
        own, role = set(self._tracks.pop(name)), self.roles.pop(name)
        rows = [(index, row) for index, row in enumerate(self._rows) if row in own]
        self._rows = [row for row in self._rows if row not in own]
        linked = {other: theirs for other, theirs in self.roles.items() if name in theirs.lines}
        for other, theirs in linked.items():
            self.set_role(other, theirs._replace(lines=tuple(end for end in theirs.lines if end != name)))
        return RemovedTrack(rows, role, list(linked))

    def restore(self, name: str, track: RemovedTrack) -> None:
        """Bring back the rows of a removed track under an id that is free. Its places and lines are still to be set."""
        for index, row in track.rows:
            row.cells["id"] = cell_of(name)
            self._rows.insert(index, row)
        self._tracks[name], self.roles[name] = [row for _, row in track.rows], track.role

    def set_role(self, name: str, role: Role) -> None:
        """Write the cells that differ for a track's new role."""
        old, rows = self.roles[name], self._tracks[name]
        self.roles[name] = role
        for column, before, now in zip(ROLE_COLUMNS, _texts(old), _texts(role), strict=True):
            filled = [row for row in rows if text_in(row.cells.get(column, ""))]
            depends_on_group = column == "line_to" and role.lines and role.group != old.group  # it may name parts
            if now != before or depends_on_group:
                for row in rows if column == "group" else filled or rows:
                    row.cells[column] = cell_of(now)

    # -------------------------------------------------------------------------------------------------- places

    def set_places(self, name: str, places: Sequence[Place], spare: dict[int, Cells] | None = None) -> None:
        """Give a track these places in the frames in use: its query, then its corrections.

        ``spare`` collects the cells of deleted rows by frame, and a new row starts from those of its frame.
        Raises :class:`InputError` if the track would be visible in no frame or outside the frame.
        """
        self._check(name, places)
        rows, spare = self._tracks.setdefault(name, []), {} if spare is None else spare
        self.roles.setdefault(name, Role())
        role_cells = _role_cells(rows)
        present = {row.steps[0]: row for row in rows if row.steps}
        unchanged = {place.t for place in places if place.t in present and self._means(present[place.t], place)}
        for step, row in present.items():
            if step not in unchanged:
                self._keep_outside(rows, row)
        written = [
            present[place.t] if place.t in unchanged else self._put(name, place, role_cells, spare) for place in places
        ]
        for row in [row for row in present.values() if row not in written and row.steps]:
            spare[row.t] = row.cells
            rows.remove(row)
            self._rows.remove(row)
        self._reorder_rows(rows, written)
        for column in role_cells.keys() - _role_cells(rows).keys() if rows else ():  # their row has been deleted
            rows[0].cells[column] = role_cells[column]

    def add_cells(self, name: str, t: int, cells: Mapping[str, str]) -> None:
        """Fill columns of the user, by title, in a track's row of a frame of the source."""
        if cells:
            row = next(row for row in self._tracks[name] if row.t == t)
            row.cells |= {(title, 0): text for title, text in cells.items()}

    def _check(self, name: str, places: Sequence[Place]) -> None:
        if places and not any(place.visible for place in places):
            raise InputError(f"the track {shown(name)!r} would be occluded in all frames", cure="remove it instead")
        for _, x, y, visible, _ in places:
            if visible and not (0 <= x <= self._meta.original_width and 0 <= y <= self._meta.original_height):
                raise outside_frame(f"the track {shown(name)!r} cannot be saved", x, y, self._meta)

    def _means(self, row: Row, place: Place) -> bool:
        """Whether a row is read as this place."""
        last = row.steps[1] if row.steps and row.values["until"] is not None else None
        return row.values | {"until": last} == _values(*place[1:])

    def _keep_outside(self, rows: list[Row], row: Row) -> None:
        """Before an occlusion is changed, give its parts before and after the frames in use rows of their own."""
        if (until := row.values["until"]) is None:
            return
        used, taken = self._used, {other.t for other in rows}
        covered = used[bisect.bisect_left(used, row.t) : bisect.bisect_right(used, until)]
        after = next(t for t in itertools.count(covered[-1] + 1) if t not in taken)
        if after <= until:
            self._insert(rows, Row(row.cells | {"t": str(after)}, after, dict(row.values)), row)
        if row.t < covered[0]:
            self._set(row, row.values | {"until": covered[0] - 1})
            row.steps = None

    def _put(self, name: str, place: Place, role_cells: Cells, spare: dict[int, Cells]) -> Row:
        """Write a place into the row of its frame, which is added if there is none."""
        rows, used = self._tracks[name], self._used
        t = used[place.t]
        row = next((row for row in rows if row.t == t), None)
        if row is None:
            own_cells = {column: text for column, text in spare.pop(t, {}).items() if not isinstance(column, str)}
            row = Row(own_cells | role_cells | {"t": str(t), "id": cell_of(name)}, t)
            self._insert(rows, row, rows[-1] if rows else None)
        until = None if place.until is None else used[min(place.until, len(used) - 1)]
        self._set(row, _values(place.x, place.y, place.visible, until))
        row.steps = place.t, NO_RANGE if place.until is None else place.until
        return row

    def _set(self, row: Row, values: dict[str, float | None]) -> None:
        """Write the values that differ."""
        for column, value in values.items():
            if column not in row.values or column not in row.cells or value != row.values[column]:
                row.cells[column] = _text_of(value).replace(".", self._sign)
        row.values = values

    def _reorder_rows(self, rows: list[Row], ordered: Sequence[Row]) -> None:
        """Reorder some of a track's rows to match ``ordered``, unless the reader already gets that order.

        The reader takes the first visible row as the query, and puts it first.
        """
        moved = set(ordered)
        present = [row for row in rows if row in moved]
        query = [row for row in present if row.values["visible"]][:1]
        if [*query, *(row for row in present if row not in query)] != ordered:
            for listed in rows, self._rows:
                replacements = iter(ordered)
                listed[:] = [next(replacements) if row in moved else row for row in listed]

    def _insert(self, rows: list[Row], row: Row, after: Row | None) -> None:
        for listed in rows, self._rows:
            listed.insert(len(listed) if after is None or after is listed[-1] else listed.index(after) + 1, row)

    # ---------------------------------------------------------------------------------------------------- file

    def write(self, path: Path) -> None:
        """Write the table atomically. Without any row the file is deleted, since the workflow refuses empty ones."""
        if not any(self._tracks.values()):
            path.unlink(missing_ok=True)
            return
        filled = {column: None for row in self._rows for column, text in row.cells.items() if text}
        table, _ = self._table.with_columns(*(name for name in ("until", *ROLE_COLUMNS) if name in filled))
        present = _columns_of(table)
        table.header.extend(column[0] for column in filled if column not in present and not isinstance(column, str))
        columns = _columns_of(table)
        atomic.write_bytes(path, table.written([row.cells.get(key, "") for key in columns] for row in self._rows))


def _columns_of(table: Table) -> list[Column]:
    """The keys of a table's columns, in their order."""
    ours, counts = {index: name for name, index in table.columns.items()}, collections.Counter[str]()
    columns: list[Column] = []
    for index, title in enumerate(table.header):
        columns.append(ours.get(index) or (title, counts[title]))
        counts[title] += index not in ours
    return columns


def _values(x: float, y: float, visible: bool, until: int | None) -> dict[str, float | None]:
    """The values of a label by column, as exact as they are written; None for an empty cell."""
    left, top = (None if math.isnan(value) else float(np.float32(value)) for value in (x, y))
    return {"x": left, "y": top, "visible": int(visible), "until": None if until == NO_RANGE else until}


def _text_of(value: float | None) -> str:
    if value is None:
        return ""
    return str(value) if isinstance(value, int) else np.format_float_positional(np.float32(value), trim="-")


def _texts(role: Role) -> tuple[str, str, str]:
    return role.group, "|".join(role.lines), role.colour


def _role_cells(rows: Sequence[Row]) -> Cells:
    """The cells that decide a track's role: the first filled one of each column."""
    cells = ((column, row.cells.get(column, "")) for row in reversed(rows) for column in ROLE_COLUMNS)
    return {column: text for column, text in cells if text_in(text)}
