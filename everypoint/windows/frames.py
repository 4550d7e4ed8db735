"""Successive frames of a video as a video of their own, without reading them."""

from __future__ import annotations

from typing import Any, cast

import numpy as np

from everypoint.video.array import FrameArray


class _Window(FrameArray):
    def __init__(self, frames: Any, chosen: range) -> None:
        self._frames, self._chosen = frames, chosen
        self.shape = (len(chosen), frames.shape[1], frames.shape[2], 3)

    def get(self, t: int) -> np.ndarray:
        return cast(np.ndarray, self._frames[self._chosen[t]])


def window(frames: Any, chosen: range) -> np.ndarray:
    """``frames[chosen]`` of uint8 [T, H, W, 3]. Frames that are decoded on demand stay so."""
    if isinstance(frames, np.ndarray):
        return frames[chosen.start : chosen.stop]
    return cast(np.ndarray, _Window(frames, chosen))
