"""One step of some points: propose candidates, choose among them, and learn from the result."""

from collections.abc import Callable

import numpy as np

from everypoint.geometry import length
from everypoint.trackers.live import templates
from everypoint.trackers.live.candidates import Candidates, propose
from everypoint.trackers.live.choice import Choice
from everypoint.trackers.live.cues import RESTING_PX, Cues, Named, cues_of, margin_of
from everypoint.trackers.live.descriptors import unit
from everypoint.trackers.live.points import PAST_FRAMES, USUAL, Points
from everypoint.trackers.live.scene import Observation

VISIBLE_SCORE, SURE_SCORE = 0.3, 0.45  # above which a point is called visible, and its memory is updated
SUPPORTED_SCORE = 0.27  # above which it gets new support points
JUMP_PX, JUMP_SCORE = 8.0, 0.1  # a point that moves farther from where its motion leads needs this score
JUMP_FADING = 0.95  # per frame
RETURN_SCORE = 0.55  # above which a point that has left the frame or the shot is found again
MAX_RETURN_CONFIDENCE = (
    0.8  # until matches confirm it, because a thing that looks the same may have entered in its place
)
OUTSIDE_PX = 2.0  # beyond the frame's edge, where a point has left it
FITTING_CORRELATION = 0.8  # of a template from which the shape is taken
STALE_CORRELATION, MIN_TEMPLATE_FRAMES = 0.93, 3  # below and after which the recent template is renewed
DESCRIPTOR_RATE, USUAL_RATE, VELOCITY_RATE = 0.3, 0.2, 0.6  # per frame, of the running means

Choose = Callable[[Cues, np.ndarray], Choice]


def advance(points: Points, seen: Observation, choose: Choose) -> None:
    """Move points from the frame before into the observed one."""
    candidates = propose(points, seen)
    cues = cues_of(points, seen, candidates)
    choice = choose(cues, candidates.xy)
    _rate(points, seen, choice)
    sure = points.score > SURE_SCORE
    _move(points, seen, _without_doubtful_jumps(points, choice.xy, candidates), sure)
    points.support.learn(points.xy, points.score > SUPPORTED_SCORE)
    if len(rows := np.flatnonzero(sure)):
        best = rows, choice.best[rows]
        chosen = {name: cues.of_candidates[name][best] for name in (*USUAL, "recent correlation")}
        _learn_appearance(points, seen, rows, chosen, candidates.alignments.shape[best])


def _rate(points: Points, seen: Observation, choice: Choice) -> None:
    """Set visibility and confidence. A point that has left the frame or the shot needs a higher score to return."""
    margin = margin_of(choice.xy, seen.size)
    is_leaving = margin_of(points.xy + points.velocity, seen.size) < -OUTSIDE_PX
    is_outside = (margin < -OUTSIDE_PX) | is_leaving
    points.may_be_twin[is_outside & ~(points.is_absent | seen.is_cut)] = True
    points.is_absent[is_outside | seen.is_cut] = True
    points.was_absent[points.is_absent] = True
    returns = points.is_absent & (margin >= 0) & (choice.score > RETURN_SCORE)
    # A damaged frame looks like a cut, but afterwards a point is where its motion leads.
    points.may_be_twin[returns & (length(choice.xy - points.coasting) > JUMP_PX)] = True
    points.is_absent[returns] = False
    is_present = (margin >= 0) & ~points.is_absent
    points.score[:] = choice.score * is_present
    points.visible[:] = points.score > VISIBLE_SCORE
    points.confidence[:] = np.minimum(choice.confidence, np.where(points.may_be_twin, MAX_RETURN_CONFIDENCE, 1))
    points.confidence[~is_present] = 0
    points.error[:], points.in_sight[:] = choice.error, choice.in_sight


def _without_doubtful_jumps(points: Points, xy: np.ndarray, candidates: Candidates) -> np.ndarray:
    """The chosen positions, but an occluded point stays with its support points rather than jump to a look-alike.

    Accepted jumps are noted in ``points.jump``.
    """
    by_motion = [candidates.proposals[name] for name in ("flow", "support", "rest", "coasting")]
    jump = length(xy - by_motion).min(0)
    points.jump[:] = np.maximum(JUMP_FADING * points.jump, jump * (points.score >= JUMP_SCORE))
    is_doubtful = ((points.score < JUMP_SCORE) & (jump > JUMP_PX)) | points.is_absent
    return np.where(is_doubtful[:, None], candidates.support.xy, xy)


def _move(points: Points, seen: Observation, xy: np.ndarray, sure: np.ndarray) -> None:
    """Take over new positions, with the velocities and places of rest that follow from them."""
    is_continuous = points.visible & (points.unsure_frames < 2)  # a jump to a point that was lost is no velocity
    motion = xy - np.where(is_continuous[:, None], points.xy, seen.near.origin(xy))
    points.velocity[points.visible] += VELOCITY_RATE * (motion - points.velocity)[points.visible]
    points.xy[:] = points.past_xy[:, seen.t % PAST_FRAMES] = xy
    points.past_score[:, seen.t % PAST_FRAMES] = points.score
    points.unsure_frames[:] = np.where(sure, 0, points.unsure_frames + 1)
    has_moved = sure & (length(xy - points.rest) > RESTING_PX)
    points.rest[has_moved] = xy[has_moved]


def _learn_appearance(points: Points, seen: Observation, rows: np.ndarray, chosen: Named, shape: np.ndarray) -> None:
    """Update how some points look, given the cues and the template's shape of their chosen candidates."""
    points.usual[rows] += USUAL_RATE * (np.column_stack([chosen[name] for name in USUAL]) - points.usual[rows])
    recent = points.recent_descriptors[rows]
    points.recent_descriptors[rows] = unit(recent + DESCRIPTOR_RATE * (seen.descriptors.at(points.xy[rows]) - recent))
    fits = chosen["query correlation"] > FITTING_CORRELATION
    points.shape[rows[fits]] = templates.without_shear(shape[fits])
    is_old = seen.t - points.renewed[rows] >= MIN_TEMPLATE_FRAMES
    if len(stale := rows[is_old & (chosen["recent correlation"] < STALE_CORRELATION)]):
        points.recent_template.put(stale, templates.cut(seen, points.xy[stale], points.shape[stale]))
        points.renewed[stale] = seen.t
