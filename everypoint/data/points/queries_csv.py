"""``NAME.queries.csv`` beside a video: the points to track, and where a person has corrected their tracks.

A table with the columns t, x, y, id, visible and until. Rows with the same id belong to one track: its first visible
row is the query, the others are corrections. The file counts the frames of the source, and memory the frames in use.
"""

from __future__ import annotations

import bisect
import itertools
import logging
import math
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.points import NO_RANGE, Corrections, Role
from everypoint.base.artifacts.users_files import keep_copy
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.labels import Labels
from everypoint.data.points.numbers import Numbers
from everypoint.data.points.query_rows import Rows, cell_of, frame_of, outside_frame, rows_of, until_of
from everypoint.data.points.reading import read_labels
from everypoint.data.points.roles import ROLE_COLUMNS, changed_cells, roles_in
from everypoint.data.points.table import Sheet, Table
from everypoint.data.video.paths import shown
from everypoint.data.video.sources.beside import SLEAP
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError

log = logging.getLogger(__name__)

COLUMNS = ("t", "x", "y", "id", "visible")


class Place(NamedTuple):
    """A point's position in one frame as a person has set it: one row of the file."""

    t: int  # counts the frames in use, or in a row of the file those of the source
    x: float = math.nan  # raster pixels of the original frame; NaN for hidden points whose place is unknown
    y: float = math.nan
    visible: bool = True
    until: int | None = None  # the last frame of an occlusion, counted like t; see `Corrections`


# ------------------------------------------------------------------------------------------------ reading


def queries_of(labels: Labels, meta: VideoMeta) -> tuple[np.ndarray, list[str], Corrections]:
    """The query of each track, which is its first visible row at a frame in use, and its other rows as corrections.

    Rows whose frame is not in use are left out with a warning.

    Returns:
        queries float32 [N, 3] (t, x, y), where t is an index among the frames in use, their ids, and the corrections.
    """
    rows = labels.rows
    steps, until, used = _in_use(rows, meta)
    if not used.all():
        left = f"{(~used).sum()} of {len(used)} rows are left out, because their frames are not in use"
        log.warning("%s: %s", labels.name, left)
    places = np.column_stack([steps, rows.x, rows.y]).astype(np.float32)
    shown_rows = np.flatnonzero(used & rows.visible)
    tracks, first = np.unique(rows.track[shown_rows], return_index=True)  # in the order of their first rows
    queries = shown_rows[first]
    others = used & np.isin(rows.track, tracks)
    others[queries] = False
    corrected = np.flatnonzero(others)
    corrected = corrected[np.argsort(rows.track[corrected], kind="stable")]
    column = np.searchsorted(tracks, rows.track[corrected])
    corrections = Corrections(column, places[corrected], rows.visible[corrected], until[corrected])
    return places[queries], [rows.ids[track] for track in tracks], corrections


def _in_use(rows: Rows, meta: VideoMeta) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """The t and until of each row among the frames in use, and whether the row concerns any of these frames."""
    steps, rest = np.divmod(rows.t - meta.start, meta.stride)
    used = (rest == 0) & (steps >= 0) & (steps < meta.frames)
    last = np.clip((rows.until - meta.start) // meta.stride, NO_RANGE, meta.frames - 1)
    late = np.flatnonzero(~used & (last > steps) & (last >= 0))  # occlusions that start in a frame that is not in use
    taken = set(zip(rows.track[used].tolist(), steps[used].tolist(), strict=True)) if len(late) else set()
    for k in late:
        free = (t for t in range(max(steps[k] + 1, 0), last[k] + 1) if (rows.track[k], t) not in taken)
        if (first := next(free, None)) is not None:
            steps[k], used[k] = first, True
            taken.add((rows.track[k], first))
    return steps, last, used


# ------------------------------------------------------------------------------------------------ writing


def queries_file(entry: Entry) -> Path:
    """Where the queries of a video are saved; raises :class:`InputError` for entries of a data set."""
    if entry.queries is not None and entry.queries.suffix.lower() not in (SLEAP, ".xls"):
        return entry.queries
    return file_beside(entry, "queries.csv")


def file_beside(entry: Entry, ending: str) -> Path:
    """The path ``NAME.ENDING`` beside a video; raises :class:`InputError` for entries of a data set.

    Images in ``NAME/color``, which is OmniMotion's layout, are the video ``NAME``.
    """
    if entry.kind == "tapvid":
        raise InputError(f"{entry.name} cannot have a file {ending} beside it", "it is an entry of a TAP-Vid file")
    video = entry.path.absolute()
    video = video.parent if entry.kind == "images" and video.name == "color" else video
    return video.with_name((video.name if entry.kind == "images" else video.stem) + f".{ending}")


def writable_file(entry: Entry, meta: VideoMeta) -> Path:
    """The file of queries, ready for :func:`write_tracks`: other programs' labels and units are converted first.

    Their file stays as it is. If the new table needs its name, it gets the ending ``.before``.
    """
    path = queries_file(entry)
    source = path if path.exists() else entry.queries
    if (
        source is not None
        and source.exists()
        and ((labels := read_labels(source, meta, entry)).converted or source != path)
    ):
        if source == path:
            keep_copy(path)
        _write(path, Table.empty(COLUMNS), with_all_frames(meta), places_of(labels), labels.roles)
    return path


def places_of(labels: Labels) -> dict[str, list[Place]]:
    """The rows of each track, by id; t counts the frames of the source."""
    rows, found = labels.rows, {name: list[Place]() for name in labels.rows.ids}
    columns = rows.track, rows.t, rows.x, rows.y, rows.visible, rows.until
    for track, t, x, y, visible, until in zip(*(of.tolist() for of in columns), strict=True):
        found[rows.ids[track]].append(Place(t, x, y, visible, None if until == NO_RANGE else until))
    return found


def with_all_frames(meta: VideoMeta) -> VideoMeta:
    """Describes the same video with every frame in use."""
    height, width = meta.original_size
    return VideoMeta(meta.name, meta.source, "", meta.fps, sys.maxsize, height, width, height, width)


def _tracks_in(table: Table) -> dict[str, dict[int, list[str]]]:
    """The cells of every row, by track and frame of the source."""
    found: dict[str, dict[int, list[str]]] = {}
    numbers = Numbers()
    for line, name, cells in rows_of(table):
        t = frame_of(cells[table.columns["t"]], numbers, table, line)
        if t in found.setdefault(name, {}):
            raise table.wrong(line, f"the track {shown(name)!r} has another row for frame {t}", "keep one of them")
        found[name][t] = cells
    return found


def write_tracks(
    path: Path, meta: VideoMeta, tracks: Mapping[str, Sequence[Place]], roles: Mapping[str, Role] | None = None
) -> None:
    """Write where some tracks go into ``NAME.queries.csv``, a new or an existing one, atomically.

    Other tracks, other columns, and rows at frames that are not in use stay as they are, and so do the separator and
    the decimal sign. To undo a correction, write the places that the track had before. If no row is left, the file is
    deleted: the workflow refuses empty ones.

    Args:
        path: see :func:`queries_file`.
        meta: of the video; the places' t counts the frames in use.
        tracks: by id, the query and then the corrections; an empty sequence removes the track.
        roles: by id; their columns are added when they are first needed.

    Raises:
        InputError: the file cannot be read, or a track would be visible in no frame or outside the frame.
    """
    _write(path, Sheet(path).points() if path.exists() else Table.empty(COLUMNS), meta, tracks, roles or {})


def _write(
    path: Path, table: Table, meta: VideoMeta, tracks: Mapping[str, Sequence[Place]], roles: Mapping[str, Role]
) -> None:
    rows, used = _tracks_in(table), range(meta.start, meta.start + meta.frames * meta.stride, meta.stride)
    comma = any("," in cells[table.columns[name]] for of in rows.values() for cells in of.values() for name in "xy")
    changed = changed_cells(roles_in(table), roles)
    needed = ["until"] if any(place.until is not None for places in tracks.values() for place in places) else []
    needed += dict.fromkeys(name for of in changed.values() for name in of)
    table, added = table.with_columns("id", "visible", *needed)
    rows = {label: {t: cells + [""] * added for t, cells in of.items()} for label, of in rows.items()}
    for label, places in tracks.items():
        if places and not any(place.visible for place in places):
            raise InputError(f"the track {shown(label)!r} would be occluded in all frames", cure="remove it instead")
        for _, x, y, seen, _ in places:
            if seen and not (0 <= x <= meta.original_width and 0 <= y <= meta.original_height):
                raise outside_frame(f"the track {shown(label)!r} cannot be saved", x, y, meta)
        before, blank = rows.get(label, {}), [""] * len(table.header)
        for column in (table.columns[name] for name in ROLE_COLUMNS if name in table.columns):
            blank[column] = next((cells[column] for cells in before.values() if cells[column]), "")
        for cells, (name, text) in itertools.product([blank, *before.values()], changed.get(label, {}).items()):
            cells[table.columns[name]] = cell_of(text)
        kept = _outside(before, used, table)
        written = {
            used[place.t]: _written(before.get(used[place.t], blank), table, place, used, "," if comma else ".")
            for place in places
        }
        rows[label] = kept | written if before and next(iter(before)) in kept else written | kept
    number = table.columns["id"]  # rows without an id are named by their lines, which may change now
    lines = [
        [*cells[:number], cell_of(label), *cells[number + 1 :]] for label, of in rows.items() for cells in of.values()
    ]
    if lines:
        atomic.write_bytes(path, table.written(lines))
    else:
        path.unlink(missing_ok=True)


def _outside(rows: dict[int, list[str]], used: range, table: Table) -> dict[int, list[str]]:
    """The rows of a track in frames that are not in use. Of an occlusion, the parts before and after them remain."""
    kept = {t: cells for t, cells in rows.items() if t not in used}
    for t, cells in rows.items():
        until = until_of(cells, t, table, 0)
        if covered := used[bisect.bisect_left(used, t) : bisect.bisect_right(used, until)]:
            after = next(later for later in itertools.count(covered[-1] + 1) if later not in rows)
            for first, last in ((t, covered[0] - 1), (after, until)):
                if first <= last:
                    kept[first] = list(cells)
                    kept[first][table.columns["t"]], kept[first][table.columns["until"]] = str(first), str(last)
    return kept


def _written(cells: list[str], table: Table, place: Place, used: range, sign: str) -> list[str]:
    """A copy of a row's cells with this place, which counts the frames ``used``. ``sign`` is the decimal sign."""
    x, y = (
        "" if math.isnan(value) else np.format_float_positional(np.float32(value), trim="-").replace(".", sign)
        for value in place[1:3]
    )
    until = "" if place.until is None else str(used[min(place.until, len(used) - 1)])
    values = {"t": str(used[place.t]), "x": x, "y": y, "visible": str(int(place.visible)), "until": until}
    cells = list(cells)
    for name in values.keys() & table.columns:
        cells[table.columns[name]] = values[name]
    return cells


def measure_file(entry: Entry) -> Path:
    """Where the ``NAME.measure.yaml`` of a video is, or would be found."""
    return entry.measure or file_beside(entry, "measure.yaml")


def arrays_of(points: Sequence[Sequence[Place]]) -> tuple[np.ndarray, Corrections]:
    """The queries [N, 3] and corrections of points, each given by its places: the query, then the corrections."""
    queries = np.array([places[0][:3] for places in points], np.float32).reshape(-1, 3)
    others = [(n, place) for n, places in enumerate(points) for place in places[1:]]
    corrections = Corrections(
        np.array([n for n, _ in others], int),
        np.array([place[:3] for _, place in others], np.float32).reshape(-1, 3),
        np.array([place.visible for _, place in others], bool),
        np.array([NO_RANGE if place.until is None else place.until for _, place in others], int),
    )
    return queries, corrections
