"""Several starts for a moving camera. From a wrong first direction, an adjustment finds a mirrored or bent scene."""

from collections.abc import Iterator, Sequence
from itertools import cycle

import cv2
import numpy as np
from scipy.spatial.transform import Rotation

from everypoint.applications.reconstruction.bundle import Bundle, Freedom
from everypoint.applications.reconstruction.calibration import focal_deviation
from everypoint.applications.reconstruction.corners import MIN_TRACK_FRAMES, CornerTracks
from everypoint.applications.reconstruction.incremental import Poses, grown, refined
from everypoint.geometry import length

MAX_STARTS = 4
MAX_SEED_FRAMES = 24  # between the two frames of a start
SEED_EVERY = 4  # frames
MIN_SEED_TRACKS = 15
MAX_SEED_DEVIATION = 0.03  # of the log focal length; beyond it, a start keeps the guessed lens
EPIPOLAR_PX = 1.0  # of RANSAC's inliers
DEPTH_RANGE = 0.1, 10.0  # of the first inverse depths, relative to their median


def moving_cameras(turning: Bundle, focals_px: list[float], intrinsics: Sequence[int]) -> Iterator[Bundle]:
    """Solutions that start where the ``turning`` camera explains least, with these focal lengths in turn."""
    tracks = turning.tracks
    distinct = dict.fromkeys(zip(_seeds(turning), cycle(focals_px)))  # a repeated start would confirm itself
    for (start, stop), focal_px in distinct:
        later = tracks.part(start, tracks.frames)
        bundle = _from_two_views(later, stop - start, focal_px, intrinsics)
        lens = bundle.focals[0], bundle.radial[0]
        bundle = grown(later, Freedom.MOVE, *lens, known=Poses(bundle.rotations, bundle.translations))
        if start:
            bundle = grown(tracks.backwards(), Freedom.MOVE, *lens, known=_reversed(bundle))
            bundle = grown(tracks, Freedom.MOVE, *lens, known=_reversed(bundle))
        yield refined(bundle, intrinsics)


def _from_two_views(tracks: CornerTracks, partner: int, focal_px: float, intrinsics: Sequence[int]) -> Bundle:
    """The cameras up to the frame ``partner``. Two views can hardly tell a scene from its mirror image, so try both."""
    first = tracks.part(0, max(partner + 1, MIN_TRACK_FRAMES))
    depths = _two_view_depths(first, partner, focal_px)
    bundle = refined(grown(first, Freedom.MOVE, focal_px, first_depths=depths))
    bundle = min(bundle, mirrored(bundle, ()), key=Bundle.cost)
    fitted = refined(bundle.copy(), intrinsics)
    return fitted if focal_deviation(fitted) < MAX_SEED_DEVIATION else bundle


def mirrored(bundle: Bundle, intrinsics: Sequence[int]) -> Bundle:
    """The solution that the adjustment finds from a bundle's mirror image in depth, its Necker reversal.

    Each step of the camera is split into a pan that follows a pivot at the scene's mean depth, and an orbit around that
    pivot. With near and far swapped, the opposite orbit gives nearly the same pictures. The distortion starts at
    zero again, because that of an inverted scene has absorbed some of its errors.
    """
    tracks, mirror = bundle.tracks, np.diag([1.0, 1.0, -1.0])
    inverse_depths = [bundle.mean_inverse_depth(tracks.seen_in(t, t + 1), t) for t in range(tracks.frames - 1)]
    pivots, turns = np.outer(np.reciprocal(inverse_depths), (0, 0, 1)), bundle.rotations[1:] @ bundle.rotations[:-1].mT
    moved = np.matvec(turns, pivots - bundle.translations[:-1]) + bundle.translations[1:]
    pans = Rotation.from_rotvec(np.cross((0, 0, 1), moved) / np.linalg.norm(moved, axis=1, keepdims=True)).as_matrix()
    rotations, translations = [np.eye(3)], [np.zeros(3)]
    for turn, before, after in zip(pans @ mirror @ pans.mT @ turns @ mirror, pivots, moved, strict=True):
        rotations.append(turn @ rotations[-1])
        translations.append(turn @ (translations[-1] - before) + after)
    known = Poses(np.array(rotations), inverse_depths[0] * np.array(translations))
    return refined(grown(tracks, Freedom.MOVE, bundle.focals[0], known=known), intrinsics)


def _seeds(turning: Bundle) -> Iterator[tuple[int, int]]:
    """Pairs of frames with much parallax, each as far as possible from those before it."""
    tracks = turning.tracks
    pairs = [(start, _partner(tracks, start)) for start in range(0, tracks.frames - 2, SEED_EVERY)]
    parallax = np.array([_parallax_px(turning, *pair) for pair in pairs])
    for _ in range(MAX_STARTS):
        yield (chosen := pairs[parallax.argmax()])
        parallax *= [0.1 + 0.9 * min(abs(start - chosen[0]) / MAX_SEED_FRAMES, 1) for start, _ in pairs]


def _partner(tracks: CornerTracks, t: int) -> int:
    """The last frame that still shows half of the tracks of frame t."""
    rows = tracks.seen_in(t, t + 1)
    last = np.median(tracks.stops(rows) - 1)
    return int(np.clip(last, t + 1, t + MAX_SEED_FRAMES))


def _parallax_px(turning: Bundle, a: int, b: int) -> float:
    """The median motion between two frames that the rotation leaves over."""
    tracks, focal = turning.tracks, turning.focals[0]
    rows = tracks.seen_in_both(a, b)
    rays = (
        np.column_stack([tracks.at(rows, a), np.full(len(rows), focal)]) @ turning.rotations[a] @ turning.rotations[b].T
    )
    return float(np.median(length(focal * rays[:, :2] / rays[:, 2:] - tracks.at(rows, b))))


def _two_view_depths(tracks: CornerTracks, partner: int, focal_px: float) -> np.ndarray:
    """Inverse depths [n] of the points of frame 0 by the five-point algorithm, with a median of 1; 1 where unknown."""
    rows, depths = tracks.seen_in_both(0, partner), np.ones(len(tracks.seen_in(0, 1)))
    if len(rows) < MIN_SEED_TRACKS:
        return depths
    a, b, camera = tracks.at(rows, 0), tracks.at(rows, partner), np.diag([focal_px, focal_px, 1.0])
    essential, inliers = cv2.findEssentialMat(a, b, camera, cv2.USAC_MAGSAC, 0.999, EPIPOLAR_PX)
    if essential is None:
        return depths
    *_, inliers, points = cv2.recoverPose(essential[:3], a, b, camera, distanceThresh=1e6, mask=inliers)
    if len(kept := np.flatnonzero(inliers)):
        *_, z, weight = np.asarray(points, float)[:, kept]
        found = weight / z
        depths[rows[kept]] = (found / np.median(found)).clip(*DEPTH_RANGE)
    return depths


def _reversed(bundle: Bundle) -> Poses:
    """The poses in the opposite order, with the last camera as the world, and at the scale of its depth."""
    last = bundle.tracks.frames - 1
    scale = bundle.mean_inverse_depth(bundle.tracks.seen_in(last, last + 1), last)
    rotations = bundle.rotations[::-1] @ bundle.rotations[-1].T
    return Poses(rotations, scale * (bundle.translations[::-1] - rotations @ bundle.translations[-1]))
