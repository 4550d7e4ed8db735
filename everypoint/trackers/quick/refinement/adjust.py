"""All frames of a track at once: the positions that agree best with every flow between them.

The walk reaches each frame by one route, and what that route gets wrong stays in it. Here every flow between two frames
that show a point is a measurement of where it goes, and its track is the robust least-squares solution of all of them,
tied to the query. Errors that differ from route to route average out, and where a route is wrong the others outvote it.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np
from scipy.sparse import csr_array

from everypoint.base.track_arrays import TrackArrays
from everypoint.config.tracking.walk import ReadoutOptions
from everypoint.trackers.alignment.appearance import Appearance
from everypoint.trackers.chaining.evidence import Evidence
from everypoint.trackers.quick.refinement.by_flow import arrivals

REWEIGHTINGS = 4  # of the robust loss
STAY = 1e-3  # weight of a position's own place; a flow that agrees weighs 1
MOST_ITERATIONS = 200  # of the linear solver
BACK = 1.0  # px of forward-backward error at which a flow weighs half
ENOUGH = 1e-4  # of the first residual, where the solver stops
NUMBERS_AT_ONCE = 2**22  # pairs of frames times points that are solved together: 64 MB an array


class Measurements(NamedTuple):
    """Flows between frames at the points of N tracks, E ordered pairs."""

    i: np.ndarray  # int [E], from
    j: np.ndarray  # int [E], to
    motion: np.ndarray  # float32 [E, N, 2], px; 0 where it does not count
    weight: np.ndarray  # float32 [E, N], 1 for a flow whose way back ends where it began; 0 where it does not count


def adjust(
    found: TrackArrays,
    evidence: Evidence,
    queries: np.ndarray,
    options: ReadoutOptions,
    appearance: Appearance | None = None,
) -> TrackArrays:
    """Move the visible positions of tracks to where the flows between them agree.

    Args:
        found: tracks of queries [N, 3] (t, x, y index).
        evidence: the flows, and what judges them.
        options: ``agreement`` scales the robust loss.
        appearance: of the points, if not that at their queries.
    """
    pairs, appearance = evidence.pairs(len(found.tracks)), appearance or evidence.appearance(queries)
    at_once = max(1, NUMBERS_AT_ONCE // max(1, len(pairs[0])))
    tracks = found.tracks.copy()
    for part in (slice(n, n + at_once) for n in range(0, len(queries), at_once)):
        here, own = found.columns(part), queries[part, 0].astype(int)
        measured = measure(here, pairs, evidence, options, appearance.with_features(appearance.own[part]))
        solved = solve(here.tracks, own, measured, options.agreement)
        tracks[:, part] = np.where(here.visible[..., None], solved, here.tracks)
    return found._replace(tracks=tracks.astype(np.float32))


def measure(
    found: TrackArrays,
    pairs: tuple[np.ndarray, np.ndarray],
    evidence: Evidence,
    options: ReadoutOptions,
    appearance: Appearance,
) -> Measurements:
    """Flows between the frames of ``pairs`` (:meth:`Evidence.pairs`) where both show a point, if they pass checks."""
    i, j = pairs
    motion = np.zeros((len(i), found.tracks.shape[1], 2), np.float32)
    weight = np.zeros(motion.shape[:2], np.float32)
    both = found.visible[i] & found.visible[j]
    for pair, row, xy, error in arrivals(both, pairs, found.tracks, evidence, options, appearance):
        weight[pair, row] = 1 / (1 + (error / BACK) ** 2)
        motion[pair, row] = xy - found.tracks[i[pair], row]
    return Measurements(i, j, motion, weight)


def solve(tracks: np.ndarray, own: np.ndarray, measured: Measurements, scale: float) -> np.ndarray:
    """Positions [T, N, 2] x of least weighted sum of rho(|x_j - x_i - motion_ij|).

    x stays in each track's frame ``own``. rho is Geman and McClure's, r^2 / (1 + (r / scale)^2), by iteratively
    reweighted least squares from ``tracks``, each by conjugate gradients. The systems are as sparse as the pairs and
    never formed.

    Args:
        tracks: [T, N, 2], the start.
        own: int [N], the frame of each query.
        measured: flows between their frames.
        scale: px at which a measurement's weight is a quarter.
    """
    i, j, motion, trust = measured
    difference = _difference(i, j, len(tracks))
    x = tracks.astype(np.float64)
    free = np.ones((*tracks.shape[:2], 1))
    free[own, np.arange(len(own))] = 0
    for _ in range(REWEIGHTINGS):
        residual = motion - _apply(difference, x)
        weight = trust[..., None] / (1 + (residual**2).sum(-1, keepdims=True) / scale**2) ** 2  # [E, N, 1]
        x = x + free * _conjugate_gradients(difference, weight, free, _apply(difference.T, weight * residual))
    return x


def _difference(i: np.ndarray, j: np.ndarray, frames: int) -> csr_array:
    """The sparse matrix [E, T] that takes positions x in all frames to x_j - x_i, for the frames i and j [E]."""
    rows, columns = np.arange(len(i)).repeat(2), np.stack([i, j], -1).ravel()
    return csr_array((np.tile([-1.0, 1.0], len(i)), (rows, columns)), shape=(len(i), frames))


def _conjugate_gradients(difference: csr_array, weight: np.ndarray, free: np.ndarray, target: np.ndarray) -> np.ndarray:
    """Steps [T, N, 2] of all tracks at once: (D' W D + STAY) step = target on the free frames.

    Each track stops when it has converged, so that it does not depend on the others.
    """
    diagonal = _apply(abs(difference).T, weight) + STAY  # [T, N, 1]
    step, residual = np.zeros_like(target), free * target
    scaled = residual / diagonal
    direction, energy = scaled, (residual * scaled).sum(0)  # energy [N, 2]
    enough = ENOUGH**2 * energy
    for _ in range(MOST_ITERATIONS):
        if not (unsolved := energy > enough).any():
            break
        image = free * (_apply(difference.T, weight * _apply(difference, direction)) + STAY * direction)
        along = unsolved * energy / np.maximum((direction * image).sum(0), 1e-30)
        step = step + along * direction
        residual = residual - along * image
        scaled = residual / diagonal
        before, energy = energy, (residual * scaled).sum(0)
        direction = scaled + energy / np.maximum(before, 1e-30) * direction
    return step


def _apply(matrix: csr_array, values: np.ndarray) -> np.ndarray:
    """A sparse matrix [A, B] times values [B, ...]."""
    return (matrix @ values.reshape(len(values), int(np.prod(values.shape[1:])))).reshape(
        matrix.shape[0], *values.shape[1:]
    )
