"""The samples that the data sets of PIPs++ return and that its training and tests use."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

import numpy as np


class Sample(NamedTuple):
    """One training sample. Positions are (x, y) in index pixels of the clip's frames (first pixel's centre at 0)."""

    rgb: np.ndarray  # uint8 [S, 3, H, W]
    trajs: np.ndarray  # float32 [S, N, 2]
    visibs: np.ndarray  # float32 [S, N], 1 where the point is visible
    valids: np.ndarray  # float32 [S, N], 1 where the position is known; 0 also for padded tracks
    ok: bool  # False: unreadable; the arrays are zero and the sample must be skipped


class Sequence(NamedTuple):
    """One annotated video of a test set. Its frames are loaded one at a time."""

    name: str
    load: Callable[[int], np.ndarray]  # frame number -> uint8 [H, W, 3], RGB
    size: tuple[int, int]  # height, width of the frames
    trajs: np.ndarray  # float32 [T, N, 2], (x, y) in index pixels of these frames
    visibs: np.ndarray  # float32 [T, N]
    valids: np.ndarray  # float32 [T, N], 1 where the metric counts the frame
