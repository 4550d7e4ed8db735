"""Write marks into the table beside a video, which its user and other programs may change too."""

import csv
import itertools
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.users_files import keep_copy
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.marks.columns import READ_FIRST
from everypoint.data.marks.identities import ends_of
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.reading import NO_VIDEO, MarkFile, read_file
from everypoint.data.marks.source import MarkSource
from everypoint.data.points.queries_csv import file_beside
from everypoint.data.points.query_rows import cell_of
from everypoint.data.points.table import Table, plain
from everypoint.data.points.units import name_and_unit
from everypoint.data.video.paths import bytes_of, shown
from everypoint.data.video.sources.beside import KINDS
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError

COLUMNS = Mark._fields[:8]  # of a new table; others are added when a mark needs them
BLANK = Mark("1", 0)  # what empty cells mean


class _Row(NamedTuple):
    mark: Mark | None  # None: a row that marks nothing in this video
    cells: Sequence[str] = ()
    changed: bool = True


def marks_file(entry: Entry) -> Path:
    """The file or folder that has a video's marks now, or else the table in which they would be saved."""
    if entry.objects is None:
        return file_beside(entry, "objects.csv")
    table = table_beside(entry.objects)
    return table if table.exists() else entry.objects


def update_marks(
    path: Path, before: Sequence[Mark], after: Sequence[Mark], meta: VideoMeta = NO_VIDEO, entry: Entry | None = None
) -> Path:
    """Apply the changes from ``before`` to ``after`` to a file as it is now. Returns the file that has the result.

    Other rows, the user's own columns, the title, the separator and the encoding stay. Another program's marks are
    converted to ``NAME.objects.csv``. Their file stays; if the table needs its name, it gets the ending ``.before``.

    Raises :class:`InputError`, and changes nothing, if the file cannot be read.
    """
    if Counter(before) == Counter(after):
        return path
    target = table_beside(path)
    path = target if target.exists() else path
    exists = path.is_dir() or (path.exists() and bool(bytes_of(path, 999).strip()))
    file = read_file(MarkSource(path, meta, entry)) if exists else MarkFile([])
    editable = _editable(file)
    table, rows = editable or _converted(file)
    target = path if editable else target
    rows = _changed(rows, before, after)
    data = _written(table, rows, comma=bool(editable and file.table and file.table.numbers.comma))
    if exists and not editable and target == path:
        keep_copy(path)
    hidden = (target.with_name(target.stem + ending.removeprefix(".objects")) for ending in KINDS["objects"])
    if rows or any(other != target and other.exists() for other in hidden):  # whose marks would come back
        atomic.write_bytes(target, data)
    else:
        target.unlink(missing_ok=True)
    return target


def table_beside(path: Path) -> Path:
    """The table in which the marks of a file or folder are saved."""
    suffix = path.suffix.lower()
    return path if suffix == ".csv" else path.with_name((path.name if suffix == ".objects" else path.stem) + ".csv")


def _editable(file: MarkFile) -> tuple[Table, list[_Row]] | None:
    """The file's table and rows if they can be edited in place; None if reading them converts any mark."""
    read = file.table
    if read is None or read.converted or read.layout.columns[0] not in ("x", "x1"):
        return None
    marks = [one.mark for one in file.detections]
    if marks != [one.mark._replace(object=one.mark.object or BLANK.object) for one in read.detections]:
        return None
    keys = dict(zip(("x", "y", "x2", "y2"), read.layout.columns, strict=False))
    columns = read.table.columns | {field: read.table.columns[key] for field, key in keys.items()}
    by_line = dict(zip(read.lines, marks, strict=True))
    rows = [_Row(by_line.get(line), cells, changed=False) for line, cells in read.table.rows()]
    return replace(read.table, columns=columns), rows


def _converted(file: MarkFile) -> tuple[Table, list[_Row]]:
    """A new table in our layout with the file's marks. It keeps the user's columns unless they clash with ours."""
    header = file.table.table.header if file.table else []
    own = [k for k, name in enumerate(header) if plain(name_and_unit(name)[0]) not in READ_FIRST]
    rows = [_Row(one.mark, [""] * len(COLUMNS) + [one.cells[k] for k in own if one.cells]) for one in file.detections]
    return replace(Table.empty(COLUMNS), header=[*COLUMNS, *(header[k] for k in own)]), rows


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
    following = len(rows)
    for k in reversed(range(len(after))):
        if k not in earlier:
            following = places.get(after[k], following)
        else:
            if (old := earlier[k]) is not None and preceding[k] < old < following:
                following = old
            placed[following, k] = _Row(after[k], () if old is None else rows[old].cells)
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


def _written(table: Table, rows: Sequence[_Row], *, comma: bool = False) -> bytes:
    """The file with these rows, and with the columns that they need."""
    table, _ = table.with_columns(*_needed_columns(table, [row.mark for row in rows if row.mark]))
    lines = []
    for mark, cells, changed in rows:
        line = [*cells, *[""] * (len(table.header) - len(cells))]
        if mark and changed:
            for field in table.columns.keys() & Mark._fields:
                line[table.columns[field]] = _cell(mark, field, comma)
        lines.append(line)
    return table.written(lines)


def _needed_columns(table: Table, marks: Sequence[Mark]) -> list[str]:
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
    whole, _, decimals = repr(float(value)).removesuffix(".0").partition(".")
    if comma and len(decimals) == 3:
        decimals += "0"  # 1,234 may mean 1234
    return whole + ("," if comma else ".") * bool(decimals) + decimals
