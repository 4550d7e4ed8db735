"""How many points the jobs of a video track, by which their time and memory are estimated."""

from __future__ import annotations

import contextlib
import math
import os
from pathlib import Path

from everypoint.base.artifacts import atomic
from everypoint.errors import ArtifactError
from everypoint.pipeline.clip.queries import expected_points
from everypoint.pipeline.plan.videos import Videos
from everypoint.trackers.corrections import FEW


def count_points(videos: Videos, video: str) -> int:
    """The points of the grid, or those that the user's labels and ground truth give.

    These are known exactly once the stage queries has run, which is before a job that tracks them is submitted. Until
    then, the rows of a ``.csv`` count.
    """
    size, labels = videos.size(video), videos.entry(video).queries
    grid = expected_points(videos.queries_of(video), size.frames, (size.height, size.width))
    if labels is None and not videos.entry(video).is_annotated:
        options = videos.queries_of(video)
        if options.horizon:  # as many whole tracks as have the same number of positions
            return math.ceil(grid * min(1, options.horizon / size.frames))
        return max(grid, min(options.max_points, grid * (2 + size.frames // 16))) if options.refill else grid
    made = videos.path(video, "queries", file="queries.npz")
    with contextlib.suppress(OSError, ArtifactError, KeyError):
        if labels is None or os.path.getmtime(made) >= os.path.getmtime(labels):
            shapes = atomic.npz_shapes(made)
            points, corrections = shapes["queries"][0], shapes.get("corrections", (0,))[0]
            return points + min(corrections, FEW * points)  # further ones are tracked only to their neighbours
    return _rows(labels) or grid


def _rows(labels: Path | None) -> int:
    """The rows of a table of labels below its header; 0 for other files."""
    if labels is not None and labels.suffix.lower() == ".csv":
        with contextlib.suppress(OSError), labels.open("rb") as file:
            return max(0, sum(1 for _ in file) - 1)
    return 0
