"""Read the frames in use of a video from any of them on."""

import itertools
from abc import ABC, abstractmethod
from collections.abc import Generator, Iterator

import numpy as np

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.ffmpeg import Stream
from everypoint.data.video.decoding.frame_stream import FrameStream
from everypoint.data.video.decoding.packets import FrameIndex
from everypoint.data.video.decoding.pixels import resize_frame
from everypoint.data.video.decoding.stills import Stills
from everypoint.data.video.paths import shown
from everypoint.errors import InputError

_REORDERING_SECONDS = 0.13  # by which a keyframe is usually decoded before it is shown
_SEARCHED_AS_SHOWN = "mp4/mov", "matroska/webm"  # other containers are searched by the time of decoding
LEAD = 2  # frames before it that deinterlacing a frame may look at
_BACK = (0, 1, 4)  # keyframes before the right one to try, because some containers are searched roughly


def agrees(stream: Stream, index: FrameIndex) -> bool:
    """Whether the first frames have the times of the first packets. Some camcorders put half a picture into each."""
    if not stream.called_interlaced:
        return True
    first = FrameStream(stream, count=4, size=(16, 16))
    return len(list(first)) > 0 and first.stamps == index.stamps[: len(first.stamps)]


def _seek_times(stream: Stream, index: FrameIndex, number: int, back: int) -> tuple[float, float] | None:
    """The argument ``seek`` of a :class:`FrameStream` that begins with a frame; None to decode from the start."""
    early = _REORDERING_SECONDS if index.reordered and stream.container not in _SEARCHED_AS_SHOWN else 0.0
    return index.seek(number, back, early, LEAD if stream.fields else 0)


def decode_from(
    stream: Stream, index: FrameIndex | None, frames: range, size: tuple[int, int]
) -> tuple[FrameStream, Iterator[np.ndarray]]:
    """Start a decoder for some frames, at the keyframe before them; returns it and its frames.

    A seek is checked by the time of its first frame. If none succeeds, the video is decoded from its start.
    """
    for back in _BACK:
        if index is None or (seek := _seek_times(stream, index, frames.start, back)) is None:
            break
        reader = FrameStream(stream, 0, frames.step, len(frames), size, seek)
        decoded = iter(reader)
        first = list(itertools.islice(decoded, 1))
        if first and reader.stamps[0] == index.stamps[frames.start]:
            return reader, itertools.chain(first, decoded)
    reader = FrameStream(stream, frames.start, frames.step, len(frames), size)
    return reader, iter(reader)


class Seekable(ABC):
    """A video that can be read from any frame on."""

    jump = 0  # frames that are decoded in the time that a jump takes
    _stopped = False

    @abstractmethod
    def frames(self, first: int) -> Generator[np.ndarray]:
        """The frames in use from number ``first`` on, uint8 [H, W, 3] at working size."""

    def key(self, t: int) -> int:
        """The frame at which decoding starts if frame t is needed first."""
        return t

    def stop(self) -> None:
        """End the present iteration at once. Any thread may call this."""
        self._stopped = True


class SeekableStills(Seekable):
    """A video that is stored picture by picture."""

    def __init__(self, stills: Stills, size: tuple[int, int]) -> None:
        self._stills, self._size = stills, size

    def frames(self, first: int) -> Generator[np.ndarray]:
        for index in range(first, len(self._stills)):
            if self._stopped:
                return
            yield resize_frame(self._stills[index], self._size)


class SeekableVideo(Seekable):
    """A video file. With an ``index`` FFmpeg jumps to the last keyframe; without one it decodes from the start.

    Every jump is checked by the time of its first frame. Where FFmpeg lands too late, we jump further back, and decode
    from the start if that does not help. For ``rough`` see :class:`FrameStream`.
    """

    jump = 32

    def __init__(
        self,
        stream: Stream,
        options: FramesOptions,
        count: int,
        size: tuple[int, int],
        index: FrameIndex | None,
        *,
        rough: bool = False,
    ) -> None:
        self._stream, self._options, self._count, self._size = stream, options, count, size
        self._index, self._rough = index, rough
        self._tries: tuple[int, ...] = _BACK if index else ()
        self._run: FrameStream | None = None
        self._last: np.ndarray | None = None

    def frames(self, first: int) -> Generator[np.ndarray]:
        at = first
        while at < self._count and not self._stopped:
            run = self._open(at)
            before = at
            for frame in run:
                if run.seek and run.stamps[-1] != self._stamp(at):
                    break
                at += 1
                self._last = frame
                yield frame
            if at == before and not self._stopped:
                if run.seek:
                    self._tries = self._tries[1:]
                    continue
                if self._last is None:
                    why = run.log.reason("it ends early")
                    raise InputError(f"frame {self._number(at)} of {shown(self._stream.path.name)} cannot be read", why)
                while at < self._count:  # some packets gave no frame, so the last ones are missing
                    at += 1
                    yield self._last

    def key(self, t: int) -> int:
        if not self._index or not self._tries:
            return 0
        return (self._index.key(self._number(t), self._tries[0]) - self._options.start) // self._options.stride

    def stop(self) -> None:
        super().stop()
        if self._run is not None:
            self._run.stop()

    def _open(self, at: int) -> FrameStream:
        """Start a decoder at a frame in use."""
        number = self._number(at)
        seek = _seek_times(self._stream, self._index, number, self._tries[0]) if self._index and self._tries else None
        first, left = 0 if seek else number, self._count - at
        self._run = FrameStream(self._stream, first, self._options.stride, left, self._size, seek, rough=self._rough)
        if self._stopped:
            self._run.stop()
        return self._run

    def _number(self, at: int) -> int:
        """The number of a frame in use in the file."""
        return self._options.start + at * self._options.stride

    def _stamp(self, at: int) -> int | None:
        return self._index.stamps[self._number(at)] if self._index else None
