"""Tracks whose truth is known."""

import cv2
import numpy as np

from everypoint.results import Tracks

CORNERS = np.array([(100.0, 80), (300, 90), (310, 260), (90, 250)])
GRID = np.mgrid[110:290:7j, 100:240:6j].reshape(2, -1).T


def tracks_of(xy, ids=None, fps=30.0, size=(360, 480), **meta):
    xy = np.array(xy, float)
    ones, names = np.ones(xy.shape[:2]), np.array(list(ids or map(str, range(xy.shape[1]))))
    return Tracks(xy, ones > 0, ones, np.insert(xy[0], 0, 0, axis=1), names, size, fps, meta, error=0.1 * ones)


def moved(xy, frames=12, tilt=3e-5):
    """Points [T, N, 2] on a board that turns anticlockwise by 2 degrees and grows by 1 % per frame."""
    views = [cv2.getRotationMatrix2D((150, 60), 2 * t, 1 + t / 100) for t in range(frames)]
    views = [np.vstack([view, (tilt * t, 0, 1)]) for t, view in enumerate(views)]
    return np.array([cv2.perspectiveTransform(np.array([xy], float), view)[0] for view in views])
