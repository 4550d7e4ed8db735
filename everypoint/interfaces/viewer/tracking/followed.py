"""The points of one video: drafts at once, and the exact tracks as they become final."""

from __future__ import annotations

import contextlib
import os
import queue
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import CancelledError
from multiprocessing import get_context
from multiprocessing.connection import Connection
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.base.host import system
from everypoint.base.track_arrays import TracksWithError
from everypoint.data.points.queries_csv import Place
from everypoint.errors import InputError
from everypoint.interfaces.viewer.kept import REST, Kept
from everypoint.interfaces.viewer.tasks import CHECK_SECONDS, report
from everypoint.interfaces.viewer.tracking.board import Board, Piece, changed_since, key_of
from everypoint.interfaces.viewer.tracking.drafts import Drafts
from everypoint.interfaces.viewer.tracking.messages import (
    DenseShare,
    Failed,
    Left,
    Tracked,
    TrackedDense,
    Wanted,
    WantedDense,
)
from everypoint.interfaces.viewer.videos import Video

SOON = 0.05  # s between two polls whether the drafts are done
INTEREST = 15.0  # s for which the exact tracker works on points after the page has last asked for them


class Asked(NamedTuple):
    """A point that the page requests, and how many updates of its track the page already has."""

    places: Sequence[Place]
    have: int = 0


class News(NamedTuple):
    """What is new of one point."""

    have: int  # changes so far
    since: int  # the first change that is included; 0 if the page has to start over
    pieces: list[Piece]
    final: bool  # in all frames between the in and out points


Start = Callable[[Video, Connection], None]
Outbox = queue.SimpleQueue[Wanted | WantedDense | None]


def in_a_process(video: Video, link: Connection) -> None:
    """Start the exact tracker in a process of its own, which ends with this one."""
    get_context("spawn").Process(target=improve, args=(video, link), daemon=True).start()
    link.close()  # only the new process has this end now, so that both notice when the other one ends


def improve(video: Video, link: Connection) -> None:
    """The main function of the exact tracker's process."""
    system.give_way()  # the page comes first
    from everypoint.interfaces.viewer.tracking.improving import (
        Improver,  # takes seconds to load, so only that process does
    )

    Improver(video, link, lambda: os._exit(0)).run()  # it ends at once, whatever is being computed


def _post(outbox: Outbox, link: Connection) -> None:
    """Send queued messages until None comes. It runs in a thread, because a full pipe would block the drafts."""
    with contextlib.suppress(OSError, TypeError):  # it has ended, or the link was closed in the middle of a message
        while (message := outbox.get()) is not None:
            link.send(message)


class Followed:
    """The tracks of one video that people ask for.

    Args:
        video: whose points are followed.
        board: of its tracks.
        drafts: that answer at once.
        kept: where the tracks are kept for the next time.
        start: starts the exact tracker.
    """

    def __init__(self, video: Video, board: Board, drafts: Drafts, kept: Kept, start: Start = in_a_process) -> None:
        self._video, self._board, self._drafts, self._kept, self._start = video, board, drafts, kept, start
        self._new = threading.Event()  # tracks that are not kept yet
        self._loaded = threading.Event()  # those that were kept the last time
        self._look, self._within = 0, range(0)
        self._closed = False
        self._turn = 0  # requests for news so far
        self._asked: dict[str, tuple[float, Sequence[Place]]] = {}  # when, and its places
        self._lock = threading.Lock()
        self._link: Connection | None = None
        self._outbox: Outbox = queue.SimpleQueue()
        self._sent: Wanted | None = None
        self._dense: dict[int, TrackedDense] = {}  # by frame
        self._dense_share: float | None = None
        self.left: float | None = None  # seconds until all is final
        self.error = ""  # why there will be no exact tracks
        threading.Thread(target=self._cache_tracks, name="kept", daemon=True).start()

    def close(self) -> None:
        """Stop the drafts and the exact tracker, and write the final tracks to the cache."""
        self._drafts.close()
        self._closed = True
        self._new.set()
        with self._lock:
            self._outbox.put(None)
            if self._link is not None:
                self._link.close()
        self._kept.keep_tracks(self._board)

    def news(self, asked: Sequence[Asked], look: int, within: range, wait: float) -> list[News]:
        """Long poll: return the updates of these points as soon as there are any, or after ``wait`` seconds."""
        self.want([point.places for point in asked], look, within)
        until, keys = time.monotonic() + wait, [key_of(point.places) for point in asked]
        with self._board.changed:
            self._turn = turn = self._turn + 1
            self._board.changed.notify_all()  # whoever asked before does not wait any longer
            while True:
                found = [self._board.found(key) for key in keys]
                since = [n if n <= len(of.changes) else 0 for of, (_, n) in zip(found, asked, strict=True)]
                final = [bool(of.final[within.start : within.stop].all()) for of in found]
                new = any(len(of.changes) > n for of, n in zip(found, since, strict=True))
                ended = new or all(final) or turn != self._turn
                if ended or not self._board.changed.wait(until - time.monotonic()):
                    answers = zip(found, since, final, strict=True)
                    return [News(len(of.changes), n, changed_since(of, n), whole) for of, n, whole in answers]

    def want(self, points: Sequence[Sequence[Place]], look: int, within: range) -> None:
        """Follow points, each given by its places, and tell the exact tracker what is looked at."""
        self._drafts.look(look)
        self._drafts.ask(points)
        now = time.monotonic()
        with self._lock:
            self._asked |= {key_of(places): (now, places) for places in points}
            self._forget()
            if self._loaded.is_set():  # else the exact tracker would begin with what is kept
                self._send(look, within)
            self._look, self._within = look, within

    def _send(self, look: int, within: range) -> None:
        """Tell the exact tracker what is wanted, if that has changed."""
        wanted = Wanted(self._unfinished(within), look, within)
        if wanted != self._sent and (wanted.points or self._link):
            self._sent, self.error = wanted, ""
            self._post_message(wanted)

    def _unfinished(self, within: range) -> dict[str, list[Place]]:
        """The points that were asked for lately and whose tracks are not final."""
        with self._board.changed:
            final = {key: self._board.found(key).final[within.start : within.stop].all() for key in self._asked}
        return {key: list(places) for key, (_, places) in self._asked.items() if not final[key]}

    def dense(self, frame: int, files: Sequence[Path]) -> Path:
        """Track every pixel of a frame into the first of these files that can be written, and return its path.

        Raises :class:`InputError` where that fails.
        """
        with self._lock:
            self._dense.pop(frame, None)
            self._dense_share = None
            self.error = ""
            self._post_message(WantedDense(frame, list(files)))
        try:
            with self._board.changed:
                while not self._board.changed.wait_for(lambda: frame in self._dense or self.error, CHECK_SECONDS):
                    report(self._dense_share)
                found = self._dense.get(frame, TrackedDense(frame, None, self.error))
        except CancelledError:
            with self._lock:
                self._post_message(WantedDense(frame, []))
            raise
        if found.file is None:
            raise InputError(found.error)
        return found.file

    def rows(self, points: Sequence[Sequence[Place]], *, final: bool) -> TracksWithError:
        """Wait for the tracks [T, N] of points: the ``final`` ones, or else only until the drafts are idle."""
        keys, whole = [key_of(places) for places in points], range(self._board.frames)
        self._sent = None  # what has failed is tried again
        while True:
            self.want(points, self._look, whole if final else self._within)
            with self._board.changed:
                if self.error and final:
                    raise InputError(self.error)
                if all(self._board.found(key).final.all() for key in keys) or (not final and self._drafts.resting):
                    rows, queries = self._board.rows(keys), np.array([of[0][1:3] for of in points], np.float32)
                    return rows._replace(tracks=np.where(np.isnan(rows.tracks), queries, rows.tracks))  # hidden there
                self._board.changed.wait(INTEREST / 3 if final else SOON)

    def known(self, points: Sequence[Sequence[Place]]) -> TracksWithError:
        """The tracks [T, N] of points as far as they are known, without waiting for any."""
        return self._board.rows(map(key_of, points))

    def _post_message(self, message: Wanted | WantedDense) -> None:
        """Queue a message for the exact tracker, and start its process if it is not running."""
        if self._closed:
            return
        if self._link is None:
            self._link, other = get_context("spawn").Pipe()
            threading.Thread(target=self._listen, args=(self._link,), name="news", daemon=True).start()
            threading.Thread(target=self._start, args=(self._video, other), name="exact", daemon=True).start()
            self._outbox = queue.SimpleQueue()
            threading.Thread(target=_post, args=(self._outbox, self._link), name="wishes", daemon=True).start()
        self._outbox.put(message)

    def _listen(self, link: Connection) -> None:
        """Receive the exact tracker's messages until its process ends."""
        with contextlib.suppress(EOFError, OSError, TypeError):  # the last: closed in the middle of a message
            while True:
                self._handle_message(link.recv())
        with self._lock, self._board.changed:
            self._outbox.put(None)
            self._link = self._sent = None  # it is started again when it is needed
            self.error = self.error or "the process that computes final tracks has ended; click again to restart it"
            self._board.changed.notify_all()

    def _handle_message(self, said: Tracked | TrackedDense | DenseShare | Left | Failed) -> None:
        if isinstance(said, Tracked):
            self._board.write(*said)
            self._new.set()
            return
        with self._board.changed:
            if isinstance(said, Left):
                self.left = said.seconds
            elif isinstance(said, DenseShare):
                self._dense_share = said.share
            elif isinstance(said, TrackedDense):
                self._dense[said.frame] = said
            else:
                self.error = said.error
            self._board.changed.notify_all()

    def _cache_tracks(self) -> None:
        """Load the cached tracks, and then keep writing new ones to the cache until the video is closed."""
        self._kept.load(self._board)
        with self._lock:
            self._loaded.set()
            self._send(self._look, self._within)
        while not self._closed:
            if self._new.wait(INTEREST):
                self._new.clear()
                began = time.monotonic()
                self._kept.keep_tracks(self._board)
                time.sleep(REST * (time.monotonic() - began))
            with self._lock:  # the page may have been closed
                self._forget()
                self._send(self._look, self._within)

    def _forget(self) -> None:
        """Drop the points that the page has not asked for lately."""
        now = time.monotonic()
        self._asked = {key: asked for key, asked in self._asked.items() if now - asked[0] < INTEREST}
