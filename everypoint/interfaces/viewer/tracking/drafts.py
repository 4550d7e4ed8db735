"""Tracks clicked points with the preset ``draft`` in the background, the frames nearest to the screen's first."""

import contextlib
import logging
import threading
import time
from collections.abc import Iterator, Sequence

import numpy as np

from everypoint import geometry
from everypoint.base.track_arrays import TrackArrays, TracksWithError, concatenate_tracks, cut, empty_tracks
from everypoint.data.points.queries_csv import Place
from everypoint.data.video.frame_cache import FrameCache
from everypoint.errors import EverypointError
from everypoint.interfaces.viewer.tracking.board import Board, given_by, key_of, runs
from everypoint.trackers.corrections import hidden_from, pin
from everypoint.trackers.draft import Arrived, Draft
from everypoint.trackers.preview import Rank

SLICE = 0.01  # s for which one group of points is followed before others get their turn
SOON = 0.05  # s between two polls for decoded frames
AGREE_PX = 4.0  # between paths that mean the same point
REACH = 1000  # frames around the one on screen to which points are followed
CALM = 0.25  # s after a click in which distant frames are not decoded: that takes two cores

logger = logging.getLogger(__name__)


class Sweep:
    """The progress of a group of points that are tracked from one frame in one direction of time."""

    def __init__(self, keys: list[str], steps: Iterator[Arrived], start: int, direction: int, end: int) -> None:
        self.end = end  # the last frame that they need
        self.keys, self.steps, self.next, self.direction = keys, steps, start + direction, direction
        self.fetched: int | None = None  # the frame for which it has waited last


class Corrected:
    """A point's query and corrections. Each visible one is tracked through the unlabelled frames beside it."""

    def __init__(self, places: Sequence[Place], frames: int) -> None:
        self.key = key_of(places)
        shown = sorted((place for place in places if place.visible), key=lambda place: place.t)
        self.shown = np.array([place[:3] for place in shown]).reshape(-1, 3)
        self.marks = np.array([place[:3] for place in places if not place.visible and place.until is None]).reshape(
            -1, 3
        )
        self.followed: dict[str, tuple[Place, range]] = {}
        ends = [-1, *(place.t for place in shown), frames]
        for before, place, after in zip(ends, shown, ends[2:], strict=False):
            if after - before > 2:
                self.followed[key_of([place])] = place, range(max(before, 0), min(after + 1, frames))


class Drafts:
    """The drafts of one video. A `Place` is one label of a point: its query, or a correction.

    Args:
        tracker: follows points.
        board: where tracks are written.
        size: (H, W) of the working frames.
        original: (H, W) of the video.
        frames: those of the tracker, if they have to be decoded first.
    """

    def __init__(
        self,
        tracker: Draft,
        board: Board,
        size: tuple[int, int],
        original: tuple[int, int],
        frames: FrameCache | None = None,
    ) -> None:
        self._tracker, self._board, self._size, self._original = tracker, board, size, original
        self._frames = frames
        self._sweeps: list[Sweep] = []
        self._tracked_ranges: dict[str, range] = {}  # the frames of each query or correction, by its key
        self._point_keys: set[str] = set()  # of all points so far
        self._corrected_points: dict[str, list[Corrected]] = {}  # by the key of each of their labels
        self._frame_on_screen = 0
        self._closed = self._busy = False
        self._asked = threading.Condition()
        threading.Thread(target=self._run, name="drafts", daemon=True).start()
        if frames is not None:
            threading.Thread(target=self._fetch, args=(frames,), name="frames of drafts", daemon=True).start()

    def close(self) -> None:
        """End the threads."""
        with self._asked:
            self._closed = True
            self._asked.notify_all()

    @property
    def resting(self) -> bool:
        """Whether no tracking is left to do within ``REACH`` of the frame on screen."""
        with self._asked:
            return not self._busy and self._nearest(self._sweeps) is None

    def look(self, t: int) -> None:
        """Set the frame on screen. The frames around it are tracked first."""
        with self._asked:
            self._frame_on_screen = t
            if self._frames is not None:
                self._frames.look(t)
            self._asked.notify_all()

    def ask(self, points: Sequence[Sequence[Place]]) -> None:
        """Follow points, each given by its places: its query and its corrections."""
        with self._asked:
            fresh = {key: places for places in points if (key := key_of(places)) not in self._point_keys}
            self._point_keys |= fresh.keys()
            new: dict[int, dict[str, Place]] = {}  # by frame
            corrected = []
            for places in fresh.values():
                point = Corrected(places, self._board.frames)
                if is_corrected := len(places) > 1:
                    corrected.append(point)
                for key, (place, span) in point.followed.items():
                    self._corrected_points.setdefault(key, [])
                    if is_corrected:
                        self._corrected_points[key].append(point)
                    had = self._tracked_ranges.get(key, span)
                    wider = range(min(had.start, span.start), max(had.stop, span.stop))
                    if wider != self._tracked_ranges.get(key):
                        self._tracked_ranges[key] = wider
                        new.setdefault(place.t, {})[key] = place
            for t, places_there in new.items():
                self._start(places_there, t)
            self._asked.notify_all()
        for point in corrected:  # as far as its places are known; the rest follows as it comes
            with self._board.changed:
                self._join(point, range(self._board.frames))

    def _start(self, new: dict[str, Place], t: int) -> None:
        """Show places of frame t at once, and queue their tracking forwards and backwards. ``new`` has them by key."""
        keys, queries = list(new), np.array([place[:3] for place in new.values()], np.float32)
        if self._frames is not None:
            self._frames.pause(CALM)
        in_frame_zero = queries * [0, 1, 1]  # of tracks that have only one frame
        self._board.write(keys, t, TracksWithError.of(empty_tracks(1, in_frame_zero)), Rank.DRAFT)
        index_queries = geometry.queries_to_index(queries, self._original, self._size)
        first = min(self._tracked_ranges[key][0] for key in keys)
        last = max(self._tracked_ranges[key][-1] for key in keys)
        for direction, end in ((1, last), (-1, first)):
            if end != t:
                self._sweeps.append(Sweep(keys, self._tracker.outward(index_queries, direction), t, direction, end))

    def _run(self) -> None:
        while sweep := self._wait(ready=True):
            self._advance(sweep)

    def _fetch(self, frames: FrameCache) -> None:
        """Wait for frames, which takes seconds after a jump, while the other groups go on."""
        while sweep := self._wait(ready=False):
            t = sweep.next
            with contextlib.suppress(Exception):  # it is raised again when the group goes there
                frames[t]
            sweep.fetched = t

    def _wait(self, ready: bool) -> Sweep | None:
        """Wait until a sweep's next frame is decoded (``ready``) or needs decoding; return it, or None if closed."""
        with self._asked:
            self._asked.notify_all()  # what this thread has done may give work to the other
            while not self._closed:
                sweep = self._nearest(
                    [of for of in self._sweeps if ready == (of.fetched == of.next or self._is_decoded(of.next))]
                )
                if ready:
                    self._busy = sweep is not None
                if sweep is not None:
                    return sweep
                self._asked.wait(SOON if self._nearest(self._sweeps) else None)  # frames come and go unasked, too
        return None

    def _is_decoded(self, t: int) -> bool:
        return self._frames is None or not 0 <= t < len(self._frames) or self._frames.has(t)

    def _nearest(self, sweeps: Sequence[Sweep]) -> Sweep | None:
        """The group whose next frame is nearest to the one on screen."""
        sweep = min(sweeps, key=lambda sweep: abs(sweep.next - self._frame_on_screen), default=None)
        return None if sweep is None or abs(sweep.next - self._frame_on_screen) > REACH else sweep

    def _advance(self, sweep: Sweep) -> None:
        """Track a group for one time slice, and write the new frames to the board."""
        until, arrived, ended = time.monotonic() + SLICE, [], True
        try:
            for step in sweep.steps:
                arrived.append(step)
                if step.t == sweep.end:
                    break
                if time.monotonic() > until or not self._is_decoded(step.t + sweep.direction):
                    ended = False
                    break
        except EverypointError as error:  # the rest of the video cannot be read
            logger.warning("%s", error)
        if ended:
            with self._asked:
                self._sweeps.remove(sweep)
        if not arrived:
            return
        sweep.next = arrived[-1].t + sweep.direction
        arrived = arrived[:: sweep.direction]
        xy = geometry.tracks_to_original(np.stack([step.xy for step in arrived]), self._size, self._original)
        seen, sure = (np.stack([getattr(step, name) for step in arrived]) for name in ("visible", "confidence"))
        self._board.write(sweep.keys, arrived[0].t, TracksWithError.of(TrackArrays(xy, seen, sure)), Rank.DRAFT)
        with self._asked:
            touched = {point.key: point for key in sweep.keys for point in self._corrected_points[key]}
        for point in touched.values():
            with self._board.changed:
                self._join(point, range(arrived[0].t, arrived[-1].t + 1))

    def _join(self, point: Corrected, frames: range) -> None:
        """Write the draft of a corrected point in ``frames``, by blending the tracks that start at its labels.

        Hold the board's lock throughout. Otherwise a slow call overwrites what another thread has joined meanwhile.
        """
        near = {
            key: of
            for key, (of, span) in point.followed.items()
            if span.start < frames.stop and span.stop > frames.start
        }
        if near:
            places, at = np.array([place[:3] for place in near.values()]), slice(frames.start, frames.stop)
            found = [self._board.found(key) for key in near]
            paths = concatenate_tracks(TracksWithError(*(of[at] for of in one.rows)) for one in found)
            ranks = np.hstack([one.rank[at] for one in found])
            if len(point.marks):
                hidden = hidden_from(np.hstack([one.rows.visible for one in found]), places, point.marks)
                paths.visible[hidden[at]] = False
            # The nearest path is chosen: the search of the final tracks needs frames that are yet to come.
            away = np.where(ranks > Rank.UNKNOWN, np.abs(np.array(frames)[:, None] - places[:, 0]), 1e30)
            known = ranks.max(1) > Rank.UNKNOWN
            rows = blended(paths._replace(tracks=np.nan_to_num(paths.tracks)), away.argmin(1), away)
        else:
            known, rows = np.zeros(len(frames), bool), TracksWithError.of(empty_tracks(len(frames), np.zeros((1, 3))))
        known, given = known | np.isin(frames, point.shown[:, 0]), given_by(point.key)
        given = given._replace(places=given.places - [frames.start, 0, 0], until=given.ranges() - frames.start)
        pin(rows, given, range(len(frames)))
        for first, last in runs(known):
            self._board.write([point.key], frames.start + first, cut(rows, range(first, last), [0]), Rank.DRAFT)


def blended(paths: TracksWithError, chosen: np.ndarray, away: np.ndarray) -> TracksWithError:
    """One track [T, 1]: the ``chosen`` [T] of paths [T, K], averaged with those that agree with it.

    Each counts less the more frames ``away`` [T, K] its place is, so a track fades from one place's path to the next.
    """
    own = TracksWithError(*(of[np.arange(len(chosen)), chosen, None] for of in paths))
    agree = (np.linalg.norm(paths.tracks - own.tracks, axis=-1) < AGREE_PX) & (paths.visible == own.visible)
    weight = agree / np.maximum(away, 1e-6)
    weight /= weight.sum(1, keepdims=True)
    sums = weight[..., None] * paths.tracks, weight * paths.confidence, np.where(agree, weight * paths.error, 0)
    xy, confidence, error = (of.sum(1, keepdims=True) for of in sums)
    return TracksWithError(xy, own.visible, confidence, error)
