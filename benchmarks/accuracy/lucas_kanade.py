"""OpenCV's pyramidal Lucas-Kanade, the fastest tracker that people use in everypoint's place."""

from pathlib import Path

import cv2
import numpy as np

WINDOW_PX, LEVELS = 21, 4
MAX_CYCLE_PX = 1.5  # a point is lost for good if the way back ends farther from its start


def lucas_kanade(video: np.ndarray | Path, queries: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """The raster positions [T, N, 2] and the visibility [T, N] of queries [N, 3] (t, x, y), both ways in time."""
    grey, times = _grey_frames(video), queries[:, 0].astype(int)
    xy = np.repeat(queries[None, :, 1:] - 0.5, len(grey), axis=0).astype(np.float32)
    visible, last = np.arange(len(grey))[:, None] == times, len(grey) - 1
    for direction, numbers in ((1, range(last)), (-1, range(last, 0, -1))):
        for t in numbers:
            rows = np.flatnonzero(visible[t] & ((t - times) * direction >= 0))
            if len(rows):
                there, arrived = _step(grey[t], grey[t + direction], xy[t, rows])
                back, returned = _step(grey[t + direction], grey[t], there)
                is_cycle = np.linalg.norm(back - xy[t, rows], axis=1) < MAX_CYCLE_PX
                xy[t + direction, rows], visible[t + direction, rows] = there, arrived & returned & is_cycle
    return xy + 0.5, visible


def _step(first: np.ndarray, second: np.ndarray, xy: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    window = (WINDOW_PX, WINDOW_PX)
    there, found, _ = cv2.calcOpticalFlowPyrLK(first, second, xy, xy.copy(), winSize=window, maxLevel=LEVELS)
    return there, found.ravel().astype(bool)


def _grey_frames(video: np.ndarray | Path) -> list[np.ndarray]:
    if isinstance(video, np.ndarray):
        return [cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY) for frame in video]
    reader, frames = cv2.VideoCapture(str(video)), []
    while (frame := reader.read()[1]) is not None:
        frames.append(cv2.cvtColor(frame, cv2.COLOR_BGR2GRAY))
    return frames
