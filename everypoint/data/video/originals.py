"""The frames of a video at its own size, read again from the source for full-resolution refinement.

They are not stored, because a 4K frame takes 25 MB.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Sequence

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
