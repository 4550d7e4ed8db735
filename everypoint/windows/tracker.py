"""Long videos and many points: tracked part by part, so that memory does not grow with either.

Each part of a long video is tracked like a video of its own. Neighbouring parts share some frames. A point passes from
one to the next in the middle of these, where both know what comes before and after. There it is compared with its
query, so errors do not add up from part to part. A point that is lost, or that no longer looks like itself, is looked
for in the next part (everypoint.redetection.by_surroundings).
"""

from __future__ import annotations

import bisect
import functools
import hashlib
import logging
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.artifacts import atomic
from everypoint.config.cost import PART, POINTS_AT_ONCE, SHARED
from everypoint.errors import ArtifactError
from everypoint.geometry import length
from everypoint.host.progress import Progress, within
from everypoint.redetection.by_surroundings import EVERY, Redetector
from everypoint.redetection.by_template import WIDE, recognised
from everypoint.track_arrays import Follow, TrackArrays, TracksWithError, concatenate_tracks, empty_tracks
from everypoint.windows.frames import window

OPENING = 3000  # points per megapixel that take as long to follow as the tracker takes to open

FOUND_AGAIN = 0.5  # confidence of a point that was lost and looked for
QUERY_FRAMES = 32  # that are encoded together to compare points with their queries
MOST_QUERY_FRAMES = 128  # with the most queries; those of others are not compared, since each frame takes a second
DRIFT = 1.0  # px between a track and its query's template; below that, the track may be the more exact

logger = logging.getLogger(__name__)

Search = Callable[[range, np.ndarray, np.ndarray], np.ndarray]  # see compare


def parts_of(frames: int) -> list[range]:
    """Equally long parts of up to ``PART`` frames that cover a video; neighbours share ``SHARED`` frames or more.

    >>> parts_of(90), parts_of(200)
    ([range(0, 90)], [range(0, 88), range(56, 144), range(112, 200)])
    """
    count = max(1, -(-(frames - SHARED) // (PART - SHARED)))
    length = frames if count == 1 else SHARED - (SHARED - frames) // count
    firsts = (min(number * (length - SHARED), frames - length) for number in range(count))
    return [range(first, first + length) for first in firsts]


def in_blocks(follow: Follow) -> Follow:
    """A tracker that follows at most ``POINTS_AT_ONCE`` queries at a time."""

    def blocks(queries: np.ndarray) -> TrackArrays:
        if len(queries) <= POINTS_AT_ONCE:
            return follow(queries)  # without a bar: clicks come this way
        starts, found = range(0, len(queries), POINTS_AT_ONCE), []
        with Progress(len(starts), "points", unit="blocks", logger=logger) as progress:
            for start in starts:
                found.append(follow(queries[start : start + POINTS_AT_ONCE]))
                progress.advance()
        return concatenate_tracks(found)

    return blocks


def open_and_follow(open_tracker: Callable[[], Follow], queries: np.ndarray, size: tuple[int, int]) -> TrackArrays:
    """Open a tracker of frames of ``size`` (H, W), follow queries, and tell how far both are together."""
    opening = OPENING * size[0] * size[1] / 1e6
    opened = opening / (opening + len(queries))
    with within(0.0, opened):
        follow = open_tracker()
    with within(opened, 1.0):
        return follow(queries)


class WindowedTracker:
    """Tracks points through a video, one part after another.

    Args:
        images: uint8 [T, H, W, 3], may be memory-mapped.
        open_part: the tracker of some successive frames, uint8 [t, H, W, 3], and the number of the first of them.
        search: :func:`compare` with its seekers, or None.
        notes: where the tracks are kept after every part, so that a job that was stopped continues there; or None.
        keep: how many parts stay open for further calls, each of which needs memory.
        lazy: whether a part's tracker does all its work when it is called, and tells how far it is.
    """

    def __init__(
        self,
        images: np.ndarray,
        open_part: Callable[[np.ndarray, int], Follow],
        search: Search | None = None,
        notes: Checkpoint | None = None,
        *,
        keep: int = 0,
        lazy: bool = False,
    ) -> None:
        self._images, self._search, self._notes = images, search, notes
        self.parts, self._lazy, self._keep = parts_of(len(images)), lazy, max(keep, 1)
        kept = max(keep, 1 + lazy)  # the part before stays open until the next has taken over what both need
        self._open = functools.lru_cache(kept)(lambda of: in_blocks(open_part(window(images, of), of.start)))

    def prepare(self) -> None:
        """Open all parts now, if they stay open."""
        if self._keep >= len(self.parts):
            with Progress(len(self.parts), "preparation", unit="windows", logger=logger) as progress:
                for part in self.parts:
                    with progress.item():
                        self._open(part)

    def home(self, queries: np.ndarray) -> np.ndarray:
        """The number [N] of the part from which each query [N, 3] is followed: the one around it."""
        middles = np.array([(part.start + part.stop) / 2 for part in self.parts])
        return np.abs(queries[:, :1] - middles).argmin(1)

    def covering(self, frames: range) -> range:
        """The numbers of the parts that contain some of these frames."""
        first = bisect.bisect_right(self.parts, frames.start, key=lambda part: part.stop)
        return range(first, bisect.bisect_left(self.parts, frames.stop, key=lambda part: part.start))

    def track(self, queries: np.ndarray, within: range | None = None) -> TracksWithError:
        """Follow queries [N, 3] (t, x, y index) from the part around each outwards, at least through ``within``."""
        if len(self.parts) == 1:
            return self._follow(self.parts[0], queries)
        home, numbers = self.home(queries), self.covering(within or range(len(self._images)))
        steps = [(number, 1) for number in numbers if (home <= number).any()]
        steps += [(number, -1) for number in numbers[::-1] if (home > number).any()]
        out, done = TracksWithError.of(empty_tracks(len(self._images), queries)), 0
        if self._notes is not None:
            out, done = self._notes.load(queries, out)
        with Progress(len(steps), "tracks", unit="windows", skipped=done, logger=logger) as progress:
            for number, direction in steps[done:]:
                with progress.item():
                    self.extend(out, queries, number, home, direction)
                if self._notes is not None:
                    self._notes.save(queries, out, progress.done)
        return out

    def extend(self, out: TracksWithError, queries: np.ndarray, number: int, home: np.ndarray, direction: int) -> None:
        """Write one part of the tracks that come from the part before it in this direction of time, or start in it."""
        part, away = self.parts[number], direction * (number - home)
        rows = np.flatnonzero(away >= 0 if direction == 1 else away > 0)
        logger.info("frames %d to %d of %d: %d points", part.start, part.stop, len(self._images), len(rows))
        start, since = queries[rows].copy(), np.full(len(rows), -1)  # -1: no frame before, the track begins here
        if (come := away[rows] > 0).any():
            start[come], since[come] = self._handed(out, queries, rows[come], number, direction)
        if (known := np.isfinite(start).all(-1)).any():
            self._enter(out, rows[known], start[known], since[known], number, direction)
        atomic.release(self._images)

    def _enter(
        self, out: TracksWithError, rows: np.ndarray, start: np.ndarray, since: np.ndarray, number: int, direction: int
    ) -> None:
        """Follow points from places [n, 3] in a part, and write their tracks beyond the frames ``since`` [n]."""
        part = self.parts[number]
        _continue(out, self._follow(part, start - np.float32([part.start, 0, 0])), rows, since, part, direction)

    def _follow(self, part: range, queries: np.ndarray) -> TracksWithError:
        if self._lazy:
            return TracksWithError.of(self._open(part)(queries))
        return TracksWithError.of(open_and_follow(lambda: self._open(part), queries, self._images.shape[1:3]))

    def _handed(
        self, out: TracksWithError, queries: np.ndarray, rows: np.ndarray, number: int, direction: int
    ) -> tuple[np.ndarray, np.ndarray]:
        """Where points enter a part: places [n, 3], NaN where they are lost, and their last frames [n] before.

        Lost points stay hidden at their last place.
        """
        part, before = self.parts[number], self.parts[number - direction]
        shared = np.arange(max(part.start, before.start), min(part.stop, before.stop))
        middle = int(shared[len(shared) // 2])
        away = np.where(out.visible[shared][:, rows], np.abs(shared - middle)[:, None], np.inf)  # [S, n]
        frame = np.where(np.isfinite(away).any(0), shared[away.argmin(0)], middle)
        start = np.column_stack([frame, out.tracks[frame, rows]]).astype(np.float32)
        lost = np.flatnonzero(np.isinf(away).all(0))
        beyond = slice(middle + 1, part.stop) if direction == 1 else slice(part.start, middle)
        out.tracks[beyond, rows[lost]] = out.tracks[middle, rows[lost]]
        start[lost] = np.nan
        if self._search is not None:
            start = self._search(part, queries[rows], start)
        return start, frame


def _continue(
    out: TracksWithError, found: TracksWithError, rows: np.ndarray, since: np.ndarray, part: range, direction: int
) -> None:
    """Write what was found in a part beyond the frames ``since`` [n]. No track is surer or more exact than there."""
    cases = [since < 0, out.visible[since, rows]]
    trust = np.select(cases, [1, out.confidence[since, rows]], FOUND_AGAIN)
    off = np.select(cases, [0, out.error[since, rows]], DRIFT)
    found = found._replace(confidence=np.minimum(found.confidence, trust), error=np.hypot(found.error, off))
    t, n = np.nonzero((since < 0) | (direction * (np.array(part)[:, None] - since) > 0))
    for whole, piece in zip(out, found, strict=True):
        whole[part.start + t, rows[n]] = piece[t, n]


class Checkpoint(NamedTuple):
    """The unfinished tracks of a long video, one file for each set of queries.

    Args:
        folder: of the files. Whoever needs them no more removes it.
        key: of all that the tracks depend on besides their queries.
    """

    folder: Path
    key: str

    def load(self, queries: np.ndarray, new: TracksWithError) -> tuple[TracksWithError, int]:
        """The tracks so far and how many steps they took; ``new`` and 0 if there are none."""
        path = self._path(queries)
        if not path.exists():
            return new, 0
        try:
            found = atomic.load_npz(path)
            tracks, done = TracksWithError(*(found[name] for name in TracksWithError._fields)), int(found["done"])
        except (ArtifactError, KeyError) as error:
            logger.warning("starting from the first temporal window: %s", error)
            return new, 0
        logger.info("continuing after step %d", done)
        return tracks, done

    def save(self, queries: np.ndarray, tracks: TracksWithError, done: int) -> None:
        """Keep the tracks after so many steps."""
        atomic.save_npz(self._path(queries), **tracks._asdict(), done=np.int64(done))

    def _path(self, queries: np.ndarray) -> Path:
        digest = hashlib.sha256(self.key.encode() + np.ascontiguousarray(queries).tobytes())
        return self.folder / f"{digest.hexdigest()[:16]}.npz"


def compare(
    open_seeker: Callable[[list[int]], Redetector],
    images: np.ndarray,
    part: range,
    queries: np.ndarray,
    tracked: np.ndarray,
) -> np.ndarray:
    """Compare points with their queries where they come into a part of a long video.

    A point that the template or a match of its query finds near its track is put there if the track has drifted. All
    others are looked for in the whole part, and stay where their tracks have led if they are not found.

    Args:
        open_seeker: of the frames with these numbers.
        images: uint8 [T, H, W, 3].
        part: its frames.
        queries: [N, 3] (t, x, y index).
        tracked: [N, 3], where the tracks have led; NaN for lost points.

    Returns:
        One place [N, 3] (t, x, y index) of each point in the part, NaN for those that are still lost.
    """
    places, own = tracked.copy(), queries[:, 0].astype(int)
    frames, count = np.unique(own, return_counts=True)
    asked = np.isin(own, frames[np.argsort(-count, kind="stable")[:MOST_QUERY_FRAMES]])
    rows = np.flatnonzero(asked & np.isfinite(tracked[:, 0]))
    xy, known = recognised(images, queries[rows], tracked[rows])
    drifted = length(xy - tracked[rows, 1:]) > DRIFT
    places[rows[drifted], 1:] = xy[drifted]
    asked[rows[known]] = False
    rough = np.isin(np.arange(len(own)), rows[(xy != tracked[rows, 1:]).any(1)])  # placed by their surroundings
    entries = np.unique(tracked[asked & np.isfinite(tracked[:, 0]), 0]).astype(int)  # frames in which points come in
    looks, frames = np.array([*entries, *part[EVERY // 2 :: EVERY]]), np.unique(own[asked])
    for some in (frames[n : n + QUERY_FRAMES] for n in range(0, len(frames), QUERY_FRAMES)):
        rows = np.flatnonzero(asked & np.isin(own, some))
        seeker = open_seeker([*some.tolist(), *looks.tolist()])
        given = np.column_stack([np.searchsorted(some, own[rows]), queries[rows, 1:]]).astype(np.float32)
        here = places[rows]  # NaN stays NaN
        here[:, 0] = len(some) + np.searchsorted(entries, here[:, 0])
        here[~np.isfinite(tracked[rows, 0])] = np.nan
        exact = seeker.match(given, here)
        sure, near = np.isfinite(exact[:, 0]) | rough[rows], length((exact - here)[:, 1:]) < seeker.matcher.error
        exact[np.where(rough[rows], seeker.matcher.error >= WIDE, near)] = np.nan  # these stay where they are
        elsewhere = np.arange(len(some) + len(looks)) >= len(some) + len(entries)
        found = np.where(sure[:, None], exact, seeker.find(given, elsewhere[:, None] & ~sure))
        new = np.isfinite(found[:, 0])
        times = looks[found[new, 0].astype(int) - len(some)]
        places[rows[new]] = np.column_stack([times, found[new, 1:]])
    return places
