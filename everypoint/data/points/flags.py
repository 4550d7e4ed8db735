"""Write whether a label is visible into the columns that a table has for that, in the table's own words."""

import math

from everypoint.data.points.numbers import MISSING
from everypoint.data.points.query_rows import Place
from everypoint.data.points.table import Table
from everypoint.data.points.table_text import Record, TableText
from everypoint.data.points.visibility import FLAG_PAIRS, MEANINGS, Status, Visibility, bare


class Flags:
    """The columns of a table that :class:`Visibility` reads, such as ``occluded``, ``unsure`` and ``confidence``."""

    def __init__(self, table: Table, text: TableText) -> None:
        self._text = text
        self._visibility = Visibility(table)
        self._names = {column: bare(table.header[column]) for column in self._visibility.columns}
        self._examples = {  # of how each column is filled
            column: next((cell for _, cells in table.rows() if _is_filled(cell := cells[column].strip())), "")
            for column in self._names
        }

    def fill(self, record: Record) -> None:
        """Fill the cells of a new row as those of a visible label. The column ``status`` may have other uses."""
        for column, name in self._names.items():
            if name != "status":
                record[column] = self._cell(column, Status.VISIBLE)

    def write(self, record: Record, place: Place) -> None:
        """Change the cells that would give a row another status than that of its label."""
        found = {column: self._visibility.of_cell(column, record[column], record.line) for column in self._names}
        allowed = {Status.VISIBLE} if place.visible else set(Status)
        if not math.isnan(place.x):
            allowed.discard(Status.ABSENT)
        for column, status in found.items():
            if status not in allowed:
                record[column] = self._cell(column, Status.VISIBLE)
        if not place.visible and allowed.intersection(found.values()).isdisjoint((Status.OCCLUDED, Status.ABSENT)):
            self._occlude(record)

    def _occlude(self, record: Record) -> None:
        """Mark a row as occluded. The column ``visible`` is added if no other can tell that."""
        flags = [column for column, name in self._names.items() if MEANINGS.get(name, [None])[0] == Status.OCCLUDED]
        words = [k for k, name in self._names.items() if name == "status" and bare(record[k]) in ("", *MEANINGS)]
        for column in flags or words[:1]:
            record[column] = self._cell(column, Status.OCCLUDED)
        if not (flags or words):
            self._text.set(record, "visible", "0")

    def _cell(self, column: int, status: Status) -> str:
        """The text that marks a row as visible or occluded in a column, in the style of its other cells."""
        name, example = self._names[column], self._examples[column]
        if name == "status" or bare(example) in MEANINGS:
            return _in_case_of(example, "visible" if status == Status.VISIBLE else "occluded")
        if name not in MEANINGS:  # a confidence
            return "100%" if example.endswith("%") else "1"
        yes, no = next((pair for pair in (*FLAG_PAIRS, ("x", "")) if example.lower() in pair and example), ("1", "0"))
        _, affirms = MEANINGS[name]
        return _in_case_of(example, yes if affirms == (status != Status.VISIBLE) else no)


def _is_filled(cell: str) -> bool:
    return cell.lower() not in MISSING


def _in_case_of(example: str, word: str) -> str:
    return word.upper() if example.isupper() else word.title() if example.istitle() else word
