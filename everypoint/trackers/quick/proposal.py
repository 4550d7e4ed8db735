"""The first step of ``quick``: asks all sources for their candidates.

Flows and features exist only for the key frames, which skip frames while little moves. Most sources read those. The
others read every frame, and their candidates are called rivals.
"""

from __future__ import annotations

from collections.abc import Sequence
from types import ModuleType
from typing import NamedTuple

import numpy as np

from everypoint.base.host import progress
from everypoint.base.track_arrays import in_query_frames, in_shots_of
from everypoint.geometry import length
from everypoint.trackers.quick.between_keys import Extension
from everypoint.trackers.quick.past import KeyPast
from everypoint.trackers.quick.sources.base import KeySource, propose
from everypoint.trackers.quick.video import AllFrames
from everypoint.trackers.rigid.matching import same_within_px
from everypoint.trackers.selection.candidates import Candidate, tracked

PROPOSED = 0.6  # share of the time of a call, after which only the search with DINOv2 reports its progress


class Proposal(NamedTuple):
    """All candidates of N points. The first one of the key frames is called "the track"."""

    queries: np.ndarray  # [N, 3] (t, x, y index)
    key_queries: np.ndarray  # the same in the key frames and their coordinates
    is_confirmed: np.ndarray  # bool [N], whether a query's template fits in its key frame
    on_keys: list[Candidate]  # of the sources that read the key frames, in their coordinates
    extension: Extension  # the same candidates in all frames
    rivals: list[Candidate]  # of the sources that read every frame
    is_disputed: np.ndarray  # bool [T, N], where a rival shows a point that the track has elsewhere or occluded
    past: KeyPast | None = None  # in a long video; the queries are then where the points start a step

    def columns(self, rows: np.ndarray | slice) -> Proposal:
        """The proposal for some of its points."""
        on_keys, rivals = ([one.part(np.s_[:, rows]) for one in of] for of in (self.on_keys, self.rivals))
        asked = self.queries[rows], self.key_queries[rows], self.is_confirmed[rows]
        past = self.past and self.past.part(rows)
        return Proposal(*asked, on_keys, self.extension.columns(rows), rivals, self.is_disputed[:, rows], past)

    @property
    def key_xy(self) -> np.ndarray:
        """The positions [C, K, N, 2] of the C candidates of the K key frames."""
        return np.array([of.xy for of in self.on_keys], np.float32)

    @property
    def xy(self) -> np.ndarray:
        """The positions [C + R, T, N, 2] of those candidates and of the R rivals, in all frames."""
        return np.array([*self.extension.xy, *(of.xy for of in self.rivals)], np.float32)

    @property
    def is_exact(self) -> np.ndarray:
        """Where a template has measured the track, and no rival disputes it; bool [T, N].

        A frame between key frames inherits this from the one that it resembles.
        """
        is_query = in_query_frames(self.key_queries, len(self.extension.times))
        return self.extension.shows(self.on_keys[0].cue("exact") | is_query) & ~self.is_disputed

    def in_all_frames(self, kind: str) -> Candidate:
        """One candidate of the key frames in all frames, with the shapes of the nearest key frames and without cues."""
        number, times = [of.kind for of in self.on_keys].index(kind), self.extension.times
        nearest = np.searchsorted((times[1:] + times[:-1]) / 2, range(len(self.is_disputed)))
        shape = self.on_keys[number].shape
        return Candidate(kind, self.extension.xy[number], None if shape is None else shape[nearest])


class Sources:
    """The sources of one video. Each module ``of_every_frame`` has a function ``open_source``."""

    def __init__(
        self, frames: AllFrames, of_keys: Sequence[KeySource] = (), of_every_frame: Sequence[ModuleType] = ()
    ) -> None:
        self._frames, self._of_keys = frames, of_keys
        self._of_every_frame = [source.open_source(frames.not_enlarged) for source in of_every_frame]

    @progress.within(0.0, PROPOSED)
    def propose(self, queries: np.ndarray, given: Sequence[Candidate] = (), past: KeyPast | None = None) -> Proposal:
        """The candidates of queries [N, 3] (t, x, y index), after any that are ``given`` for the key frames."""
        key_queries, is_confirmed = self._frames.on_key_frames(queries)
        on_keys = list(given)
        for source in self._of_keys:
            on_keys += source(key_queries, on_keys, past)
            on_keys.sort(key=lambda candidate: candidate.kind != "track")
        extension = self._frames.extend(on_keys, queries)
        is_held = np.zeros(extension.xy.shape[1:3], bool)  # a bounce may lie between two key frames
        is_held[extension.times] = on_keys[0].cue("held")
        track = tracked("track", extension.xy[0], extension.shows(on_keys[0].visible)).with_cues({"held": is_held})
        rivals = self._rivals(track, queries) if past is None else self._rivals_from_anchors(track, past)
        return Proposal(queries, key_queries, is_confirmed, on_keys, extension, *rivals, past)

    def _rivals_from_anchors(self, track: Candidate, past: KeyPast) -> tuple[list[Candidate], np.ndarray]:
        """:meth:`_rivals` in a step of a long video. They follow what is at its anchor, so a lost point has none."""
        chosen, is_disputed = past.starts.is_anchored, np.zeros_like(track.visible)
        if not chosen.any():
            return [], is_disputed
        rivals, is_disputed[:, chosen] = self._rivals(track.part(np.s_[:, chosen]), past.starts.anchors[chosen])
        return [of.among(track, chosen) for of in rivals], is_disputed

    def _rivals(self, track: Candidate, queries: np.ndarray) -> tuple[list[Candidate], np.ndarray]:
        """Ask the sources of every frame. Returns their candidates, and where [T, N] any of them disputes the track.

        They read the frames that are not enlarged. Beyond a cut, they keep to the track.
        """
        frames, inputs = self._frames, self._frames.not_enlarged
        track = frames.in_not_enlarged(track)
        rivals = propose(self._of_every_frame, frames.not_enlarged_queries(queries), [track])[1:]
        is_disputed, in_shot = np.zeros_like(track.visible), in_shots_of(queries, inputs.cuts, len(track.xy))
        rivals = [of._replace(xy=np.where(in_shot[..., None], of.xy, track.xy)) for of in rivals]
        for rival in rivals:
            is_elsewhere = length(rival.xy - track.xy) > same_within_px(inputs)
            is_disputed |= in_shot & rival.visible & (is_elsewhere | ~track.visible)
        return [of.scaled(inputs.frames.shape[1:3], frames.size) for of in rivals], is_disputed
