"""Where queries lie: on a grid or at random, inside a mask or on objects, and where a grid refills or repeats."""

import math
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.horizons import MAX_POSITIONS
from everypoint.base.artifacts.points import NO_CORRECTIONS, Corrections, Refill, Role, queries_in, refill_in, roles_in
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.sections import QueryOptions
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from everypoint.geometry import inside_mask

if TYPE_CHECKING:
    from everypoint.applications.segmentation.objects import Objects

MIN_TRACK_FRAMES = 2

Queries = tuple[np.ndarray, np.ndarray, np.ndarray]  # (t, x, y) float32 [N, 3]; ids str [N]; sets str [N]
Masks = Callable[[int], np.ndarray | None]  # the mask [h, w] of a frame in use; None: the whole frame


class QuerySet(NamedTuple):
    """The points that one call tracks."""

    queries: np.ndarray  # float32 [N, 3], (t, x, y)
    ids: Sequence[str]
    corrections: Corrections = NO_CORRECTIONS
    roles: Mapping[str, Role] = {}
    refill: Refill | None = None
    horizon: int = 0  # frames through which each point is followed; 0: all


def load_request(path: str | Path) -> QuerySet:
    """The request that the stage queries has written as ``queries.npz``."""
    data = atomic.load_npz(path)
    queries, ids, corrections = queries_in(data)
    return QuerySet(queries, ids.tolist(), corrections, roles_in(data), refill_in(data), int(data.get("horizon", 0)))


def has_grid_beside_truth(entry: Entry, options: QueryOptions) -> bool:
    """Whether a video gets the points that the options choose, besides the queries of its ground truth."""
    return entry.is_annotated and not entry.queries and options.adds_to_truth


def grid_shape(size: tuple[int, int], count: int) -> tuple[int, int]:
    """Rows and columns of the grid of :func:`grid_points`."""
    cell = max(size) / count
    return max(1, round(size[0] / cell)), max(1, round(size[1] / cell))


def grid_points(size: tuple[int, int], count: int) -> np.ndarray:
    """Centres of the cells of a regular grid over a frame of ``size`` (H, W), raster (x, y), float32 [N, 2].

    ``count`` cells lie along the longer side; the other side gets as many as keep the cells closest to square.
    """
    height, width = size
    rows, columns = grid_shape(size, count)
    xs = (np.arange(columns) + 0.5) * width / columns
    ys = (np.arange(rows) + 0.5) * height / rows
    return np.stack(np.meshgrid(xs, ys), axis=-1).reshape(-1, 2).astype(np.float32)


def grid_queries(meta: VideoMeta, count: int, frame: int = 0, mask: np.ndarray | None = None) -> Queries:
    """Queries on a regular grid of one frame, with ``count`` cells along its longer side, inside ``mask`` [h, w].

    Raises :class:`InputError` if the video does not have this frame, or if no point lies in the mask.
    """
    if not 0 <= frame < meta.frames:
        raise InputError(f"{meta.name} has no frame {frame} to query", f"{meta.frames} are used", "lower query_frame")
    _check_positions(meta, math.prod(grid_shape(meta.original_size, count)) * MIN_TRACK_FRAMES)
    points = grid_points(meta.original_size, count)
    if mask is not None:
        points = points[inside_mask(points, mask, meta.original_size)]
        if not len(points):
            raise InputError(f"no grid point of {meta.name} lies in its mask", cure="use a finer grid or another mask")
    queries = np.column_stack([np.full(len(points), frame), points]).astype(np.float32)
    return queries, np.array([f"grid-{n}" for n in range(len(points))]), np.full(len(points), "grid")


def grid_in_masks(meta: VideoMeta, options: QueryOptions, mask_of: Masks) -> Queries:
    """The grid inside the mask of the query frame, or else in the nearest frame whose mask marks something."""
    if not 0 <= (frame := options.query_frame) < meta.frames:
        return grid_queries(meta, options.grid_side, frame)  # which refuses it
    for t in sorted(range(meta.frames), key=lambda t: abs(t - frame)):
        if (mask := mask_of(t)) is None or mask.any():
            points = math.prod(grid_shape(meta.original_size, options.grid_side)) * (1 if mask is None else mask.mean())
            _check_positions(meta, round(points) * (options.horizon or meta.frames))
            return grid_queries(meta, options.grid_side, t, mask)
    cure = "give a mask for one of them, or set queries.mask to ignore"
    raise InputError(f"no grid point of {meta.name} lies in its mask", "it marks nothing in the frames in use", cure)


def grid_on_objects(objects: Objects, options: QueryOptions) -> Queries:
    """The grid on each object: in the query frame, or else in the nearest one that shows it.

    An object that lies between the nodes gets one point.
    """
    size, found = objects.meta.original_size, list[np.ndarray]()
    nodes = grid_queries(objects.meta, options.grid_side, options.query_frame)[0][:, 1:]
    for number, masks in objects.packed.items():
        t = min((t for t, mask in enumerate(masks) if mask), key=lambda t: abs(t - options.query_frame), default=0)
        mask = objects.mask(number, t)
        points, pixels = nodes[inside_mask(nodes, mask, size)], np.argwhere(mask)[:, ::-1] + 0.5
        points = points if len(points) else pixels[len(pixels) // 2 :][:1]
        found.append(np.column_stack([np.full(len(points), t), points]))
    queries = np.concatenate(found).astype(np.float32)
    _check_positions(objects.meta, len(queries) * (options.horizon or objects.meta.frames))
    return queries, np.array([f"grid-{n}" for n in range(len(queries))]), np.full(len(queries), "grid")


def refill_of(meta: VideoMeta, options: QueryOptions, mask_of: Masks) -> Refill:
    """Where a grid refills: inside the mask of each frame in use, and anywhere in a frame without one."""
    size, nodes = meta.original_size, grid_points(meta.original_size, options.grid_side)
    masks = (np.ones((1, 1)) if mask is None else mask for mask in map(mask_of, range(meta.frames)))
    allowed = np.stack([inside_mask(nodes, mask, size) for mask in masks])
    return Refill(nodes, max(size) / options.grid_side, allowed, options.max_points)


def masks_of(path: Path | None, entry: Entry | None, meta: VideoMeta, size: tuple[int, int] | None = None) -> Masks:
    """The function that reads the mask of a frame in use. In a folder of masks, a frame without one has no subject.

    Masks have the ``size`` (H, W), by default that of the working frames.
    """
    if path is None:
        return lambda _: None
    from everypoint.data.video.frame_names import FrameNames
    from everypoint.data.video.mask_reading import open_masks

    used = meta.used_range
    read = open_masks(path, FrameNames(entry, used[-1] + 1), size or meta.size)
    return lambda t: np.zeros((1, 1), bool) if (mask := read(used[t])) is None else mask


def place_grid(meta: VideoMeta, options: QueryOptions, mask_of: Masks, objects: Objects | None = None) -> QuerySet:
    """A grid on the objects if there are any, else inside the masks. It refills there if the options tell it to."""
    if objects is not None and objects.names:
        queries, ids, _ = grid_on_objects(objects, options)
        mask_of = objects.labels
    else:
        queries, ids, _ = grid_in_masks(meta, options, mask_of)
    return QuerySet(queries, ids.tolist(), refill=refill_of(meta, options, mask_of) if options.refill else None)


def place_points(
    frames: Any, meta: VideoMeta, options: QueryOptions, mask_of: Masks, objects: Objects | None, seed: int
) -> QuerySet:
    """The points that the options choose: random ones, a repeated grid, or the grid of :func:`place_grid`."""
    if not (options.random or options.every):
        return place_grid(meta, options, mask_of, objects)._replace(horizon=options.horizon or 0)
    _check_positions(meta, expected_points(options, meta.frames, meta.original_size) * (options.horizon or meta.frames))
    if objects is not None and objects.names:
        mask_of = objects.labels
    if options.random:
        from everypoint.pipeline.clip.random_points import random_queries

        queries = random_queries(frames, meta, options, mask_of, seed)
        ids = [f"random-{number}" for number in range(len(queries))]
    else:
        queries, ids = _repeated_grid(meta, options, mask_of)
    return QuerySet(queries, ids, horizon=options.horizon or 0)


def _check_positions(meta: VideoMeta, positions: int) -> None:
    """Refuse tracks with too many positions, before their queries are allocated."""
    if positions > MAX_POSITIONS:
        why = f"they would have {positions:,} positions or more, and the limit is {MAX_POSITIONS:,}"
        cure = "choose fewer (grid counts the points along the longer side), or set queries.horizon"
        raise InputError(f"{meta.name} has too many points", why, cure)


def expected_points(options: QueryOptions, frames: int, size: tuple[int, int]) -> int:
    """How many points the options choose in a video without masks, before a grid refills."""
    rows, columns = grid_shape(size, options.grid_side)
    grids = len(range(options.query_frame, frames, options.every)) if options.every else 1
    return options.random or rows * columns * grids


def _repeated_grid(meta: VideoMeta, options: QueryOptions, mask_of: Masks) -> tuple[np.ndarray, list[str]]:
    nodes = grid_queries(meta, options.grid_side, options.query_frame)[0][:, 1:]
    grids, ids = [], []
    for t in range(options.query_frame, meta.frames, options.every or 1):
        mask = mask_of(t)
        inside = np.flatnonzero(inside_mask(nodes, np.ones((1, 1)) if mask is None else mask, meta.original_size))
        grids.append(np.column_stack([np.full(len(inside), t), nodes[inside]]))
        ids += [f"grid-{node}-frame-{t}" for node in inside]
    if not ids:
        raise InputError(f"no grid point of {meta.name} lies in its masks", cure="use a finer grid or other masks")
    return np.concatenate(grids).astype(np.float32), ids
