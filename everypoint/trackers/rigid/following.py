"""Takes rigid templates from their queries through a video, beside the tracks that they check."""

import functools
from typing import NamedTuple

import numpy as np

from everypoint.base.array_trees import concatenated
from everypoint.base.host.threads import in_threads
from everypoint.base.track_arrays import even_batches
from everypoint.geometry import inside_index, length
from everypoint.trackers.rigid.loops import PEAKS, FrameMatcher
from everypoint.trackers.rigid.templates import Templates

CLEAR_COST, MAX_COST = 0.08, 0.3  # of a match that needs no second try, and of any match
CONFIRMING_COST = 0.14  # on a track that has needed no correction yet, below which nothing is searched
CONFIRMING_PX = 0.75  # by which a template may move from there to reach that cost
JOLT_PX = 6.0  # from the expected place, at which a track may have jumped to a twin
SAME_PX = 1.5  # between two positions that mean the same
MAX_REACH_PX = 48  # of a search, which grows with the speed
TURNS = 4  # angles that are tried on each side of the expected one
DETOUR_COST = 0.06  # of a place that is a whole reach from the expected one, which decides between twins
RIVAL_PX, RIVAL_SHARE, RIVAL_COST = 2.5, 0.4, 0.03  # a place so far off must cost this share more, plus this much
NO_RIVAL_COST = 0.6  # stands for the rival of a match that has none
PATIENCE_FRAMES, MAX_PATIENCE_FRAMES = 2, 12  # of a search for a lost template; each correction earns one more
TEMPLATES_AT_ONCE = 128  # of one thread


class Matches(NamedTuple):
    """Of M templates in T frames, float32. All are NaN where a template was not found."""

    xy: np.ndarray  # [T, M, 2]
    cost: np.ndarray  # [T, M]
    margin: np.ndarray  # [T, M], by how much the best other place costs more; NaN also where nothing was searched
    on_track: np.ndarray  # [T, M], the cost at the tracker's position


def follow_templates(
    templates: Templates, frames: np.ndarray, queries: np.ndarray, tracks: np.ndarray, visible: np.ndarray, reach: int
) -> Matches:
    """Match templates in frames uint8 [T, H, W, 3]. Each has a query [M, 3] and a track [T, M, 2] to check.

    A template at rest is searched within ``reach`` px.
    """
    matches = Matches(np.full(tracks.shape, np.nan, np.float32), *np.full((3, *visible.shape), np.nan, np.float32))
    for direction in (1, -1):
        follower = _Follower(queries[:, 1:], reach)
        for t in range(len(frames))[::direction]:
            rows = np.flatnonzero(((t - queries[:, 0]) * direction > 0) & follower.active)
            if parts := [rows[some] for some in even_batches(len(rows), TEMPLATES_AT_ONCE)]:
                advance = functools.partial(follower.step, FrameMatcher(templates, frames[t]), tracks[t], visible[t])
                step = concatenated(*in_threads(advance, parts))
                found = inside_index(step.xy, *frames.shape[1:3])
                for whole, part in zip(matches, step, strict=True):
                    whole[t, rows[found]] = part[found]
    return matches


class _Follower:
    """The state of templates on their way from points [M, 2] in one direction of time."""

    def __init__(self, xy: np.ndarray, reach: int) -> None:
        self._reach = reach
        self._pose = np.column_stack([xy, np.zeros(len(xy))])  # of the last match
        self._velocity = np.zeros_like(self._pose)  # per frame
        self._lost_frames = np.zeros(len(xy), int)
        self._corrections = np.zeros(len(xy), int)  # frames in which each has fitted far better than its track

    @property
    def active(self) -> np.ndarray:
        """Which templates are still searched, bool [M]."""
        return self._lost_frames < np.minimum(PATIENCE_FRAMES + self._corrections, MAX_PATIENCE_FRAMES)

    def step(self, matcher: FrameMatcher, tracked: np.ndarray, visible: np.ndarray, rows: np.ndarray) -> Matches:
        """Match some templates in the next frame. Only those that do not confirm a visible track are searched."""
        tracked, visible, elapsed = tracked[rows], visible[rows], 1 + self._lost_frames[rows, None]
        last, motion = self._pose[rows], elapsed * self._velocity[rows]
        pose = np.column_stack([tracked, (last + motion)[:, 2]])
        on_track = matcher.cost(rows, pose)
        cost, margin = on_track.copy(), np.full(len(rows), np.nan)
        near = visible & (cost > CLEAR_COST) & (cost < MAX_COST)
        pose[near], cost[near] = matcher.refine(rows[near], pose[near], rounds=2)
        has_corrected = self._corrections[rows] > 0
        confirms = visible & (cost < np.where(has_corrected, CLEAR_COST / 2, CONFIRMING_COST))
        confirms &= length(pose[:, :2] - tracked) < CONFIRMING_PX
        expected = last + motion
        if len(jolted := np.flatnonzero(confirms & (length(expected[:, :2] - tracked) > JOLT_PX))):
            steady, steady_cost = matcher.refine(rows[jolted], expected[jolted])
            fits = (steady_cost < CONFIRMING_COST) & (length(motion[jolted, :2]) > CONFIRMING_PX)
            pose[jolted[fits]], cost[jolted[fits]] = steady[fits], steady_cost[fits]
        unclear = ~confirms
        for turns in (0, TURNS):
            if unclear.any():
                searched = _best_match(matcher, rows[unclear], last[unclear], motion[unclear], self._reach, turns)
                pose[unclear], cost[unclear], margin[unclear] = searched
                unclear &= (cost > CLEAR_COST) & ~(visible & (length(pose[:, :2] - tracked) < SAME_PX))
        found = confirms | ((cost < MAX_COST) & (margin > RIVAL_SHARE * cost + RIVAL_COST))
        self._pose[rows[found]], self._velocity[rows[found]] = pose[found], ((pose - last) / elapsed)[found]
        self._lost_frames[rows] = np.where(found, 0, elapsed[:, 0])
        is_correction = found & (on_track > 2 * cost + CLEAR_COST) & (length(pose[:, :2] - tracked) > SAME_PX)
        self._corrections[rows] += is_correction
        return Matches(np.where(found[:, None], pose[:, :2], np.nan), cost, margin, on_track)


def _best_match(
    matcher: FrameMatcher, rows: np.ndarray, last: np.ndarray, motion: np.ndarray, reach: int, turns: int
) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """The poses [n, 3], costs and margins of templates that are expected to make a ``motion`` from their ``last`` pose.

    The search is centred halfway, so that it also covers a stop or a bounce. Without ``turns``, it tries only the
    expected angle.
    """
    grown = np.minimum(reach + length(motion[:, :2]) / 2, MAX_REACH_PX)
    peaks = matcher.search(rows, last + motion * [0.5, 0.5, 0.5 if turns else 1], grown, turns)
    poses, costs = matcher.refine(rows.repeat(PEAKS), peaks.reshape(-1, 3))
    poses, costs = poses.reshape(peaks.shape), costs.reshape(-1, PEAKS)
    detour = length((poses - (last + motion)[:, None])[..., :2])
    priced = costs + DETOUR_COST * np.fmin(detour / reach, 1)
    best = np.arange(len(rows)), priced.argmin(1)
    is_rival = length((poses - poses[best][:, None])[..., :2]) > RIVAL_PX
    return poses[best], costs[best], priced.min(1, where=is_rival, initial=NO_RIVAL_COST) - priced[best]
