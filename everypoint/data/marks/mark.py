"""One mark of an object, whatever file it is from."""

from collections.abc import Iterable
from typing import NamedTuple

import numpy as np

MIN_DENSE_FRAMES = 8
MAX_DENSE_GAP_FRAMES = 10


class Mark(NamedTuple):
    """One row: a click, or a box up to (x2, y2). Positions are raster pixels of the original frame."""

    object: str  # a number or a name
    t: int  # frame of the source
    x: float = 0.0
    y: float = 0.0
    inside: bool = True
    x2: float | None = None
    y2: float | None = None
    answer: int = 1  # which of the three masks for the object's first click, from the largest
    ends: bool = False  # the object is absent from this frame until its next marked one; such a mark has no position
    segmentation: str = ""  # the mask inside the box, see :mod:`everypoint.data.marks.shapes`
    mask_number: int | None = None  # the value in label images of an object that has a name; None: the next free one

    @property
    def box(self) -> tuple[float, float, float, float] | None:
        """Left, top, right and bottom; None for a click or an end."""
        if self.x2 is None or self.y2 is None:
            return None
        return min(self.x, self.x2), min(self.y, self.y2), max(self.x, self.x2), max(self.y, self.y2)


def are_dense(frames: Iterable[int]) -> bool:
    """Whether marked frames are as many and as close as those of a detector, unlike a person's corrections."""
    distinct = sorted(set(frames))
    return len(distinct) >= MIN_DENSE_FRAMES and bool(np.median(np.diff(distinct)) <= MAX_DENSE_GAP_FRAMES)
