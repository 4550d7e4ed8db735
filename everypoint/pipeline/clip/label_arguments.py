"""Reads the argument ``points`` if it is a file of labels, or a table with named columns."""

import os
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.labels import Labels
from everypoint.data.points.python_tables import TABLE_NAME, csv_of
from everypoint.data.points.queries_csv import queries_of
from everypoint.data.points.reading import read_labels
from everypoint.data.points.table import NAMES, SOURCE_FRAME, Sheet, Table, plain
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError, shown
from everypoint.pipeline.clip.queries import QuerySet


def read_points(points: Any, meta: VideoMeta, entry: Entry | None) -> QuerySet | Any:
    """The request of a file or table of labels. Any other argument is returned as it is.

    A table with only the columns t, x and y is an array with named columns, and gives the rows of that array.
    """
    if isinstance(points, (str, os.PathLike)):
        labels = read_labels(Path(os.fsdecode(points)).expanduser(), meta, entry)
    elif (text := csv_of(points)) is None:
        return points
    elif (table := Sheet(TABLE_NAME, text).find(NAMES)) and _is_array(table):
        return _rows_of(text, meta)
    else:
        labels = read_labels(TABLE_NAME, meta, entry, text)
    check_stride(labels, meta)
    request = QuerySet(*queries_of(labels, meta), labels.roles)
    if not request.ids:
        raise InputError(f"{labels.name} has no label in the frames in use", cure="check start and max_frames")
    return request


def check_stride(labels: Labels, meta: VideoMeta) -> None:
    """Raise :class:`InputError` if a point would be lost because the stride skips all frames that show it."""
    rows = labels.rows
    steps, offset = np.divmod(rows.t - meta.start, meta.stride)
    in_range = rows.visible & (steps >= 0) & (steps < meta.frames)
    skipped = in_range & ~np.isin(rows.track, rows.track[in_range & (offset == 0)])
    if skipped.any():
        t, name = rows.t[skipped][0], shown(rows.ids[rows.track[skipped][0]])
        why = f"it is labelled in frame {t}, which a stride of {meta.stride} from frame {meta.start} skips"
        cure = f"label it in frame {t - offset[skipped][0]}, or change stride or start"
        raise InputError(f"the point {name!r} of {labels.name} cannot be tracked", why, cure)


def _is_array(table: Table) -> bool:
    return len(table.header) == 3 and SOURCE_FRAME not in map(plain, table.header)


def _rows_of(text: str, meta: VideoMeta) -> np.ndarray:
    """The rows (t, x, y) of a table with three columns."""
    if not (count := text.count("\n") - 1):
        return np.zeros((0, 3))
    if (meta.start, meta.stride) != (0, 1):
        why = "with start or stride, it may count the frames of the video, as a file does, or those in use"
        cure = "call it source_frame for the first meaning, or pass an array of rows (t, x, y) for the second"
        raise InputError("the column of frames in a table of only t, x and y is ambiguous", why, cure)
    rows = read_labels(TABLE_NAME, meta, text=text).rows
    if len(rows.t) != count:  # the others would move to their numbers and ids
        raise InputError(f"{count - len(rows.t)} of the table's {count} rows have no numbers", cure="remove them")
    return np.column_stack([rows.t, rows.x, rows.y])
