"""Checks the arguments of the Python interface: points, grids, masks, labels, frames and devices."""

from __future__ import annotations

import operator
import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import ArrayLike

from everypoint.artifacts.points import NO_CORRECTIONS, Corrections, Refill, Role
from everypoint.artifacts.video import VideoMeta
from everypoint.config.load import checked
from everypoint.config.sections import QueryOptions
from everypoint.errors import ConfigError, InputError, nearest
from everypoint.points.queries_csv import queries_of
from everypoint.points.reading import read_labels
from everypoint.stages.queries import grid_on_objects, grid_queries, masks_of, refill_of
from everypoint.video.discover import Entry
from everypoint.video.masks import foreground

if TYPE_CHECKING:
    from everypoint.segmentation.objects import Objects
    from everypoint.segmentation.prompts import Marked

DEVICES = ("auto", "cpu", "cuda")
Points = ArrayLike | str | os.PathLike[str] | None
Marks = Mapping[Any, Sequence[Sequence[float]]] | Sequence[Sequence[float]] | str | os.PathLike[str] | None


def asked_points(
    meta: VideoMeta,
    source: object,
    points: Points,
    ids: Sequence[str] | None,
    corrections: Corrections | None,
    grid: int | None,
    mask: str | os.PathLike[str] | ArrayLike | None,
    query_frame: int,
) -> tuple[tuple[np.ndarray, Sequence[str], Corrections], dict[str, Role]]:
    """The queries [N, 3], ids and corrections that the arguments of ``Clip.track`` mean, and the points' roles."""
    if points is None:
        options = {"query_frame": query_frame} | ({} if grid is None else {"grid": grid})
        asked = checked(QueryOptions, options, "track")
        held = None if mask is None else foreground(mask)
        queries, names, _ = grid_queries(meta, asked.grid, asked.query_frame, held)
        ids = names.tolist()
    elif grid is not None or mask is not None:
        raise InputError("points cannot be combined with a grid or a mask", cure="track them in two calls")
    elif isinstance(points, (str, os.PathLike)):
        if ids is not None or corrections is not None:
            raise InputError("a file of labels has its own ids and corrections", cure="leave them out")
        entry = source if isinstance(source, Entry) else None
        labels = read_labels(Path(os.fsdecode(points)).expanduser(), meta, entry)
        queries, ids, corrections = queries_of(labels, meta)
        if not ids:
            raise InputError(f"{labels.name} has no label in the frames in use", cure="check start and max_frames")
        return (queries, ids, corrections), labels.roles
    else:
        queries = _checked_points(points, meta)
        ids = _checked_ids(ids, len(queries))
    if corrections is not None:
        _check_corrections(corrections, len(queries), meta)
    return (queries, ids, corrections or NO_CORRECTIONS), {}


def asked_refill(
    meta: VideoMeta, source: object, grid: int | None, mask: Any, query_frame: int, refill: bool | int
) -> tuple[Refill, np.ndarray | None]:
    """Where the grid of ``Clip.track`` refills, and the mask of its query frame."""
    options = _grid_options(grid, query_frame, refill)
    if isinstance(mask, (str, os.PathLike)) and os.path.isdir(mask):
        mask_of = masks_of(Path(mask), source if isinstance(source, Entry) else None, meta)
    elif np.ndim(mask) == 3 and np.shape(mask)[2] > 4:
        if len(mask) != meta.frames:
            raise InputError(f"there are {len(mask)} masks for {meta.frames} frames", cure="pass one per frame in use")
        mask_of = np.asarray(mask).__getitem__
    else:
        mask_of = ([None if mask is None else foreground(mask)] * meta.frames).__getitem__
    return refill_of(meta, options, mask_of), mask_of(min(query_frame, meta.frames - 1))


def asked_objects(meta: VideoMeta, entry: Entry | None, marks: Marks, masks: Any) -> list[Marked]:
    """The objects that the arguments of ``Clip.segment`` mean."""
    from everypoint.segmentation.prompts import Mark, read_marks
    from everypoint.stages.objects import marked_objects

    if marks is None and masks is None and entry is not None:
        marks, masks = entry.objects, entry.drawn_objects
    if isinstance(marks, (str, os.PathLike)):
        return marked_objects(read_marks(Path(marks).expanduser()), masks, meta, entry)
    rows = []
    for name, own in (marks if isinstance(marks, Mapping) else {1: [] if marks is None else marks}).items():
        for row in own:
            if np.shape(row) not in ((3,), (4,), (5,)) or np.asarray(row).dtype.kind not in "iuf" or row[0] % 1:
                raise InputError(
                    f"{row!r} is no mark", cure="pass a list of (t, x, y) or (t, left, top, right, bottom)"
                )
            t, x, y, *rest = row
            more: list[Any] = [True, *rest] if len(rest) == 2 else list(map(bool, rest))
            rows.append(Mark(str(name), meta.start + meta.stride * int(t), x, y, *more))
    return marked_objects(rows, masks, meta, entry)


def asked_on_objects(
    meta: VideoMeta, objects: Objects, grid: int | None, query_frame: int, refill: bool | int
) -> tuple[np.ndarray, list[str], Refill | None]:
    """The queries [N, 3] and ids of a grid on objects, and where it refills."""
    options = _grid_options(grid, query_frame, refill)
    queries, ids, _ = grid_on_objects(objects, options)
    return queries, ids.tolist(), refill_of(meta, options, objects.labels) if refill else None


def _grid_options(grid: int | None, query_frame: int, refill: bool | int) -> QueryOptions:
    given = {"grid": grid, "query_frame": query_frame, "max_points": None if isinstance(refill, bool) else refill}
    return checked(QueryOptions, {key: value for key, value in given.items() if value is not None}, "track")


def checked_device(device: str) -> str:
    """The name of a device; raises :class:`ConfigError` for an unknown one."""
    if device not in DEVICES:
        raise ConfigError(f"there is no device {device!r}", cure=nearest(device, DEVICES))
    return device


def checked_frames(video: Any) -> np.ndarray:
    """Frames uint8 [T, H, W, 3]; raises :class:`InputError` for any other array."""
    frames = np.asarray(video)
    if frames.dtype != np.uint8 or frames.ndim != 4 or frames.shape[3] != 3:
        found = f"they are {frames.dtype} {list(frames.shape)}"
        raise InputError("these frames cannot be tracked", found, "pass uint8 [T, H, W, 3] in RGB")
    return frames


def _checked_points(points: ArrayLike, meta: VideoMeta) -> np.ndarray:
    """Queries float32 [N, 3]; raises :class:`InputError` for the first that is not a point of the video."""
    try:
        queries = np.asarray(points, np.float64)
    except (TypeError, ValueError) as error:
        raise InputError("points are not rows of numbers", "each must be (t, x, y)") from error
    if not queries.size:
        return np.zeros((0, 3), np.float32)
    if queries.ndim != 2 or queries.shape[1] != 3:
        raise InputError(f"points have the shape {list(queries.shape)}", "each must be (t, x, y)")
    t, x, y = queries.T
    inside = (t >= 0) & (t < meta.frames) & (t == np.floor(t))
    inside &= (x >= 0) & (x <= meta.original_width) & (y >= 0) & (y <= meta.original_height)  # False for NaN
    if not inside.all():
        wrong = ", ".join(f"{value:g}" for value in queries[inside.argmin()])
        size = f"{meta.frames} frames of {meta.original_width}x{meta.original_height} pixels"
        raise InputError(f"point ({wrong}) is not in the video", f"t, x, y must lie in its {size}")
    return queries.astype(np.float32)


def _check_corrections(corrections: Corrections, count: int, meta: VideoMeta) -> None:
    """Raise :class:`InputError` for a correction outside the video, or of a point that does not exist."""
    column, places, visible = corrections
    places = np.array(places, np.float64)
    places[~np.asarray(visible), 1:] = 0  # where a point is hidden, only the frame counts
    _checked_points(places, meta)
    if not np.isin(column, np.arange(count)).all():
        raise InputError(f"a correction names point {column.max()}", f"the {count} points are counted from 0")


def _checked_ids(ids: Sequence[str] | None, count: int) -> Sequence[str]:
    names = [str(n) for n in (range(count) if ids is None else ids)]
    if len(set(names)) != count or len(names) != count:
        raise InputError(f"{len(names)} ids do not name {count} points", "each point needs its own")
    return names


def checked_objects(objects: Objects | None, meta: VideoMeta) -> Objects | None:
    """Objects, unless they were segmented in other frames than these."""
    used = operator.attrgetter("frames", "start", "stride", "original_size")
    if objects is not None and used(objects.meta) != used(meta):
        cure = "segment the same video, with the same start, stride and max_frames"
        raise InputError(f"these are not the objects of {meta.name}", cure=cure)
    return objects
