"""Tables that people type or save from a spreadsheet, with whatever separator, encoding and title it writes.

We use Python's ``csv`` and search for the header ourselves. pandas pads short rows and reports no line numbers, and
``csv.Sniffer`` fails on title rows. Text that is not Unicode is read as Windows-1252, because encoding detection fails
on short tables.
"""

import codecs
import csv
import dataclasses
import itertools
import re
import unicodedata
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from everypoint.config.reading.text import decoded
from everypoint.data.points.units import name_and_unit
from everypoint.data.video.paths import bytes_of, shown
from everypoint.data.video.sources.beside import WORKBOOKS
from everypoint.errors import InputError

SEPARATORS = ",;\t|"
TITLE_LINES = 50  # among which the line with the column names must be
MOST_MB = 200  # of a file, about five million rows
_LINE = re.compile(r"[^\r\n]*(?:\r\n|\r|\n|$)")
_BIG_ENDIAN = {codecs.BOM_UTF16_BE: "utf-16-be", codecs.BOM_UTF32_BE: "utf-32-be"}  # by byte order mark

SOURCE_FRAME = "sourceframe"  # of tracks.csv, whose t counts the frames in use
FRAME = (SOURCE_FRAME, "frame", "frames", "framenumber", "frameno", "frameindex", "frameid")
NAMES = {  # the columns that mean something, and the names under which people write them, the best first
    "t": (*FRAME, "t"),  # beside a frame number, t is a time
    "x": ("x",),
    "y": ("y",),
    "id": ("id", "name", "point", "pointid", "pointname", "track", "trackid", "trackname"),
    "visible": ("visible", "visibility"),
    "until": ("until",),
    "group": ("group", "individual", "animal"),
    "line_to": ("lineto",),
    "colour": ("colour", "color"),
}


class Selection(NamedTuple):
    """The rows that have this cell in a column, or an empty one."""

    column: int
    cell: str


@dataclass(frozen=True)
class Table:
    """A table of which only the header has been read. Line numbers count from 1, as editors do."""

    name: str
    header: list[str]  # as written
    columns: dict[str, int]  # our name of a column -> its number
    separator: str
    encoding: str
    above: str = ""  # what is written above the header
    _first: int = 1  # line number of the header
    _text: str = field(default="", repr=False)
    _below: int = 0  # where the rows start in the text
    _byte_order_mark: bytes = b""  # if the text is big-endian, which the name of its encoding does not tell
    selection: Selection | None = None  # of the rows that :meth:`rows` gives

    def rows(self, on_wrong: Callable[[int, str], None] | None = None) -> Iterator[tuple[int, list[str]]]:
        """Line number and cells of each row that is not blank, as many cells as the header has.

        Raises :class:`InputError` for a row with fewer or more cells: its values would move to other columns.
        With ``on_wrong``, that function gets the line and the reason instead, and the row is skipped.
        """
        width, last, before = len(self.header), 0, 0
        reader = csv.reader(self._lines(), delimiter=self.separator, skipinitialspace=True)
        try:
            for cells in reader:
                before, last = last, reader.line_num
                if not any(cells) or not any(map(str.strip, cells)):
                    continue
                if len(cells) < width or any(map(str.strip, cells[width:])):
                    reason = _other_width(cells, width, self.separator)
                    if on_wrong is None or last - before > 1:  # an open quotation mark has swallowed other rows
                        raise self.wrong(self._first + last, *reason)
                    on_wrong(self._first + last, "; ".join(filter(None, reason)))
                elif self.selection is None or cells[self.selection.column].strip() in ("", self.selection.cell):
                    yield self._first + last, cells[:width]
        except csv.Error as error:
            why = f"{error}; is a quotation mark not closed?"
            raise self.wrong(self._first + reader.line_num, why) from error
        if last - before > 1:
            self._check_end(before)

    def records(self) -> Iterator[tuple[int, list[str], str]]:
        """The last line's number, the cells and the text of the header and of all that follows it, unchecked."""
        yield self._first, list(self.header), self._text[len(self.above) : self._below]
        lines, start = list(filter(None, self._lines())), 0
        reader = csv.reader(lines, delimiter=self.separator, skipinitialspace=True)
        for cells in reader:
            yield self._first + reader.line_num, cells, "".join(lines[start : reader.line_num])
            start = reader.line_num

    def only(self, column: int, text: str) -> Table:
        """The same table with only those rows whose cell in a column is this text or empty."""
        return dataclasses.replace(self, selection=Selection(column, text))

    def without_comments(self) -> Table:
        """The same table, in which the lines that start with ``#`` are blank."""
        rows = re.sub(r"(?<![^\r\n])[ \t]*#[^\r\n]*", "", self._text[self._below :])
        return dataclasses.replace(self, _text=self._text[: self._below] + rows)

    def _lines(self) -> Iterator[str]:
        return (match[0] for match in _LINE.finditer(self._text, self._below))

    def _check_end(self, before: int) -> None:
        """Refuse a last row whose quotation mark is not closed: it has swallowed all rows below it."""
        lines = itertools.islice(self._lines(), before, None)
        try:
            list(csv.reader(lines, delimiter=self.separator, skipinitialspace=True, strict=True))
        except csv.Error:
            raise self.wrong(self._first + before + 1, "a quotation mark is opened and not closed") from None

    @classmethod
    def empty(cls, header: Sequence[str]) -> Table:
        """A new table with commas in UTF-8. Its titles must need no quotes."""
        columns, text = {name: k for k, name in enumerate(header)}, ",".join(header) + "\n"
        return cls("a new table", list(header), columns, ",", "utf-8", _text=text, _below=len(text))

    def encoded(self, text: str) -> bytes:
        """A text in the table's encoding and byte order; raises ``UnicodeEncodeError`` if that lacks a character."""
        return self._byte_order_mark + text.encode(_BIG_ENDIAN.get(self._byte_order_mark, self.encoding))

    def wrong(self, line: int, why: str, cure: str = "") -> InputError:
        """The error about one line."""
        return InputError(f"line {line} of {self.name} is wrong", why, cure)


class Sheet:
    """The text of a table whose header has not been found yet. If ``text`` is given, ``path`` only names it.

    Raises :class:`InputError` for a file that is empty, too large or no text.
    """

    def __init__(self, path: Path, text: str | None = None) -> None:
        self.path, self.name = path, shown(path.name)
        if text is not None:
            self._text, self._encoding, self._byte_order_mark = text, "utf-8", b""
            return
        if path.suffix.lower() in set(WORKBOOKS) - {".xls"}:  # ImageJ gives this ending to text
            cure = f"save it as 'CSV UTF-8' under the name {shown(path.stem)}.csv"
            raise InputError(f"{self.name} cannot be read", "it is a workbook", cure)
        if path.exists() and path.stat().st_size > MOST_MB * 1e6:
            raise too_large(self.name)
        if not (data := bytes_of(path)).strip():
            cure = "write a line t,x,y,id and a row for each point"
            raise InputError(f"{self.name} has no header", "it is empty", cure)
        self._text, self._encoding = decoded(data, self.name, InputError, "'CSV UTF-8'")
        self._byte_order_mark = next(filter(data.startswith, _BIG_ENDIAN), b"")

    def lines(self) -> Iterator[str]:
        """Each line of the text, with its end."""
        return (match[0] for match in _LINE.finditer(self._text))

    def tables(self, names: Mapping[str, Sequence[str]] = NAMES) -> Iterator[Table]:
        """The table that each of the first lines would head, with each separator.

        ``names`` lists for each column the :func:`plain` names under which it is looked for, the best first.
        """
        for number, line in zip(range(1, TITLE_LINES + 1), _LINE.finditer(self._text), strict=False):
            above = self._text[: line.start()]
            for separator in SEPARATORS:
                try:
                    header = next(csv.reader([line[0]], delimiter=separator, skipinitialspace=True), [])
                except csv.Error:  # a cell too long to be a name
                    continue
                columns = _columns(header, names)
                place = above, number, self._text, line.end()
                yield Table(self.name, header, columns, separator, self._encoding, *place, self._byte_order_mark)

    def find(self, names: Mapping[str, Sequence[str]], needed: Collection[str] = "txy") -> Table | None:
        """The table below the first line that has the needed columns, if there is one."""
        return next((table for table in self.tables(names) if all(name in table.columns for name in needed)), None)

    def points(self) -> Table:
        """The table below the first line that names t, x and y; raises :class:`InputError` if there is none."""
        if table := self.find(NAMES):
            return table
        best = max(self.tables(), key=lambda table: len(table.columns), default=None)
        cure = "its first line must contain t,x,y,id, unless it is a table of DeepLabCut, SLEAP, ImageJ or TrackMate"
        if best is None or len(best.columns) < 2:
            raise InputError(f"{self.name} has no header", cure)
        missing = ", ".join(column for column in "txy" if column not in best.columns)
        raise InputError(f"{self.name} has no header", f"line {best._first} lacks the column {missing}", cure)


def too_large(name: str) -> InputError:
    """The error about a table beyond the limit."""
    return InputError(f"{name} is too large", f"a table may have up to {MOST_MB} MB", "delete rows or columns")


def _columns(header: list[str], names: Mapping[str, Sequence[str]]) -> dict[str, int]:
    """The index of each known column. Names without a unit are preferred, and the last of equal names counts."""
    cells = [name_and_unit(cell) for cell in header]
    written = {(plain(name), bool(unit)): number for number, (name, unit) in enumerate(cells)}
    found = {}
    for column, others in names.items():
        choices = itertools.product((False, True) if column in ("t", "x", "y") else (False,), others)
        number = next((written[name, unit] for unit, name in choices if (name, unit) in written), None)
        if number is not None:
            found[column] = number
    return found


def plain(name: str) -> str:
    """A column's name without letter case, spaces and signs.

    >>> plain(" Frame Number "), plain("Slice n°")
    ('framenumber', 'slicen')
    """
    return re.sub(r"[\s_#°\ufffd-]+", "", unicodedata.normalize("NFKC", name).casefold())


def _other_width(cells: list[str], width: int, separator: str) -> tuple[str, str]:
    """Why a row of another width is wrong, and what people usually meant."""
    why = f"it has {len(cells)} cell{'s' if len(cells) > 1 else ''}, but the header has {width}"
    if len(cells) < width:
        return why, ""
    cure = "put text that contains a comma in quotation marks, and write 30.5 instead of 30,5"
    return why, cure if separator == "," else f"put text that contains {separator!r} in quotation marks"
