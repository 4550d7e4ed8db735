"""Hidden points that the flows around them find again.

The walk moves away from the query, so it knows only what came before a frame. Flows also arrive from later frames that
show the point. Where enough of them agree with where it is expected, the point is visible.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from everypoint.base.track_arrays import TrackArrays, batches
from everypoint.config.tracking.walk import ReadoutOptions
from everypoint.geometry import inside_index, length
from everypoint.trackers.alignment.appearance import Appearance
from everypoint.trackers.chaining.evidence import Evidence

STEPS_AT_ONCE = 4096  # more would leave the processor's cache


def redetect_by_flow(
    found: TrackArrays, expected: np.ndarray, evidence: Evidence, options: ReadoutOptions, appearance: Appearance
) -> TrackArrays:
    """Make hidden points visible where flows from frames that show them agree; the others stay as they are.

    Args:
        found: tracks of N queries.
        expected: [T, N, 2], where their hidden points are expected.
        evidence: what carries points from frame to frame.
        options: ``recover_support`` flows have to agree to ``agreement`` px.
        appearance: of the queries.
    """
    i, j = pairs = evidence.pairs(len(found.tracks))
    scale, cells = options.agreement, found.visible.size
    total, moment, support = np.zeros(cells), np.zeros((2, cells)), np.zeros(cells, int)
    asked = found.visible[i] & ~found.visible[j]
    for arrived in arrivals(asked, pairs, found.tracks, evidence, options, appearance):
        place = j[arrived.pair] * found.visible.shape[1] + arrived.row
        distance = length(arrived.xy - expected.reshape(-1, 2)[place])
        weight = 1 / (0.1 + arrived.error**2) / (1 + (distance / scale) ** 2) ** 2
        some, place = np.unique(place, return_inverse=True)  # few of many cells
        total[some] += np.bincount(place, weight)
        moment[:, some] += [np.bincount(place, weight * axis) for axis in arrived.xy.T]
        support[some] += np.bincount(place[distance < scale], minlength=len(some))
    again = (support >= options.recover_support).reshape(found.visible.shape)
    mean = (moment / np.maximum(total, 1e-9)).T.reshape(found.tracks.shape)
    tracks = np.where(again[..., None], mean, found.tracks).astype(np.float32)
    return TrackArrays(tracks, found.visible | again, np.where(again, np.float32(0.5), found.confidence))


class Arrivals(NamedTuple):
    """Where points land in steps between frames. Only steps that count as evidence are here."""

    pair: np.ndarray  # int [n], of the pairs of frames
    row: np.ndarray  # int [n], of the tracks
    xy: np.ndarray  # float32 [n, 2]
    error: np.ndarray  # float32 [n], forward-backward, px


def arrivals(
    asked: np.ndarray,
    pairs: tuple[np.ndarray, np.ndarray],
    tracks: np.ndarray,
    evidence: Evidence,
    options: ReadoutOptions,
    appearance: Appearance,
) -> Iterator[Arrivals]:
    """Where points of ``tracks`` [T, N, 2] land in the ``asked`` steps [E, N] between ``pairs``, some at a time."""
    (i, j), (every, row) = pairs, np.nonzero(asked)
    for part in batches(len(every), STEPS_AT_ONCE):
        pair, point = every[part], row[part]
        source, target = i[pair], j[pair]
        before = tracks[source, point]
        there, error = evidence.step(source, target, before)
        counts = inside_index(there, *evidence.size) & (error <= options.recover_error)
        pair, point, there, error = pair[counts], point[counts], there[counts], error[counts]
        steps = (i[pair], before[counts]), (j[pair], there)
        same = appearance.compare(point, *steps, evidence.options).same_surface
        yield Arrivals(pair[same], point[same], there[same], error[same])
