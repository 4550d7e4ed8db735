"""The frames of a video at its own size, read again from the source when a tracker takes its last look."""

from __future__ import annotations

import contextlib
import functools
import itertools
import os
import sys
from collections.abc import Callable, Generator, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import numpy as np

from everypoint.artifacts.video import VideoMeta
from everypoint.config.sections import FramesOptions
from everypoint.errors import InputError
from everypoint.video.discover import Entry
from everypoint.video.ffmpeg import probe
from everypoint.video.packets import frame_index
from everypoint.video.reader import agrees
from everypoint.video.seek import Seekable, SeekableStills, SeekableVideo
from everypoint.video.stills import is_stills, open_stills

# Rising numbers among the frames in use -> these frames, uint8 [H, W, 3] RGB. The next one may reuse the array.
# Their hues may be off, alike in all frames.
Originals = Callable[[Sequence[int]], Generator[np.ndarray, None, None]]


def originals_of(source: Entry | np.ndarray | None, meta: VideoMeta) -> Originals | None:
    """Reads the frames that ``meta`` describes from a video or an array; None where that would show nothing new."""
    if source is None or not meta.shrunk:
        return None
    if isinstance(source, np.ndarray):
        return lambda numbers: (np.ascontiguousarray(source[meta.start + t * meta.stride]) for t in numbers)
    entry = replace(source, path=source.path.absolute())  # the working directory may change
    return functools.partial(_read, functools.cache(functools.partial(_open, entry, meta)))


@contextlib.contextmanager
def started(originals: Originals, count: int) -> Iterator[Originals]:
    """Start to read ``count`` frames beside the work in the block: opening a file takes as long as many frames.

    The first reading in the block goes on from there, and raises the errors. The decoder ends with the block.
    """
    with contextlib.closing(originals(range(count))) as frames, ThreadPoolExecutor(1, initializer=_give_way) as pool:
        unread = [pool.submit(next, frames)]

        def read(numbers: Sequence[int]) -> Generator[np.ndarray, None, None]:
            if not unread:
                yield from originals(numbers)
                return
            wanted, run = set(numbers), itertools.chain([unread.pop().result()], frames)
            yield from (frame for t, frame in zip(range(max(wanted) + 1), run, strict=False) if t in wanted)

        yield read


def _give_way() -> None:
    """Lower the priority of this thread and the decoders that it starts, or they hold up torch's threads."""
    if sys.platform == "linux":  # elsewhere it would hold for the whole process
        with contextlib.suppress(OSError):
            os.nice(10)


def unshrunk(meta: VideoMeta) -> FramesOptions:
    """The options that read the frames of ``meta`` at their own size."""
    chosen = {"start": meta.start, "stride": meta.stride, "max_frames": meta.frames}
    return FramesOptions.model_validate(chosen | {"max_side": None, "on_cut": "ignore"})


def _open(entry: Entry, meta: VideoMeta, jumps: bool) -> Seekable:
    if is_stills(entry):
        return SeekableStills(open_stills(entry, unshrunk(meta)), meta.original_size)
    stream = probe(entry.path)
    index = frame_index(stream) if jumps or meta.start else None  # it takes a pass through the whole file
    if index and (len(index.stamps) <= meta.start + (meta.frames - 1) * meta.stride or not agrees(stream, index)):
        index = None
    return SeekableVideo(stream, unshrunk(meta), meta.frames, meta.original_size, index, rough=True)


def _read(opened: Callable[[bool], Seekable], numbers: Sequence[int]) -> Generator[np.ndarray, None, None]:
    """Decode on from frame to frame, and jump where a keyframe lies on the way."""
    source, left = opened(list(numbers) != list(range(len(numbers)))), list(numbers)[::-1]
    while left:
        with contextlib.closing(source.frames(left[-1])) as run:
            for t, frame in enumerate(run, left[-1]):
                if t == left[-1]:
                    left.pop()
                    yield frame
                if not left or source.key(left[-1]) > t + 1:
                    break
            else:
                raise InputError(f"frame {left[-1]} cannot be read again", "the video has become shorter")
