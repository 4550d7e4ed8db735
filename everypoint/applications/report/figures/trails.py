"""What a strip of frames shows: the same points of each method and of the ground truth, with their trails."""

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

import numpy as np

from everypoint.applications.report.camera import Background
from everypoint.applications.report.colours import choose_points
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.evaluate.protocol import QUERY_TOLERANCE
from everypoint.evaluate.tapvid import SCORED_SIZE
from everypoint.geometry import raster_to_index, scale_raster

MAX_ANNOTATED, MAX_POINTS = 40, 1024
TRAIL_FRAMES = 24
PLACED = "grid-", "random-"  # how the ids of points begin that nobody has chosen


def truth_of(tracks: Tracks, annotations: Path) -> Tracks | None:
    """The ground truth of some annotated points, each with the id of its earliest query; None if there is none."""
    data = atomic.load_npz(annotations, only=("points", "occluded"))
    if data["occluded"].shape[1:] != (len(tracks.xy),):
        return None
    xy, found = data["points"].swapaxes(0, 1), dict[int, int]()  # [T, N, 2], and the query of each annotated track
    queried = scale_raster(tracks.queries[:, 1:], tracks.frame_size, (1, 1))
    candidates = np.flatnonzero(~is_placed(tracks))
    for query in candidates[np.argsort(tracks.queries[candidates, 0], kind="stable")]:
        distances = np.abs(xy[int(tracks.queries[query, 0])] - queried[query]).max(-1) * max(SCORED_SIZE)
        for track in np.flatnonzero(distances <= QUERY_TOLERANCE)[:1].tolist():
            found.setdefault(track, query)
    if not found:
        return None
    annotated, queries = np.array(list(found.items())).T
    chosen = choose_points(tracks.queries[queries], MAX_ANNOTATED)
    positions = scale_raster(xy[:, annotated[chosen]], (1, 1), tracks.frame_size)
    return replace(tracks.select(queries[chosen]), xy=positions, visible=~data["occluded"][annotated[chosen]].T)


def is_placed(tracks: Tracks) -> np.ndarray:
    """Which points, bool [N], belong to a grid or are random."""
    return np.array([str(name).startswith(PLACED) for name in tracks.query_ids], bool)


def thinned(tracks: Tracks) -> Tracks:
    """As many of the tracks as a small picture can show."""
    return tracks.select(choose_points(tracks.queries, MAX_POINTS))


def same_points(rows: Mapping[str, Tracks], like: Tracks) -> dict[str, Tracks]:
    """Of each method's tracks, those with the ids of ``like``. A grid that refills may lack some."""
    found = {}
    for name, tracks in rows.items():
        column_of = {point: column for column, point in enumerate(tracks.query_ids)}
        found[name] = tracks.select(np.array([column_of[point] for point in like.query_ids if point in column_of], int))
    return found


def camera_shift(frames: np.ndarray, tracks: Tracks, t: int) -> np.ndarray:
    """How far the background moves from each frame of a trail to its last frame t: original pixels [L, 2].

    The ``tracks``, of any method, only tell where the subject is.
    """
    trail, size = range(max(0, t - TRAIL_FRAMES), t + 1), frames.shape[1:3]
    points = raster_to_index(scale_raster(tracks.xy[trail.start : trail.stop], tracks.frame_size, size))
    background = Background(points, size)
    for number, frame in enumerate(trail):
        background.see(number, np.ascontiguousarray(frames[frame]))
    return scale_raster(background.path[-1] - background.path, size, tracks.frame_size)
