"""The motion of a flat surface, or of the camera, from the tracks on it."""

import functools
import logging
from dataclasses import dataclass

import numpy as np
from numpy.typing import ArrayLike

from everypoint.applications.measure.homography import MANY, mapped, robust, similarity
from everypoint.applications.measure.units import pixel_aspect
from everypoint.base.artifacts.stored_tracks import Tracks, bounds_of
from everypoint.base.numerics.bounds import POSITION, as_points
from everypoint.errors import InputError

TOLERANCE = 2 / 854  # of the frame's longer side: a point that is further from the surface's motion has left it
SMALLEST = 16.0  # px, side of the box around points in a row
EDGE = 10.0  # px at working size: a point this near to a black bar sees some of it, and moves too little
TOGETHER = 0.6  # share of the points that move with the surface in a usual frame, below which we warn

logger = logging.getLogger(__name__)


@dataclass(frozen=True, repr=False)
class Plane:
    """A surface in T frames, in raster pixels of the original video.

    Attributes:
        tracks: the points on it.
        frame: the reference.
        homographies: [T, 3, 3], from the reference to each frame.
        corners: [T, 4, 2]: upper left, upper right, lower right, lower left.
        support: int [T], the points that place it. With fewer than four its perspective is that of the neighbouring
            frame, and without any it stands still.
    """

    tracks: Tracks
    frame: int
    homographies: np.ndarray
    corners: np.ndarray
    support: np.ndarray

    @functools.cached_property
    def similarities(self) -> np.ndarray:
        """The nearest motion [T, 3, 3] of position, rotation and scale alone."""
        return _in_stored_pixels(self._square_similarities, self.tracks)

    @functools.cached_property
    def _square_similarities(self) -> np.ndarray:
        shown = self.corners * (pixel_aspect(self.tracks), 1)
        return np.stack([similarity(shown[self.frame], corners) for corners in shown])

    @property
    def rigid_corners(self) -> np.ndarray:
        """The corners [T, 4, 2] in that motion."""
        return mapped(self.similarities, self.corners[self.frame])

    @property
    def position(self) -> np.ndarray:
        """The mean of the corners, [T, 2]."""
        return self.corners.mean(axis=1)

    @property
    def rotation(self) -> np.ndarray:
        """Degrees [T], clockwise from the reference; whole turns count."""
        matrices = self._square_similarities
        turned = np.degrees(np.unwrap(np.arctan2(matrices[:, 1, 0], matrices[:, 0, 0])))
        return turned - turned[self.frame]

    @property
    def scale(self) -> np.ndarray:
        """The size [T], 1 in the reference."""
        return np.linalg.norm(self._square_similarities[:, :2, 0], axis=1)


def plane_of(tracks: Tracks, corners: ArrayLike | None = None, frame: int | None = None) -> Plane:
    """See :meth:`everypoint.Tracks.plane`."""
    seen, xy = tracks.seen & _in_picture(tracks), tracks.xy.astype(np.float64)
    frame = int(tracks.queries[:1, 0].sum()) if frame is None else bounds_of(tracks).frame(frame)
    if not seen[frame].any():
        raise InputError(f"no point of the surface is visible in frame {frame}", cure="choose another frame")
    outline = _outline(xy[frame, seen[frame]]) if corners is None else as_points(corners, POSITION)
    if outline.shape != (4, 2) or not np.isfinite(outline).all():
        raise InputError("a surface needs four corners", cure="give x and y of each, clockwise from the upper left")
    square = pixel_aspect(tracks), 1
    tolerance = TOLERANCE * max(tracks.frame_size)
    matrices, support, shares = followed(xy * square, seen, frame, outline * square, tolerance)
    if shares and (share := float(np.median(shares))) < TOGETHER:
        cure = "track only the surface, with a mask or with points of your own"
        logger.warning("the points do not move together: only %.0f %% follow the surface; %s", 100 * share, cure)
    matrices = _in_stored_pixels(matrices, tracks)
    return Plane(tracks, frame, matrices, mapped(matrices, outline), support)


def followed(
    xy: np.ndarray, seen: np.ndarray, frame: int, outline: np.ndarray, tolerance: float
) -> tuple[np.ndarray, np.ndarray, list[float]]:
    """Chain homographies [T, 3, 3] from the reference ``frame`` through all frames.

    Also returns the number of points behind each, and the share of inliers in the frames with many points.
    """
    matrices, support, shares = np.tile(np.eye(3), (len(xy), 1, 1)), seen.sum(axis=1), []
    for way in (range(frame + 1, len(xy)), range(frame - 1, -1, -1)):
        home, matrix = np.where(seen[frame, :, None], xy[frame], np.nan), np.eye(3)  # places in the reference
        for t in way:
            before = mapped(matrix, home)
            used = seen[t] & np.isfinite(before[:, 0])
            support[t] = 0
            if used.any():
                moved = robust(before[used], xy[t, used], tolerance) @ matrix
                if np.isfinite(mapped(moved, outline)).all() and np.linalg.det(moved) > 0:
                    matrix, support[t] = moved / np.cbrt(np.linalg.det(moved)), used.sum()
                    new = seen[t] & np.isnan(home[:, 0])
                    home[new] = mapped(np.linalg.inv(matrix), xy[t, new])
            if used.sum() >= MANY:
                off = np.linalg.norm(mapped(matrix, home[used]) - xy[t, used], axis=1)
                shares.append(float((off < max(1.0, tolerance)).mean()))
            matrices[t] = matrix
    return matrices, support, shares


def _in_picture(tracks: Tracks) -> np.ndarray:
    """The tracks that start clear of the black bars, bool [N]; if these are few, all in the picture; if none, all."""
    if "picture" not in tracks.meta:
        return np.ones(len(tracks.queries), bool)
    box, (height, width) = np.reshape(tracks.meta["picture"], (2, 2)), tracks.frame_size
    barred = np.stack([box[0] > 0, box[1] < (width, height)])
    inward = np.stack([tracks.queries[:, 1:] - box[0], box[1] - tracks.queries[:, 1:]], axis=1)
    distance = np.where(barred, inward, np.inf).min(axis=(1, 2))
    clear = distance > EDGE * width / tracks.meta.get("working_size", tracks.frame_size)[1]
    if clear.sum() >= MANY:
        return clear
    is_inside = distance >= 0
    return is_inside if is_inside.any() else np.ones_like(is_inside)


def _in_stored_pixels(matrices: np.ndarray, tracks: Tracks) -> np.ndarray:
    """Maps [T, 3, 3] between square pixels as maps between those of the video."""
    stretch = np.array([pixel_aspect(tracks), 1, 1])
    return matrices * stretch / stretch[:, None]


def _outline(xy: np.ndarray) -> np.ndarray:
    """Four points themselves, or the box around another number of them, clockwise from the upper left."""
    if len(xy) == 4:
        around = xy[np.argsort(np.angle((xy - xy.mean(axis=0)) @ (1, 1j)))]
        return np.roll(around, -around.sum(axis=1).argmin(), axis=0)
    sides = np.maximum(np.ptp(xy, axis=0), SMALLEST)
    return (xy.min(axis=0) + xy.max(axis=0) + sides * [(-1, -1), (1, -1), (1, 1), (-1, 1)]) / 2
