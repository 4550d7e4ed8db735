"""The videos of a server: which of them are open, and with which state of their results."""

import threading
from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from everypoint.interfaces.viewer.opened import Opened
from everypoint.interfaces.viewer.snapshot import OutdatedError, Snapshot
from everypoint.interfaces.viewer.videos import Video, found_again, with_new_results
from everypoint.interfaces.viewer.work import Work

MOST_OPEN = 3  # each takes some hundred megabytes


class _Closed(NamedTuple):
    """What stays in memory of a video that has been closed."""

    snapshot: Snapshot
    work: Work | None  # the user's edits on these results; None if they were never loaded
    earlier_work: Work | None  # the edits on results that a run has replaced; the next Work takes them over


class OpenVideos:
    """Opens videos by their numbers. Each has a version, which rises when it is opened with other results.

    Args:
        videos: at the start.
        open_video: opens one.
        run: the folder in which they were found, if any. Results that appear there later are added.
    """

    def __init__(self, videos: Sequence[Video], open_video: Callable[[Video], Opened], run: Path | None) -> None:
        self.videos = list(videos)
        self._open_video, self._run = open_video, run
        self._opened: dict[int, Opened] = {}  # in the order of their last use
        self._closed: dict[int, _Closed] = {}
        self._versions = Counter[int]()
        self._lock = threading.RLock()

    def add_finished(self) -> None:
        """Add the videos that the run has finished meanwhile. The others keep their numbers."""
        with self._lock:
            self.videos = with_new_results(self.videos, self._run) if self._run else self.videos

    def get(self, number: int, version: int | None = None) -> Opened:
        """A video, opened if necessary. Raises :class:`OutdatedError` if it no longer has the given version."""
        with self._lock:
            self._opened[number] = self._opened.pop(number) if number in self._opened else self._open(number)
            for old in list(self._opened)[:-MOST_OPEN]:
                self._close(old)
            if version not in (None, self._versions[number]):
                raise OutdatedError("these results")
            return self._opened[number]

    def latest(self, number: int) -> tuple[Opened, int]:
        """A video with its results as they are now, and its version."""
        with self._lock:
            if number in self._opened and self._has_changed(number, self._opened[number].snapshot):
                self._close(number)
            return self.get(number), self._versions[number]

    def _has_changed(self, number: int, snapshot: Snapshot) -> bool:
        video = self.videos[number]
        has_source_again = bool(video.problem) and found_again(video).problem != video.problem
        return snapshot.results != video.results or not snapshot.is_current() or has_source_again

    def _open(self, number: int) -> Opened:
        """Open a video and restore its edits. If its results have changed since it was closed, raise its version."""
        closed = self._closed.get(number)
        if closed and self._has_changed(number, closed.snapshot):
            self._versions[number] += 1
            self.videos[number] = found_again(self.videos[number])
            closed = closed._replace(work=None, earlier_work=closed.work or closed.earlier_work)
        video = self._open_video(self.videos[number])
        if closed and closed.work:
            video.work = closed.work
        elif closed:
            video.earlier_work = closed.earlier_work
        self._closed.pop(number, None)  # only now, so that a failure to open it loses no edit
        return video

    def _close(self, number: int) -> None:
        video = self._opened.pop(number)
        self._closed[number] = _Closed(video.snapshot, vars(video).get("work"), video.earlier_work)
        video.close()
