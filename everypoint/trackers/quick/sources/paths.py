"""What the sources of every frame share: which points need no search, and the candidate of a path with gaps."""

from collections.abc import Callable, Sequence

import numpy as np

from everypoint.base.track_arrays import before_and_after
from everypoint.geometry import inside_index, length
from everypoint.trackers.confidence.regression import Predictors
from everypoint.trackers.flight.launch import changes_abruptly, changes_in_middle
from everypoint.trackers.selection.candidates import Candidate, tracked
from everypoint.trackers.selection.twins import highest_so_far

# Queries [N, 3] (t, x, y index) and the candidates so far, of which the track is the first -> further ones.
Source = Callable[[np.ndarray, Sequence[Candidate]], list[Candidate]]

MAX_GAP_FRAMES = 12  # longer gaps count as this
BORDER_PX = 4  # of a frame, in which too little of a template is left


def needs_no_search(track: Candidate, frames: np.ndarray, queries: np.ndarray, cue: str) -> np.ndarray:
    """The points, bool [N], whose track always has a ``cue``, or is held by a template while it is inside the frames.

    A tiny thing can leave unnoticed, so the colours under the track must not change either. Under a template, which
    is exact, successive frames are compared. Any other track may be a little off, so its middle is compared with its
    surroundings.
    """
    is_inside = inside_index(track.xy - BORDER_PX, *np.subtract(frames.shape[1:3], 2 * BORDER_PX))
    is_settled = np.zeros(len(queries), bool)
    if (held := is_inside.any(0) & (track.cue("held") | ~is_inside).all(0)).any():
        stays_inside = (is_inside[:-1] & is_inside[1:])[:, held]
        is_settled[held] = ~(changes_abruptly(frames, track.xy[:, held]) & stays_inside).any(0)
    if (trusted := track.cue(cue).all(0) & ~is_settled).any():
        has_left = changes_in_middle(frames, queries[trusted], track.xy[:, trusted]) & is_inside[:, trusted]
        is_settled[trusted] = ~has_left.any(0)
    return is_settled


def rival_of(track: Candidate, kind: str, xy: np.ndarray, is_found: np.ndarray, cues: Predictors) -> Candidate:
    """A candidate that is known only in places. Where positions are NaN it keeps to the track, and NaN cues are 0."""
    known = {name: np.broadcast_to(np.nan_to_num(values), is_found.shape) for name, values in cues.items()}
    return tracked(kind, np.where(np.isnan(xy), track.xy, xy).astype(np.float32), is_found).with_cues(known)


def identity_cues(queries: np.ndarray, xy: np.ndarray, is_found: np.ndarray) -> Predictors:
    """What tells that a path [T, N, 2] may have changed to another thing: a swerve, mostly after a gap."""
    own, times = queries[:, 0].astype(int), np.arange(len(xy))[:, None]
    is_seen = is_found | (times == own)
    before, after = before_and_after(is_seen)
    swerve = np.zeros(is_found.shape)
    for n in np.flatnonzero(is_found.any(0)):
        seen = np.flatnonzero(is_seen[:, n])
        places = np.where(times[seen] == own[n], queries[n, 1:], xy[seen, n])
        velocities = np.diff(places, axis=0) / np.diff(seen)[:, None]
        farthest = np.where(seen[1:-1] > own[n], seen[2:], seen[:-2])  # from the query, of three successive sightings
        swerve[farthest, n] = np.log1p(length(np.diff(velocities, axis=0)))
    missed = np.where(times > own, times - before, after - times)
    follows_gap = np.where(times > own, np.roll(missed, 1, 0), np.roll(missed, -1, 0)) > 0
    return {
        "swerve": swerve / 2,
        "worst swerve": highest_so_far(swerve, queries) / 2,
        "worst swerve after a gap": highest_so_far(swerve * follows_gap, queries),
        "longest gap": np.log1p(highest_so_far(missed, queries).clip(max=MAX_GAP_FRAMES)),
        "gap": np.log1p((after - before).clip(max=MAX_GAP_FRAMES)),
    }
