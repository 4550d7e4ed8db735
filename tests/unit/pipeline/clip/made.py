"""A clip with all that entry points could disagree on: a cut, black bars, a start, shrunk frames and an object."""

import cv2
import numpy as np

from tests.unit.applications.segmentation.made import car, scene

FRAMES = {"start": 1, "max_side": 64}
CUT, BAR = 6, 12  # a frame in use; px of the original
BOX = (0, 10, 34, 46, 62)  # around the car, in the first frame in use


def video():
    """Frames [10, 120, 128, 3], and the car's masks. It disappears for two frames, and is in both shots."""
    frames, parts = scene(range(4, 24, 2), hidden=(3, 4))
    other = cv2.resize(np.random.default_rng(1).integers(150, 250, (12, 16), np.uint8), (64, 48))
    frames[CUT + 1 :] = np.where(parts[CUT + 1 :, ..., None], frames[CUT + 1 :], other[..., None])
    frames, masks = (of.repeat(2, 1).repeat(2, 2) for of in (frames, car(parts)))
    bars = (0, 0), (BAR, BAR), (0, 0)
    return np.pad(frames, (*bars, (0, 0))), np.pad(masks, bars)
