"""Mismatches: a flow over many frames carries a point to its twin, or to the background that it has left.

Such a flow agrees with itself there and back, and the twin looks like the query. The flows from frame to frame know
better: they still hold the point elsewhere, or they show that the twin has been another thing all along.
"""

import numpy as np

from everypoint.geometry import inside_index, length
from everypoint.trackers.alignment.appearance import Places
from everypoint.trackers.chaining.cycle import step
from everypoint.trackers.chaining.evidence import Evidence

MISMATCH_PX = 8.0  # from where the step over one frame ends
BETTER_COSINE = 0.1  # by which such a step must be more similar to the query than a valid step over one frame
TRACED_FRAMES = 4  # from which a step is traced back
ELSEWHERE_PX = 16.0  # from the start of a step at which the trace must end to refute it


def mismatched(
    evidence: Evidence, point: np.ndarray, before: Places, after: Places, holds: np.ndarray, similarity: np.ndarray
) -> np.ndarray:
    """Which of the steps [M] that compete for some points end on another thing, bool [M].

    Args:
        evidence: the flows.
        point: int [M], equal for steps that compete.
        before, after: where they start and end.
        holds: bool [M], whether they pass all other checks.
        similarity: [M], of their ends with the queries.
    """
    gap, xy = np.abs(after[0] - before[0]), after[1]
    shortest = np.full(point.max(initial=0) + 1, -1)
    shortest[point[gap == 1]] = np.flatnonzero(gap == 1)
    short = shortest[point]  # -1 in presets without flows over one frame
    asked, departs = holds & (short >= 0), length(xy - xy[short]) > MISMATCH_PX
    found = asked & departs & holds[short] & (similarity < similarity[short] + BETTER_COSINE)
    rows = np.flatnonzero(asked & (departs | ~holds[short]) & ~found & (gap >= TRACED_FRAMES))
    origin = _traced(evidence, after[0][rows], before[0][rows], xy[rows])
    found[rows] = length(origin - before[1][rows]) > ELSEWHERE_PX
    return found


def _traced(evidence: Evidence, i: np.ndarray, j: np.ndarray, xy: np.ndarray) -> np.ndarray:
    """Points [n, 2] of frames i carried to other frames j, one frame at a time; NaN where a flow on the way fails."""
    found, rows = np.full_like(xy, np.nan), np.arange(len(xy))
    while len(rows):
        to = i + np.sign(j - i)
        xy, error = step(evidence.store, i, to, xy)
        holds = (error < evidence.options.cycle_threshold) & inside_index(xy, *evidence.size)
        arrived = np.flatnonzero(holds & (to == j))
        found[rows[arrived]] = xy[arrived]
        going = np.flatnonzero(holds & (to != j))
        rows, i, j, xy = (of.take(going, 0) for of in (rows, to, j, xy))
    return found
