"""Stage queries: which points are tracked, and the ground truth of the frames used, where there is one."""

from __future__ import annotations

import logging
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.external.containers import load_arrays
from everypoint.base.artifacts.points import NO_CORRECTIONS, Corrections, Role, save_queries
from everypoint.base.artifacts.runs.notes import noted
from everypoint.base.artifacts.video import VideoMeta, load_frames, load_meta
from everypoint.config.cost import NOTES, Cost
from everypoint.config.sections import EvaluateOptions, QueryOptions
from everypoint.data.points.formats.deeplabcut import surroundings
from everypoint.data.points.projects import table_of
from everypoint.data.video.datasets.base import Reader
from everypoint.data.video.datasets.registry import reader_of, scored_labels
from everypoint.data.video.paths import is_image_name, shown
from everypoint.data.video.sources.badja import is_joints, read_joints
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.objects import objects_in
from everypoint.pipeline.clip.queries import (
    Queries,
    QuerySet,
    grid_in_masks,
    grid_queries,
    has_grid_beside_truth,
    masks_of,
    place_points,
    refill_of,
)
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.stages.framework.declaration import Stage, Step

VERSION = 6
LABELS_MB_PER_SECOND = 30.0  # of the memory that reading a data set's labels takes

logger = logging.getLogger(__name__)


def default_queries(entry: Entry, meta: VideoMeta, options: QueryOptions) -> Queries:
    """The grid of a video without queries of its own, inside its mask where it has one."""
    path = entry.mask if options.mask == "auto" else None
    is_later_range = entry.listing.is_range and meta.start > 0
    if path and is_image_name(path.name) and is_later_range:
        cure = "if it marks something that moves, give one mask per frame in a folder"
        logger.warning("the mask %s is applied at frame %d of its video; %s", shown(path.name), meta.start, cure)
    mask = None if options.random or options.every else path
    return grid_in_masks(meta, options, masks_of(mask, entry, meta, meta.original_size))


def collect(
    entry: Entry, meta: VideoMeta, options: QueryOptions, evaluate: EvaluateOptions, *, shot: bool = False
) -> tuple[Queries, tuple[np.ndarray, np.ndarray], Corrections, dict[str, Role]]:
    """A video's queries (its file and its ground truth, else a grid), annotations (N may be 0), corrections and roles.

    A file without a query is an error, except for a shot, whose frames may have none.
    """
    from everypoint.data.points.queries_csv import queries_of
    from everypoint.data.points.reading import read_labels
    from everypoint.data.video.calibration import completed
    from everypoint.data.video.sidecars import read_annotations
    from everypoint.evaluate.protocol import queries_from_annotations
    from everypoint.pipeline.clip.label_arguments import check_stride

    truth = read_annotations(entry, meta)
    labels = entry.queries and read_labels(entry.queries, completed(meta, entry), entry)
    if labels:
        check_stride(labels, meta)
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


def _with_grid(scored: Queries, grid: QuerySet | None) -> Queries:
    """The queries of the ground truth, and after them those of a grid."""
    if grid is None:
        return scored
    added = grid.queries, np.array(grid.ids), np.full(len(grid.ids), "grid")
    queries, ids, sets = (np.concatenate(column) for column in zip(scored, added, strict=True))
    return queries, ids, sets


def _write_queries(folder: Path, scored: Queries, grid: QuerySet | None) -> None:
    queries, ids, sets = _with_grid(scored, grid)
    save_queries(folder / "queries.npz", queries, ids, sets, NO_CORRECTIONS, {}, grid.refill if grid else None)
    atomic.write_json(folder / "query_frames.json", sorted({int(t) for t in queries[:, 0]}))


def _write_joints(path: Path, meta: VideoMeta, folder: Path, grid: QuerySet | None) -> None:
    """The files of :func:`run` for a clip of BADJA, whose protocol leaves no choice of queries."""
    from everypoint.data.video.sidecars import used_frames
    from everypoint.evaluate.joints import IDS, MODE

    joints = read_joints(path, used_frames(meta))
    _write_queries(folder, (joints.queries(meta.original_size), np.array(IDS), np.full(len(IDS), MODE)), grid)
    points = joints.xy.swapaxes(0, 1).astype(np.float32)
    atomic.save_npz(folder / "annotations.npz", points=points, occluded=~joints.visible.T, area=joints.area)


def _write_dataset(
    reader: Reader, entry: Entry, meta: VideoMeta, options: EvaluateOptions, folder: Path, grid: QuerySet | None
) -> None:
    """The files of :func:`run` for a clip of a data set. Its own metrics get its labels, as arrays ``labels/NAME``."""
    from everypoint.evaluate.datasets import dataset_queries
    from everypoint.evaluate.protocol import queries_from_annotations

    size = meta.original_size
    labels = scored_labels(reader, entry, meta.used_range, size)
    (points, occluded), own = labels.annotations(size), {}
    if reader.has_own_metrics and options.is_default:
        sampled = dataset_queries(labels, size)
        queries = (sampled.query_points * (1, *size))[:, [0, 2, 1]].astype(np.float32)
        ids, sets = sampled.ids, np.full(labels.count, reader.name)
        own = {f"labels/{name}": array for name, array in vars(labels).items()}
    else:
        queries, ids, sets = queries_from_annotations(points, occluded, options.query_modes, options.query_stride, size)
    if not (len(queries) or grid):  # the clip is not scored, but the stages that follow need a point
        queries, ids, sets = grid_queries(meta, 1, 0, None)
    _write_queries(folder, (queries, ids, sets), grid)
    atomic.save_npz(folder / "annotations.npz", points=points, occluded=occluded, dataset=np.array(reader.name), **own)


def _frames(entry: Entry, meta: VideoMeta, stored: Path | None) -> Any:
    from everypoint.data.video.lazy import LazyFrames

    return load_frames(stored.parent, verify=False) if stored else LazyFrames(entry, meta)


def _grid_beside_truth(
    entry: Entry, meta: VideoMeta, options: QueryOptions, frames: Any, objects: Path | None, seed: int
) -> QuerySet:
    """The points that the options choose, inside the video's mask or on its objects."""
    masks = masks_of(entry.mask if options.mask == "auto" else None, entry, meta, meta.original_size)
    return place_points(frames, meta, options, masks, objects_in(objects, meta), seed)


def _check_against_video(path: Path, entry: Entry, meta: VideoMeta, frames: Any) -> None:
    """Refuse the user's annotations in ``path`` if a cheap flow shows that they have been misread."""
    from everypoint.correspondences.flow.agreement import FlowReference
    from everypoint.data.video.annotations import load_annotations
    from everypoint.data.video.frame_names import FrameNames
    from everypoint.evaluate.video_check import check_annotations_follow

    flow = FlowReference(frames, meta.cuts)
    count = FrameNames(entry).count
    check_annotations_follow(shown(path.name), *load_annotations(path, count), flow, meta, count)


def run(
    *,
    entry: Entry,
    meta: Path,
    options: QueryOptions,
    output: Path,
    evaluate: EvaluateOptions | None = None,
    seed: int = 0,
    frames: Path | None = None,
    objects: Path | None = None,
    shot: int = 0,
    footage: Footage | None = None,
) -> None:
    """Write ``queries.npz``, ``annotations.npz``, ``query_frames.json`` and notes into the folder of ``output``."""
    folder, video, evaluate = output.parent, load_meta(meta.parent), evaluate or EvaluateOptions.model_validate({})

    def images() -> Any:
        return footage.frames if footage else _frames(entry, video, frames)

    def added_grid() -> QuerySet | None:
        is_wanted = has_grid_beside_truth(entry, options)
        return _grid_beside_truth(entry, video, options, images(), objects, seed) if is_wanted else None

    if reader := reader_of(entry):
        with noted(folder):
            _write_dataset(reader, entry, video, evaluate, folder, added_grid())
        return
    if entry.annotations is not None and is_joints(entry.annotations):
        with noted(folder):
            _write_joints(entry.annotations, video, folder, added_grid())
        return
    with noted(folder):
        (queries, ids, sets), truth, corrections, roles = collect(entry, video, options, evaluate, shot=shot > 0)
        arrays = set(load_arrays(entry.annotations)) if entry.annotations else set()
        rendered = "rendered" in arrays
        if entry.annotations is not None and not (rendered or "verified" in arrays):
            _check_against_video(entry.annotations, entry, video, images())
        refill, found, is_grid = None, objects_in(objects, video), sets[0] == "grid"
        mask = entry.mask if options.mask == "auto" else None
        if not is_grid and (added := added_grid()):
            (queries, ids, sets), refill = _with_grid((queries, ids, sets), added), added.refill
        elif (found and found.names) or (is_grid and (options.random or options.every)):  # a shot may have no objects
            grid = place_points(images(), video, options, masks_of(mask, entry, video), found, seed)
            queries, ids, sets, refill = grid.queries, np.array(grid.ids), np.full(len(grid.ids), "grid"), grid.refill
        elif options.refill and is_grid:
            refill = refill_of(video, options, masks_of(mask, entry, video))
        elif options.random or options.every or (options.horizon and not is_grid):
            logger.warning("random, every and horizon do not apply to a video with its own points or ground truth")
    points, occluded = truth
    logger.info("%d queries, %d corrections, %d annotated tracks", len(queries), len(corrections.column), len(points))
    horizon = (options.horizon or 0) if is_grid else 0
    save_queries(folder / "queries.npz", queries, ids, sets, corrections, roles, refill, horizon)
    atomic.save_npz(folder / "annotations.npz", points=points, occluded=occluded, rendered=np.array(rendered))
    atomic.write_json(folder / "query_frames.json", sorted({int(t) for t in queries[:, 0]}))


def _ignored(step: Step) -> list[str]:
    """The options of the grid, if a file has the points. A shot in which it has none gets a grid."""
    names = "grid", "query_frame", "refill", "max_points", "random", "moving", "every", "horizon", "beside_truth"
    has_points = step.entry.queries and not step.arguments.get("shot")
    return [*(f"queries.{name}" for name in names), "seed"] if has_points else []


def _of_project(step: Step) -> list[Any]:
    """The skeleton and the crops that labels take from their project."""
    labels, video = step.entry.queries, step.entry.named_path
    return surroundings(table_of(labels, video), video) if labels else []


def _cost(step: Step) -> Cost:
    cost, reader = costs.small(step.video.size, 60.0 * step.video.points + NOTES), reader_of(step.video.entry)
    if reader is None or step.entry.annotations is None:
        return cost
    megabytes = reader.megabytes(step.entry.annotations)
    return cost._replace(megabytes=cost.megabytes + megabytes, single=megabytes / LABELS_MB_PER_SECOND)


STAGE = Stage(
    __name__,
    outputs=("queries.npz", "annotations.npz", "query_frames.json"),
    shown=(),
    excerpt=_of_project,
    ignored=_ignored,
    cost=_cost,
)
