"""Estimate the camera's motion: the median displacement of points on the background."""

from __future__ import annotations

import cv2
import numpy as np

SIDE, SPACING = 480, 20  # px: the longer side at which frames are compared, and between the points that are followed
LEAST_POINTS = 8  # with fewer, as at a cut, the camera counts as still
SUBJECT = 0.6  # tracks that cover less of the frame than this lie on a subject


class Background:
    """Follows the background through frames that arrive one by one, with Lucas-Kanade on a grid of its own.

    The tracks themselves would not do: after a mask or a few clicks they all lie on the subject. If they cover only a
    part of the frame, the grid leaves that part out, so that a large subject cannot outvote the background.

    Args:
        tracks: index points [T, N, 2] of the frames.
        size: (H, W) of the frames.
    """

    def __init__(self, tracks: np.ndarray, size: tuple[int, int]) -> None:
        self.path = np.zeros((len(tracks), 2))  # px by which the background has moved since frame 0
        self._tracks, self._scale = tracks, min(1.0, SIDE / max(size))
        self._size = [max(1, round(side * self._scale)) for side in size[::-1]]
        self._grid = np.stack(np.meshgrid(*(np.arange(0, side, SPACING) for side in self._size)), -1) + SPACING / 2
        self._on_subject = all(self._covered(xy).mean() < SUBJECT for xy in tracks)
        self._last: np.ndarray | None = None

    def see(self, t: int, frame: np.ndarray) -> None:
        """Set ``path[t]`` from the next frame, uint8 [H, W, 3] RGB."""
        grey = cv2.resize(cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY), self._size, interpolation=cv2.INTER_AREA)
        if self._last is not None:
            free = ~(self._covered(self._tracks[t - 1]) & self._on_subject)
            self.path[t] = self.path[t - 1] + _step(self._last, grey, self._grid[free]) / self._scale
        self._last = grey

    def _covered(self, xy: np.ndarray) -> np.ndarray:
        """The cells of the grid, bool [h, w], with one of the points [N, 2] in or beside them."""
        covered, cells = np.zeros(self._grid.shape[:2], np.uint8), xy * self._scale / SPACING
        column, row = cells[((cells >= 0) & (cells < covered.shape[::-1])).all(axis=1)].astype(int).T
        covered[row, column] = 1
        return cv2.dilate(covered, np.ones((3, 3), np.uint8)) > 0


def _step(before: np.ndarray, after: np.ndarray, points: np.ndarray) -> np.ndarray:
    """The common motion (x, y) between two grey images, of those points [N, 2] that lead back to their start."""
    start, search = points.astype(np.float32), {"winSize": (15, 15), "maxLevel": 4}
    there, found, _ = cv2.calcOpticalFlowPyrLK(before, after, start, None, **search)  # type: ignore[call-overload]
    back = cv2.calcOpticalFlowPyrLK(after, before, there, None, **search)[0]  # type: ignore[call-overload]
    good = (found[:, 0] > 0) & (np.linalg.norm(back - start, axis=1) < 1)
    return dominant_motion(there[good].astype(np.float64) - start[good]) if good.sum() >= LEAST_POINTS else np.zeros(2)


def dominant_motion(steps: np.ndarray) -> np.ndarray:
    """The median [2] of that half of the steps [N, 2] which best follows it: the background's, if most lie on it."""
    motion = np.median(steps, axis=0)
    for _ in range(3):
        residual = np.linalg.norm(steps - motion, axis=-1)
        motion = np.median(steps[residual <= np.median(residual)], axis=0)
    return motion
