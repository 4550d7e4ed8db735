"""The points of one video: drafts at once, and the exact tracks as they become final."""

import math
import threading
import time
from collections.abc import Callable, Hashable, Sequence
from concurrent.futures import CancelledError, ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from everypoint.base.host.worker import Worker, WorkerEndedError
from everypoint.base.track_arrays import TracksWithError
from everypoint.data.points.queries_csv import Place
from everypoint.errors import EverypointError, InputError, ResourceError
from everypoint.interfaces.viewer.kept import REST, Kept
from everypoint.interfaces.viewer.tasks import CHECK_SECONDS, report, wait_for
from everypoint.interfaces.viewer.tracking.board import Board, Piece, changed_since, is_anchored, key_of
from everypoint.interfaces.viewer.tracking.drafts import Drafts

INTEREST = 15.0  # s for which the exact tracker works on points after the page has last asked for them
PAGE = "page"  # the client whose requests all tabs share
CLOSED = "the video or its objects have changed meanwhile"


class Asked(NamedTuple):
    """A point that the page requests, and how many updates of its track the page already has."""

    places: Sequence[Place]
    have: int = 0


class News(NamedTuple):
    """What is new of one point."""

    have: int  # changes so far
    since: int  # the first change that is included; 0 if the page has to start over
    pieces: list[Piece]
    final: bool  # in all frames that were asked for


class Demand(NamedTuple):
    """The points that a client needs, by their keys, and the frames in which it needs them final."""

    keys: list[str]
    within: range
    anchored: list[str]  # the keys of all anchored points, whether it needs them or not


class Note(NamedTuple):
    """How far a call of the exact tracker is."""

    share: float
    preparing: bool  # the share is that of a preparation, such as the search for key frames, and not of the call
    cancellable: bool


Start = Callable[[dict[str, Any]], Worker]


def in_a_process(settings: dict[str, Any]) -> Worker:
    """Start the exact tracker in a process of its own, which gives way to the page."""
    return Worker("everypoint.interfaces.viewer.tracking.improving:Improver", settings, background=True)


class Followed:
    """The tracks of one video that people ask for.

    Args:
        board: of its tracks.
        drafts: that answer at once.
        kept: where the tracks are kept for the next time.
        start: starts the exact tracker.
        objects_key: identifies the objects that the exact tracker knows; empty if there are none.
    """

    def __init__(self, board: Board, drafts: Drafts, kept: Kept, start: Callable[[], Worker], objects_key: str) -> None:
        self.percent = self.prepared = 0  # of the step that the exact tracker is taking, and of its preparation
        self.board = board
        self.objects_key = objects_key
        self.error = ""  # why there will be no exact tracks
        self._drafts, self._kept, self._start = drafts, kept, start
        self._look = 0
        self._closed = False
        self._turn = 0  # requests for news so far
        self._told_error = ""
        self._demands: dict[Hashable, tuple[Demand, float]] = {}  # by client, with the time at which each expires
        self._demanded = threading.Event()
        self._stepped = threading.Event()  # the exact tracker has answered
        self._unsaved = threading.Event()  # there are final tracks that are not in the cache
        self._calls = ThreadPoolExecutor(1, thread_name_prefix="exact")  # takes turns between points and pixels
        self._worker: Worker | None = None
        self._starting = threading.Lock()
        threading.Thread(target=self._track_demands, name="demands", daemon=True).start()
        threading.Thread(target=self._cache_tracks, name="kept", daemon=True).start()

    def close(self) -> None:
        """Stop the drafts and the exact tracker, and write the final tracks to the cache."""
        self._drafts.close()
        with self._starting:
            self._closed = True
            if self._worker:
                self._worker.close()
        self._demanded.set()
        self._unsaved.set()
        with self.board.changed:
            self.board.changed.notify_all()
        self._kept.keep_tracks(self.board, self.objects_key)

    def news(self, asked: Sequence[Asked], look: int, within: range, wait: float, anchored: list[str]) -> list[News]:
        """Long poll: return the updates of these points as soon as there are any, or after ``wait`` seconds."""
        self._look = look
        self._drafts.look(look)
        keys = self._demand(PAGE, [point.places for point in asked], within, anchored, INTEREST)
        until = time.monotonic() + wait
        with self.board.changed:
            self._turn = turn = self._turn + 1
            progress = self.percent, self.prepared
            self.board.changed.notify_all()  # whoever asked before does not wait any longer
            while True:
                found = [self.board.found(key) for key in keys]
                pairs = zip(found, asked, strict=True)
                since = [n if of.reopened < n <= len(of.changes) else 0 for of, (_, n) in pairs]
                final = [bool(of.final[within.start : within.stop].all()) for of in found]
                new = any(len(of.changes) > n for of, n in zip(found, since, strict=True))
                new = new or (self.percent, self.prepared) > progress
                ended = new or all(final) or turn != self._turn or self.error != self._told_error or self._closed
                if ended or not self.board.changed.wait(until - time.monotonic()):
                    self._told_error = self.error
                    answers = zip(found, since, final, strict=True)
                    return [News(len(of.changes), n, changed_since(of, n), whole) for of, n, whole in answers]

    def wait_for_drafts(self, points: Sequence[Sequence[Place]]) -> None:
        """Wait until the drafts have nothing left to do near the frame on screen."""
        self._drafts.ask(points)
        while not self._drafts.resting and not self._closed:
            report()
            with self.board.changed:
                self.board.changed.wait(CHECK_SECONDS)

    def wait_until_final(self, points: Sequence[Sequence[Place]], within: range, anchored: list[str]) -> None:
        """Wait until these points are final in some frames. Raises :class:`InputError` if the tracker fails."""
        client = threading.get_ident()
        self.error = ""  # what has failed is tried again
        keys = self._demand(client, points, within, anchored, math.inf)
        try:
            while (share := self._final_share(keys, within)) < 1:
                if self.error or self._closed:
                    raise InputError(self.error or CLOSED)
                report(share or None)
                self._stepped.wait(CHECK_SECONDS)
                self._stepped.clear()
        finally:
            del self._demands[client]
            self._set_anchored()

    def dense(self, frame: int, files: Sequence[Path]) -> Path:
        """Track every pixel of a frame into the first of these files that can be written, and return its path."""
        shares: list[float | None] = [None]
        stopped = threading.Event()

        def note(values: list[Any]) -> bool:
            if not (told := Note(*values)).preparing:
                shares.append(told.share)
            return not stopped.is_set()

        written = self._calls.submit(self._call, "dense", frame, list(map(str, files)), on_note=note)
        try:
            wait_for(written, lambda: shares[-1])
        finally:
            written.cancel()
            stopped.set()
        return Path(written.result())

    def _demand(
        self, client: Hashable, points: Sequence[Sequence[Place]], within: range, anchored: list[str], seconds: float
    ) -> list[str]:
        """Have points tracked for some time, instead of the client's earlier ones, and return their keys."""
        self._drafts.ask(points)
        demand = Demand([key_of(places) for places in points], within, anchored)
        if client == PAGE and demand != self._demands.get(PAGE, [None])[0]:
            self.error = ""  # after an edit, what has failed is tried again
        self._demands[client] = demand, time.monotonic() + seconds
        self._set_anchored()
        return demand.keys

    def _by_priority(self) -> list[tuple[Demand, float]]:
        """The demands with their expiry. Those of exports come before that of the page."""
        return [of for _, of in sorted(self._demands.copy().items(), key=lambda item: item[0] == PAGE)]

    def _set_anchored(self) -> None:
        """Give the board the anchored points of the first demand. Edits thus wait until an export has its tracks."""
        with self.board.changed:
            for demand, _ in self._by_priority()[:1]:
                self.board.set_anchored(demand.anchored)
        self._demanded.set()

    def _final_share(self, keys: Sequence[str], within: range) -> float:
        with self.board.changed:
            return float(np.mean([self.board.found(key).final[within.start : within.stop].mean() for key in keys]))

    def _next_demand(self) -> Demand | None:
        """The unfinished part of a demand that has not expired."""
        now = time.monotonic()
        for demand, expiry in self._by_priority():
            frames = slice(demand.within.start, demand.within.stop)
            with self.board.changed:
                unfinished = [key for key in demand.keys if not self.board.found(key).final[frames].all()]
                if demand.anchored != self.board.anchored:
                    unfinished = [key for key in unfinished if not is_anchored(key)]
            if unfinished and now < expiry:
                return demand._replace(keys=unfinished)
        return None

    def _track_demands(self) -> None:
        """Load the cached tracks, and then have the exact tracker take one step after another."""
        self._kept.load(self.board, self.objects_key)
        while self._demanded.wait() and not self._closed:
            self._demanded.clear()
            while not self._closed and not self.error and (demand := self._next_demand()):
                self._step(demand)
                self._stepped.set()

    def _step(self, demand: Demand) -> None:
        """Write the exact tracker's next step to the board, or else note its error. An edit may cancel the step."""
        arguments = demand.keys, self._look, demand.within.start, demand.within.stop, demand.anchored

        def note(values: list[Any]) -> bool:
            self._advance(told := Note(*values))
            return not told.cancellable or self.board.anchored == demand.anchored

        try:
            step = self._calls.submit(self._call, "step", *arguments, on_note=note)
            for keys, first, arrays, rank in step.result():
                tracks = TracksWithError(*arrays)
                ranks = np.broadcast_to(np.uint8(rank), tracks.visible.shape)
                self.board.write_exact(keys, first, tracks, ranks, demand.anchored)
            self._unsaved.set()
        except CancelledError:
            pass
        except EverypointError as error:
            with self.board.changed:
                self.error = str(error)
                self.board.changed.notify_all()
        finally:
            self.percent = self.prepared = 0

    def _advance(self, note: Note) -> None:
        """Take note of the step's progress, and wake the page if it has another number to show."""
        with self.board.changed:
            before, percent = (self.percent, self.prepared), int(100 * note.share)
            if note.preparing:
                self.prepared = percent
            else:
                self.percent = max(self.percent, percent)
            if (self.percent, self.prepared) != before:
                self.board.changed.notify_all()

    def _call(self, method: str, *arguments: Any, **options: Any) -> Any:
        """Call a method of the exact tracker, whose process is started if it is not running."""
        with self._starting:
            if self._closed:
                raise InputError(CLOSED)
            worker = self._worker = self._worker or self._start()
        try:
            return worker.call(method, *arguments, **options)
        except WorkerEndedError as ending:
            worker.close()
            self._worker = None
            what = "the process that computes final tracks has ended"
            raise ResourceError(what, str(ending), "click again to restart it") from None

    def _cache_tracks(self) -> None:
        """Keep writing new final tracks to the cache until the video is closed."""
        while self._unsaved.wait() and not self._closed:
            self._unsaved.clear()
            began = time.monotonic()
            self._kept.keep_tracks(self.board, self.objects_key)
            time.sleep(REST * (time.monotonic() - began))
