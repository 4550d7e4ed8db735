"""The cheap part of a step in a long video: template alignment alone follows a point for as long as it is certain.

If that lasts to the end of the step's decisions, the point needs no flows and no features.
"""

from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from everypoint.base.track_arrays import TracksWithError, beyond_queries
from everypoint.config.tracking.draft import DraftOptions
from everypoint.trackers.alignment.full_resolution import at_full_resolution
from everypoint.trackers.alignment.patches import warps
from everypoint.trackers.alignment.texture import surfaces_of
from everypoint.trackers.causal import Estimates
from everypoint.trackers.draft.tracker import SMALL_CACHE_MB, Draft
from everypoint.trackers.flight.launch import changes_in_middle
from everypoint.trackers.quick.past import TEMPLATE, Past
from everypoint.trackers.quick.sources.live_pass import KIND as LIVE_PASS
from everypoint.trackers.track_inputs import TrackInputs

CERTAIN = 0.9  # confidence of template alignment


def certain_draft(frames: np.ndarray) -> Draft:
    """``draft``, which gives a point up as soon as it is no longer certain."""
    return Draft(frames, DraftOptions(), compiled=True, give_up_below=CERTAIN, cache_mb=SMALL_CACHE_MB)


class HeadStart(NamedTuple):
    """How far template alignment has followed N points into the T frames of a step."""

    tracks: TracksWithError
    is_final: np.ndarray  # bool [T, N], where these replace the tracks of the other sources
    is_finished: np.ndarray  # bool [N], whether that holds for all frames that the step decides
    queries: np.ndarray  # [N, 3], from which the other sources follow the points
    past: Past  # for those queries

    def write_into(self, found: TracksWithError) -> None:
        """Replace the positions of other tracks by the final ones."""
        for whole, own in zip(found, self.tracks, strict=True):
            whole[self.is_final] = own[self.is_final]


def head_start(
    inputs: TrackInputs, key_times: np.ndarray, queries: np.ndarray, past: Past, camera_is_still: Callable[[], bool]
) -> HeadStart:
    """Align the templates of the points' own queries, from the ``queries`` [N, 3] at which they start the step.

    If the camera is still, the other sources take over at the last certain key frame, since templates follow a thing
    that turns between key frames better. Otherwise they repeat the step: under a changing perspective a template
    slides unnoticed, as it does on a textureless surface. They also do so if they have state for the step's start.
    """
    (direction,), handover, frames = past.step.directions, key_times[past.step.handover], inputs.frames
    last = key_times[np.clip(past.step.handover + direction, 0, len(key_times) - 1)]  # the step decides up to here
    templates = [past.appearance("template"), past.appearance("wide_template")]
    tracks, shapes = certain_draft(frames).continued(queries, templates, past.starts.shapes, direction, last)
    is_certain = _certain_so_far(tracks, frames, queries, past, last)
    is_finished = is_certain[last]
    past.part(is_finished).save_warps(TEMPLATE, warps(tracks.tracks[handover], shapes[handover])[is_finished])

    keys = key_times[::-direction]
    latest = keys[is_certain[keys].argmax(0)]
    starts_later = ~is_finished & is_certain[keys].any(0) & ~past.is_current(LIVE_PASS)
    starts_later &= starts_later.any() and camera_is_still()
    starts_later[starts_later] = ~surfaces_of(frames, queries[starts_later]).plain
    is_final = is_certain & (
        is_finished | (starts_later & (direction * (np.arange(len(frames))[:, None] - latest) <= 0))
    )
    if (used := is_finished | starts_later).any():
        final = tracks._replace(visible=is_final).columns(used)
        originals = past.part(used).appearance("original")
        tracks.put(used, at_full_resolution(final, queries[used], shapes[:, used], inputs, originals))

    at = latest, np.arange(len(queries))
    places = np.where(starts_later[:, None], np.column_stack([latest, tracks.tracks[at]]), queries).astype(np.float32)
    past = past.started_later(starts_later, places, Estimates(*(of[at] for of in tracks)), shapes[at])
    return HeadStart(tracks, is_final, is_finished, places, past)


def _certain_so_far(
    tracks: TracksWithError, frames: np.ndarray, queries: np.ndarray, past: Past, last: int
) -> np.ndarray:
    """Where [T, N] the alignment has been certain in all frames from a sure start on, up to the frame ``last``.

    A template hardly notices a tiny thing leave. So no frame counts if its middle changes in two successive ones.
    """
    (direction,), times = past.step.directions, np.arange(len(frames))
    has_begun = beyond_queries(queries, times, direction) | (times[:, None] == queries[:, 0])
    is_certain = tracks.visible & (tracks.confidence >= CERTAIN) & past.starts.is_sure
    so_far = np.logical_and.accumulate((is_certain | ~has_begun)[::direction])[::direction]
    so_far &= has_begun & (direction * (times - last) <= 0)[:, None]
    if (rows := so_far.sum(0) > 1).any():
        changes = changes_in_middle(frames, queries[rows], tracks.tracks[:, rows]) & so_far[:, rows]
        so_far[:, rows] &= ~(changes[1:] & changes[:-1]).any(0)
    return np.asarray(so_far)
