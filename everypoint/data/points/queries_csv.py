"""``NAME.queries.csv`` beside a video: the points to track, and where a person has corrected their tracks.

A table with the columns t, x, y, id, visible and until. Rows with the same id belong to one track: its first visible
row is the query, the others are corrections. The file counts the frames of the source, and memory the frames in use.
"""

import logging
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

import numpy as np

from everypoint.base.artifacts.points import NO_RANGE, Corrections, Role
from everypoint.base.artifacts.users_files import keep_copy
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.labels import Labels
from everypoint.data.points.query_rows import Place, rows_in_use
from everypoint.data.points.reading import own_columns, read_labels
from everypoint.data.points.table import Sheet, Table
from everypoint.data.points.table_editor import TableEditor
from everypoint.data.video.sources.beside import SLEAP
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError

log = logging.getLogger(__name__)

COLUMNS = ("t", "x", "y", "id", "visible")


# ------------------------------------------------------------------------------------------------ reading


def queries_of(labels: Labels, meta: VideoMeta) -> tuple[np.ndarray, list[str], Corrections]:
    """The query of each track, which is its first visible row at a frame in use, and its other rows as corrections.

    Rows whose frame is not in use are left out with a warning.

    Returns:
        queries float32 [N, 3] (t, x, y), where t is an index among the frames in use, their ids, and the corrections.
    """
    rows = labels.rows
    steps, until, used = rows_in_use(rows, meta)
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
        table = TableEditor(Table.empty(COLUMNS), with_all_frames(meta))
        _edit(table, places_of(labels), labels.roles)
        for name, t, cells in _own_cells(source, labels):
            table.add_cells(name, t, cells)
        table.write(path)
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


def _own_cells(file: Path, labels: Labels) -> Iterator[tuple[str, int, dict[str, str]]]:
    """The id and the frame of each label in a table of ours, with its cells in the user's own columns by title."""
    rows = labels.rows
    if rows.line.any():  # the readers of other programs' files note no lines
        table = Sheet(file).points()
        own, cells = own_columns(table), dict(table.rows())
        for track, t, line in zip(rows.track.tolist(), rows.t.tolist(), rows.line.tolist(), strict=True):
            yield rows.ids[track], t, {table.header[column]: cells[line][column] for column in own}


def editor_of(path: Path, meta: VideoMeta) -> TableEditor:
    """The editor of ``NAME.queries.csv``, a new or an existing one; raises :class:`InputError` if it is unreadable."""
    return TableEditor(Sheet(path).points() if path.exists() else Table.empty(COLUMNS), meta)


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
    table = editor_of(path, meta)
    _edit(table, tracks, roles or {})
    table.write(path)


def _edit(table: TableEditor, tracks: Mapping[str, Sequence[Place]], roles: Mapping[str, Role]) -> None:
    """Set the places and roles of tracks. Lines to tracks that ``roles`` does not name stay."""
    for name, places in tracks.items():
        table.set_places(name, places)
        if role := roles.get(name):
            others = (end for end in table.roles[name].lines if end not in roles)
            table.set_role(name, role._replace(lines=tuple(dict.fromkeys([*role.lines, *others]))))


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
