"""Multi-interval flow chaining, as in MFT (Neoral et al., WACV 2024).

A point can reach the frame t from any earlier frame s of its own track that has a flow s -> t. Each such candidate
costs as much as the track at s, plus a constant, plus the squared forward-backward error of the flow. The valid
candidate that is cheapest and most like the query wins. If none is valid, the point is occluded. It then takes the
cheapest candidate at a penalty, so that later frames prefer flows that jump over the occlusion.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from everypoint.base.track_arrays import TrackArrays, batches, empty_tracks
from everypoint.config.tracking.walk import WalkOptions
from everypoint.geometry import inside_index, length
from everypoint.trackers.alignment.appearance import Appearance
from everypoint.trackers.chaining.evidence import Evidence, Links

NEVER = 1e9  # more than any cost: a valid candidate comes before an invalid one
MAX_ERROR_PX = 20.0  # at which the cost of one step saturates
ROWS_AT_ONCE = 512  # queries whose candidates are judged at once: more would leave the processor's cache


class Candidates(NamedTuple):
    """Points that could arrive in one frame from several earlier ones."""

    xy: np.ndarray  # float32 [M, 2]
    cost: np.ndarray  # float32 [M], what the track has cost when it arrives this way
    unlike: np.ndarray  # float32 [M], price of looking unlike the query; decides, but is not handed on
    holds: np.ndarray  # bool [M], the evidence says visible


def chain_flows(
    evidence: Evidence,
    queries: np.ndarray,
    frames: int,
    at_once: int = 0,
    *,
    only_visible: bool = False,
    appearance: Appearance | None = None,
    is_shown: np.ndarray | bool = True,
) -> TrackArrays:
    """Track queries [N, 3] (t, x, y index) through ``frames`` frames, forwards and backwards in time.

    Every interval of the evidence's options that its flows hold is used. ``at_once`` replaces ``ROWS_AT_ONCE``.
    With ``only_visible``, occluded positions are meaningless, which saves time; the visible ones stay the same.
    Points that continue from earlier frames bring their ``appearance``, and whether each ``is_shown`` at its start.
    """
    out = empty_tracks(frames, queries)
    cost = np.full((frames, len(queries)), np.inf, np.float32)
    start = queries[:, 0].astype(int)
    cost[start, np.arange(len(queries))] = 0
    out.visible[start, np.arange(len(queries))] = is_shown
    appearance = appearance or evidence.appearance(queries)
    for away in range(1, frames):  # frames from the query, both ways at once
        ahead, back = np.flatnonzero(start + away < frames), np.flatnonzero(start >= away)
        rows = np.concatenate([ahead, back])
        direction = np.repeat([1, -1], [len(ahead), len(back)])
        if only_visible:  # a point can return only from a frame that shows it
            gaps = np.array([gap for gap in evidence.options.intervals if gap <= away], int)[:, None]
            may_return = out.visible[start[rows] + (away - gaps) * direction, rows].any(0)
            rows, direction = rows[may_return], direction[may_return]
        for part in batches(len(rows), at_once or ROWS_AT_ONCE):
            step = _Step(rows[part], start[rows[part]], direction[part], away)
            _link(evidence, out, cost, step, appearance, only_visible)
    return out


class _Step(NamedTuple):
    """Queries [n] that arrive in new frames, so many frames from their own."""

    rows: np.ndarray
    start: np.ndarray  # their own frames
    direction: np.ndarray  # 1 or -1
    away: int

    @property
    def target(self) -> np.ndarray:
        """The frames [n] that the points reach in this step."""
        return self.start + self.away * self.direction


def consistent(before: np.ndarray, after: np.ndarray, error: np.ndarray, options: WalkOptions) -> np.ndarray:
    """Whether steps [n, 2] -> [n, 2] with these forward-backward errors [n] pass the cycle check.

    A fast point may err more: the threshold grows by ``cycle_relative`` px per px of motion.
    """
    motion = length(after - before)
    return error <= options.cycle_threshold + options.cycle_relative * motion


def _link(
    evidence: Evidence, out: TrackArrays, cost: np.ndarray, step: _Step, appearance: Appearance, only_visible: bool
) -> None:
    """Write the best candidate of each query of a step."""
    options, (rows, t) = evidence.options, (step.rows, step.target)
    gaps = np.array([gap for gap in options.intervals if gap <= step.away], int)
    source = t - gaps[:, None] * step.direction  # [K, n]
    is_tried = evidence.known(np.minimum(source, t), gaps[:, None], len(cost))
    if only_visible:
        is_tried &= out.visible[source, rows]
    if not is_tried.any():
        return
    way, column = np.nonzero(is_tried)
    found = _by_flows(evidence, out, cost, (rows[column], source[way, column], t[column]), step.away, appearance)
    best = _best_of_each(found, is_tried)
    t, rows = t[column[best]], rows[column[best]]
    holds, price = found.holds[best], found.cost[best]
    out.tracks[t, rows], out.visible[t, rows] = found.xy[best], holds
    cost[t, rows] = price + np.where(holds, 0, options.occlusion_cost)
    out.confidence[t, rows] = np.where(holds, 1 / (1 + price / options.cycle_threshold**2), 0)


def _best_of_each(found: Candidates, is_tried: np.ndarray) -> np.ndarray:
    """The number of the best candidate of each point that has any: valid ones first, then by cost.

    The candidates are those where ``is_tried`` [K, n], for K intervals and n points, in the order of that array.
    """
    rank, number = np.full(is_tried.shape, np.inf), is_tried.cumsum().reshape(is_tried.shape) - 1
    rank[is_tried] = np.fmin(found.cost.astype(np.float64) + found.unlike + np.where(found.holds, 0, NEVER), np.inf)
    points = np.flatnonzero(np.isfinite(rank.min(0)))
    return number[rank.argmin(0)[points], points]


def _by_flows(
    evidence: Evidence,
    out: TrackArrays,
    cost: np.ndarray,
    steps: tuple[np.ndarray, np.ndarray, np.ndarray],
    away: int,
    appearance: Appearance,
) -> Candidates:
    """Candidates along flows of queries [M] from frames [M] to frames [M] that are ``away`` from the queries' own."""
    (rows, source, target), options = steps, evidence.options
    before = out.tracks[source, rows]
    xy, error = evidence.step(source, target, before)
    holds = consistent(before, xy, error, options) & inside_index(xy, *evidence.size) & out.visible[source, rows]
    links = Links(rows, (source, before), (target, xy), away)
    compared = appearance.compare(rows, links.before, links.after, options, holds)
    holds = evidence.valid(links, compared, holds)
    price = cost[source, rows] + options.step_cost + np.minimum(error, MAX_ERROR_PX) ** 2
    return Candidates(xy, price.astype(np.float32), options.appearance_cost * (1 - compared.similarity), holds)
