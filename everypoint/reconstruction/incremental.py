"""Solves cameras frame after frame, and then all of them together."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from scipy.spatial.transform import Rotation

from everypoint.reconstruction.bundle import Bundle, Freedom
from everypoint.reconstruction.corners import CornerTracks

LOCATING_SCALES_PX = 30.0, 10.0, 5.0, 3.0, 2.0, 1.0  # of the Cauchy loss, while a new frame is located
WINDOW_FRAMES = 12  # whose poses are adjusted again after each new frame
FIRST_STEPS = 3  # of the adjustment after each of the first frames; later ones get one
MAX_STEPS = 15
CONVERGED = 1e-3  # the share by which a step lowers the loss
FINAL_DEPTH_PRIOR = 0.3  # see bundle.DEPTH_PRIOR


class Poses(NamedTuple):
    """Rotations [k, 3, 3] and translations [k, 3] from the world to the cameras of the first k frames."""

    rotations: np.ndarray
    translations: np.ndarray


def grown(
    tracks: CornerTracks,
    freedom: Freedom,
    focal_px: float,
    *,
    known: Poses | None = None,
    first_depths: np.ndarray | float = 1.0,
) -> Bundle:
    """Cameras with this focal length. Each frame is located, and adjusted together with those before it.

    The first frames may have ``known`` poses. ``first_depths`` are the inverse depths [n] with which the points of
    frame 0 start; later points start at the mean inverse depth of their frame.
    """
    bundle, given = Bundle(tracks, freedom, focal_px), len(known.rotations) if known else 1
    if known:
        bundle.rotations[:given], bundle.translations[:given] = known
    bundle.place(tracks.seen_in(0, 1), first_depths)
    for t in range(1, tracks.frames):
        rows = tracks.seen_in(t, t + 1)
        old, new = np.split(rows, [np.searchsorted(tracks.first[rows], t)])
        if t >= given:
            _locate(bundle, old, t)
        bundle.triangulate(old, t + 1)
        bundle.reweight(old, t + 1)
        for _ in range(0 if t < given else FIRST_STEPS if t < WINDOW_FRAMES else 1):
            bundle.adjust(old, max(1, t + 1 - WINDOW_FRAMES), t + 1)
            bundle.reweight(old, t + 1)
        bundle.usual_inverse_depths[t] = bundle.mean_inverse_depth(old, t) if freedom is Freedom.MOVE else 1
        bundle.place(new, bundle.usual_inverse_depths[t])
    return bundle


def refined(bundle: Bundle, intrinsics: Sequence[int] = ()) -> Bundle:
    """Adjust all cameras and points of a bundle together, and these intrinsic parameters in turn. Returns it."""
    rows, frames = np.arange(len(bundle.tracks)), bundle.tracks.frames
    bundle.depth_prior = FINAL_DEPTH_PRIOR
    bundle.triangulate(rows, frames)
    bundle.reweight(rows, frames)
    in_turn: Sequence[int | None] = intrinsics or (None,)
    for _ in range(MAX_STEPS if bundle.freedom.value else 0):
        gain = sum(bundle.adjust(rows, 1, frames, intrinsic) for intrinsic in in_turn)
        bundle.reweight(rows, frames)
        if gain < CONVERGED:
            break
    return bundle


def _locate(bundle: Bundle, rows: np.ndarray, t: int) -> None:
    """Find the pose of frame t from the points of tracks [n], starting with a repetition of the camera's last step."""
    rotations, translations, before = bundle.rotations, bundle.translations, max(t - 2, 0)
    turn = rotations[t - 1] @ rotations[before].T
    rotations[t] = Rotation.from_matrix(turn @ rotations[t - 1]).as_matrix()
    translations[t] = turn @ (translations[t - 1] - translations[before]) + translations[t - 1]
    bundle.focals[t] = bundle.focals[t - 1]
    for scale_px in LOCATING_SCALES_PX:
        bundle.locate(rows, t, scale_px)
