"""Completes the description of an open video in the background: its cuts, its black bars and the options in force."""

import threading
from collections.abc import Callable
from concurrent.futures import CancelledError, Future
from dataclasses import replace
from typing import TYPE_CHECKING, cast

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.frame_cache import FrameCache
from everypoint.data.video.sources.discover import Entry
from everypoint.interfaces.viewer.stored_meta import meta_of
from everypoint.interfaces.viewer.tasks import Tasks, wait_for
from everypoint.interfaces.viewer.videos import Video

if TYPE_CHECKING:
    from everypoint.pipeline.clip.footage import Footage

HEAD_START = 5.0  # s in which the page and the first click have the processor, unless somebody waits for the scan


def footage_of(video: Video, frames: FrameCache, meta: VideoMeta | None = None) -> Footage:
    """Wrap open frames as footage with the run's options. Without results, cuts and bars come from ``meta``."""
    from everypoint.pipeline.clip.footage import Footage  # these take longer to load than people wait for a video
    from everypoint.pipeline.clip.opening import of_results

    if video.results:
        return of_results(video.results, frames, meta_of(video.results), video.entry)
    return Footage(frames, meta or frames.meta, video.entry, resized=video.frames.resize is not None)


class Scan:
    """Reads a video without results once from end to end, as the workflow does. Its arguments are being opened."""

    def __init__(self, video: Future[Video], frames: Future[FrameCache], tasks: Tasks) -> None:
        self._tasks = tasks
        self._share = 0.0
        self._found: Future[Footage] = Future()
        self._wanted = threading.Event()
        self._closed = False
        threading.Thread(target=self._run, args=(video, frames), name="scan", daemon=True).start()

    def done(self) -> bool:
        """Whether :meth:`result` returns at once."""
        return self._found.done() and self._found.exception() is None

    def result(self) -> Footage:
        """Waits for the scan; raises what reading the video raised."""
        self._wanted.set()
        if not self._found.done():
            with self._tasks.running("Looking for cuts in the video"):
                wait_for(self._found, lambda: min(self._share, 1.0))
        return self._found.result()

    def when_done(self, use: Callable[[Footage], None]) -> None:
        """Pass the result to a function as soon as there is one."""
        self._found.add_done_callback(lambda found: use(found.result()) if self.done() else None)

    def close(self) -> None:
        """Stop reading."""
        self._closed = True
        self._wanted.set()

    def _run(self, opening: Future[Video], frames: Future[FrameCache]) -> None:
        self._wanted.wait(HEAD_START)
        try:
            self._check_open()
            from everypoint.data.video.decoding.decode import stream_frames

            video, shown = opening.result(), frames.result()
            if video.results:
                self._found.set_result(footage_of(video, shown))
                return
            seen = stream_frames(cast(Entry, video.entry), video.frames, lambda _: self._advance(1 / len(shown)))
            if seen.frames != len(shown):  # a damaged file can have fewer frames than its packets promise
                seen = replace(shown.meta, cuts=[cut for cut in seen.cuts if cut < len(shown)], picture=seen.picture)
            self._found.set_result(footage_of(video, shown, seen))
        except Exception as error:  # noqa: BLE001 - whoever waits for the result gets it
            self._found.set_exception(error)

    def _advance(self, share: float) -> None:
        self._share += share
        self._check_open()

    def _check_open(self) -> None:
        if self._closed:
            raise CancelledError
