"""What can become of a match or a long track between two frames."""

import enum
from typing import NamedTuple

import numpy as np


class Outcome(enum.StrEnum):
    """The reason why a correspondence was kept or rejected."""

    KEPT = "kept"
    CHAINED = "chained"
    OCCLUDED = "occluded"
    SPARSE = "sparse"
    LEAVES = "leaves"
    CYCLE = "cycle"
    APPEARANCE = "appearance"
    DEPTH = "depth"
    LOST = "lost"


PASSED = (Outcome.KEPT, Outcome.CHAINED, Outcome.OCCLUDED)  # the pixels from which the table draws its rows


class MatchedPoints(NamedTuple):
    """The N correspondences between frames i and j from which a model learns.

    Attributes:
        xy_i: float32 [N, 2], raster coordinates (x, y) in frame i, in pixels of the original frames.
        xy_j: the same in frame j.
        occluded: bool [N], kept although the point is occluded in frame j.
        score: float32 [N], 0..1; higher is more reliable. Long tracks have 1.
    """

    xy_i: np.ndarray
    xy_j: np.ndarray
    occluded: np.ndarray
    score: np.ndarray


class Outcomes(NamedTuple):
    """What was kept and rejected between frames i and j.

    An outcome is ``kept``, ``chained``, ``occluded`` (but kept), ``sparse`` (kept from a sparse source), ``leaves``
    (the frame), ``lost``, or the check that has rejected it: ``cycle``, ``appearance`` or ``depth``.

    Attributes:
        pixels: str [h, w], the filter's outcome for the flow at the centres of cells that tile frame i. None without a
            stored flow.
        xy: float32 [N, 2], the matches or long tracks in frame i, in raster pixels of the original frames.
        outcome: str [N], of each of these.
        thinned: the number of matches that have passed the filter, but did not fit into the table.
        notes: a sentence for each thing that is unknown.
    """

    pixels: np.ndarray | None
    xy: np.ndarray
    outcome: np.ndarray
    thinned: int = 0
    notes: tuple[str, ...] = ()


def first_that_holds(conditions: dict[Outcome, np.ndarray], otherwise: Outcome) -> np.ndarray:
    """For each of N points, the first outcome whose condition bool [N] is true, as str [N]."""
    return np.select(list(conditions.values()), [outcome.value for outcome in conditions], otherwise.value)


def repeated(outcome: Outcome, count: int) -> np.ndarray:
    """One outcome for ``count`` points."""
    return np.full(count, outcome.value)


def coincides(points: np.ndarray, others: np.ndarray) -> np.ndarray:
    """Whether each of the points [N, C] is among the others [M, C], up to rounding; bool [N]."""
    from scipy.spatial import KDTree

    return np.asarray(KDTree(others).query(points, distance_upper_bound=0.01)[0] < np.inf)
