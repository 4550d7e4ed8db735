"""All candidates of some points in every frame, as the selection gets them.

Flows and features exist only for the key frames, which skip frames while little moves. Most sources read those. The
others read every frame, and their candidates are called rivals.
"""

from collections.abc import Sequence
from types import ModuleType
from typing import NamedTuple

import numpy as np

from everypoint.base.array_trees import take
from everypoint.base.host import progress
from everypoint.base.track_arrays import in_query_frames, in_shots_of
from everypoint.geometry import length
from everypoint.trackers.quick.between_keys import Extension, in_all_frames
from everypoint.trackers.quick.video import AllFrames
from everypoint.trackers.rigid.matching import same_within_px
from everypoint.trackers.selection.candidates import Candidate, tracked
from everypoint.trackers.selection.cues import Origin

PROPOSED = 0.6  # share of the time of a call, after which only the search with DINOv2 reports its progress


class Queries(NamedTuple):
    """Where N points start in some frames. Places are [N, 3] (t, x, y index)."""

    places: np.ndarray
    key_places: np.ndarray  # the same in the key frames and their coordinates
    is_confirmed: np.ndarray  # bool [N], whether a point's template fits in its key frame
    anchors: np.ndarray  # confident places, from which the points are searched
    key_anchors: np.ndarray
    is_anchored: np.ndarray  # bool [N]; a lost point has no anchor, and is not searched
    origin: Origin | None = None  # what the cues compare with, if not the surroundings of the places
    key_origin: Origin | None = None

    @classmethod
    def of(cls, frames: AllFrames, places: np.ndarray) -> Queries:
        """Points of which nothing is known but their queries in these frames."""
        key_places, is_confirmed = frames.on_key_frames(places)
        return cls(places, key_places, is_confirmed, places, key_places, np.ones(len(places), bool))


class Proposal(NamedTuple):
    """All candidates of N points. The first one of the key frames is called "the track"."""

    points: Queries
    on_keys: list[Candidate]  # of the sources that read the key frames, in their coordinates
    extension: Extension  # the same candidates in all frames
    rivals: list[Candidate]  # of the sources that read every frame
    is_disputed: np.ndarray  # bool [T, N], where a rival shows a point that the track has elsewhere or occluded

    @property
    def queries(self) -> np.ndarray:
        """Where the points start, [N, 3]."""
        return self.points.places

    @property
    def key_queries(self) -> np.ndarray:
        """The same in the key frames."""
        return self.points.key_places

    def columns(self, rows: np.ndarray | slice) -> Proposal:
        """The proposal for some of its points."""
        on_keys, rivals = ([one.part(np.s_[:, rows]) for one in of] for of in (self.on_keys, self.rivals))
        points = take(self.points, rows)
        return Proposal(points, on_keys, self.extension.columns(rows), rivals, self.is_disputed[:, rows])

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
        number = [of.kind for of in self.on_keys].index(kind)
        if (shape := self.on_keys[number].shape) is not None:
            shape = in_all_frames(shape, self.extension.times, len(self.is_disputed))
        return Candidate(kind, self.extension.xy[number], shape)


class Sources:
    """Extends candidates to all frames, and adds the rivals. Each module ``of_every_frame`` has ``open_source``."""

    def __init__(self, frames: AllFrames, of_every_frame: Sequence[ModuleType] = ()) -> None:
        self._frames = frames
        self._of_every_frame = [source.open_source(frames.not_enlarged) for source in of_every_frame]

    def propose(self, queries: np.ndarray, on_keys: Sequence[Candidate]) -> Proposal:
        """The proposal for queries [N, 3] (t, x, y index) with some candidates of the key frames."""
        return self.complete(Queries.of(self._frames, queries), on_keys)

    def complete(self, points: Queries, on_keys: Sequence[Candidate], is_sure: np.ndarray | None = None) -> Proposal:
        """The same for any points. Easy ones, which are searched less, tell whether each ``is_sure`` in all frames."""
        extension = self._frames.extend(on_keys, points.places)
        return Proposal(points, list(on_keys), extension, *self.rivals(points, on_keys[0], extension, is_sure))

    @progress.within(0.0, PROPOSED)
    def rivals(
        self, points: Queries, key_track: Candidate, extension: Extension, is_sure: np.ndarray | None = None
    ) -> tuple[list[Candidate], np.ndarray]:
        """The candidates of the sources that read every frame, and where [T, N] they dispute the track.

        The ``extension`` begins with that track. Only anchored points are searched.
        """
        chosen, is_held = points.is_anchored, np.zeros(extension.xy.shape[1:3], bool)
        is_held[extension.times] = key_track.cue("held")  # a bounce may lie between two key frames
        track = tracked("track", extension.xy[0], extension.shows(key_track.visible))
        track = track.with_cues({"held": is_held})
        if is_sure is not None:
            track = track.with_cues({"easy": np.ones_like(is_held), "sure": is_sure & ~extension.is_covered[0]})
        rivals, is_disputed = list[Candidate](), np.zeros_like(is_held)
        if chosen.any():
            rivals, is_disputed[:, chosen] = self._ask(track.part(np.s_[:, chosen]), points.anchors[chosen])
        return [of.among(track, chosen) for of in rivals], is_disputed

    def _ask(self, track: Candidate, queries: np.ndarray) -> tuple[list[Candidate], np.ndarray]:
        """Ask the sources of every frame. Returns their candidates, and where [T, N] any of them disputes the track.

        They read the frames that are not enlarged. Beyond a cut, they keep to the track.
        """
        frames, inputs = self._frames, self._frames.not_enlarged
        track = frames.in_not_enlarged(track)
        rivals = list[Candidate]()
        for source in self._of_every_frame:
            rivals += source(frames.not_enlarged_queries(queries), [track, *rivals])
        is_disputed, in_shot = np.zeros_like(track.visible), in_shots_of(queries, inputs.cuts, len(track.xy))
        rivals = [of._replace(xy=np.where(in_shot[..., None], of.xy, track.xy)) for of in rivals]
        for rival in rivals:
            is_elsewhere = length(rival.xy - track.xy) > same_within_px(inputs)
            is_disputed |= in_shot & rival.visible & (is_elsewhere | ~track.visible)
        return [of.scaled(inputs.frames.shape[1:3], frames.size) for of in rivals], is_disputed
