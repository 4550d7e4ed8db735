"""The cells of a list of clips, whether it is stored as CSV, JSON Lines or Parquet."""

import json
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.data.points.table import Sheet, Table
from everypoint.data.video.sources.archives.base import check_block, check_count, unreadable
from everypoint.data.video.sources.notices import Notice, report
from everypoint.errors import InputError, shown

JSON_SUFFIXES, PARQUET_SUFFIXES = (".jsonl", ".ndjson"), (".parquet",)
_INTEGER = re.compile(r"0|-?[1-9][0-9]{0,17}")  # 007 is an id, and stays text
_DECIMAL = re.compile(r"-?(0|[1-9][0-9]{0,14})(\.[0-9]+)?")


class Record(NamedTuple):
    """One row. ``where`` names it in messages, and ``problem`` tells why its cells cannot be read."""

    where: str
    cells: dict[str, Any]
    problem: str = ""

    def text(self, column: str | None) -> str:
        """A cell as text; empty if it is missing or NaN."""
        value = None if column is None else self.cells.get(column)
        return "" if value is None or value != value else str(value).strip()


class ListTable(NamedTuple):
    """A list with named columns. Only a text table has a ``separator``; the others have typed cells."""

    name: str
    header: list[str]
    records: list[Record]
    separator: str = ""

    def values(self, column: str) -> list[Any]:
        """The cells of a column. Those of a text table become numbers if all of them are."""
        if not self.separator:
            return [record.cells.get(column) for record in self.records]
        texts = [record.text(column) for record in self.records]
        numbers = [text.replace(",", ".") for text in texts] if self.separator == ";" else texts
        for pattern, convert in ((_INTEGER, int), (_DECIMAL, float)):
            if all(pattern.fullmatch(text) for text in numbers if text):
                return [convert(text) if text else None for text in numbers]
        return [text or None for text in texts]


def text_table(table: Table) -> ListTable:
    """The rows below the header of a text table."""
    header, records = _distinct(table.header), []

    def add_wrong(line: int, why: str) -> None:
        records.append(Record(f"line {line} of {table.name}", {}, why))

    unnamed = [number for number, name in enumerate(header) if number and not name]  # the first is pandas' index
    lost: set[int] = set()
    for line, cells in table.without_comments().rows(add_wrong):
        records.append(Record(f"line {line} of {table.name}", dict(zip(header, cells, strict=True))))
        if unnamed:
            lost.update(number for number in unnamed if cells[number].strip())
    report(Notice(f"{table.name}: columns without a name are left out", f"column {n + 1}") for n in sorted(lost))
    return ListTable(table.name, [name for name in header if name], records, table.separator)


def _distinct(header: Sequence[str]) -> list[str]:
    """The names of columns, with a number after those that repeat."""
    names = [name.strip() for name in header]
    return [f"{name}.{number}" if name and name in names[number + 1 :] else name for number, name in enumerate(names)]


def json_table(file: Path) -> ListTable:
    """The rows of a file with one JSON object per line, or with one array of objects.

    Raises :class:`InputError` if it contains no object.
    """
    sheet = Sheet(file)
    records = [
        Record(where, cells) if isinstance(cells, dict) else Record(where, {}, "it is not a JSON object")
        for where, cells in _json_values(sheet)
    ]
    if all(record.problem for record in records):
        cure = 'write one per line, such as {"path": "clip.mp4"}'
        raise InputError(f"{sheet.name} is not a list of clips", "none of its rows is a JSON object", cure)
    return ListTable(sheet.name, list({name: 0 for record in records for name in record.cells}), records)


def _json_values(sheet: Sheet) -> Iterator[tuple[str, Any]]:
    """Each row's name for messages, and its value."""
    lines = {number: line for number, line in enumerate(sheet.lines(), 1) if line.strip()}
    if isinstance(array := _parsed("\n".join(lines.values())), list):  # several values fail after the first
        return ((f"item {number} of {sheet.name}", item) for number, item in enumerate(array, 1))
    return ((f"line {number} of {sheet.name}", _parsed(line)) for number, line in lines.items())


def _parsed(text: str) -> Any:
    """None if the text is not one JSON value."""
    try:
        return json.loads(text)
    except ValueError, RecursionError:
        return None


def parquet_table(file: Path) -> ListTable:
    """The rows of a Parquet file. Values that JSON lacks, such as dates, become text, and bytes are left out."""
    import pyarrow as pa
    import pyarrow.parquet as pq

    try:
        with pq.ParquetFile(file) as stored:
            groups = map(stored.metadata.row_group, range(stored.num_row_groups))
            check_count(file, stored.metadata.num_rows)
            check_block(file, "its table", sum(group.total_byte_size for group in groups))
            header = [name for name in stored.schema_arrow.names if not name.startswith("__index_level_")]
            binary = [field.name for field in stored.schema_arrow if "binary" in str(field.type)]
            rows = stored.read(header, use_threads=False).to_pylist()
    except (OSError, pa.ArrowException) as error:
        raise unreadable(file, error) from error
    rows = json.loads(json.dumps(rows, default=lambda value: None if isinstance(value, bytes) else str(value)))
    name = shown(file.name)
    report(Notice(f"{name}: the bytes in these columns are left out", column) for column in binary)
    return ListTable(name, header, [Record(f"row {number} of {name}", cells) for number, cells in enumerate(rows, 1)])
