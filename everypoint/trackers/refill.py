"""A grid that refills: new points start wherever a part of a frame has no visible one."""

import logging
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

import numpy as np
from scipy.spatial import cKDTree

from everypoint.base.artifacts.points import Refill
from everypoint.base.artifacts.stored_tracks import Tracks

EMPTY = 1.25  # spacings from a node to the nearest visible point; below this, no pixel is two spacings from one

logger = logging.getLogger(__name__)


def refilled[Found: Tracks](
    found: Found, refill: Refill, track: Callable[[np.ndarray, Sequence[str]], Tracks]
) -> Found:
    """The tracks of a grid, and those of further points, which ``track`` follows both ways.

    The first and the last frame are filled first, then ever more frames halfway between those that are done. New
    surface thus gets its points once, and the limit leaves no part of the video empty.
    """
    frames = len(found.xy)
    rounds = [[0], [frames - 1], *(range(2**k, frames - 1, 2 ** (k + 1)) for k in reversed(range(frames.bit_length())))]
    for times in rounds:
        new = [(t, n) for t in times for n in _empty(found, refill, t)]
        left = max(0, refill.limit - len(found.queries))
        chosen = [new[k] for k in np.linspace(0, len(new) - 1, min(left, len(new))).astype(int)]
        if chosen:
            queries = np.array([(t, *refill.nodes[n]) for t, n in chosen], np.float32)
            found = _joined(found, track(queries, [f"grid-{n}-frame-{t}" for t, n in chosen]))
        if len(new) > left:
            logger.warning("the grid has reached its limit of %d points, so parts of frames have none", refill.limit)
            break
    return found


def _empty(found: Tracks, refill: Refill, t: int) -> np.ndarray:
    """The numbers of the nodes that need a point in a frame."""
    return np.flatnonzero(refill.allowed[t] & uncovered(refill.nodes, refill.spacing, found.xy[t, found.visible[t]]))


def uncovered(nodes: np.ndarray, spacing: float, xy: np.ndarray) -> np.ndarray:
    """Whether each node [N, 2] of a grid is far from all points [M, 2]."""
    return cKDTree(xy).query(nodes)[0] > EMPTY * spacing


def _joined[Found: Tracks](one: Found, other: Tracks) -> Found:
    axes = {"xy": 1, "visible": 1, "confidence": 1, "error": 1, "queries": 0, "query_ids": 0}
    both: dict[str, Any] = {key: np.concatenate([vars(one)[key], vars(other)[key]], k) for key, k in axes.items()}
    return replace(one, **both)
