"""Stage queries: which points are tracked, and the ground truth of the frames used, where there is one."""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from everypoint.artifacts import atomic
from everypoint.artifacts.notes import noted
from everypoint.artifacts.points import NO_CORRECTIONS, Corrections, Refill, Role, save_queries
from everypoint.artifacts.video import VideoMeta, load_meta
from everypoint.config.sections import EvaluateOptions, QueryOptions
from everypoint.errors import InputError
from everypoint.stages.objects import objects_in
from everypoint.video.discover import Entry
from everypoint.video.paths import shown

if TYPE_CHECKING:
    from everypoint.segmentation.objects import Objects

VERSION = 3

logger = logging.getLogger(__name__)

Queries = tuple[np.ndarray, np.ndarray, np.ndarray]  # (t, x, y) float32 [N, 3]; ids str [N]; sets str [N]


def grid_shape(size: tuple[int, int], count: int) -> tuple[int, int]:
    """Rows and columns of the grid of :func:`grid_points`."""
    cell = max(size) / count
    return tuple(max(1, round(side / cell)) for side in size)


def grid_points(size: tuple[int, int], count: int) -> np.ndarray:
    """Centres of the cells of a regular grid over a frame of ``size`` (H, W), raster (x, y), float32 [N, 2].

    ``count`` cells lie along the longer side; the other side gets as many as keep the cells closest to square.
    """
    height, width = size
    rows, columns = grid_shape(size, count)
    xs = (np.arange(columns) + 0.5) * width / columns
    ys = (np.arange(rows) + 0.5) * height / rows
    return np.stack(np.meshgrid(xs, ys), axis=-1).reshape(-1, 2).astype(np.float32)


def inside_mask(points: np.ndarray, mask: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Whether raster points [N, 2] of a frame of ``size`` lie on a nonzero cell of ``mask`` [h, w], bool [N]."""
    h, w = mask.shape
    columns = np.clip((points[:, 0] * w / size[1]).astype(int), 0, w - 1)
    rows = np.clip((points[:, 1] * h / size[0]).astype(int), 0, h - 1)
    return mask[rows, columns] > 0


def grid_queries(meta: VideoMeta, count: int, frame: int = 0, mask: np.ndarray | None = None) -> Queries:
    """Queries on a regular grid of one frame, with ``count`` cells along its longer side, inside ``mask`` [h, w].

    Raises :class:`InputError` if the video does not have this frame, or if no point lies in the mask.
    """
    if not 0 <= frame < meta.frames:
        raise InputError(f"{meta.name} has no frame {frame} to query", f"{meta.frames} are used", "lower query_frame")
    points = grid_points(meta.original_size, count)
    if mask is not None:
        points = points[inside_mask(points, mask, meta.original_size)]
        if not len(points):
            raise InputError(f"no grid point of {meta.name} lies in its mask", cure="use a finer grid or another mask")
    queries = np.column_stack([np.full(len(points), frame), points]).astype(np.float32)
    return queries, np.array([f"grid-{n}" for n in range(len(points))]), np.full(len(points), "grid")


def grid_on_objects(objects: Objects, options: QueryOptions) -> Queries:
    """The grid on each object: in the query frame, or else in the nearest one that shows it.

    An object that lies between the nodes gets one point.
    """
    size, found = objects.meta.original_size, list[np.ndarray]()
    nodes = grid_queries(objects.meta, options.grid, options.query_frame)[0][:, 1:]
    for number, masks in objects.packed.items():
        t = min((t for t, mask in enumerate(masks) if mask), key=lambda t: abs(t - options.query_frame), default=0)
        mask = objects.mask(number, t)
        points, pixels = nodes[inside_mask(nodes, mask, size)], np.argwhere(mask)[:, ::-1] + 0.5
        points = points if len(points) else pixels[len(pixels) // 2 :][:1]
        found.append(np.column_stack([np.full(len(points), t), points]))
    queries = np.concatenate(found).astype(np.float32)
    return queries, np.array([f"grid-{n}" for n in range(len(queries))]), np.full(len(queries), "grid")


def refill_of(meta: VideoMeta, options: QueryOptions, mask_of: Callable[[int], np.ndarray | None]) -> Refill:
    """Where a grid refills: inside the mask of each frame in use, and anywhere in a frame without one."""
    size, nodes = meta.original_size, grid_points(meta.original_size, options.grid)
    masks = (np.ones((1, 1)) if mask is None else mask for mask in map(mask_of, range(meta.frames)))
    allowed = np.stack([inside_mask(nodes, mask, size) for mask in masks])
    return Refill(nodes, max(size) / options.grid, allowed, options.max_points)


def masks_of(path: Path | None, entry: Entry | None, meta: VideoMeta) -> Callable[[int], np.ndarray | None]:
    """The function that reads the mask of a frame in use. In a folder of masks, a frame without one has no subject."""
    from everypoint.video.frame_names import FrameNames
    from everypoint.video.masks import foreground
    from everypoint.video.sidecars import mask_files, used_frames

    if path is None or not path.is_dir():
        mask = None if path is None else foreground(path, meta.size)
        return lambda _: mask
    used = used_frames(meta).tolist()
    files = mask_files(FrameNames(entry, used[-1] + 1), path)
    return lambda t: foreground(files[used[t]], meta.size) if used[t] in files else np.zeros((1, 1), bool)


def default_queries(entry: Entry, meta: VideoMeta, options: QueryOptions) -> Queries:
    """The grid of a video without queries of its own, inside its mask where it has one."""
    from everypoint.video.sidecars import read_mask

    mask = None
    if options.mask == "auto" and entry.mask is not None:
        source_frame = meta.start + options.query_frame * meta.stride
        mask = read_mask(entry, source_frame, meta.original_size)
        if mask is None:
            logger.warning("%s has no mask for frame %d; the whole frame is tracked", entry.name, source_frame)
    return grid_queries(meta, options.grid, options.query_frame, mask)


def collect(
    entry: Entry, meta: VideoMeta, options: QueryOptions, evaluate: EvaluateOptions, *, shot: bool = False
) -> tuple[Queries, tuple[np.ndarray, np.ndarray], Corrections, dict[str, Role]]:
    """A video's queries (its file and its ground truth, else a grid), annotations (N may be 0), corrections and roles.

    A file without a query is an error, except for a shot, whose frames may have none.
    """
    from everypoint.evaluate.protocol import queries_from_annotations
    from everypoint.points.queries_csv import queries_of
    from everypoint.points.reading import read_labels
    from everypoint.video.calibration import completed
    from everypoint.video.sidecars import read_annotations

    truth = read_annotations(entry, meta)
    labels = entry.queries and read_labels(entry.queries, completed(meta, entry), entry)
    listed, names, corrections = queries_of(labels, meta) if labels else (np.zeros((0, 3)), [], NO_CORRECTIONS)
    if entry.queries is not None and not names and not shot:
        raise InputError(
            f"{entry.queries.name} contains no query in the frames in use", cure="check start, stride and max_frames"
        )
    if names and entry.mask is not None and options.mask == "auto":
        logger.warning("the mask %s is not used, because points have been chosen", shown(entry.mask.name))
    given = listed, np.array(names), np.full(len(names), "csv")  # first, so that corrections count their queries
    annotated = queries_from_annotations(*truth, evaluate.query_modes, evaluate.query_stride, meta.original_size)
    parts = [part for part in (given, annotated) if len(part[0])] or [default_queries(entry, meta, options)]
    queries, ids, sets = (np.concatenate(column) for column in zip(*parts, strict=True))
    return (queries, ids, sets), truth, corrections, labels.roles if labels else {}


def _objects(listing: str | None, meta: VideoMeta) -> Objects | None:
    """Those on which the grid lies. A shot may have none."""
    found = objects_in(listing, meta)
    return found if found is not None and found.names else None


def run(
    *,
    entry: Entry,
    options: Mapping[str, Any],
    evaluate: Mapping[str, Any],
    frames: str,
    output: str,
    shot: int = 0,
    objects: str | None = None,
) -> None:
    """Write ``queries.npz``, ``annotations.npz``, ``query_frames.json`` and notes into the folder of ``output``."""
    folder = Path(output).parent
    meta = load_meta(Path(frames).parent)
    chosen = QueryOptions.model_validate(dict(options)), EvaluateOptions.model_validate(dict(evaluate))
    with noted(folder):
        (queries, ids, sets), truth, corrections, roles = collect(entry, meta, *chosen, shot=shot > 0)
    if found := _objects(objects, meta):
        queries, ids, sets = grid_on_objects(found, chosen[0])
    points, occluded = truth
    logger.info("%d queries, %d corrections, %d annotated tracks", len(queries), len(corrections.column), len(points))
    mask, refills = entry.mask if chosen[0].mask == "auto" else None, chosen[0].refill and sets[0] == "grid"
    refill = refill_of(meta, chosen[0], found.labels if found else masks_of(mask, entry, meta)) if refills else None
    save_queries(folder / "queries.npz", queries, ids, sets, corrections, roles, refill)
    rendered = np.array(entry.annotations is not None and "rendered" in atomic.load_npz(entry.annotations))
    atomic.save_npz(folder / "annotations.npz", points=points, occluded=occluded, rendered=rendered)
    atomic.write_json(folder / "query_frames.json", sorted({int(t) for t in queries[:, 0]}))
