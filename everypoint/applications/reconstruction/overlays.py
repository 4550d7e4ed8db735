"""Finds the corners that are fixed to the image, such as those of subtitles, a logo or a car's bonnet."""

import numpy as np

from everypoint.applications.reconstruction.bundle import weighted_quantile
from everypoint.applications.reconstruction.corners import CornerTracks
from everypoint.geometry import length

GRID_CELLS = 8  # along each side. Text is full of corners, so the scene's motion is measured by area
SCENE_QUANTILE = 0.35  # of the corners' motion by area; an overlay may cover this share of the picture
MIN_SCENE_STEP_PX = 0.4  # between two frames; less may be noise
MIN_SCENE_MOTION_PX = 2.0  # during a track, from which it can be told from the scene
FIXED_SHARE = 0.2  # of the scene's motion, below which a corner is fixed


def is_overlay(tracks: CornerTracks) -> np.ndarray:
    """Which tracks [N] stay at their pixel for most of the time in which the scene moves."""
    if not len(tracks):
        return np.zeros(0, bool)
    corner, extent = tracks.xy.min(0), np.ptp(tracks.xy, axis=0) + 1
    scene_motion, while_fixed = np.zeros((2, len(tracks)))
    for t in range(1, tracks.frames):
        if len(rows := tracks.seen_in_both(t - 1, t)):
            xy = tracks.at(rows, t)
            steps = length(xy - tracks.at(rows, t - 1))
            cells = ((xy - corner) / extent * GRID_CELLS).astype(int) @ (1, GRID_CELLS)
            scene_step = weighted_quantile(steps, SCENE_QUANTILE, 1 / np.bincount(cells)[cells])
            if scene_step > MIN_SCENE_STEP_PX:
                scene_motion[rows] += scene_step
                while_fixed[rows] += scene_step * (steps < FIXED_SHARE * scene_step)
    return (scene_motion > MIN_SCENE_MOTION_PX) & (2 * while_fixed > scene_motion)
