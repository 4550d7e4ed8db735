"""Repeats the selection in every frame, for the points that the sources for small and fast things see elsewhere.

Key frames skip a bounce, and flows miss a ball. So these sources read all frames, which are not enlarged for them.
"""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.track_arrays import Follow, TracksWithError, batches, in_shots_of
from everypoint.config.cost import POINTS_AT_ONCE
from everypoint.geometry import length, scale_index
from everypoint.trackers.quick.sources import moving, rigid
from everypoint.trackers.quick.sources.base import propose
from everypoint.trackers.resized import scaled_tracks
from everypoint.trackers.rigid.matching import same_within_px
from everypoint.trackers.selection.candidates import Candidate, tracked
from everypoint.trackers.track_inputs import TrackInputs

if TYPE_CHECKING:
    from everypoint.trackers.selection.selector import Selector

SOURCES = (rigid, moving)
POSITIONS_AT_ONCE = 2**17
OVERRULING_CONFIDENCE = 0.5  # of a selected position that replaces the first one
MIN_OVERRULED_FRAMES = 3  # after which a first track is given up in all frames


class EveryFrame:
    """The sources and the selection in all frames of ``inputs``."""

    def __init__(self, inputs: TrackInputs) -> None:
        self._inputs, self._size = inputs, (inputs.frames.shape[1], inputs.frames.shape[2])
        self._sources = [source.open_source(inputs) for source in SOURCES]

    def track(self, follow: Follow, size: tuple[int, int], queries: np.ndarray) -> TracksWithError:
        """Track queries [N, 3] (t, x, y index), starting from the tracks of ``follow``, in frames of its ``size``."""
        found = TracksWithError(*map(np.array, TracksWithError.of(follow(queries))))
        asked = np.column_stack([queries[:, 0], scale_index(queries[:, 1:], size, self._size)]).astype(np.float32)
        for rows in batches(len(queries), min(POINTS_AT_ONCE, 1 + POSITIONS_AT_ONCE // len(found.tracks))):
            selected, changed = self._select(scaled_tracks(found.columns(rows), size, self._size), asked[rows])
            for old, new in zip(found.columns(rows), scaled_tracks(selected, self._size, size), strict=True):
                old[changed] = new[changed]
        return found

    def candidates(self, given: TracksWithError, queries: np.ndarray) -> list[Candidate]:
        """The tracks so far with their rating, followed by the candidates of the sources."""
        track = tracked("track", *given[:3]).with_cues({"was selected": np.ones_like(given.visible)})
        return propose(self._sources, queries, [track])

    def disputed(self, candidates: list[Candidate]) -> np.ndarray:
        """Where any later candidate shows a point that the first one has elsewhere or occluded, bool [T, N]."""
        (track, *rivals), same_px = candidates, same_within_px(self._inputs)
        return np.any([of.visible & (~track.visible | (length(of.xy - track.xy) > same_px)) for of in rivals], axis=0)

    def _select(self, given: TracksWithError, queries: np.ndarray) -> tuple[TracksWithError, np.ndarray]:
        """New tracks, and where [T, N] they hold.

        A first track is kept unless it is clearly overruled, since its rating has also seen flows and features.
        """
        candidates = self.candidates(given, queries)
        in_shot = in_shots_of(queries, self._inputs.cuts, len(given.tracks))
        disputed, selected = self.disputed(candidates) & in_shot, TracksWithError(*map(np.array, given))
        if len(rows := np.flatnonzero(disputed.any(0))):
            rivals = [of.part(np.s_[:, rows]) for of in candidates]
            selected.put(rows, self.selector.select(rivals, queries[rows], exact=~disputed[:, rows]))
        differs = self.disputed([candidates[0], tracked("selected", selected.tracks, selected.visible)])
        is_overruled = disputed & differs & (selected.confidence > OVERRULING_CONFIDENCE)
        return selected, is_overruled | (in_shot & (is_overruled.sum(0) >= MIN_OVERRULED_FRAMES))

    @functools.cached_property
    def selector(self) -> Selector:
        """Those networks of the key frames that know these sources. Here they see only pixels and the sources' cues."""
        from everypoint.trackers.selection.network import QUICK_WEIGHTS
        from everypoint.trackers.selection.selector import Selector  # torch is needed for networks only

        return Selector(self._inputs.frames, None, None, weights=[QUICK_WEIGHTS])
