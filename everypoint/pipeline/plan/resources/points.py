"""How many points the jobs of a video track and from which frames, by which their time and memory are estimated."""

import contextlib
import math
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.config.tracking.appearance import MIN_LABELS
from everypoint.data.video.datasets.base import TRACKS
from everypoint.data.video.datasets.registry import reader_of
from everypoint.errors import ArtifactError, InputError
from everypoint.pipeline.clip.queries import expected_points, has_grid_beside_truth
from everypoint.pipeline.plan.videos import Videos

if TYPE_CHECKING:
    from everypoint.data.points.query_rows import Rows


def count_points(videos: Videos, video: str, made: str | None = None) -> int:
    """The points of the grid, or those that the user's labels and ground truth give.

    These are known exactly once the stage queries has ``made`` its file, which is before a job that tracks them is
    submitted. Until then, the rows of a ``.csv`` count.
    """
    size, labels = videos.size(video), videos.entry(video).queries
    grid = expected_points(videos.queries_of(video), size.frames, (size.height, size.width))
    if labels is None and not videos.entry(video).is_annotated:
        options = videos.queries_of(video)
        if options.horizon:  # as many whole tracks as have the same number of positions
            return math.ceil(grid * min(1, options.horizon / size.frames))
        return max(grid, min(options.max_points, grid * (2 + size.frames // 16))) if options.refill else grid
    with contextlib.suppress(OSError, ArtifactError, KeyError):
        if made:
            shapes = atomic.npz_shapes(made)
            points, corrections = shapes["queries"][0], shapes.get("corrections", (0,))[0]
            return points + min(corrections, 2 * points)  # each label is tracked only to its neighbours
    if has_grid_beside_truth(videos.entry(video), videos.queries_of(video)):
        return TRACKS + grid
    return TRACKS if _has_own_queries(videos, video) else _rows(labels) or grid


def _has_own_queries(videos: Videos, video: str) -> bool:
    """Whether a data set's protocol queries all tracks in the first frame."""
    reader = reader_of(videos.entry(video))
    return reader is not None and reader.has_own_metrics and videos.config.evaluate.is_default


def query_rounds(videos: Videos, video: str, made: str | None = None) -> list[np.ndarray]:
    """The frames, int [N], of each set of queries that is tracked at once. Unknown ones are spread over the video."""
    size, entry, options = videos.size(video), videos.entry(video), videos.queries_of(video)
    frames, points = range(max(1, size.frames)), count_points(videos, video)
    if entry.queries or entry.is_annotated:
        with contextlib.suppress(OSError, ArtifactError):
            if made:
                # The queries are one round, and their corrections another.
                places = atomic.load_npz(made, only=("queries", "corrections")).values()
                return [rows[:points, 0].astype(int).clip(max=frames[-1]) for rows in places]
        if _has_own_queries(videos, video):
            return [np.zeros(points, int)]
        if entry.is_annotated:
            return [_spread(points, frames[:: videos.config.evaluate.query_stride])]
        if (listed := _listed(entry.queries)) is None:
            return [_spread(points, frames)]
        used = videos.frames_of(video)
        return [((listed.t - used.start) // used.stride).clip(0, frames[-1])]
    grid = expected_points(options, size.frames, (size.height, size.width))
    first = min(options.query_frame, frames[-1])
    times = _spread(grid, frames if options.random else frames[first :: options.every or len(frames)])
    if not options.refill:
        return [times]
    rounds = 2 + len(frames).bit_length()  # see everypoint.trackers.refill
    return [times, *np.array_split(_spread(max(0, points - grid), frames), rounds)]


def _spread(points: int, frames: range) -> np.ndarray:
    """The frames of so many points that are divided evenly among ``frames``."""
    return np.array(frames)[np.linspace(0, len(frames), points, endpoint=False).astype(int)]


def may_have_enough_labels(labels: Path) -> bool:
    """Whether a file may label one point often enough to learn its appearance. Only tables of ours are read."""
    rows = _listed(labels)
    return rows is None or bool(np.bincount(rows.track[rows.visible]).max(initial=0) >= MIN_LABELS)


def _listed(labels: Path | None) -> Rows | None:
    """The rows of a table of ours; None for other files."""
    from everypoint.data.points.query_rows import read_rows
    from everypoint.data.points.table import Sheet

    if labels is not None and labels.suffix.lower() == ".csv":
        with contextlib.suppress(OSError, InputError):
            return read_rows(Sheet(labels).points())
    return None


def _rows(labels: Path | None) -> int:
    """The rows of a table of labels below its header; 0 for other files."""
    if labels is not None and labels.suffix.lower() == ".csv":
        with contextlib.suppress(OSError), labels.open("rb") as file:
            return max(0, sum(1 for _ in file) - 1)
    return 0
