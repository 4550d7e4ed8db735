"""The 8 tuning clips in full length (49 to 99 frames). After frame 31, only the last frame has labels of TAP-Vid."""

from __future__ import annotations

import numpy as np

from benchmarks.common.runs import SHARED
from everypoint.base.artifacts import atomic

FULL = SHARED / "data" / "davis480_full"
ANNOTATED = 32  # frames from the first on
NEAR = 8.0  # pixels of a 256x256 frame


def joints_of(name: str) -> np.ndarray:
    """Raster points [T, N, 2] of the joints that have labels (BADJA); NaN in other frames."""
    file = FULL / f"{name}.joints.npz"
    xy = atomic.load_npz(file)["xy"] if file.exists() else np.zeros((1, 0, 2))
    return xy[:, np.isfinite(xy[..., 0]).any(0)]
