"""The frames of a video at its own size, read again from the source for full-resolution refinement.

They are not stored, because a 4K frame takes 25 MB.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import sys
from collections.abc import Callable, Generator, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor

import numpy as np

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.lazy import LazyFrames
from everypoint.data.video.sources.discover import Entry

# Rising numbers among the frames in use -> these frames, uint8 [H, W, 3] RGB. The next one may reuse the array.
# Their hues may be off, alike in all frames.
Originals = Callable[[Sequence[int]], Generator[np.ndarray, None, None]]


def originals_of(source: Entry | np.ndarray | None, meta: VideoMeta) -> Originals | None:
    """A reader of the frames at their original size; None without a source, or if they were not shrunk."""
    if source is None or not meta.shrunk:
        return None
    if isinstance(source, np.ndarray):
        frames = source[meta.start :: meta.stride]
        return lambda numbers: (np.ascontiguousarray(frames[t]) for t in numbers)
    return LazyFrames(source, meta, original=True).read


@contextlib.contextmanager
def started(originals: Originals, count: int) -> Iterator[Originals]:
    """Prefetch the first of ``count`` frames in a thread during the block, because opening a file is slow.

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
