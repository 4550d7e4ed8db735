"""``NAME.queries.csv`` beside a video: the points to track, and where a person has corrected their tracks.

A table with the columns t, x, y, id, visible and until. Rows with the same id belong to one track: its first visible
row is the query, the others are corrections. The file counts the frames of the source, and memory the frames in use.
"""

import logging
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from everypoint.base.artifacts.points import NO_RANGE, Corrections
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.frames_in_use import rows_in_use
from everypoint.data.points.labels import Labels
from everypoint.data.points.query_rows import Place
from everypoint.data.video.sources.beside import TABLES, edited_table
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError

log = logging.getLogger(__name__)


# ------------------------------------------------------------------------------------------------ reading


def queries_of(labels: Labels, meta: VideoMeta) -> tuple[np.ndarray, list[str], Corrections]:
    """The query of each track, which is its first visible row at a frame in use, and its other rows as corrections.

    Rows whose frame is not in use are left out with a warning.

    Returns:
        queries float32 [N, 3] (t, x, y), where t is an index among the frames in use, their ids, and the corrections.
    """
    rows, used = rows_in_use(labels.rows, meta)
    if not used.all():
        left = f"{(~used).sum()} of {len(used)} rows are left out, because their frames are not in use"
        log.warning("%s: %s", labels.name, left)
    places = np.column_stack([rows.t, rows.x, rows.y]).astype(np.float32)
    shown_rows = np.flatnonzero(used & rows.visible)
    tracks, first = np.unique(rows.track[shown_rows], return_index=True)  # in the order of their first rows
    queries = shown_rows[first]
    others = used & np.isin(rows.track, tracks)
    others[queries] = False
    corrected = np.flatnonzero(others)
    corrected = corrected[np.argsort(rows.track[corrected], kind="stable")]
    column = np.searchsorted(tracks, rows.track[corrected])
    corrections = Corrections(column, places[corrected], rows.visible[corrected], rows.until[corrected])
    return places[queries], [rows.ids[track] for track in tracks], corrections


# -------------------------------------------------------------------------------------------------- files


def queries_file(entry: Entry) -> Path:
    """The file that has a video's points now, or else the table in which they would be saved.

    Raises :class:`InputError` for entries of a data set.
    """
    file = entry.queries or file_beside(entry, "queries.csv")
    while (beside := table_beside(file, entry)) != file and beside.exists():  # it was saved after the video was found
        file = beside
    return file if file.exists() or file.suffix.lower() in TABLES else file_beside(entry, "queries.csv")


def table_beside(file: Path, entry: Entry | None) -> Path:
    """The table that gets the points of a file which cannot be edited in place, and that runs read instead."""
    if file.suffix.lower() == ".csv":
        return edited_table(file)
    return file_beside(entry, "queries.csv") if entry else file.with_suffix(".csv")


def file_beside(entry: Entry, ending: str) -> Path:
    """The path ``NAME.ENDING`` beside a video; raises :class:`InputError` for entries of a data set.

    Images in ``NAME/color``, which is OmniMotion's layout, are the video ``NAME``.
    """
    if entry.kind == "tapvid":
        raise InputError(f"{entry.name} cannot have a file {ending} beside it", "it is an entry of a TAP-Vid file")
    video = entry.path.absolute()
    video = video.parent if entry.kind == "images" and video.name == "color" else video
    return video.with_name((video.name if entry.kind == "images" else video.stem) + f".{ending}")


def places_of(labels: Labels) -> dict[str, list[Place]]:
    """The rows of each track, by id; t counts the frames of the source."""
    found = {name: list[Place]() for name in labels.rows.ids}
    for track, place in zip(labels.rows.track.tolist(), labels.rows.places(), strict=True):
        found[labels.rows.ids[track]].append(place)
    return found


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
