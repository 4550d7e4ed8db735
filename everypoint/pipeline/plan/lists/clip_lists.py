"""Reads lists of clips: text files with one path per line, and tables as CSV, JSON Lines or Parquet."""

import csv
import glob
import logging
import os
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from everypoint.config.reading.addresses import refuse_address
from everypoint.config.sources import ListOptions
from everypoint.data.points.table import SEPARATORS, Sheet, Table, plain
from everypoint.data.video.paths import VIDEO_SUFFIXES, bytes_of
from everypoint.data.video.sources.beside import TABLES, WORKBOOKS, labels_advice
from everypoint.data.video.sources.listing import UNLISTED, Listing, fill_template, template_fields
from everypoint.errors import InputError, nearest, shown, some
from everypoint.pipeline.plan.lists.list_ranges import FRAMES, range_columns, range_of
from everypoint.pipeline.plan.lists.list_tables import (
    JSON_SUFFIXES,
    PARQUET_SUFFIXES,
    ListTable,
    Record,
    json_table,
    parquet_table,
    text_table,
)

COLUMNS = {  # the names under which people write each column, the best first
    "path": ("path", "videopath", "filepath", "clippath", "file", "filename", "videofile", "video", "source", "clip"),
    "name": ("name", "clipname", "clipid"),
    "start": ("start", "startframe", "framestart", "firstframe", "first"),
    "end": ("end", "endframe", "frameend", "stop", "stopframe"),
    "last": ("last", "lastframe"),
    "queries": ("queries", "queriesfile", "queryfile"),
    "join": ("join",),
}
SAMPLED_ROWS = 100  # that decide from which folder relative paths start
_SUFFIXES = "|".join(re.escape(suffix) for suffix in sorted(VIDEO_SUFFIXES | {".tif", ".tiff"}))
_PATH_AND_LABEL = re.compile(rf"(.*?(?:{_SUFFIXES}))\s+\S.*", re.IGNORECASE)  # as in the lists of Kinetics and UCF101
_FOLDER_AND_NUMBERS = re.compile(r"(.*?)((?:\s+-?[0-9]+)+)")  # MMAction's folder, number of frames and labels
_TWO_NUMBERS = re.compile(r"(?<!\S)\d[\d:.,]*s?[ -]+\d[\d:.,]*s?(?!\S)")
_NO_PATH = "give this name to the column of the videos, or set lists.path to a template such as 'videos/{%s}.mp4'"

logger = logging.getLogger(__name__)


class Row(NamedTuple):
    """One chosen video or folder. ``where`` names its line for messages."""

    where: str
    path: str
    name: str | None = None
    listing: Listing = UNLISTED
    queries: str | None = None
    join: str = ""  # names the recording that it is a part of
    further: tuple[Path, ...] = ()  # the other files of that recording, once its rows are merged
    is_in_list: bool = True  # False for an item of the option videos

    def failed(self, why: str) -> Row:
        """The same row, whose clip fails for this reason."""
        return self._replace(listing=Listing(problem=f"{self.where} is wrong: {why}", columns=self.listing.columns))


def is_list(path: str) -> bool:
    """Whether a path names a list of clips, judging by its suffix."""
    suffixes = *TABLES, *WORKBOOKS, *JSON_SUFFIXES, *PARQUET_SUFFIXES, ".lst", ".list"
    return path.lower().endswith(suffixes) and not os.path.isdir(path)


def read_list(file: Path, options: ListOptions) -> list[Row]:
    """Read the rows of a list; raises :class:`InputError` for a wrong list, but not for a wrong row.

    Relative paths start either at the list's folder or at the working directory. The one in which more files of a
    sample exist is used for all rows, and the list's folder wins a tie.
    """
    if not file.is_file():
        raise InputError(f"there is no list {shown(file)}", cure="check its path")
    if file.stat().st_size < 100 and not bytes_of(file).strip():
        raise _empty(file)
    rows = list(_rows_in(file, options))
    if not rows:
        raise _empty(file)
    for row in rows:
        refuse_address(row.path, f"the path in {row.where}")
    sample = rows[:: max(1, len(rows) // SAMPLED_ROWS)]
    base = max((str(file.parent), os.curdir), key=lambda base: sum(_is_there(row, base) for row in sample))
    return [
        row._replace(path=_located(row.path, base), queries=row.queries and _located(row.queries, base)) for row in rows
    ]


def _is_there(row: Row, base: str) -> bool:
    """Whether the file of a row exists in a folder. Only the path of a recording may be a pattern."""
    path = _located(row.path, base)
    return os.path.exists(path) or bool(row.join and glob.glob(path))


def _rows_in(file: Path, options: ListOptions) -> Iterator[Row]:
    if (suffix := file.suffix.lower()) in (*JSON_SUFFIXES, *PARQUET_SUFFIXES):
        return _table_rows(json_table(file) if suffix in JSON_SUFFIXES else parquet_table(file), file, options)
    sheet = Sheet(file)
    table = _table_with(sheet, template_fields(options.path)) if options.path else _table_of(sheet)
    return _table_rows(text_table(table), file, options) if table else _plain_rows(sheet, options)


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
    widest = max(headers, key=lambda table: len(table.header), default=None)
    has_ids = widest and any(plain(cell).endswith("id") for cell in widest.header)
    if widest and len(widest.header) > 1 and (has_ids or (best and best.columns)):
        raise _without_paths(sheet.name, widest.header)
    return None


def _without_paths(name: str, header: list[str]) -> InputError:
    ids = [cell for cell in header if plain(cell).endswith("id")]
    example = max(ids, key=lambda cell: "video" in plain(cell), default="video_id")
    return InputError(f"{name} has no column path", cure=_NO_PATH % shown(example))


def _table_with(sheet: Sheet, fields: list[str]) -> Table:
    """The table below the first line that has the most of these columns."""
    tables = sheet.tables({name: [plain(name)] for name in fields})
    return max(tables, key=lambda table: (len(table.columns), len(table.header)))


def _column(table: ListTable, names: Sequence[str]) -> str | None:
    """The first of these columns that a table has, as it is written there."""
    written = {plain(name): name for name in table.header} | {name: name for name in table.header}
    return next((written[key] for name in names for key in (name, plain(name)) if key in written), None)


def _template_columns(table: ListTable, template: str | None) -> dict[str, str]:
    """The column for each field of a template."""
    columns = {}
    for field in template_fields(template or ""):
        if (column := _column(table, [field])) is None:
            raise InputError(f"{table.name} has no column {field!r}", cure=shown(nearest(field, table.header)))
        columns[field] = column
    return columns


def _table_rows(table: ListTable, file: Path, options: ListOptions) -> Iterator[Row]:
    path = None if options.path else _column(table, COLUMNS["path"])
    name = None if options.name or options.path else _column(table, COLUMNS["name"])  # in WebVid, it is the caption
    queries, in_path = _column(table, COLUMNS["queries"]), _template_columns(table, options.path)
    fields = in_path | _template_columns(table, options.name)
    join = _column(table, COLUMNS["join"])
    if not (path or options.path):
        raise _without_paths(table.name, table.header)

    def cell(record: Record, column: str | None, template: str | None) -> str:
        if not template:
            return record.text(column)
        return fill_template(template, {field: record.text(written) for field, written in fields.items()})

    own = set(filter(None, (path, name, queries, join)))
    ranges = range_columns(table, options, {*own, *in_path.values()})
    own |= {column.name for column in ranges if column.unit == FRAMES and plain(column.name) in ("start", "end")}
    others = {column: table.values(column) for column in table.header if column not in own}
    for number, record in enumerate(table.records):
        columns = {column: values[number] for column, values in others.items()}
        written = given = ""
        try:
            if record.problem or not (written := cell(record, path, options.path)) or "\0" in written:
                raise InputError(record.problem or "it has no path")
            given = cell(record, name, options.name)
            listing = Listing(*range_of(record, ranges), columns=columns)
            yield Row(record.where, written, given or None, listing, record.text(queries) or None, record.text(join))
        except InputError as error:
            source = written if written and "\0" not in written else str(file.absolute())
            yield Row(record.where, source, given or None, Listing(columns=columns), join=record.text(join)).failed(
                str(error)
            )


def _plain_rows(sheet: Sheet, options: ListOptions) -> Iterator[Row]:
    """The paths of a list without a header. Lines above the first path are titles."""
    lines = [(number, text.strip()) for number, text in enumerate(sheet.lines(), 1)]
    lines = [(number, text) for number, text in lines if text.strip(SEPARATORS + '" ') and not text.startswith("#")]
    for number, text in lines:  # it would be shown as a title
        refuse_address(text, f"line {number} of {sheet.name}")
    paths = [(number, *_path_in(text, sheet)) for number, text in lines]
    first = next((index for index, (_, path, more) in enumerate(paths) if len(more) > 1 or _is_clip(path, sheet)), 0)
    if first:
        titles = shown(some([path for _, path, _ in paths[:first]]))
        logger.warning("%s: %s is no video, and is taken as a title", sheet.name, titles)
    for (number, path, more), (_, text) in zip(paths[first:], lines[first:], strict=True):
        is_mmaction = _FOLDER_AND_NUMBERS.fullmatch(text) and not _PATH_AND_LABEL.fullmatch(text)
        if options.unit != "ignore" and _TWO_NUMBERS.search(" ".join(more)) and not is_mmaction:
            why = f"the numbers in line {number} may be a range or labels"
            cure = "add a header such as path,start,end, or set lists.unit to ignore if they are labels"
            raise InputError(f"{sheet.name} has no header", why, cure)
        columns = {f"column_{place}": value for place, value in enumerate(more, 1)}
        yield Row(f"line {number} of {sheet.name}", path, listing=Listing(columns=columns))


def _path_in(line: str, sheet: Sheet) -> tuple[str, list[str]]:
    """The path in a line, and its other values."""
    if not any(sign in line for sign in SEPARATORS + '" ') or _exists(line, sheet):
        return line, []
    for separator in (sign for sign in SEPARATORS + '"' if sign in line):
        try:
            cells = next(csv.reader([line], delimiter="," if separator == '"' else separator, skipinitialspace=True))
        except csv.Error:
            continue
        cells = [cell.strip() for cell in cells if cell.strip()]
        if path := next((cell for cell in cells if _is_clip(cell, sheet)), None):
            return path, [cell for cell in cells if cell != path]
    if match := _PATH_AND_LABEL.fullmatch(line):
        return match[1], line[match.end(1) :].split()
    if match := _FOLDER_AND_NUMBERS.fullmatch(line):  # the folder's own name may end with a number
        ends = [space.start() for space in re.finditer(r"\s+", line) if space.start() >= match.end(1)]
        end = next((end for end in reversed(ends) if _exists(line[:end].strip('"'), sheet)), ends[0])
        return line[:end].strip('"'), line[end:].split()
    return line.strip(SEPARATORS + '"'), []
