"""Read the frames of a video again from its source, so that a long one needs neither memory nor ``frames.npy``."""

import contextlib
import logging
import threading
from collections.abc import Generator, Sequence
from dataclasses import replace
from typing import Any

import numpy as np
from cachetools import LRUCache

from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.sections import STORED_MB, FramesOptions
from everypoint.data.video.array import FrameArray
from everypoint.data.video.cache import stamp_of
from everypoint.data.video.decoding.decode import read_frames, stream_frames
from everypoint.data.video.decoding.joined import JoinedVideo, SeekableJoined
from everypoint.data.video.decoding.packets import index_of
from everypoint.data.video.decoding.ranges import cached_index, cached_stream, check_listing, in_frames, size_of
from everypoint.data.video.decoding.seek import Seekable, SeekableStills, SeekableVideo
from everypoint.data.video.decoding.stills import is_stills, open_stills
from everypoint.data.video.paths import shown
from everypoint.data.video.sizes import is_streamed, working
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.growth import has_only_grown, snapshot_of
from everypoint.errors import InputError

CACHE_MB = 200.0
DECODERS = 2  # that stay open, so that reading in two places does not restart one for every frame
FAR = 2000  # frames from which on it matters that every jump starts at the first one
_NO_JUMPS = "%s is damaged or has no times, so reading it backwards is slow; convert it to mp4, or raise jobs.frames_mb"

logger = logging.getLogger(__name__)


def open_video(
    entry: Entry, options: FramesOptions, megabytes: float = STORED_MB
) -> tuple[np.ndarray | LazyFrames, VideoMeta]:
    """Like :func:`.decode.read_frames`, but decode on demand if the frames exceed ``megabytes``."""
    check_listing(entry)
    options = in_frames(entry, options)
    size = size_of(entry)
    if size is None or not is_streamed(entry, working(size, options), megabytes):
        return read_frames(entry, options)
    meta = stream_frames(entry, options, lambda frame: None)
    return LazyFrames(entry, meta), meta


def options_of(meta: VideoMeta, size: tuple[int, int] | None) -> FramesOptions:
    """The options that read the frames of ``meta`` again, at a size (H, W) or else at their own."""
    chosen = {"start": meta.start, "stride": meta.stride, "max_frames": meta.frames}
    return FramesOptions.model_validate(chosen | {"max_side": None, "resize": size, "on_cut": "ignore"})


class LazyFrames(FrameArray):
    """The frames that ``meta`` describes, decoded on demand, with the pixels that ``frames.npy`` would have.

    Steps forwards continue the decoder, and steps backwards decode a block of frames at once. Several threads may
    share the object. Nothing is opened before the first frame is needed, and the decoders end with the last reference.

    Args:
        entry: the source.
        meta: describes the frames.
        megabytes: memory for the frames that were used last.
        original: read them at the video's own size, with the quick conversion of colours (``rough`` of
            :class:`everypoint.data.video.decoding.frame_stream.FrameStream`).
    """

    def __init__(self, entry: Entry, meta: VideoMeta, megabytes: float = CACHE_MB, *, original: bool = False) -> None:
        path, *further = (file.absolute() for file in entry.files)  # the working directory may change
        self._entry = replace(entry, path=path, further=tuple(further))
        self._meta, self._original = meta, original
        self._stamps = {file: (stamp_of(file)[:2], snapshot_of([file])) for file in self._entry.files if file.is_file()}
        height, width = meta.original_size if original else meta.size
        self.shape = meta.frames, height, width, 3
        self._capacity = max(4, int(megabytes * 1e6 / (3 * height * width)))
        self._reset()

    def _reset(self) -> None:
        self._lock = threading.RLock()
        self._cache: LRUCache[int, np.ndarray] = LRUCache(self._capacity)
        self._decoders: list[_Decoder] = []  # the one used last is last
        self._sources: dict[bool, Seekable] = {}

    def __getstate__(self) -> dict[str, Any]:
        return {name: vars(self)[name] for name in ("_entry", "_meta", "_original", "_stamps", "shape", "_capacity")}

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        self._reset()

    def __repr__(self) -> str:
        return f"LazyFrames({shown(self._entry.path.name)}, shape={self.shape})"

    def cache_at_least(self, count: int) -> None:
        with self._lock:
            if count > self._capacity:
                kept, self._capacity, self._cache = self._cache, count, LRUCache(count)
                self._cache.update(kept)

    def close(self) -> None:
        """End the decoders and free the cache. Frames can still be read."""
        with self._lock:
            self._decoders.clear()
            self._cache.clear()

    def every(self, step: int, first: int = 0) -> LazyFrames:
        """The frames ``[first::step]``, still on demand. FFmpeg does not convert those between them."""
        meta, times = self._meta, self._meta.timestamps[first::step]
        start, stride = meta.start + first * meta.stride, meta.stride * step
        chosen = replace(meta, start=start, stride=stride, frames=len(times), timestamps=times, cuts=[])
        return LazyFrames(self._entry, chosen, original=self._original)

    def get(self, t: int) -> np.ndarray:
        with self._lock:
            return self._get(t, backwards=t + 1 in self._cache and t - 1 not in self._cache)

    def read(self, numbers: Sequence[int]) -> Generator[np.ndarray]:
        """Yield the frames of rising numbers from a separate decoder, bypassing the cache."""
        decoder: _Decoder | None = None
        with contextlib.ExitStack() as running:
            for t in numbers:
                if decoder is None or not self._continues(decoder, t):
                    running.close()
                    decoder = self._start(t)
                    running.callback(decoder.frames.close)
                while decoder.at < t:
                    decoder.step()
                yield decoder.step()

    def _fill(self, frames: np.ndarray, numbers: list[int]) -> None:
        with self._lock:  # cached frames come first, before the others push them out
            for place in sorted(range(len(numbers)), key=lambda n: (numbers[n] not in self._cache, numbers[n])):
                frames[place] = self._get(numbers[place], backwards=False)

    def _get(self, t: int, *, backwards: bool) -> np.ndarray:
        if t not in self._cache:
            first = self._block_start(t) if backwards else t
            decoder = next((one for one in self._decoders if self._continues(one, first)), None)
            self._decoders = [one for one in self._decoders if one is not decoder][1 - DECODERS :]
            decoder = decoder or self._start(first)
            while (at := decoder.at) <= t:
                frame = decoder.step()
                if at > t - self._capacity // 2 or at >= first:
                    self._keep(at, frame)
            self._decoders.append(decoder)  # not after an error, which has ended it
        return self._cache[t]

    def _keep(self, t: int, frame: np.ndarray) -> None:
        self._cache[t] = frame.copy()
        self._cache[t].flags.writeable = False

    def _block_start(self, t: int) -> int:
        """The first of the frames that are decoded together with t when reading backwards: a keyframe if possible."""
        source = self._source(jumps=True)
        first = max(0, t + 1 - self._capacity * 3 // 4) if source.jump else t
        return max(first, source.key(max(first, t - source.jump)))

    def _continues(self, decoder: _Decoder, t: int) -> bool:
        """Whether a decoder reaches frame t sooner than a new one."""
        if t <= decoder.at + decoder.source.jump:
            return t >= decoder.at
        return self._source(jumps=True).key(t) <= decoder.at + decoder.source.jump

    def _start(self, t: int) -> _Decoder:
        for file, (stamp, snapshot) in self._stamps.items():
            if stamp_of(file)[:2] != stamp and not has_only_grown([file], snapshot):
                why = "it has been changed, moved or deleted since it was opened"
                raise InputError(f"{shown(file)} cannot be read again", why, "open it again")
        return _Decoder(self._source(jumps=t > 0 or self._meta.start > 0), t)

    def _source(self, *, jumps: bool) -> Seekable:
        """The opened source. Jumps need an index of a video file, which takes a pass through all of it."""
        stills = is_stills(self._entry)
        with self._lock:
            if (key := jumps or stills or bool(self._entry.further)) not in self._sources:
                meta, size = self._meta, self.shape[1:3]
                options = options_of(meta, size)
                if stills:
                    self._sources[key] = SeekableStills(open_stills(self._entry, options), size)
                elif self._entry.further:
                    self._sources[key] = SeekableJoined(JoinedVideo(self._entry, options), size, rough=self._original)
                else:
                    stream = cached_stream(self._entry.path, self._entry.key)
                    index = index_of(stream, meta, cached_index(stream.path, self._entry.key)) if jumps else None
                    if jumps and index is None and meta.frames > FAR:
                        logger.warning(_NO_JUMPS, shown(self._entry.path.name))
                    self._sources[key] = SeekableVideo(stream, options, meta.frames, size, index, rough=self._original)
            return self._sources[key]


class _Decoder:
    """Successive frames of a source; ``at`` is the number of the next one."""

    def __init__(self, source: Seekable, at: int) -> None:
        self.source, self.at, self.frames = source, at, source.frames(at)

    def step(self) -> np.ndarray:
        frame = next(self.frames, None)
        if frame is None:
            raise InputError(f"frame {self.at} cannot be read again", "the video has become shorter")
        self.at += 1
        return frame
