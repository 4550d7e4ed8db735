"""Edit a table of points in place. An edit changes only the cells that it concerns. Frames are those of the source."""

import math
from collections.abc import Container, Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from everypoint.base.artifacts.points import Role
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.flags import Flags
from everypoint.data.points.labels import Labels
from everypoint.data.points.numbers import Numbers, with_comma
from everypoint.data.points.query_rows import Place, cell_of, frame_of, outside_frame, rows_of, text_in
from everypoint.data.points.reading import own_columns
from everypoint.data.points.roles import ROLE_COLUMNS, line_ends
from everypoint.data.points.table import Table
from everypoint.data.points.table_text import Record, TableText
from everypoint.data.video.paths import shown
from everypoint.errors import InputError

COLUMNS = ("t", "x", "y", "id", "visible")  # of a new table


@dataclass(eq=False)
class Row:
    """A row of a track. ``place`` is its label; None if it is no label, as when it is marked as unsure."""

    record: Record
    t: int
    place: Place | None = None


class TableEditor:
    """Edits the table from which ``labels`` were read, or without them a new one.

    Attributes:
        text: the table with all edits.
        roles: the present role of every track, by id.
    """

    def __init__(self, labels: Labels | None, meta: VideoMeta) -> None:
        self._meta = meta
        self._table = table = labels.table if labels and labels.table else Table.empty(COLUMNS)
        self._first_frame = labels.first_frame if labels else 0
        self.text = TableText(table)
        self._flags = Flags(table, self.text)
        self._tracks: dict[str, list[Row]] = {}
        self._deleted: list[Row] = []
        records = {record.line: record for record in self.text.records}
        places = dict(zip(labels.rows.line.tolist(), labels.rows.places(), strict=True)) if labels else {}
        for line, name, cells in rows_of(table):
            t = frame_of(cells[table.columns["t"]], Numbers(), table, line) - self._first_frame
            self._tracks.setdefault(name, []).append(Row(records[line], t, places.get(line)))
        self._has_comma = any("," in self.text.get(records[line], name) for line in places for name in "xy")
        self.roles = {name: labels.roles.get(name, Role()) for name in self._tracks} if labels else {}
        self._unknown_ends = {text for name in self.roles for text, end in self._line_ends(name) if not end}

    @property
    def places(self) -> dict[str, list[Place]]:
        """The labels of each track in the order of its rows, by id."""
        return {name: [row.place for row in rows if row.place] for name, rows in self._tracks.items()}

    def deleted_lines_with_hidden_data(self, frames: Container[int]) -> set[int]:
        """The line numbers of the deleted rows whose content the viewer did not show.

        Such a row is no label, lies outside ``frames``, or has text in one of the user's own columns.
        """
        own = own_columns(self._table)
        return {
            row.record.line
            for row in self._deleted
            if row.place is None or row.t not in frames or any(row.record[column].strip() for column in own)
        }

    # -------------------------------------------------------------------------------------------------- tracks

    def rename(self, names: Mapping[str, str]) -> None:
        """Give tracks new ids, all at once, in all their rows and in the lines that lead to them."""
        for old, new in names.items():
            if new in self._tracks and new not in names:
                raise InputError(f"{shown(old)!r} cannot be called {shown(new)!r}", "another point has that name")
            for row in self._tracks[old]:
                self.text.set(row.record, "id", cell_of(new))
        self._tracks = {names.get(name, name): rows for name, rows in self._tracks.items()}
        self.roles = {names.get(name, name): role for name, role in self.roles.items()}
        for name, role in self.roles.items():
            self.set_role(name, role._replace(lines=tuple(names.get(end, end) for end in role.lines)))

    def remove(self, names: Container[str]) -> None:
        """Delete all rows of some tracks, and the lines that lead to them."""
        self._delete([row for name, rows in self._tracks.items() if name in names for row in rows])
        self._tracks = {name: rows for name, rows in self._tracks.items() if name not in names}
        self.roles = {name: role for name, role in self.roles.items() if name not in names}
        for name, role in self.roles.items():
            self.set_role(name, role._replace(lines=tuple(end for end in role.lines if end not in names)))

    def set_role(self, name: str, role: Role) -> None:
        """Write the cells that differ for a track's new role."""
        old, rows = self.roles[name], self._tracks[name]
        self.roles[name] = role
        for column, before, now in zip(ROLE_COLUMNS, _texts(old), _texts(role), strict=True):
            depends_on_group = column == "line_to" and role.lines and role.group != old.group  # it may name parts
            if now != before or depends_on_group:
                text = self._line_text(name) if column == "line_to" else now
                filled = [row for row in rows if text_in(self.text.get(row.record, column))]
                for row in rows if column == "group" else filled or rows:
                    self.text.set(row.record, column, cell_of(text))

    def _line_ends(self, name: str) -> list[tuple[str, str]]:
        cell = text_in(self._role_cells(self._tracks[name]).get("line_to", ""))
        return line_ends(cell, self.roles[name].group, self.roles)

    def _line_text(self, name: str) -> str:
        """The cell ``line_to`` for a track's role. Ends that stay keep their spelling, and so do those of no point."""
        present, wanted = self._line_ends(name), self.roles[name].lines
        new, texts = [end for end in wanted if end not in {known for _, known in present}], []
        for text, end in present:
            if end in wanted or (not end and text in self._unknown_ends):
                texts.append(text)
            elif new:
                texts.append(new.pop(0))
        return "|".join(texts + new)

    def name_moved_rows(self) -> None:
        """Write the id into rows without one whose line has changed, since it names them. Call it after all edits."""
        names = {row.record: name for name, rows in self._tracks.items() for row in rows}
        for line, record in self.text.numbered():
            if names.get(record, str(line)) != str(line) and not text_in(self.text.get(record, "id")):
                self.text.set(record, "id", cell_of(names[record]))

    # -------------------------------------------------------------------------------------------------- places

    def set_places(self, name: str, places: Sequence[Place]) -> None:
        """Give a track these labels: its query, then its corrections. The track may be new.

        Raises :class:`InputError` if it would be visible in no frame or outside the frame.
        """
        self._check(name, places)
        rows = self._tracks.setdefault(name, [])
        self.roles.setdefault(name, Role())
        role_cells = self._role_cells(rows)
        by_frame = {row.t: row for row in sorted(rows, key=lambda row: row.place is not None)}  # a label wins
        written = [by_frame.get(place.t) or self._new_row(name, place.t, role_cells) for place in places]
        kept = set(written)
        self._delete([row for row in rows if row.place and row not in kept])
        rows[:] = [row for row in rows if not row.place or row in kept]
        for row, place in zip(written, places, strict=True):
            self._write(row, place, is_alone=len(rows) == 1)
        self._put_first(rows, next(row for row, place in zip(written, places, strict=True) if place.visible))
        for column in role_cells.keys() - self._role_cells(rows).keys():  # their row has been deleted
            self.text.set(rows[0].record, column, role_cells[column])

    def add_cells(self, name: str, cells: Mapping[int, Mapping[str, str]]) -> None:
        """Fill the user's columns in the labels of a track, by frame and title. Cells that have a text keep it."""
        for row in self._tracks[name]:
            for title, cell in cells.get(row.t, {}).items() if row.place else ():
                header = self.text.header
                column = header.index(title) if title in header else self.text.add_column(title)
                if not row.record[column].strip():
                    row.record[column] = cell

    def _check(self, name: str, places: Sequence[Place]) -> None:
        if not any(place.visible for place in places):
            raise InputError(f"the track {shown(name)!r} would be occluded in all frames", cure="remove it instead")
        for _, x, y, visible, _ in places:
            if visible and not (0 <= x <= self._meta.original_width and 0 <= y <= self._meta.original_height):
                raise outside_frame(f"the track {shown(name)!r} cannot be saved", x, y, self._meta)

    def _new_row(self, name: str, t: int, role_cells: Mapping[str, str]) -> Row:
        """Insert a row without a label after the last one of its track."""
        rows, record = self._tracks[name], Record()
        for column, cell in {"t": str(t + self._first_frame), "id": cell_of(name), **role_cells}.items():
            self.text.set(record, column, cell)
        if video := self._table.selection:
            record[video.column] = video.cell
        self.text.insert(record, rows[-1].record if rows else None)
        rows.append(Row(record, t))
        return rows[-1]

    def _write(self, row: Row, place: Place, *, is_alone: bool) -> None:
        """Write the cells in which a label differs from that of its row."""
        old, new = self._cells_of(row.place) if row.place else {}, self._cells_of(place)
        if not row.record.text:
            self._flags.fill(row.record)
        if old != new or not is_alone:  # a single row of tracks.csv is a label, whatever its confidence
            self._flags.write(row.record, place)
        for column, cell in new.items():
            if cell != old.get(column):
                self.text.set(row.record, column, cell)
        row.place = place

    def _cells_of(self, place: Place) -> dict[str, str]:
        """The position and the end of a label as text. Positions have the precision of float32."""
        x, y = ("" if math.isnan(of) else np.format_float_positional(np.float32(of), trim="-") for of in place[1:3])
        until = "" if place.until is None else str(place.until + self._first_frame)
        if self._has_comma:
            x, y = with_comma(x), with_comma(y)
        return {"x": x, "y": y, "until": until}

    def _put_first(self, rows: list[Row], query: Row) -> None:
        """Move a track's query before its other visible rows, since readers take the first of them."""
        first = next(row for row in rows if row.place and row.place.visible)
        if first is not query:
            rows.remove(query)
            rows.insert(rows.index(first), query)
            self.text.records.remove(query.record)
            self.text.records.insert(self.text.records.index(first.record), query.record)

    def _delete(self, rows: Sequence[Row]) -> None:
        if gone := {row.record for row in rows}:
            self.text.records[:] = [record for record in self.text.records if record not in gone]
            self._deleted += rows

    def _role_cells(self, rows: Sequence[Row]) -> dict[str, str]:
        """The cells that decide a track's role: the first filled one of each column."""
        cells = ((column, self.text.get(row.record, column)) for row in reversed(rows) for column in ROLE_COLUMNS)
        return {column: cell for column, cell in cells if text_in(cell)}


def _texts(role: Role) -> tuple[str, str, str]:
    return role.group, "|".join(role.lines), role.colour
