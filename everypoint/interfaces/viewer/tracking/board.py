"""A thread-safe cache of the viewer's tracks, which fill up frame by frame."""

import json
import threading
from collections.abc import Iterable, Sequence
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.points import Corrections
from everypoint.base.track_arrays import TracksWithError, concatenate_tracks, cut
from everypoint.data.points.queries_csv import Place, arrays_of
from everypoint.trackers.corrections import with_queries
from everypoint.trackers.preview import LiveTracks, Rank

MEMORY = 300e6  # bytes of tracks, above which the least recently used ones are evicted
PER_FRAME = 18  # bytes


class Piece(NamedTuple):
    """What is new of one point in successive frames."""

    first: int
    rows: TracksWithError  # [F, 1]
    final: bool


def changed_since(track: LiveTracks, change: int) -> list[Piece]:
    """The frames of a track that changed after its first ``change`` updates, as final or provisional pieces."""
    changed, final = np.zeros(len(track.rank), bool), track.final
    for frames in track.changes[change:]:
        changed[frames.start : frames.stop] = True
    changed &= track.rank[:, 0] > Rank.UNKNOWN
    return [
        Piece(first, cut(track.rows, range(first, last), [0]), bool(final[first]))
        for first, last in sorted(runs(changed & final) + runs(changed & ~final))
    ]


def runs(known: np.ndarray) -> list[tuple[int, int]]:
    """The ranges [start, stop) of consecutive true values in bool [F]."""
    edges = np.flatnonzero(np.diff(np.pad(known, 1).astype(np.int8)))
    return [(int(first), int(last)) for first, last in edges.reshape(-1, 2)]


def key_of(places: Sequence[Place]) -> str:
    """The cache key of a track: its query and corrections as JSON, as exact as files hold them."""
    rows = [[t, float(np.float32(x)), float(np.float32(y)), visible, until] for t, x, y, visible, until in places]
    return json.dumps([row if row[-1] is not None else row[:-1] for row in rows])


def places_of(key: str) -> list[Place]:
    """The reverse of :func:`key_of`."""
    return [Place(*values) for values in json.loads(key)]


def is_anchored(key: str) -> bool:
    """Whether a point has a visible correction; see :mod:`everypoint.trackers.anchored`."""
    return key.count("true") > 1


def given_by(key: str) -> Corrections:
    """The query and the corrections from which :func:`key_of` has made a key."""
    return with_queries(*arrays_of([places_of(key)]))


class Board:
    """The tracks of one video by :func:`key_of`.

    Args:
        frames: of the video.
    """

    def __init__(self, frames: int) -> None:
        self.frames = frames
        self.changed = threading.Condition()
        self.anchored: list[str] | None = None  # the keys of the anchored points that are tracked together
        self._cuts: Sequence[int] = []
        self._found: dict[str, LiveTracks] = {}  # in the order of their last use

    def found(self, key: str) -> LiveTracks:
        """Get or create the track [T, 1] with this key. Hold ``changed`` while you read or write it."""
        found = self._found.pop(key, None) or LiveTracks((self.frames, 1), given_by(key), self._cuts)
        self._found[key] = found
        if PER_FRAME * self.frames * len(self._found) > MEMORY and len(self._found) > 1:
            del self._found[next(iter(self._found))]
        return found

    def set_cuts(self, cuts: list[int]) -> None:
        """End all present and future tracks at the cuts that the scan of the video has found."""
        with self.changed:
            if cuts != self._cuts:
                self._cuts = cuts
                for found in self._found.values():
                    found.set_cuts(cuts)
                self.changed.notify_all()

    def set_anchored(self, keys: list[str]) -> None:
        """Name the anchored points. They depend on each other, so any change reopens all their tracks."""
        with self.changed:
            if keys != self.anchored:
                self.anchored = keys
                for key in filter(is_anchored, self._found):
                    self._found[key].reopen()
                self.changed.notify_all()

    def write_exact(
        self, keys: Sequence[str], first: int, tracks: TracksWithError, rank: np.ndarray, anchored: list[str]
    ) -> None:
        """The same as :meth:`write` for tracks that were made with these ``anchored`` points, which may be outdated."""
        with self.changed:
            self.anchored = anchored if self.anchored is None else self.anchored
            limits = [Rank.BETTER if anchored != self.anchored and is_anchored(key) else Rank.FINAL for key in keys]
            self.write(keys, first, tracks, np.minimum(rank, np.array(limits, np.uint8)))

    def final(self) -> dict[str, LiveTracks]:
        """The tracks that are final in some frames, by key. Hold ``changed``."""
        return {key: found for key, found in self._found.items() if found.final.any()}

    def rows(self, keys: Iterable[str]) -> TracksWithError:
        """A copy of the tracks [T, N] of several points, as far as they are known."""
        with self.changed:
            return concatenate_tracks(self.found(key).rows for key in keys)

    def write(self, keys: Sequence[str], first: int, tracks: TracksWithError, rank: Rank | np.ndarray) -> None:
        """Write tracks [F, N] of several points, and wake those who wait for them. Ranks [F, N] may differ."""
        with self.changed:
            for n, key in enumerate(keys):
                own = slice(n, n + 1)
                self.found(key).write(first, tracks.columns(own), rank if isinstance(rank, Rank) else rank[:, own])
            self.changed.notify_all()
