"""Two passes of the live tracker, which renews its templates and so keeps what turns, grows or shrinks.

Each follows only the points on which the other sources disagree. The fine one also follows those that leave the
picture, and finds them again by matching whole frames. In a long video it follows all points, since any may leave.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

import numpy as np
from scipy.interpolate import make_interp_spline

from everypoint.base.track_arrays import TrackArrays, TracksWithError, most_confident_frames, rows_of
from everypoint.config.cost import LIVE_POINTS_PER_PASS
from everypoint.geometry import inside_index, length
from everypoint.trackers.alignment.texture import surfaces_of
from everypoint.trackers.confidence.regression import REDETECTED_CONFIDENCE
from everypoint.trackers.live.networks import load_networks
from everypoint.trackers.live.step import SURE_SCORE
from everypoint.trackers.quick.past import KeyPast
from everypoint.trackers.quick.sources.base import KeySource
from everypoint.trackers.quick.sources.live_pass import FINE, MAY_BE_TWIN, WORKING_SIDES, LivePass, score_and_confidence
from everypoint.trackers.quick.video import KeyVideo
from everypoint.trackers.selection.candidates import Candidate, tracked
from everypoint.trackers.selection.cues import unit_px
from everypoint.trackers.selection.twins import on_resting_twin

SAME_UNITS = 1.0  # between two candidates that agree; see `unit_px`
OWN_PX = 12.0  # between two places on the same thing
CLEAR_JUMP = 1.0  # of the cue "jump", which means 7 px of a pass
ABSENT_FRAMES = 16  # key frames
UNSURE_SHARE = 0.05  # of its frames, above which a point is followed
RETURN_CONFIDENCE = 0.7  # of a place at which the flows take a lost point up again


def open_source(video: KeyVideo) -> KeySource:
    """The passes need features; without these, they propose nothing."""
    inputs, networks = video.inputs, load_networks()
    passes = [LivePass(kind, inputs, networks) for kind in WORKING_SIDES if video.preset.features]

    def propose(queries: np.ndarray, others: Sequence[Candidate], past: KeyPast | None = None) -> list[Candidate]:
        track, candidates = others[0], []
        compared = [of for of in others if of.kind in ("chained", "template")]
        on_line = surfaces_of(inputs.frames, queries if past is None else past.key_anchors).line
        on_line &= past is None or past.starts.is_anchored  # renewed templates would slide along a line
        for live in passes:
            if past is not None and live.kind == FINE:
                compared = [_withdrawn(past.fine_pass, track, on_line | (past.fine_pass.cue("followed") == 0))]
            else:
                is_needed = needs_pass(track, compared, inputs.frames.shape[1:3])
                is_needed |= live.matches_frames & is_often_absent(track.visible)
                compared = [live.candidate(queries, track, np.flatnonzero(is_needed & ~on_line), past)]
            candidates += compared
        doubts = [
            doubtful_jumps(*pair, inputs.frames, queries) for pair in zip(candidates, candidates[::-1], strict=True)
        ]
        if past is not None and doubts:
            doubts[0] &= past.starts.decided.visible | ~_is_credible(candidates[0])
        return [_withdrawn(one, track, where) for one, where in zip(candidates, doubts, strict=True)]

    return propose


def with_fine_pass(video: KeyVideo, past: KeyPast, key_queries: np.ndarray) -> KeyPast:
    """Run the fine pass in a step of a long video, and anchor the points that it finds again.

    A point that is anchored already moves only from what may be a twin, to a place that the matches confirm.
    """
    every, order = np.arange(len(key_queries)), np.arange(len(video.inputs.frames))[:: past.step.direction]
    fine = LivePass(FINE, video.inputs, load_networks()).candidate(key_queries, past.fine_pass, every, past)
    (score, confidence), may_be_twin = score_and_confidence(fine), fine.cue(MAY_BE_TWIN) > 0
    is_suspect = may_be_twin[past.key_anchors[:, 0].astype(int), every]
    is_back = _is_credible(fine) & (score > SURE_SCORE) & (confidence >= RETURN_CONFIDENCE)
    is_back &= ~past.starts.is_anchored | (is_suspect & ~may_be_twin)
    keys, is_found = most_confident_frames(TrackArrays(fine.xy, is_back, confidence), order, order[0])
    return replace(past.anchored_at(is_found, keys, fine.xy[keys, every]), fine_pass=fine)


def may_be_in_view(past: KeyPast) -> np.ndarray:
    """The points, bool [N], that are not lost outside the picture for the whole step. The others need no more work."""
    xy = past.to_keys.inverse.of(past.fine_pass.xy)
    return np.asarray(past.starts.is_anchored | inside_index(xy, *past.frames.size).any(0))


def drifting(past: KeyPast) -> TracksWithError:
    """Occluded tracks in all frames of a step, which drift with the fine pass."""
    frames, times = np.arange(len(past.frames.inputs.frames)), past.frames.keys.times
    xy = make_interp_spline(times, past.to_keys.inverse.of(past.fine_pass.xy), k=1)(frames).astype(np.float32)
    shape = xy.shape[:2]
    return TracksWithError(xy, np.zeros(shape, bool), np.zeros(shape, np.float32), np.full(shape, np.nan, np.float32))


def _is_credible(live: Candidate) -> np.ndarray:
    """Where [T, N] a pass may be believed after a loss: the matches confirm it, or the point had left the picture.

    Any other jump mostly ends on a look-alike.
    """
    return np.asarray((live.cue("was absent") > 0) | (live.cue(MAY_BE_TWIN) == 0))


def is_often_absent(visible: np.ndarray) -> np.ndarray:
    """The points, bool [N], that are not ``visible`` [T, N] in many frames, so that they may return anywhere."""
    return np.asarray((~visible).sum(0) >= ABSENT_FRAMES)


def redetected(video: KeyVideo, queries: np.ndarray, found: TrackArrays, past: KeyPast | None = None) -> TrackArrays:
    """Tracks whose occluded positions are filled in where the fine pass is sure, for presets without a selection."""
    out = TrackArrays(*map(np.array, found))

    def fill(rows: np.ndarray, fine: Candidate) -> None:
        t, n = np.nonzero(~found.visible[:, rows] & (score_and_confidence(fine)[0] > SURE_SCORE))
        for whole, values in zip(out, (fine.xy[t, n], True, REDETECTED_CONFIDENCE), strict=True):
            whole[t, rows[n]] = values

    if past is not None:
        fill(np.arange(len(queries)), past.fine_pass)
    elif video.preset.features:
        for rows in rows_of(is_often_absent(found.visible), LIVE_POINTS_PER_PASS):
            live, track = LivePass(FINE, video.inputs, load_networks()), tracked("track", *found.columns(rows)[:2])
            fill(rows, live.candidate(queries[rows], track, np.arange(len(rows))))
    return out


def doubtful_jumps(one: Candidate, other: Candidate, frames: np.ndarray, queries: np.ndarray) -> np.ndarray:
    """Where [T, N] a pass has probably jumped to the wrong thing.

    That is a look-alike at rest, or a place to which the other pass has not jumped, such as an animal's other leg.
    """
    jump, other_jump = (of.cue("jump") if of.cues else 0 for of in (one, other))
    is_alone = (jump > other_jump + CLEAR_JUMP / 2) & (length(one.xy - other.xy) > OWN_PX)
    return is_alone | ((jump > CLEAR_JUMP) & on_resting_twin(frames, one.xy, queries, OWN_PX))


def _withdrawn(live: Candidate, track: Candidate, where: np.ndarray) -> Candidate:
    """A pass that keeps to the track in some places [T, N], as if it had not followed the points there."""
    cues = {name: values * ~where for name, values in (live.cues or {}).items()}
    return live._replace(xy=np.where(where[..., None], track.xy, live.xy), cues=cues)


def needs_pass(track: Candidate, others: Sequence[Candidate], size: tuple[int, int]) -> np.ndarray:
    """The points, bool [N], whose track is often occluded or away from one of the ``others``, inside the frame."""
    differs = np.any([length(of.xy - track.xy) > SAME_UNITS * unit_px(size) for of in others], axis=0)
    return ((differs | ~track.visible) & inside_index(track.xy, *size)).mean(0) > UNSURE_SHARE
