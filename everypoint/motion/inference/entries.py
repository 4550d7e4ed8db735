"""Where points enter a temporal window: where their tracks have led, or where a sweep from their queries finds them.

The sweeps are those of ``draft`` and ``live``. A point keeps its state in them through the whole video, so its query's
template is never replaced, and ``live`` searches it by matching whole frames. They propose a place, from which the
window's own model follows the point both ways.
"""

import functools
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from everypoint.base.track_arrays import TracksWithError, cut, most_confident_frames
from everypoint.config.cost import POINTS_PER_SWEEP
from everypoint.config.trackers import LivePreset
from everypoint.config.tracking.draft import DraftOptions
from everypoint.trackers import draft
from everypoint.trackers.alignment.texture import surfaces_of
from everypoint.trackers.draft.tracker import SMALL_CACHE_MB
from everypoint.trackers.sweep.driver import Sweeps, SweepTracker
from everypoint.trackers.track_inputs import TrackInputs

MIN_CONFIDENCE = 0.5  # of a sweep's position that is used
SURE = 0.9  # confidence from which no further sweep is asked
UNCONFIRMED = 0.8  # the highest confidence of a tracked entry, since the window before may not have seen its query


class Entries(NamedTuple):
    """One place for each of n points."""

    places: np.ndarray  # float32 [n, 3] (t, x, y index); NaN for points that are lost
    confidence: np.ndarray  # [n]; 0 for those
    error: np.ndarray  # [n], px

    @classmethod
    def at(cls, places: np.ndarray, confidence: float) -> Entries:
        """Places [n, 3] without an error."""
        return cls(places.astype(np.float32), np.full(len(places), confidence, np.float32), np.zeros(len(places), "f"))

    @classmethod
    def most_confident(cls, tracks: TracksWithError, rows: np.ndarray, frames: range, seam: int) -> Entries:
        """Where some tracks are most confident in some frames. Of nearly equal ones, the nearest to the seam counts.

        Where its confidence is low, a point may lie on an occluder, which the next window would follow.
        """
        entries = cls.at(np.full((len(rows), 3), np.nan), 0)
        if frames:
            shared = cut(tracks, range(min(frames), max(frames) + 1), rows)
            t, is_seen = most_confident_frames(shared, np.array(frames) - min(frames), seam - min(frames))
            at = min(frames) + t[is_seen], rows[is_seen]
            places = np.column_stack([at[0], tracks.tracks[at]])
            entries.put(is_seen, cls(places, tracks.confidence[at], tracks.error[at]))
        return entries

    @property
    def is_known(self) -> np.ndarray:
        """Which points are not lost, bool [n]."""
        return np.isfinite(self.places[:, 0])

    def of(self, chosen: np.ndarray) -> Entries:
        """Those of some points."""
        return Entries(*(values[chosen] for values in self))

    def put(self, chosen: np.ndarray, new: Entries) -> None:
        """Replace those of some points."""
        for whole, part in zip(self, new, strict=True):
            whole[chosen] = part


class SweepSearch:
    """The search for queries [N, 3] in ``images`` uint8 [T, H, W, 3]; cheap ``sweeps`` come first."""

    def __init__(self, images: np.ndarray, queries: np.ndarray, sweeps: Sequence[Sweeps]) -> None:
        self._images, self._queries, self._sweeps = images, queries, sweeps

    def entries(self, rows: np.ndarray, tracked: Entries, frames: range) -> Entries:
        """The surest place of some points in the ``frames`` from the seam on, by their tracks or by a sweep.

        No ``tracked`` entry counts as sure, so the first sweep checks them all. A textureless point is the exception:
        it keeps its track, and takes a sweep's place only instead of being lost.
        """
        entries = tracked._replace(confidence=tracked.confidence.clip(max=UNCONFIRMED))
        is_asked = ~(tracked.is_known & self._is_plain[rows])
        for sweeps in self._sweeps:
            asked = np.flatnonzero(is_asked & (entries.confidence < SURE))
            sweeps.reach(frames, rows[asked])
            found = Entries.most_confident(sweeps.tracks, rows[asked], frames, frames[0])
            is_surer = found.confidence >= np.maximum(entries.confidence[asked], MIN_CONFIDENCE)
            entries.put(asked[is_surer], found.of(is_surer))
        return entries

    @functools.cached_property
    def _is_plain(self) -> np.ndarray:
        """Which queries lack texture, bool [N]. A sweep slides on them with a high confidence."""
        return surfaces_of(self._images, self._queries).plain


def search_in(inputs: TrackInputs) -> Callable[[np.ndarray], SweepSearch]:
    """What opens the search for some queries in a video. With ``inputs.unfinished``, its sweeps resume."""

    @functools.cache
    def trackers() -> list[SweepTracker]:
        from everypoint.trackers.live import tracker as live  # the models load it only for long videos

        templates = draft.open_tracker(DraftOptions(), inputs, cache_mb=SMALL_CACHE_MB)
        opened = templates, live.open_tracker(LivePreset(), inputs)
        return [replace(tracker, batch=POINTS_PER_SWEEP) for tracker in opened]

    return lambda queries: SweepSearch(inputs.frames, queries, [tracker.start(queries) for tracker in trackers()])
