"""Checks the arguments of the Python interface: points, grids, masks, labels, marks and devices."""

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import ArrayLike

from everypoint.base.artifacts.points import NO_RANGE, Corrections
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.numerics.conversion import to_numpy
from everypoint.config.load import checked
from everypoint.config.sections import QueryOptions, refuse_ignored_queries
from everypoint.data.points.python_tables import TABLE_NAME, csv_of, in_order
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import ConfigError, InputError, nearest
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.label_arguments import read_points
from everypoint.pipeline.clip.mask_arguments import asked_masks
from everypoint.pipeline.clip.objects import marked_objects
from everypoint.pipeline.clip.queries import QuerySet, place_points

if TYPE_CHECKING:
    import torch

    from everypoint.applications.segmentation.objects import Objects
    from everypoint.applications.segmentation.prompts import Marked

DEVICES = ("auto", "cpu", "cuda")
Points = ArrayLike | Mapping[str, Any] | Sequence[Mapping[str, Any]] | str | os.PathLike[str] | None
Marks = Mapping[Any, Sequence[Sequence[float]]] | Sequence[Sequence[float]] | str | os.PathLike[str] | None


def asked_points(
    footage: Footage,
    points: Points,
    ids: Sequence[str] | None,
    corrections: Corrections | None,
    *,
    grid: int | None,
    mask: str | os.PathLike[str] | ArrayLike | None,
    query_frame: int,
    refill: bool | int = False,
    objects: Objects | None = None,
    **sampling: Any,
) -> QuerySet:
    """Validate the arguments of ``Clip.track`` and convert them to a :class:`QuerySet`.

    ``sampling`` has the further options of the section ``queries``.
    """
    meta, sampling = footage.meta, {name: value for name, value in sampling.items() if value is not None}
    if sampling and (points is not None or corrections is not None):
        raise InputError(f"{min(sampling)} cannot be combined with points or corrections", cure="leave one of them out")
    if points is None:
        options = _grid_options(grid, meta.bounds.frame(query_frame), refill, sampling)
        objects = objects if mask is None else None
        request = place_points(footage.frames, meta, options, asked_masks(footage, mask), objects, footage.config.seed)
    elif refill:
        raise InputError("only a grid can refill", cure="leave out the points, or refill")
    elif grid is not None or mask is not None:
        raise InputError("points cannot be combined with a grid or a mask", cure="track them in two calls")
    else:
        given = read_points(list(points) if isinstance(points, Iterator) else points, meta, footage.entry)
        if isinstance(given, QuerySet) and (ids is not None or corrections is not None):
            raise InputError("a table or a file of labels has its own ids and corrections", cure="leave them out")
        request = given if isinstance(given, QuerySet) else _request_of_rows(given, ids, meta)
    if corrections is None:
        return request
    corrections = Corrections(*(to_numpy(part) for part in corrections if part is not None))
    _check_corrections(corrections, len(request.queries), meta)
    return request._replace(corrections=corrections)


def _request_of_rows(points: Any, ids: Sequence[str] | None, meta: VideoMeta) -> QuerySet:
    """The request of rows (t, x, y), or of a dictionary of them by name."""
    if isinstance(points, Mapping):
        points, ids = list(points.values()), list(points) if ids is None else ids
    queries = meta.bounds.queries(list(map(in_order, points)) if isinstance(points, list) else points)
    meta.bounds.check_scale_leniently("these points", queries[:, 1:])
    return QuerySet(queries, _checked_ids(ids, len(queries)))


def asked_objects(meta: VideoMeta, entry: Entry | None, marks: Marks, masks: Any) -> list[Marked]:
    """Validate the arguments of ``Clip.segment`` and convert them to one entry per object."""
    from everypoint.data.marks.mark import Mark
    from everypoint.data.marks.reading import read_marks

    if marks is None and masks is None and entry is not None:
        marks, masks = entry.objects, entry.drawn_objects
    if isinstance(marks, (str, os.PathLike)):
        return marked_objects(read_marks(Path(marks).expanduser(), meta, entry), masks, meta, entry)
    has_own_marks = isinstance(marks, Sequence) and any(isinstance(row, Mark) for row in marks)
    if not has_own_marks and (text := csv_of(marks)) is not None:
        return marked_objects(read_marks(TABLE_NAME, meta, entry, text), masks, meta, entry)
    rows: list[Mark] = []
    positions: list[list[float]] = []
    for name, own in (marks if isinstance(marks, Mapping) else {1: [] if marks is None else marks}).items():
        for row in own:
            if isinstance(row, Mark):  # as in a file, with its own name and a frame of the source
                rows.append(row)
                continue
            values = to_numpy(in_order(row))
            if values.shape not in ((3,), (4,), (5,)) or values.dtype.kind not in "iuf" or values[0] % 1:
                raise InputError(
                    f"{row!r} is no mark", cure="pass a list of (t, x, y) or (t, left, top, right, bottom)"
                )
            t, x, y, *rest = values.tolist()
            positions += [[x, y], rest] if len(rest) == 2 else [[x, y]]
            more: list[Any] = [True, *rest] if len(rest) == 2 else list(map(bool, rest))
            rows.append(Mark(str(name), meta.start + meta.stride * int(t), x, y, *more))
    meta.bounds.check_scale_leniently("these marks", np.array(positions))
    return marked_objects(rows, masks, meta, entry)


def _grid_options(grid: int | None, query_frame: int, refill: bool | int, sampling: Mapping[str, Any]) -> QueryOptions:
    given = {"grid": grid, "query_frame": query_frame, "max_points": None if isinstance(refill, bool) else refill}
    given |= {"refill": True} if refill else {"max_points": None}
    given |= sampling
    plain = {key: to_numpy(value).tolist() for key, value in given.items() if value is not None}
    options = checked(QueryOptions, plain, "track")
    refuse_ignored_queries(dict(options), "track")
    return options


def checked_device(device: str | torch.device) -> str:
    """The name of a device, such as ``cuda:1``; raises :class:`ConfigError` for an unknown one."""
    name = "cpu" if str(device) == "cpu:0" else str(device)
    if name not in DEVICES and not re.fullmatch("cuda:(0|[1-9][0-9]?)", name):
        raise ConfigError(f"there is no device {name!r}", cure=nearest(name, DEVICES))
    return name


def _check_corrections(corrections: Corrections, count: int, meta: VideoMeta) -> None:
    """Raise :class:`InputError` for a correction outside the video, or of a point that does not exist."""
    column, places, visible, _ = corrections
    places = np.array(places, np.float64)
    places[~np.asarray(visible), 1:] = 0  # where a point is hidden, only the frame counts
    meta.bounds.queries(places)
    until = corrections.ranges()
    if until.shape != column.shape or ((until != NO_RANGE) & ((visible > 0) | (until < places[:, 0]))).any():
        raise InputError("the corrections' until is wrong", "it must be -1, or the last frame of an occlusion")
    if not np.isin(column, np.arange(count)).all():
        raise InputError(f"a correction names point {column.max()}", f"the {count} points are counted from 0")


def _checked_ids(ids: Sequence[str] | None, count: int) -> Sequence[str]:
    names = [str(to_numpy(n) if hasattr(n, "detach") else n) for n in (range(count) if ids is None else ids)]
    if len(set(names)) != count or len(names) != count:
        raise InputError(f"{len(names)} ids do not name {count} points", "each point needs its own")
    return names
