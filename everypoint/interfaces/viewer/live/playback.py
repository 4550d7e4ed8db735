"""A file that is played like a camera."""

import contextlib
import itertools
import threading
import time
from collections.abc import Generator, Iterator
from dataclasses import replace
from pathlib import Path

from everypoint.config.sections import FramesOptions
from everypoint.data.video.reader import Reader
from everypoint.data.video.sources.discover import only_entry
from everypoint.interfaces.viewer.live.base import Frame, Source

CACHE_MB = 100  # of a file's decoded frames
MAX_LAG_SECONDS = 0.25  # a decoder that falls further behind does not catch up


class Playback(Source):
    """A video at its own size and pace. After its first frame, it advances only while ``playing`` is set."""

    def __init__(self, path: Path, options: FramesOptions, *, loop: bool = False) -> None:
        self.entry = only_entry(path).with_options(options)
        self._options = options.model_copy(update={"max_side": None})
        reader = Reader(self.entry, self._options, CACHE_MB)
        self._unread: Reader | None = reader
        self.video = video = replace(reader.meta, source_hash="")  # a hash would read the whole file
        super().__init__(video.name, video.fps)
        self.warnings, self._loop, self.playing = video.warnings, loop, threading.Event()
        self.meta = {key: value for key, value in video.for_tracks.items() if key not in ("source_hash", "times")}

    def frames(self) -> Generator[Frame]:
        """Yield each frame when it is due, from the first one on. A time-lapse plays at the rate of other images."""
        speed = (self.video.playback_fps or self.fps) / self.fps
        reader, self._unread = self._unread or Reader(self.entry, self._options, CACHE_MB, self.video), None
        with contextlib.closing(reader):
            decoded = self._decoded(reader)
            yield (last := next(decoded))
            due = time.perf_counter()
            for frame in decoded:
                due = max(due + (frame.seconds - last.seconds) / speed, time.perf_counter() - MAX_LAG_SECONDS)
                time.sleep(max(0, due - time.perf_counter()))
                if not self.playing.is_set():
                    self.playing.wait()
                    due = time.perf_counter()
                yield (last := frame)

    def _decoded(self, reader: Reader) -> Iterator[Frame]:
        """All frames without delay. In a loop, their numbers and times keep rising."""
        video = self.video
        duration = video.timestamps[-1] - video.timestamps[0] + 1 / self.fps
        for count in itertools.count() if self._loop else range(video.frames):
            repeats, t = divmod(count, video.frames)
            reader.look(t)
            seconds = repeats * duration + video.timestamps[t]
            yield Frame(video.start + count, seconds, reader.get(t), is_cut=repeats > 0 and t == 0)
