"""The times at which frames were taken, for all tables and measures. Players have their own; see :mod:`.rates`.

The arguments ``meta`` are what a file of tracks records of its video (``VideoMeta.for_tracks``).
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np

STATED, WITHHELD = "video", "withheld"
MIN_CADENCE_REPEATS = 3  # at regular distances, which show that a video was converted to a higher rate
MAX_ROUNDING_FRAMES = 1.05  # by which such a conversion spreads the times of pictures around their true ones


def time_base(meta: Mapping[str, Any], fps: float) -> str:
    """Where the times come from, in words. ``fps`` is the rate of the frames in use."""
    if meta.get("time_conflict"):
        return WITHHELD
    return f"assumed {fps * int(meta.get('stride', 1)):g} frames per second" if meta.get("assumed_rate") else STATED


def withheld_note(conflict: str) -> str:
    """The warning about a conflict, whose text ends with the option that decides it."""
    return f"times and speeds are withheld, because {conflict}"


def are_repeats(meta: Mapping[str, Any], count: int) -> np.ndarray:
    """Which of the frames in use show the picture of the one before again, bool [count]."""
    numbers = int(meta.get("start", 0)) + int(meta.get("stride", 1)) * np.arange(count)
    return np.isin(numbers, meta.get("repeats", ())) & (numbers > numbers[:1])


def capture_times(meta: Mapping[str, Any], fps: float, count: int) -> np.ndarray:
    """Seconds from the capture of the first frame in use to that of each, float64 [count]; NaN if they are withheld."""
    return np.full(count, np.nan) if meta.get("time_conflict") else likely_times(meta, fps, count)


def stated_times(meta: Mapping[str, Any], fps: float, count: int) -> np.ndarray:
    """Like :func:`capture_times`, but also NaN if the source has no rate. Tables contain these times."""
    return np.full(count, np.nan) if meta.get("assumed_rate") else capture_times(meta, fps, count)


def likely_times(meta: Mapping[str, Any], fps: float, count: int) -> np.ndarray:
    """Like :func:`capture_times`, even if a statement contradicts them. A repeated picture keeps its first time."""
    played = np.array(meta.get("times") or np.arange(count) / fps, np.float64)
    repeats = are_repeats(meta, len(played))
    pictures, stamps, taken = np.cumsum(~repeats) - 1, played[~repeats], played[~repeats]
    for first, last in _cadences(np.flatnonzero(repeats).tolist()) if meta.get("converted_rate") else ():
        run = np.arange(pictures[max(first, 0)], pictures[min(last, len(played) - 1)] + 1)
        line = np.polyval(np.polyfit(run, stamps[run], 1), run)
        if np.ptp(line - stamps[run]) < MAX_ROUNDING_FRAMES / fps:
            taken[run] = line
    return (taken[pictures] - taken[:1]) / float(meta.get("slowdown", 1))


def _cadences(repeats: Sequence[int]) -> Iterator[tuple[int, int]]:
    """The first and last frame of each stretch in which the distances of repeats differ by at most one frame."""
    start, distances = 0, set[int]()
    for end in range(1, len(repeats) + 1):
        more = distances | {repeats[end] - repeats[end - 1]} if end < len(repeats) else set()
        if not more or max(more) - min(more) > 1:
            if end - start >= MIN_CADENCE_REPEATS:
                yield repeats[start] - min(distances), repeats[end - 1] + min(distances)
            start, more = end, set()
        distances = more
