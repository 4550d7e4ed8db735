"""Write marks into the table beside a video, which its user and other programs may change too."""

import csv
import itertools
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple, cast

from everypoint.base.artifacts.users_files import rewrite
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.marks.columns import READ_FIRST
from everypoint.data.marks.identities import ends_of
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.reading import NO_VIDEO, MarkFile, read_file
from everypoint.data.marks.source import MarkSource
from everypoint.data.marks.table import MarkTable
from everypoint.data.points.numbers import with_comma
from everypoint.data.points.queries_csv import file_beside
from everypoint.data.points.query_rows import cell_of
from everypoint.data.points.saving import not_editable
from everypoint.data.points.table import Table, plain
from everypoint.data.points.table_text import Record, TableText
from everypoint.data.points.units import name_and_unit
from everypoint.data.video.paths import bytes_of, shown
from everypoint.data.video.sources.beside import alternatives_to, edited_table
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError

COLUMNS = Mark._fields[:8]  # of a new table; others are added when a mark needs them
POSITION = ("x", "y", "x2", "y2")
BLANK = Mark("1", 0)  # what empty cells mean


class _Row(NamedTuple):
    mark: Mark | None  # None: a row that marks nothing in this video, or a blank line
    record: Record
    written: Mark | None = None  # what the cells of the record mean


def marks_file(entry: Entry) -> Path:
    """The file or folder that has a video's marks now, or else the table in which they would be saved."""
    return _latest(entry.objects or file_beside(entry, "objects.csv"))


def _latest(path: Path) -> Path:
    """The table that has been saved beside a file of marks, or else that file."""
    while (beside := _table_beside(path)) != path and beside.exists():
        path = beside
    return path


def _table_beside(path: Path) -> Path:
    """The table that gets the marks of a file or folder which cannot be edited in place."""
    suffix = path.suffix.lower()
    if suffix == ".csv":
        return edited_table(path)
    return path.with_name((path.name if suffix == ".objects" else path.stem) + ".csv")


def _read(path: Path, meta: VideoMeta, entry: Entry | None) -> MarkFile | None:
    """The marks of a file or folder; None if it is missing or empty."""
    exists = path.is_dir() or (path.exists() and bool(bytes_of(path, 999).strip()))
    return read_file(MarkSource(path, meta, entry)) if exists else None


def read_for_saving(path: Path, meta: VideoMeta, entry: Entry | None) -> tuple[list[Mark], Path]:
    """The marks of a file or folder, which may be missing, and the table in which changes to them are saved."""
    file = _read(path, meta, entry)
    return [one.mark for one in file.detections] if file else [], _target(path, file)


def _target(path: Path, file: MarkFile | None) -> Path:
    is_in_place = _is_editable(file) if file else path.suffix.lower() == ".csv"
    return path if is_in_place else _table_beside(path)


def update_marks(
    path: Path,
    before: Sequence[Mark],
    after: Sequence[Mark],
    meta: VideoMeta = NO_VIDEO,
    entry: Entry | None = None,
    on_loss: Callable[[Path], None] | None = None,
) -> Path:
    """Apply the changes from ``before`` to ``after`` to a file as it is now. Returns the file that has the result.

    Only the cells that differ are written. Another program's file stays as it is, and gets a table of ours beside it.
    ``on_loss`` gets the table before rows are deleted that have notes, or marks outside the frames in use.

    Raises :class:`InputError`, and changes nothing, if the file cannot be read.
    """
    if Counter(before) == Counter(after):
        return path
    path = _latest(path)
    file = _read(path, meta, entry)
    target = _target(path, file)
    if file and target == path and not _is_editable(file):
        raise not_editable(path)
    text, rows = _in_place(file) if file and target == path else _converted(file or MarkFile([]))
    unseen = {row.record for row in rows if _has_hidden_data(row, text, meta)}
    rows = _changed(rows, before, after)
    _write(text, rows, comma=bool(target == path and file and file.table and file.table.numbers.comma))
    data, keeps_encoding = text.data()
    target = target if keeps_encoding else _table_beside(path)
    if on_loss and target == path and unseen.difference(text.records):
        on_loss(path)
    if any(not row.record.is_blank for row in rows) or alternatives_to(target, "objects"):  # whose marks would return
        rewrite(target, data)
    else:
        target.unlink(missing_ok=True)
    return target


def _has_hidden_data(row: _Row, text: TableText, meta: VideoMeta) -> bool:
    """Whether the viewer omits some of a row: it is no mark, lies outside the frames in use, or has a note."""
    own = set(range(len(text.header))).difference(text.columns.values())
    return row.mark is None or row.mark.t not in meta.used_range or any(row.record[column].strip() for column in own)


def _is_editable(file: MarkFile) -> bool:
    """Whether a file is a table whose marks are read without any conversion."""
    read = file.table
    if read is None or read.converted or read.layout.columns[0] not in ("x", "x1"):
        return False
    named = [one.mark._replace(object=one.mark.object or BLANK.object) for one in read.detections]
    return [one.mark for one in file.detections] == named


def _in_place(file: MarkFile) -> tuple[TableText, list[_Row]]:
    """The text and the rows of a table that can be edited in place."""
    read = cast(MarkTable, file.table)
    keys = dict(zip(POSITION, read.layout.columns, strict=False))
    text = TableText(read.table)
    text.columns |= {field: read.table.columns[key] for field, key in keys.items()}
    marks = dict(zip(read.lines, (one.mark for one in file.detections), strict=True))
    return text, [_Row(marks.get(record.line), record, marks.get(record.line)) for record in text.records]


def _converted(file: MarkFile) -> tuple[TableText, list[_Row]]:
    """A new table in our layout with the file's marks. It keeps the user's columns unless they clash with ours."""
    header, text = file.table.table.header if file.table else [], TableText(Table.empty(COLUMNS))
    own = [k for k, name in enumerate(header) if plain(name_and_unit(name)[0]) not in READ_FIRST]
    text.header.extend(header[k] for k in own)
    blank = [""] * len(COLUMNS)
    return text, [_Row(one.mark, Record(blank + [one.cells[k] for k in own if one.cells])) for one in file.detections]


def _changed(rows: Sequence[_Row], before: Sequence[Mark], after: Sequence[Mark]) -> list[_Row]:
    """The rows without removed marks, and with added ones. The order of an object's marks matters, so it is kept."""
    removed = Counter(before) - Counter(after)
    added = Counter(after) - (Counter(before) | Counter(row.mark for row in rows if row.mark))
    gone = [k for k, row in enumerate(rows) if row.mark and _take(removed, row.mark)]
    new = [k for k in reversed(range(len(after))) if _take(added, after[k])][::-1]
    earlier = _earlier_rows({k: after[k] for k in new}, {k: rows[k].mark or BLANK for k in gone})
    placed = {(k, len(after)): row for k, row in enumerate(rows)}  # sorted by row, then by place in ``after``
    for k in gone:
        del placed[k, len(after)]
    places = {row.mark: k for (k, _), row in placed.items()}
    preceding = list(itertools.accumulate((places.get(mark, -1) for mark in after), max))
    following = max((k + 1 for k, row in enumerate(rows) if row.mark or not row.record.is_blank), default=0)
    for k in reversed(range(len(after))):
        if k not in earlier:
            following = places.get(after[k], following)
        else:
            if (old := earlier[k]) is not None and preceding[k] < old < following:
                following = old
            placed[following, k] = _Row(after[k], Record()) if old is None else rows[old]._replace(mark=after[k])
    return [placed[key] for key in sorted(placed)]


def _take(counts: Counter[Mark], mark: Mark) -> bool:
    """Decrement a mark's count, and return whether it was positive."""
    counts[mark] -= 1
    return counts[mark] >= 0


def _earlier_rows(new: dict[int, Mark], gone: dict[int, Mark]) -> dict[int, int | None]:
    """For each new mark, the removed row that it renames or moves, if any. It inherits the user's cells."""
    found: dict[int, int | None] = dict.fromkeys(new)
    likenesses: list[Callable[[Mark], object]] = [
        lambda mark: mark._replace(object="", answer=1),
        lambda mark: (mark.object, mark.t, mark.box is None, mark.inside, mark.ends),
    ]
    for likeness in likenesses:
        free = defaultdict[object, deque[int]](deque)
        for row in sorted(gone.keys() - set(found.values())):
            free[likeness(gone[row])].append(row)
        for k, mark in new.items():
            if found[k] is None and free[likeness(mark)]:
                found[k] = free[likeness(mark)].popleft()
    return found


def _write(text: TableText, rows: Sequence[_Row], *, comma: bool) -> None:
    """Give a table these rows, and the columns that they need. Only the cells that differ are written."""
    for name in _needed_columns(text, [row.mark for row in rows if row.mark]):
        text.column(name)
    for mark, record, written in rows:
        if mark and mark != written:
            cells = {field: _cell(mark, field, comma) for field in text.columns.keys() & Mark._fields}
            changed = {field for field in cells if written is None or cells[field] != _cell(written, field, comma)}
            if changed.intersection(POSITION):  # whose parts may have stood in other columns
                changed.update(cells.keys() & POSITION)
            for field in changed:
                text.set(record, field, cells[field])
    text.records[:] = [row.record for row in rows]


def _needed_columns(table: TableText, marks: Sequence[Mark]) -> list[str]:
    """The columns that a table must have so that reading it gives exactly these marks."""
    needed = [field for k, field in enumerate(Mark._fields) if any(mark[k] != BLANK[k] for mark in marks)]
    # A table without the columns answer and ends is read as a detector's: its objects end at their last box, and
    # several boxes of one object in one frame become several objects. An empty column prevents both.
    is_read_as_detections = not table.columns.keys() & {"answer", "ends"}
    boxes = [(mark.object, mark.t) for mark in marks if mark.box]
    has_repeated_boxes = len(set(boxes)) < len(boxes)
    if is_read_as_detections and "ends" not in needed and (ends_of(marks) or has_repeated_boxes):
        needed.append("ends")
    return needed


def _cell(mark: Mark, field: str, comma: bool) -> str:
    value = getattr(mark, field)
    if value is None or (mark.ends and field not in ("object", "t", "ends")):
        return ""
    if isinstance(value, str):
        if len(value) > csv.field_size_limit():
            what = f"the mask of {shown(mark.object)[:40]!r} in frame {mark.t} is too intricate for a table"
            raise InputError(what, cure="mark it with a box or a drawn mask")
        return cell_of(value)
    number = repr(float(value)).removesuffix(".0")
    return with_comma(number) if comma else number
