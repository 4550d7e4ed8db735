"""The camera's motion, and that of each depth against it, from long tracks."""

import cv2
import numpy as np

from everypoint.base.artifacts.long_tracks import LongTracks

CELLS = 27  # along the longer side; one track per cell votes, because most tracks lie on things that move
LEAST_TRACKS = 6
AGREEMENT = 1.5  # px
LARGEST_ZOOM = 4.0  # against the middle frame; beyond it, the couplings do the rest
DEPTHS = 9  # that have a path of their own, from -1 to 1
ROUNDS = 6  # of Weiszfeld's iteration


def camera_of(tracks: LongTracks) -> np.ndarray:
    """Similarities float64 [T, 3, 3] from index points of every frame into one plane, that of the middle frame."""
    middle, camera = tracks.frames // 2, np.tile(np.eye(3), (tracks.frames, 1, 1))
    for t in sorted(range(tracks.frames), key=lambda t: abs(t - middle))[1:]:
        inner = t + (1 if t < middle else -1)
        _, here, there = tracks.shown(t, inner)
        step = _similarity(here, there, tracks.size)
        zoom = np.sqrt(np.linalg.det(camera[inner] @ step))
        camera[t] = camera[inner] @ step if 1 / LARGEST_ZOOM < zoom < LARGEST_ZOOM else camera[inner]
    return camera


def _similarity(here: np.ndarray, there: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """The map [3, 3] of points [n, 2] that holds in most of the frame; no motion if there are too few."""
    cell = (here * (CELLS / max(size))).astype(int) @ [1, CELLS + 1]
    voters = np.unique(cell, return_index=True)[1]
    found = None
    if len(voters) >= LEAST_TRACKS:
        found = cv2.estimateAffinePartial2D(here[voters], there[voters], ransacReprojThreshold=AGREEMENT)[0]
    return np.eye(3) if found is None or not np.isfinite(found).all() else np.vstack([found, [0, 0, 1]])


def depth_paths(tracks: LongTracks, depths: np.ndarray, into: np.ndarray) -> np.ndarray:
    """How far the tracks at each of ``DEPTHS`` depths have moved since the middle frame, float64 [T, DEPTHS, 2].

    ``depths`` are maps [T, h, w] in -1..1. Motion is measured after the affine maps ``into`` [T, 2, 3]. Each step is
    the geometric median of the tracks' steps, weighted by how near their depths are.
    """
    steps, knots = np.zeros((tracks.frames, DEPTHS, 2)), np.linspace(-1, 1, DEPTHS)[:, None]
    for t in range(1, tracks.frames):
        _, before, here = tracks.shown(t - 1, t)
        if len(here) < LEAST_TRACKS:
            continue
        cells = np.array(depths.shape[:0:-1])
        column, row = ((here + 0.5) * cells / tracks.size[::-1]).astype(int).clip(0, cells - 1).T
        moved = here @ into[t, :, :2].T + into[t, :, 2] - before @ into[t - 1, :, :2].T - into[t - 1, :, 2]
        weight = near = (1 + ((depths[t, row, column] - knots) * DEPTHS / 2) ** 2) ** -3.0
        for _ in range(ROUNDS):
            steps[t] = weight @ moved / weight.sum(1, keepdims=True)
            weight = near / (np.linalg.norm(moved - steps[t, :, None], axis=-1) + 0.05)
    paths = steps.cumsum(0)
    return paths - paths[tracks.frames // 2]
