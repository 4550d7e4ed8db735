"""Tables of clicks and boxes with a header: ours, and those that people's scripts write."""

import json
import logging
import math
import re
from collections.abc import Callable, Iterator, Mapping

import numpy as np

from everypoint.data.marks.columns import Layout, check_unread, is_result, named
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.shapes import MALFORMED, checked_text
from everypoint.data.marks.source import MAX_NORMALISED, Detection, MarkSource, name_in
from everypoint.data.points.numbers import MISSING, Numbers
from everypoint.data.points.ownership import own_rows
from everypoint.data.points.query_rows import frame_of
from everypoint.data.points.reading import first_frame
from everypoint.data.points.table import Table, plain
from everypoint.data.points.units import FROM_1, name_and_unit, unit_in
from everypoint.data.points.visibility import FLAGS, Status, Visibility
from everypoint.data.video.paths import shown
from everypoint.errors import InputError

log = logging.getLogger(__name__)


class MarkTable:
    """A table, read whole. Raises :class:`InputError`, which names the line, for a row that is malformed.

    Attributes:
        detections: one per row with a mark.
        lines: the line number of each.
        converted: whether their frames or positions differ from the numbers in the cells.
        literal: whether it has a column that no detector writes, so that each name is one object as it stands.
    """

    def __init__(self, source: MarkSource, table: Table, layout: Layout) -> None:
        self.table = table
        self.layout = layout
        self.numbers = Numbers()
        self.literal = bool(table.columns.keys() & {"answer", "ends"})
        self._source = source
        self._identity = "track" if "track" in table.columns and not self.literal else "object"  # which may be a class
        self._own = own_rows(source, table)
        self._of_mot = plain(named(table, layout.columns[:1])) == "bbleft"
        self._check_units()
        check_unread(table, layout)
        self._images = self._frames_of_images()
        rows = dict(self._rows())
        if doubt := self.numbers.doubt():
            raise table.wrong(*doubt)
        self.lines = list(rows)
        written = [row.mark for row in rows.values()]
        marks = list(map(self._in_source(written), map(self._in_pixels(written), written)))
        self.detections = [row._replace(mark=mark) for row, mark in zip(rows.values(), marks, strict=True)]
        self.converted = marks != written or "size" in layout.kind or self._images is not None or is_result(table)
        self.converted |= table.columns.get(self._identity) != table.columns.get("object")

    def _unit(self, column: str) -> str:
        return name_and_unit(named(self.table, (column,)))[1] if column in self.table.columns else ""

    def _check_units(self) -> None:
        what = f"{self.table.name} cannot be used"
        if self._unit("t") not in ("", FROM_1):
            raise InputError(what, f"its t is in {shown(self._unit('t'))}", "add a column frame, from 0")
        for column in self.layout.columns:
            if unit_in(self._unit(column)) or self._unit(column) == "%":
                raise InputError(what, f"its {column} is in {self._unit(column)}", "write pixels, or from 0 to 1")

    def _frames_of_images(self) -> dict[str, int] | None:
        """The frame of each name, if the table names images instead of numbering frames."""
        column = self.table.columns["t" if "t" in self.table.columns else "image"]
        names = list(dict.fromkeys(row[column].strip() for _, row in self._own.rows()))
        if "t" in self.table.columns and not (names and all(re.search(r"\.[A-Za-z]{3,4}$", name) for name in names)):
            return None
        return self._source.frames_of(names)

    def _rows(self) -> Iterator[tuple[int, Detection]]:
        placing, visibility = ("t", *self.layout.columns), Visibility(self.table, detector=True)
        for index, (line, row) in enumerate(self._own.rows()):
            self._source.check_count(index + 1)
            cells = {name: row[k].strip() for name, k in self.table.columns.items()}
            if (
                index == 0
                and not any(map(str.isdigit, "".join(row)))
                and not any(unit_in(cells.get(key, "")) for key in placing)
            ):
                continue  # it explains the columns
            if row == self.table.header:  # joined files repeat it
                continue
            if (mark := self._mark(cells, line)) and (mark.ends or visibility.of(row, line) == Status.VISIBLE):
                category = name_in(cells.get("category", "")) if self.layout.kind != "point" else ""
                yield line, Detection(mark, category, _score(cells.get("score", "")), row)
        visibility.warn()

    def _mark(self, cells: Mapping[str, str], line: int) -> Mark | None:
        """A row with its numbers as they stand; None where a detector has found nothing."""
        if self._images is None:
            t = frame_of(cells["t"], self.numbers, self.table, line)
        elif (t := self._images.get(cells["t" if "t" in cells else "image"], -1)) < 0:
            return None
        name = name_in(cells.get(self._identity, ""))
        if cells.get("ends") and self._flag(cells, "ends", line):
            return Mark(name, t, ends=True)
        columns = self.layout.columns
        if len(columns) == 4 and all(cells[key].lower() in MISSING for key in columns):
            if not cells.get("x") or "x" in columns or "y" not in cells:
                return None
            columns = ("x", "y")
        if not any(cells[key] for key in columns[2:]) and (self.layout.kind == "corners" or columns[0] == "x"):
            columns = columns[:2]
        values = [self._number(cells, key, line) for key in columns]
        if (answer := name_in(cells.get("answer") or 1)) not in ("1", "2", "3"):
            raise self._wrong(cells, "answer", line, "1, 2 or 3")
        mark = Mark(name, t, values[0], values[1], self._flag(cells, "inside", line), answer=int(answer))
        if number := name_in(cells.get("mask_number", "")):
            if not re.fullmatch("[1-9][0-9]{0,8}", number):
                raise self._wrong(cells, "mask_number", line, "a whole number from 1")
            mark = mark._replace(mask_number=int(number))
        return mark._replace(x2=values[2], y2=values[3], segmentation=self._shape(cells, line)) if values[2:] else mark

    def _number(self, cells: Mapping[str, str], column: str, line: int) -> float:
        if not math.isfinite(value := self.numbers.read(cells[column], line)):
            raise self._wrong(cells, column, line, "a number")
        return value

    def _flag(self, cells: Mapping[str, str], column: str, line: int) -> bool:
        text = cells.get(column, "")
        if (flag := FLAGS.get((name_in(text) or text or "1").lower())) is None:
            raise self._wrong(cells, column, line, "1 or 0")
        return flag

    def _shape(self, cells: Mapping[str, str], line: int) -> str:
        try:
            segmentation = json.loads(cells.get("segmentation") or "[]")
            return checked_text(segmentation) if segmentation else ""
        except MALFORMED:
            raise self._wrong(cells, "segmentation", line, "polygons or an RLE, as in COCO") from None

    def _wrong(self, cells: Mapping[str, str], column: str, line: int, right: str) -> InputError:
        why = f"{named(self.table, (column,))} is {shown(cells[column])[:40]!r}, but it must be {right}"
        return self.table.wrong(line, why)

    def _in_pixels(self, marks: list[Mark]) -> Callable[[Mark], Mark]:
        """A function that converts a mark to raster pixels of two corners. ``marks`` show if they are normalised."""
        values = np.array([mark.box or (mark.x, mark.y) * 2 for mark in marks]).reshape(-1, 4)
        normalised = bool((values % 1).any() and abs(values).max() <= MAX_NORMALISED)
        kind = self.layout.kind
        if kind == "corner and size" and self.layout.columns[0] == "x":
            why = f"{named(self.table, self.layout.columns)} may start with a corner or a centre"
            cure = "call the first two left,top for a corner, or cx,cy for a centre"
            raise InputError(f"{self.table.name} is ambiguous", why, cure)
        width, height = self._source.size.tolist() if normalised else (1, 1)
        origin = int(self._of_mot and not normalised)

        def sides(first: float, second: float | None, scale: float) -> tuple[float, float | None]:
            if second is not None and kind != "corners":
                first -= second / 2 if kind == "centre and size" else 0
                second += first
            return round(first * scale - origin, 3), None if second is None else round(second * scale - origin, 3)

        def converted(mark: Mark) -> Mark:
            x, x2 = sides(mark.x, mark.x2, width)
            y, y2 = sides(mark.y, mark.y2, height)
            return mark._replace(x=x, y=y, x2=x2, y2=y2)

        return converted if normalised or origin or "size" in kind else lambda mark: mark

    def _in_source(self, marks: list[Mark]) -> Callable[[Mark], Mark]:
        """A function that converts a mark's frame to that of the source, from 0. ``marks`` show where they start."""
        meta = self._source.meta
        if self._images is not None or not marks:
            return lambda mark: mark
        if is_result(self.table):
            in_use = plain(named(self.table, ("t",))) == "t"
            return lambda mark: mark._replace(t=meta.start + meta.stride * mark.t) if in_use else mark
        frames = np.array([mark.t for mark in marks])
        stated = "from 0" in named(self.table, ("t",)).lower()
        unit = FROM_1 if self._of_mot and frames.min() and not stated else self._unit("t")
        last = self._source.frame_names.count - 1 if frames.min() == 1 and not stated else None
        first = first_frame(self.table, frames, np.array(self.lines), unit, last)
        return lambda mark: mark._replace(t=mark.t - first)


def _score(text: str) -> float:
    """Parse a detector's confidence; 1 if the cell is no number, because the column may hold a person's notes."""
    score = Numbers().read(text, 0)
    return score if math.isfinite(score) else 1.0
