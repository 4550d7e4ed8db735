"""The data of an image layer as frames to track."""

import math
from collections.abc import Sequence
from typing import Any

import numpy as np

from everypoint.base.artifacts.memory import free_memory
from everypoint.errors import InputError, ResourceError

AT_ONCE = 32  # frames, since lazy arrays decode a run of them for each that is asked for


def frames_of(data: Any, limits: Sequence[float] | None = None) -> np.ndarray:
    """Frames uint8 [T, H, W, 3] of any array over time, grey or in colour, lazy ones too.

    Other types than uint8 are stretched between ``limits``, by default the extremes of the first frame.
    """
    shape = tuple(data.shape)
    if len(shape) < 3 or shape[3:] not in ((), (1,), (3,), (4,)) or shape[2] <= 4:
        raise InputError("this layer is not a video", f"its shape is {list(shape)}", "choose one with time, y and x")
    if 2 * 3 * math.prod(shape[:3]) > free_memory():
        raise ResourceError(f"{shape[0]} frames of this size do not fit in memory", cure="track fewer at a time")
    frames = np.empty((*shape[:3], 3), np.uint8)
    for t in range(0, len(frames), AT_ONCE):
        part = np.asarray(data[t : t + AT_ONCE])
        if part.dtype != np.uint8:
            low, high = limits = limits or (float(np.nanmin(part[0])), float(np.nanmax(part[0])))
            part = np.nan_to_num((part.astype(np.float32) - low) * 255 / (high - low or 1)).clip(0, 255).round()
        frames[t : t + AT_ONCE] = part.reshape(*part.shape[:3], -1)[..., :3]
    return frames
