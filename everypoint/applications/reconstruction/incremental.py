"""Solves cameras frame after frame, and then all of them together."""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from scipy.spatial.transform import Rotation

from everypoint.applications.reconstruction.bundle import Bundle, Freedom, Weighting
from everypoint.applications.reconstruction.corners import CornerTracks

LOCATING_SCALES_PX = 30.0, 10.0, 5.0, 3.0, 2.0, 1.0  # of the Cauchy loss, while a new frame is located
WINDOW_FRAMES = 12  # whose poses are adjusted again as the solution grows
FIRST_STEPS = 2  # of the adjustment after each of the first frames; later, every second frame gets one
KNOWN_FRAMES_AT_ONCE = 4  # frames with known poses, after which their points are triangulated
MAX_STEPS = 15
ROUGH, CONVERGED, POLISHED = 4e-3, 1e-3, 1e-5  # the share by which a step lowers the loss
REFINING = Weighting(depth=0.3)
# The priors that guide the search would bend the final path, above all its scale while somebody passes close by.
POLISHING = Weighting(depth=0.08, acceleration=1.0, outlier=2.0, proven_frames=20)


class Poses(NamedTuple):
    """Rotations [k, 3, 3] and translations [k, 3] from the world to the cameras of the first k frames."""

    rotations: np.ndarray
    translations: np.ndarray


def grown(
    tracks: CornerTracks,
    freedom: Freedom,
    focal_px: float,
    radial: float = 0.0,
    *,
    known: Poses | None = None,
    first_depths: np.ndarray | float = 1.0,
) -> Bundle:
    """Cameras with this lens. Each frame is located, and adjusted together with those before it.

    The first frames may have ``known`` poses. ``first_depths`` are the inverse depths [n] with which the points of
    frame 0 start; later points start at the mean inverse depth of their frame.
    """
    bundle, given = Bundle(tracks, freedom, focal_px, radial), len(known.rotations) if known else 1
    if known:
        bundle.rotations[:given], bundle.translations[:given] = known
    bundle.place(tracks.seen_in(0, 1), first_depths)
    for t in range(1, tracks.frames):
        rows = tracks.seen_in(t, t + 1)
        old, new = np.split(rows, [np.searchsorted(tracks.first[rows], t)])
        usual = bundle.usual_inverse_depths
        usual[t] = _add_known_frame(bundle, t, given) if t < given else _add_frame(bundle, old, t)
        bundle.place(new, usual[t])
    return bundle


def _add_known_frame(bundle: Bundle, t: int, given: int) -> float:
    """Triangulate after every few of the ``given`` frames, and after the last. Returns frame t's mean inverse depth."""
    if (given - 1 - t) % KNOWN_FRAMES_AT_ONCE:
        return float(bundle.usual_inverse_depths[t - 1])
    rows = bundle.tracks.seen_in(t + 1 - KNOWN_FRAMES_AT_ONCE, t)
    bundle.triangulate(rows, t + 1)
    bundle.reweight(rows, t + 1)
    return bundle.mean_inverse_depth(rows, t) if bundle.freedom.moves else 1.0


def _add_frame(bundle: Bundle, rows: np.ndarray, t: int) -> float:
    """Locate frame t by tracks [n], and adjust it with those before it. Returns its mean inverse depth."""
    _locate(bundle, rows, t)
    bundle.triangulate(rows, t + 1)
    bundle.reweight(rows, t + 1)
    start = max(1, t + 1 - WINDOW_FRAMES)
    for _ in range(FIRST_STEPS if t < WINDOW_FRAMES else t % 2):
        bundle.adjust(bundle.tracks.seen_in(start, t), start, t + 1)  # tracks that have ended still hold their frames
        bundle.reweight(rows, t + 1)
    return bundle.mean_inverse_depth(rows, t) if bundle.freedom.moves else 1.0


def refined(
    bundle: Bundle, intrinsics: Sequence[int] = (), weighting: Weighting = REFINING, converged: float = CONVERGED
) -> Bundle:
    """Adjust all cameras and points of a bundle together, and these intrinsic parameters. Returns it."""
    rows, frames = np.arange(len(bundle.tracks)), bundle.tracks.frames
    bundle.weighting = weighting
    bundle.triangulate(rows, frames)
    bundle.reweight(rows, frames)
    for _ in range(MAX_STEPS if bundle.freedom.value else 0):
        gain = bundle.adjust(rows, 1, frames, intrinsics)
        bundle.reweight(rows, frames)
        if gain < converged:
            break
    return bundle


def polished(bundle: Bundle) -> Bundle:
    """Adjust the final path of a moving camera. Returns the bundle, with the usual meaning of its trust."""
    refined(bundle, (), POLISHING, POLISHED)
    bundle.weighting = REFINING
    bundle.reweight(np.arange(len(bundle.tracks)), bundle.tracks.frames)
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
