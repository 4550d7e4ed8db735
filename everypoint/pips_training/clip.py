"""The samples that the data sets of PIPs++ return for its training."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np


class Sample(NamedTuple):
    """One training sample. Positions are (x, y) in index pixels of the clip's frames (first pixel's centre at 0)."""

    rgb: np.ndarray  # uint8 [S, 3, H, W]
    trajs: np.ndarray  # float32 [S, N, 2]
    visibs: np.ndarray  # float32 [S, N], 1 where the point is visible
    valids: np.ndarray  # float32 [S, N], 1 where the position is known; 0 also for padded tracks
