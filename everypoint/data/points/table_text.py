"""Change cells, rows and columns in the text of a table, and keep all its other bytes.

Python's ``csv`` cannot do that: it forgets which cells were quoted, their leading spaces, and the line ends.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field

from everypoint.data.points.table import Table

_LINE_END = re.compile(r"\r\n|\r|\n")


@dataclass(eq=False)
class Record:
    """One row of a table, or a blank line. A new one has no ``text``."""

    cells: list[str] = field(default_factory=list)  # as they are to be read
    line: int = 0  # the number of its last line in the file
    text: str = ""  # as in the file, with its line end
    original: tuple[str, ...] = ()  # the cells of that text

    __iter__ = None  # every column has a cell, so a loop over them would never end

    def __getitem__(self, column: int) -> str:
        return self.cells[column] if column < len(self.cells) else ""

    def __setitem__(self, column: int, cell: str) -> None:
        self.cells += [""] * (column + 1 - len(self.cells))
        self.cells[column] = cell

    @property
    def is_blank(self) -> bool:
        """Whether readers skip it."""
        return not any(map(str.strip, self.cells))


class TableText:
    """An editable copy of a table's text.

    Attributes:
        records: all that follow the header, also blank lines and the rows of other videos. The list may be changed.
        columns: the index of each column that means something, by our name.
    """

    def __init__(self, table: Table) -> None:
        self._table = table
        self._header, *self.records = (Record(cells, line, text, tuple(cells)) for line, cells, text in table.records())
        self.columns = dict(table.columns)
        self._cell = re.compile(rf'(?: *"(?:[^"]|"")*+")?[^{re.escape(table.separator)}\r\n]*')
        self._line_end = self._split(self._header)[1] or "\n"

    @property
    def header(self) -> list[str]:
        """The titles of the columns, including those that were added."""
        return self._header.cells

    def get(self, record: Record, name: str) -> str:
        """A record's cell in one of our columns; empty if the table lacks that column."""
        return record[self.columns[name]] if name in self.columns else ""

    def set(self, record: Record, name: str, cell: str) -> None:
        """Change a record's cell in one of our columns. A missing column is added, unless the cell is empty."""
        if cell or name in self.columns:
            record[self.column(name)] = cell

    def column(self, name: str) -> int:
        """The index of one of our columns, which is added if the table lacks it."""
        if name not in self.columns:
            self.columns[name] = self.add_column(name)
        return self.columns[name]

    def add_column(self, title: str) -> int:
        """Append a column, and return its index."""
        self.header.append(title)
        return len(self.header) - 1

    def insert(self, record: Record, after: Record | None = None) -> None:
        """Insert a record after another, by default after the last one that is not blank."""
        backwards = reversed(range(len(self.records)))
        found = (k for k in backwards if (self.records[k] is after if after else not self.records[k].is_blank))
        self.records.insert(next(found, -1) + 1, record)

    def numbered(self) -> Iterator[tuple[int, Record]]:
        """Each record with the number that its last line will have."""
        line = self._header.line
        for record in self.records:
            line += 1 + sum(len(_LINE_END.findall(cell)) for cell in record.cells)
            yield line, record

    def text(self) -> str:
        """The edited text. A new row has the quotes and spaces of the row above it."""
        lines, above = [self._format_row(self._header, self._header)], Record()
        for record in self.records:
            if not lines[-1].endswith(("\n", "\r")):
                lines[-1] += self._line_end
            above = record if record.text and not record.is_blank else above
            lines.append(self._format_row(record, record if record.text else above))
        return self._table.above + "".join(lines)

    def data(self) -> tuple[bytes, bool]:
        """The edited file, and whether it has the table's encoding. If that lacks a character, it is in UTF-8."""
        text = self.text()
        try:
            return self._table.encoded(text), True
        except UnicodeEncodeError:
            return text.encode("utf-8-sig"), False  # with a byte order mark, by which spreadsheets know it

    def _format_row(self, record: Record, template: Record) -> str:
        """Format a row. Unchanged cells keep their text, and changed ones copy the quotes of ``template``."""
        width = len(self.header)
        if record.text and tuple(record.cells) == record.original and (record.is_blank or len(record.cells) >= width):
            return record.text  # it is unchanged, and needs no padding to the width of the header
        raw_cells, end = self._split(template)
        if not record.text:
            raw_cells, end = raw_cells[:width], self._line_end
        raw_cells += [""] * (width - len(raw_cells))
        for k in range(width):
            if k >= len(record.original) or record[k] != record.original[k]:
                raw_cells[k] = self._styled(record[k], raw_cells[k])
        return self._table.separator.join(raw_cells) + end

    def _split(self, record: Record) -> tuple[list[str], str]:
        """The cells of a record as they are written, with their quotes and spaces, and its line end."""
        cells, start = list[str](), 0
        while len(cells) < len(record.original) and (match := self._cell.match(record.text, start)):
            cells.append(match[0])
            start = match.end() + 1
        return cells, record.text[max(0, start - 1) :]

    def _styled(self, cell: str, template: str) -> str:
        """A cell as it is written in the place of ``template``, whose quotes and surrounding spaces it gets."""
        if not cell:
            return ""
        before, bare, after = template.partition(template.strip(" ")) if template.strip(" ") else (template, "", "")
        if bare.startswith('"') or cell.startswith(" ") or re.search(f'["\r\n{self._table.separator}]', cell):
            return before + '"' + cell.replace('"', '""') + '"'
        return before + cell + after
