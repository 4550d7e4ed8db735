"""The candidate of the live tracker, which renews its templates and so keeps what turns, grows or shrinks.

It also finds points again that have left the picture, by matching whole frames.
"""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np
from scipy.interpolate import make_interp_spline

from everypoint.base.track_arrays import TrackArrays, TracksWithError, most_confident_frames
from everypoint.geometry import inside_index
from everypoint.trackers.alignment.texture import surfaces_of
from everypoint.trackers.live.step import SURE_SCORE
from everypoint.trackers.quick.past import ONLY_STEP, KeyPast, KeySource
from everypoint.trackers.quick.sources.live_pass import (
    MAY_BE_TWIN,
    LivePass,
    score_and_confidence,
)
from everypoint.trackers.quick.video import KeyVideo
from everypoint.trackers.selection.candidates import Candidate
from everypoint.trackers.selection.twins import on_resting_twin

OWN_PX = 12.0  # between two places on the same thing
CLEAR_JUMP = 1.0  # of the cue "jump", which means 7 px of a pass
RETURN_CONFIDENCE = 0.7  # of a place at which the flows take a lost point up again


def open_source(video: KeyVideo) -> KeySource:
    """A source that runs ``live`` through the key frames (a *pass*), for the points that no pass has followed yet.

    Its candidate repeats the flows' track where the pass has no result, or has jumped onto a look-alike at rest.
    """
    images, live = video.inputs.frames, LivePass(video.inputs)

    def propose(past: KeyPast, others: Sequence[Candidate]) -> list[Candidate]:
        track, is_followed = others[0], past.live_pass.cue("followed") > 0
        on_line = surfaces_of(images, past.key_anchors).line & past.starts.is_anchored  # its templates would slide
        known = _withdrawn(past.live_pass, track, on_line | ~is_followed)
        found = live.candidate(past, known, np.flatnonzero(~is_followed.any(0) & ~on_line))
        is_on_twin = (found.cue("jump") > CLEAR_JUMP) & on_resting_twin(images, found.xy, past.key_queries, OWN_PX)
        may_have_returned = ~past.starts.decided.visible & _is_credible(found)  # then a jump is to be expected
        return [_withdrawn(found, track, is_on_twin & ~may_have_returned)]

    return propose


def with_live_pass(video: KeyVideo, past: KeyPast) -> KeyPast:
    """Run the pass for all points, and anchor those that it finds again. The only step of a video skips this.

    Any point may leave in a later step, and the pass can find it again only if it has followed it from its query.
    A point that is anchored already moves only from what may be a twin, to a place that the matches confirm.
    """
    if past.step == ONLY_STEP:
        return past
    every, order = np.arange(len(past.queries)), np.arange(len(video.inputs.frames))[:: past.step.directions[0]]
    live = LivePass(video.inputs).candidate(past, past.live_pass, every)
    (score, confidence), may_be_twin = score_and_confidence(live), live.cue(MAY_BE_TWIN) > 0
    is_suspect = may_be_twin[past.key_anchors[:, 0].astype(int), every]
    is_back = _is_credible(live) & (score > SURE_SCORE) & (confidence >= RETURN_CONFIDENCE)
    is_back &= ~past.starts.is_anchored | (is_suspect & ~may_be_twin)
    keys, is_found = most_confident_frames(TrackArrays(live.xy, is_back, confidence), order, order[0])
    return replace(past.anchored_at(is_found, keys, live.xy[keys, every]), live_pass=live)


def may_be_in_view(past: KeyPast) -> np.ndarray:
    """The points, bool [N], that are not lost outside the picture for the whole step. The others need no more work."""
    xy = past.to_keys.inverse.of(past.live_pass.xy)
    return np.asarray(past.starts.is_anchored | inside_index(xy, *past.frames.size).any(0))


def drifting(past: KeyPast) -> TracksWithError:
    """Occluded tracks in all frames of a step, which drift with the pass."""
    frames, times = np.arange(len(past.frames.inputs.frames)), past.frames.keys.times
    on_keys = past.to_keys.inverse.of(past.live_pass.xy)
    xy = make_interp_spline(times, on_keys, k=min(1, len(times) - 1))(frames).astype(np.float32)
    shape = xy.shape[:2]
    return TracksWithError(xy, np.zeros(shape, bool), np.zeros(shape, np.float32), np.full(shape, np.nan, np.float32))


def _is_credible(live: Candidate) -> np.ndarray:
    """Where [T, N] a pass may be believed after a loss: the matches confirm it, or the point had left the picture.

    Any other jump mostly ends on a look-alike.
    """
    return np.asarray((live.cue("was absent") > 0) | (live.cue(MAY_BE_TWIN) == 0))


def _withdrawn(live: Candidate, track: Candidate, where: np.ndarray) -> Candidate:
    """A pass that keeps to the track in some places [T, N], as if it had not followed the points there."""
    cues = {name: values * ~where for name, values in (live.cues or {}).items()}
    return live._replace(xy=np.where(where[..., None], track.xy, live.xy), cues=cues)
