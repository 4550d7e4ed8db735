"""Many points, tracked block by block, so that memory does not grow with their number."""

import logging
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.journal import Journal
from everypoint.base.host import progress
from everypoint.base.track_arrays import Follow, TrackArrays, TracksWithError, batches, concatenate_tracks
from everypoint.config.cost import POINTS_AT_ONCE
from everypoint.trackers.sweep.checkpoint import arrays_of, file_stem

OPENING_POINTS = 3000  # per megapixel, that take as long to follow as the tracker takes to open
MOST_OPENING = 0.75  # share of the time; even a single point may need support points and DINOv2 afterwards

logger = logging.getLogger(__name__)


def in_blocks(follow: Follow, most: int | None = None) -> Follow:
    """A tracker that follows at ``most`` so many queries at a time; by default ``POINTS_AT_ONCE``."""

    def blocks(queries: np.ndarray) -> TrackArrays | TracksWithError:
        if len(parts := batches(len(queries), most or POINTS_AT_ONCE)) <= 1:
            return follow(queries)  # without a bar: clicks come this way
        found = []
        with progress.Progress(len(parts), "points", unit="blocks", logger=logger) as bar:
            for some in parts:
                with bar.item():
                    found.append(follow(queries[some]))
        return concatenate_tracks(found)

    return blocks


def in_saved_blocks(follow: Follow, queries: np.ndarray, most: int, folder: Path) -> TracksWithError:
    """Follow queries [N, 3] in blocks, and append each to a journal from which a stopped job continues.

    The ``folder`` belongs to one video with one set of options. Blocks from a damaged one on are tracked again.
    """
    journal, parts = Journal(folder / f"{file_stem(str(most), queries)}.blocks"), batches(len(queries), most)
    found = [TracksWithError(**arrays_of(journal, record)) for record in journal.records]
    if found:
        logger.info("continuing after %d of %d blocks of points", len(found), len(parts))
    with progress.Progress(len(parts), "points", unit="blocks", skipped=len(found), logger=logger) as bar:
        for some in parts[len(found) :]:
            with bar.item():
                found.append(TracksWithError.of(follow(queries[some])))
            journal.append({}, atomic.npz_bytes(found[-1]._asdict()))
            progress.saved.set()  # from now on, the job may go back into the queue at its time limit
    return concatenate_tracks(found)


def open_and_follow(
    open_tracker: Callable[[], Callable[..., Any]], size: tuple[int, ...], queries: np.ndarray, *further: Any
) -> TracksWithError:
    """Open a tracker of frames of ``size`` (H, W), call it with queries, and tell how far both are together."""
    opening = OPENING_POINTS * size[0] * size[1] / 1e6
    opened = MOST_OPENING * opening / (opening + len(queries))
    with progress.within(0.0, opened):
        follow = open_tracker()
    with progress.within(opened, 1.0):
        return TracksWithError.of(follow(queries, *further))
