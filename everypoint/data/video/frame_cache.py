"""A cache of decoded frames around the one on screen, which a background thread fills."""

import atexit
import threading
import time
import weakref
from typing import TYPE_CHECKING, Any

import numpy as np

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.array import FrameArray

if TYPE_CHECKING:
    from everypoint.data.video.decoding.seek import Seekable

CHUNK = 32  # frames that come and go together; after a jump so many are decoded before less urgent ones
BESIDE = 8  # frames on each side of the look that people step to next
JUMP = 0.2  # seconds until ffmpeg has jumped
JOIN_SECONDS = 10.0  # how long closing waits for the frame that is being decoded


class FrameCache(FrameArray):
    """The frames of a video, as many as fit into ``memory``. The others leave, and are decoded again when needed.

    These frames are decoded first: the one that is looked at, then those that somebody waits for, then those around the
    look.

    Args:
        meta: describes the frames.
        source: gives them; None if all are there already.
        memory: uint8 [capacity, H, W, 3]. If it has space for all frames, frame t lies at ``memory[t]``.
    """

    def __init__(self, meta: VideoMeta, source: Seekable | None, memory: np.ndarray) -> None:
        self.meta, self.shape, count = meta, (meta.frames, *meta.size, 3), meta.frames
        self._source, self._count, self.memory = source, count, memory
        self.whole = len(memory) >= count  # whether all frames fit
        self._chunk = count if self.whole else max(1, min(CHUNK, len(memory) // 8))
        self._places = {} if source else {0: 0}  # chunk -> place, last used last
        self._free = list(range(len(self._places) * self._chunk, len(memory) - self._chunk + 1, self._chunk))[::-1]
        self._here = np.full(count, source is None)
        self._look = 0
        self._paused_until = 0.0
        self._awaited: list[int] = []
        self._error: Exception | None = None
        self._closed = False
        self._changed = threading.Condition()
        self._thread = threading.Thread(target=self._work, args=(source,), daemon=True, name="frames")
        if source:
            _STARTED[id(self)] = self
            self._thread.start()

    def __getitem__(self, index: Any) -> np.ndarray:
        if not isinstance(index, slice) or not self.whole:
            return super().__getitem__(index)
        for t in range(len(self))[index]:
            self.get(t)
        return self.memory[index]  # no copy

    def has(self, t: int) -> bool:
        """Whether frame t is in memory."""
        return bool(self._here[t])

    def look(self, t: int) -> None:
        """Decode from frame t on, ahead of everything else."""
        with self._changed:
            self._look = t
            self._changed.notify_all()

    def pause(self, seconds: float) -> None:
        """For so many seconds, decode only requested frames beside the one on screen, to free the processor."""
        with self._changed:
            self._paused_until = time.monotonic() + seconds
            self._changed.notify_all()

    def get(self, t: int) -> np.ndarray:
        """Frame t, uint8 [H, W, 3], as soon as it is decoded; raises what reading the video raised."""
        with self._changed:
            if not self._here[t]:
                self._awaited.append(t)
                self._changed.notify_all()
                try:
                    self._changed.wait_for(lambda: self._here[t] or self._error or self._closed)
                finally:
                    self._awaited.remove(t)
            if not self._here[t]:
                raise self._error or ValueError("the video is closed")
            chunk = t // self._chunk
            self._places[chunk] = self._places.pop(chunk)  # now the one used last
            frame = self.memory[self._places[chunk] + t % self._chunk]
            return frame if self.whole else frame.copy()

    def close(self) -> None:
        """Stop decoding, and wait for the thread to end. Frames in memory can still be read."""
        with self._changed:
            self._closed = True
            self._changed.notify_all()
        if self._source:
            self._source.stop()
        if self.decoding and self._thread is not threading.current_thread():  # a finalizer may run on any thread
            self._thread.join(JOIN_SECONDS)

    @property
    def decoding(self) -> bool:
        """Whether the thread is alive. In a forked process it is not."""
        return self._thread.is_alive()

    # ------------------------------------------------------------------------------------------------ the thread

    def _work(self, source: Seekable) -> None:
        run = source.frames(self._count)  # nothing yet
        at, left = self._count, 0  # the next frame of the run, and how many it gives before less urgent ones elsewhere
        pace = 0.005  # seconds per frame
        try:
            while (wanted := self._wait(at, left)) is not None:
                jumps = wanted < at or source.key(wanted) > at + JUMP / pace
                if jumps:
                    run.close()
                    at = max(source.key(wanted), self._landing(wanted))
                    run, left = source.frames(at), CHUNK
                began = time.perf_counter()
                frame = next(run, None)
                if frame is None:  # stopped
                    return
                self._keep(at, frame)
                at, left = at + 1, left - 1
                if not jumps:
                    pace += 0.05 * (time.perf_counter() - began - pace)
        except Exception as error:  # noqa: BLE001 (raised where somebody waits for a frame)
            with self._changed:
                self._error = error
                self._changed.notify_all()

    def _landing(self, t: int) -> int:
        """The earliest frame to seek to for frame t. It lies further back if the video is being read backwards."""
        backwards, most = t + 1 < self._count and self._here[t + 1], max(1, len(self.memory) // 8)
        return max(0, t + 1 - (most if backwards else min(most, BESIDE)))

    def _wait(self, at: int, left: int) -> int | None:
        """The frame to decode next, as soon as there is one; None once closed."""
        with self._changed:
            while not self._closed:
                pause = self._paused_until - time.monotonic()
                for t in (self._look, *sorted(self._awaited, key=lambda t: abs(t - self._look))):
                    if not self._here[t] and (pause <= 0 or abs(t - self._look) <= BESIDE):
                        return t
                if pause > 0:
                    self._changed.wait(pause)
                    continue
                if left > 0 and at < self._count and not self._here[at]:
                    return at
                first, end = self._near()
                missing = first + np.flatnonzero(~self._here[first:end])
                if len(missing):
                    return int(missing[np.searchsorted(missing, self._look) % len(missing)])
                self._changed.wait()
            return None

    def _near(self) -> tuple[int, int]:
        """The range [first, end) of frames to prefetch around the one on screen."""
        if self.whole:
            return 0, self._count
        eighth = len(self.memory) // 8  # 5 of 8 parts, so that there is always something else to forget
        return max(0, self._look - eighth), min(self._count, self._look + 4 * eighth)

    def _keep(self, t: int, frame: np.ndarray) -> None:
        with self._changed:
            chunk = t // self._chunk
            if chunk not in self._places:
                self._places[chunk] = self._free.pop() if self._free else self._evict()
            self.memory[self._places[chunk] + t % self._chunk] = frame
            self._here[t] = True
            self._changed.notify_all()

    def _evict(self) -> int:
        """Evict the least recently used chunk outside the prefetched range, and return its offset in memory."""
        first, end = self._near()
        chunk = next(n for n in self._places if n * self._chunk >= end or (n + 1) * self._chunk <= first)
        self._here[chunk * self._chunk : (chunk + 1) * self._chunk] = False
        return self._places.pop(chunk)


_STARTED: weakref.WeakValueDictionary[int, FrameCache] = weakref.WeakValueDictionary()


@atexit.register
def _close_all() -> None:
    """End the threads before the interpreter does. It aborts the process if one of them is inside OpenCV."""
    for cache in list(_STARTED.values()):
        if cache.decoding:
            cache.close()
