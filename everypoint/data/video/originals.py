"""The frames of a video at its own size, read again from the source for full-resolution refinement.

They are not stored, because a 4K frame takes 25 MB.
"""

import logging
from collections.abc import Callable, Generator, Sequence

import numpy as np

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.array import FrameArray
from everypoint.data.video.decoding.pixels import resize_frame
from everypoint.data.video.lazy import LazyFrames
from everypoint.data.video.sources.discover import Entry

# Rising numbers among the frames in use -> these frames, uint8 [H, W, 3] RGB. The next one may reuse the array.
# Their hues may be off, alike in all frames.
Originals = Callable[[Sequence[int]], Generator[np.ndarray]]

logger = logging.getLogger(__name__)


class EnlargedFrames(FrameArray):
    """Frames of the working size at the original size, for results whose source is gone. The first read warns."""

    def __init__(self, frames: np.ndarray, meta: VideoMeta) -> None:
        self._frames, self._meta, self._has_warned = frames, meta, False
        self.shape = meta.frames, *meta.original_size, 3

    def get(self, t: int) -> np.ndarray:
        """Frame t, uint8 [H, W, 3]."""
        if not self._has_warned:
            self._has_warned, meta = True, self._meta
            logger.warning(
                "%s lacks its video, so its frames are enlarged from %dx%d", meta.name, meta.width, meta.height
            )
        return resize_frame(np.asarray(self._frames[t]), self._meta.original_size)


def originals_of(source: Entry | np.ndarray | None, meta: VideoMeta) -> Originals | None:
    """A reader of the frames at their original size; None without a source, or if they were not shrunk."""
    if source is None or not meta.shrunk:
        return None
    if isinstance(source, np.ndarray):
        frames = source[meta.start :: meta.stride]
        return lambda numbers: (np.ascontiguousarray(frames[t]) for t in numbers)
    return LazyFrames(source, meta, original=True).read
