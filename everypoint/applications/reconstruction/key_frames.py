"""Solves a shot on its key frames, and locates the frames between them afterwards."""

import numpy as np

from everypoint.applications.reconstruction.bundle import Bundle, Freedom
from everypoint.applications.reconstruction.corners import CornerTracks
from everypoint.applications.reconstruction.overlays import is_overlay
from everypoint.applications.reconstruction.verdict import FEW_POINTS, Solution, solve_shot, still_camera

MIN_KEY_FRAMES = 8  # a shot with fewer gets so many evenly spaced ones besides
MIN_CONNECTING_TRACKS = 10  # from one key frame to the next; with fewer, a shot is solved in two parts
# If what moves is no rigid scene, a large fixed part is no overlay, but the background of a still camera.
MIN_RIGID_SHARE, MIN_BACKGROUND_SHARE = 0.45, 0.25  # of the observations
LOCATING_SCALES_PX = 1.0, 0.5  # of the Cauchy loss; a frame is less than a pixel from its key frame


def breaks_in(tracks: CornerTracks) -> np.ndarray:
    """The frames that too few tracks connect with the one before, as at a cut or behind a covered lens."""
    arriving = np.bincount(np.delete(tracks.times, tracks.offsets[:-1]), minlength=tracks.frames)
    return np.flatnonzero(arriving[1:] < MIN_CONNECTING_TRACKS) + 1


def solve_on_key_frames(
    tracks: CornerTracks, keys: np.ndarray, focal_px: float, *, calibrated: bool, undistorted: bool
) -> Solution:
    """Apply :func:`solve_shot` to the frames ``keys`` without overlays. The solution covers all frames and tracks."""
    if len(keys) < MIN_KEY_FRAMES:
        keys = np.append(keys, np.linspace(0, tracks.frames - 1, MIN_KEY_FRAMES).round().astype(int))
    keys = np.union1d(keys, [0, tracks.frames - 1])
    everything, all_rows = tracks.subset(np.arange(len(tracks)), keys)
    scene, rows = tracks.subset(all_rows[~is_overlay(everything)], keys)
    if len(breaks := breaks_in(scene)):
        return Solution("unsolved", reason=FEW_POINTS, weak_frames=tuple(keys[breaks].tolist()))
    solution = solve_shot(scene, focal_px, calibrated=calibrated, undistorted=undistorted)
    fixed_share = 1 - len(scene.xy) / len(everything.xy)
    is_background = solution.rigid_share < MIN_RIGID_SHARE and fixed_share > MIN_BACKGROUND_SHARE
    if is_background and (still := still_camera(everything, focal_px)):
        solution, rows = Solution("still", still, calibrated), all_rows
    return solution._replace(
        bundle=solution.bundle and _in_all_frames(solution.bundle, tracks, rows, keys),
        weak_frames=tuple(keys[list(solution.weak_frames)].tolist()),
    )


def _in_all_frames(solved: Bundle, tracks: CornerTracks, rows: np.ndarray, keys: np.ndarray) -> Bundle:
    """Extend a bundle of some ``rows`` of tracks in the frames ``keys`` to all. The other tracks get no trust."""
    bundle, times = Bundle(tracks, solved.freedom, solved.focals[0]), np.arange(tracks.frames)
    last_key = np.searchsorted(keys, times, side="right") - 1
    bundle.rotations, bundle.translations = solved.rotations[last_key], solved.translations[last_key]
    bundle.usual_inverse_depths = solved.usual_inverse_depths[last_key]
    bundle.centre, bundle.radial, bundle.noise_px = solved.centre, solved.radial, solved.noise_px
    bundle.trust[:] = 0
    bundle.points[rows], bundle.trust[rows] = solved.points, solved.trust
    if solved.freedom is not Freedom.NONE:
        for t in np.setdiff1d(times, keys).tolist():
            seen = tracks.seen_in_both(t - 1, t)
            for scale_px in LOCATING_SCALES_PX:
                bundle.locate(seen[bundle.trust[seen] > 0], t, scale_px)
    return bundle
