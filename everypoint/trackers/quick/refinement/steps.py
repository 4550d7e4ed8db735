"""The steps that refine the tracks of the walk. Their order is the method; docs/quick.md summarises it."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple, cast

import numpy as np

from everypoint.base.track_arrays import TrackArrays
from everypoint.config.tracking.walk import CompanionOptions, ReadoutOptions
from everypoint.geometry import inside_index
from everypoint.trackers.alignment.appearance import Appearance
from everypoint.trackers.chaining.evidence import Evidence
from everypoint.trackers.quick.refinement.adjust import adjust
from everypoint.trackers.quick.refinement.by_flow import redetect_by_flow
from everypoint.trackers.quick.refinement.by_matching import redetect_by_matching
from everypoint.trackers.quick.refinement.coherent_neighbours import places_by_neighbours
from everypoint.trackers.quick.refinement.plain import steady
from everypoint.trackers.quick.refinement.squeeze import dragged_by_occluder
from everypoint.trackers.quick.refinement.support_points import Block
from everypoint.trackers.redetection.matcher import Matcher


class Proposal(NamedTuple):
    """Where points are expected while they are hidden."""

    xy: np.ndarray  # float32 [T, N, 2]; meaningless where not known
    known: np.ndarray  # bool [T, N]


def refine_tracks(
    walked: TrackArrays,
    evidence: Evidence,
    queries: np.ndarray,
    options: ReadoutOptions,
    support: Iterable[Block] | None = None,
    matcher: Matcher | None = None,
    appearance: Appearance | None = None,
) -> TrackArrays:
    """Refine the chained tracks of queries [N, 3] (t, x, y index).

    All else is optional: support points, a matcher, and the points' ``appearance`` if
    their queries lie before these frames.
    """
    appearance = appearance or evidence.appearance(queries)
    around = _Around(evidence, queries, appearance, options, support)
    found = walked if support is None else around.with_support_points(walked)
    if matcher is None:
        found = around.recovery(found)
    else:
        predicted = (found.visible & ~walked.visible) | (found.tracks != walked.tracks).any(-1)
        found = redetect_by_matching(found, queries, matcher, evidence, predicted, appearance)
    found = adjust(found, evidence, queries, options, appearance)
    if support is not None and evidence.images is not None:
        found = steady(found, evidence.images, queries, support)  # plain surfaces
        found = _hiding(found, dragged_by_occluder(found, queries, evidence, appearance))  # squeezed points
    return around.hidden_places(found)


def _hiding(found: TrackArrays, hidden: np.ndarray) -> TrackArrays:
    return found._replace(visible=found.visible & ~hidden)


class _Around(NamedTuple):
    """All that tells where a hidden point may be."""

    evidence: Evidence
    queries: np.ndarray
    appearance: Appearance
    options: ReadoutOptions
    support: Iterable[Block] | None

    def recovery(self, found: TrackArrays) -> TrackArrays:
        """Show hidden points where flows from both directions of time agree with where they are expected."""
        return redetect_by_flow(
            found, self._expected(found, self._proposed(found)), self.evidence, self.options, self.appearance
        )

    def with_support_points(self, found: TrackArrays) -> TrackArrays:
        """Look for hidden and suspect points where their support points went."""
        looks, options = self.appearance, self.options.companions
        if not looks.knows:
            return found
        typical = looks.typical(found)
        here = looks.likeness(typical, found.tracks)  # [T, N]
        suspect = suspects(found, self.queries, here, options.doubt)
        there = cast(Proposal, self._proposed(_hiding(found, suspect)))
        return redetect_by_support_points(
            found, suspect, there, (here, looks.likeness(typical, there.xy)), self.evidence.size, options
        )

    def hidden_places(self, found: TrackArrays) -> TrackArrays:
        """Put points that stay hidden where they are expected, and hide those that were moved out of the frame."""
        tracks = np.where(found.visible[..., None], found.tracks, self._expected(found, self._proposed(found)))
        visible = found.visible & inside_index(tracks, *self.evidence.size)
        confidence = np.where(visible, found.confidence, 0)
        return TrackArrays(tracks.astype(np.float32), visible, confidence.astype(np.float32))

    def _proposed(self, found: TrackArrays) -> Proposal | None:
        if self.support is None:
            return None
        options, side = self.options.companions, max(self.evidence.size)
        xy = places_by_neighbours(
            found.tracks, found.visible, ~found.visible, self.support, options.radius * side, options.neighbours
        )
        return Proposal(np.nan_to_num(xy), np.isfinite(xy[..., 0]))

    def _expected(self, found: TrackArrays, there: Proposal | None) -> np.ndarray:
        """Where hidden points are expected [T, N, 2]: where support points predict them, or else where they are."""
        return found.tracks if there is None else np.where(there.known[..., None], there.xy, found.tracks)


def suspects(found: TrackArrays, queries: np.ndarray, likeness: np.ndarray, least: float) -> np.ndarray:
    """Visible points [T, N] that look unlike themselves; queries [N, 3] are never suspect."""
    suspect = found.visible & (likeness < least)
    suspect[queries[:, 0].astype(int), np.arange(len(queries))] = False
    return suspect


def redetect_by_support_points(
    found: TrackArrays,
    suspect: np.ndarray,
    there: Proposal,
    likeness: tuple[np.ndarray, np.ndarray],
    size: tuple[int, int],
    options: CompanionOptions,
) -> TrackArrays:
    """Hidden points seen again, and suspect ones put right, where support points expect them.

    ``likeness`` [T, N] says how much the points look like themselves where they are, and where they are expected.
    """
    here, looks = likeness
    usable = there.known & inside_index(there.xy, *size) & (looks >= options.similarity)
    again = usable & ~found.visible
    changed = again | (usable & suspect & (looks >= here + options.margin))
    tracks = np.where(changed[..., None], there.xy, found.tracks)
    confidence = np.where(changed, 0.5, found.confidence)
    return TrackArrays(tracks, found.visible | again, confidence.astype(np.float32))
