"""Robust bundle adjustment of a video's cameras, by Levenberg-Marquardt with the points eliminated.

No track lasts more than about 64 key frames, so the system of the cameras is banded. A whole shot is therefore adjusted
at once, with one scale, in a time that grows linearly with its frames.
"""

import copy
from collections.abc import Sequence
from enum import Enum
from typing import NamedTuple

import numpy as np
from scipy.linalg import LinAlgError, solveh_banded
from scipy.spatial.transform import Rotation

from everypoint.applications.reconstruction import bundle_loops
from everypoint.applications.reconstruction.bundle_loops import (
    CENTRE_X,
    CENTRE_Y,
    FOCAL,
    INTRINSICS,
    NEAREST_Z,
    RADIAL,
    RADIAL_UNIT_PX,
    SHAPE,
    Problem,
)
from everypoint.applications.reconstruction.corners import CornerTracks
from everypoint.geometry import length

MIN_NOISE_PX = 0.03
MIN_INVERSE_DEPTH = 1e-3  # of the mean over the points of a frame
FLOOR_PX, CEILING_PX = 0.05, 1.0  # of the misfits by which solutions are compared
MAX_MISFIT_PX = 1000.0
NOISE_QUANTILE = 0.3  # of the tracks' misfits; at least so many tracks are assumed to be at rest
WIDE_CAUCHY_PX = 100.0  # a scale at which the loss is nearly quadratic
DAMPINGS = 1e-8, 1e-6, 1e-5, 1e-4, 1e-2, 1.0  # tried in turn until a step lowers the loss
LOCATING_DAMPING = 1e-4
USUAL_SHAPE, MIN_SHAPE = 1.8, 0.5  # of the distortion; the lower it is, the sooner it folds rays back
POLYNOMIAL_SAMPLES = 200  # up to twice the picture's radius
UNDISTORTING_STEPS = 4  # of Newton's method
MAX_FOCAL_STEP = 0.2  # of its logarithm
# In units of the noise:
CAUCHY = 3.0  # the scale of the loss of one residual
RADIAL_PRIOR = 20.0  # the residual that a distortion of 100 % at the outermost track costs
SHAPE_PRIOR = 10.0  # the residual that it costs to change the distortion's shape by 1
FULL_RISE = 200.0  # of one track's squared residuals in a step, beyond which they count less


class Weighting(NamedTuple):
    """The priors and the robust weights of an adjustment. Residuals and misfits are in units of the noise."""

    depth: float = 1.0  # the residual that it costs to double a point's inverse depth
    centre: float = 1.0  # to move the principal point by one px
    acceleration: float = 2.0  # to accelerate by one px of parallax per frame squared
    outlier: float = 3.0  # the misfit at which a track counts a quarter
    proven_frames: int = 8  # a shorter track counts less, since its depth can explain much of a motion of its own


class Freedom(Enum):
    """What a camera may do. The values are its parameters, as in :mod:`bundle_loops`."""

    NONE = ()
    TURN = (0, 1, 2)
    TURN_AND_ZOOM = (0, 1, 2, 6)
    MOVE = (0, 1, 2, 3, 4, 5)
    MOVE_AND_ZOOM = (0, 1, 2, 3, 4, 5, 6)

    @property
    def moves(self) -> bool:
        """Whether the camera has a translation."""
        return self in (Freedom.MOVE, Freedom.MOVE_AND_ZOOM)

    @property
    def zooms(self) -> bool:
        """Whether each frame has its own focal length."""
        return self in (Freedom.TURN_AND_ZOOM, Freedom.MOVE_AND_ZOOM)


class Bundle:
    """Cameras and points that explain tracks, whose positions are px from the middle of the frame.

    Attributes:
        rotations, translations: [T, 3, 3] and [T, 3], from the world to each camera.
        focals: [T], px.
        centre: [2], the principal point.
        radial: [2], the radial term and its shape, as in :mod:`bundle_loops`.
        radius_px: the distance of the outermost observation from the middle.
        points: homogeneous [N, 4]. They lie at infinity unless the camera may move.
        trust: [N] in 0..1, how well a point at rest explains each track.
        noise_px: the misfit of a good track.
        usual_inverse_depths: [T], of the points in each frame.
    """

    def __init__(self, tracks: CornerTracks, freedom: Freedom, focal_px: float, radial: float = 0.0) -> None:
        self.tracks, self.freedom, self._first_focal_px = tracks, freedom, focal_px
        self.rotations, self.translations = np.tile(np.eye(3), (tracks.frames, 1, 1)), np.zeros((tracks.frames, 3))
        self.focals, self.centre = np.full(tracks.frames, float(focal_px)), np.zeros(2)
        self.radial = np.array([radial, USUAL_SHAPE])
        self.radius_px = float(length(tracks.xy).max())
        self.points, self.trust = np.zeros((len(tracks), 4)), np.full(len(tracks), 0.1)
        self.noise_px, self.weighting = 0.5, Weighting()
        self.usual_inverse_depths = np.ones(tracks.frames)
        self._priors, self._weights = np.ones(len(tracks)), np.ones(len(tracks.xy))

    def copy(self) -> Bundle:
        """An independent copy, with the same tracks."""
        return copy.deepcopy(self, {id(self.tracks): self.tracks})

    @property
    def positions(self) -> np.ndarray:
        """Where the cameras are in the world, [T, 3]."""
        return -np.vecmat(self.translations, self.rotations)

    @property
    def bend(self) -> float:
        """About the share by which the lens moves the outermost observation outwards."""
        return float(self.radial[0] * (self.radius_px / RADIAL_UNIT_PX) ** 2)

    def turn_difference(self, other: Bundle) -> float:
        """The largest angle between its rotations and those of another solution, in radians."""
        return float(Rotation.from_matrix(self.rotations @ other.rotations.mT).magnitude().max())

    def undistorted(self, xy: np.ndarray) -> np.ndarray:
        """Where a pinhole camera would show positions [n, 2]."""
        offsets, gain = xy - self.centre, np.ones(len(xy))
        bend_as_shown = self.radial[0] * np.vecdot(offsets, offsets) / RADIAL_UNIT_PX**2
        for _ in range(UNDISTORTING_STEPS if self.radial[0] else 0):
            bend = bend_as_shown * gain**2
            easing = 1 / (1 + self.radial[1] * np.abs(bend))
            gain -= (gain * (1 + bend * easing) - 1) / (1 + bend * easing * (1 + 2 * easing))
        return self.centre + gain[:, None] * offsets

    def polynomial(self, radius_px: float) -> np.ndarray:
        """OpenCV's coefficients k1, k2 and k3 that come closest to its lens within this radius of the picture."""
        pinhole = radius_px * np.linspace(0, 2, POLYNOMIAL_SAMPLES)
        bend = self.radial[0] * (pinhole / RADIAL_UNIT_PX) ** 2
        shown = pinhole * (1 + bend / (1 + self.radial[1] * np.abs(bend)))
        outermost = np.minimum(shown, radius_px).argmax()  # the first to reach that radius, or where the lens folds
        terms = pinhole[:, None] * (pinhole[:, None] / self.focals[0]) ** (2, 4, 6)
        return np.linalg.lstsq(terms[: outermost + 1], (shown - pinhole)[: outermost + 1])[0]

    def inverse_depths(self, rows: np.ndarray, t: np.ndarray | int) -> np.ndarray:
        """The inverse depths of points [n] in frame t, or in one frame [n] each."""
        points = self.points[rows]
        depths = np.vecdot(points[:, :3], self.rotations[t, 2]) + points[:, 3] * self.translations[t, 2]
        return points[:, 3] / np.maximum(depths, NEAREST_Z)

    def mean_inverse_depth(self, rows: np.ndarray, t: int) -> float:
        """The mean of :meth:`inverse_depths` in frame t, weighted by trust. It is never 0."""
        return max(float(np.average(self.inverse_depths(rows, t), weights=self.trust[rows])), MIN_INVERSE_DEPTH)

    def place(self, rows: np.ndarray, inverse_depth: np.ndarray | float) -> None:
        """Put the points of tracks [n] on their first rays: at this inverse depth, or at infinity without motion."""
        self._priors[rows] = inverse_depth
        inverse_depths = self._priors[rows] * self.freedom.moves
        self._put_on(
            rows, np.column_stack([self.undistorted(self.tracks.xy[self.tracks.offsets[rows]]), inverse_depths])
        )

    def misfits(self, rows: np.ndarray, stop: int) -> tuple[np.ndarray, np.ndarray]:
        """The RMS residual of tracks [n] before the frame ``stop`` in px, and their number of frames there."""
        _, squares, counts = _losses(self._problem(rows, 0, stop))
        redundancy = np.maximum(counts - self._point_directions / 2, 0.5)
        return np.fmin(np.sqrt(squares / redundancy), MAX_MISFIT_PX), counts

    def all_misfits(self) -> np.ndarray:
        """The misfits [N] of all tracks, with a floor, so that their ratios and logarithms are meaningful."""
        return np.hypot(self.misfits(np.arange(len(self.tracks)), self.tracks.frames)[0], FLOOR_PX)

    def cost(self) -> float:
        """The measure by which solutions are compared: the mean log squared misfit. An outlier adds a constant."""
        return float(np.average(2 * np.log(np.minimum(self.all_misfits(), CEILING_PX)), weights=self.tracks.lengths))

    def reweight(self, rows: np.ndarray, stop: int) -> None:
        """Estimate the noise and the trust in tracks [n] from their misfits before the frame ``stop``."""
        misfits, counts = self.misfits(rows, stop)
        self.noise_px = max(weighted_quantile(misfits, NOISE_QUANTILE, counts - 1), MIN_NOISE_PX)
        proven = np.minimum(counts / self.weighting.proven_frames, 1)
        self.trust[rows] = (proven / (1 + (misfits / (self.weighting.outlier * self.noise_px)) ** 2)) ** 2

    def triangulate(self, rows: np.ndarray, stop: int) -> None:
        """Improve the points of tracks [n] alone. The first step is not robust, so it moves points that are far off."""
        problem = self._problem(rows, 0, stop)
        for cauchy_px in (WIDE_CAUCHY_PX, CAUCHY * self.noise_px):
            _losses(problem, cauchy_px)  # sets the weights
            bundle_loops.triangulate(problem, self._point_directions, 1)

    def locate(self, rows: np.ndarray, t: int, cauchy_px: float) -> None:
        """Take one step of the pose of frame t alone, by tracks [n] that come from the frame before."""
        problem = self._problem(rows, t - 1, t + 1)
        _losses(problem, cauchy_px)  # sets the weights
        band, border = self._system(problem, t, 0)
        self._move_poses(t, -_solved(band, border[:, 0], LOCATING_DAMPING))

    def adjust(self, rows: np.ndarray, start: int, stop: int, intrinsics: Sequence[int] = ()) -> float:
        """Take one step of the poses start <= t < stop, of points [n], and of these intrinsic parameters.

        Returns the share by which the loss has fallen.
        """
        problem = self._problem(rows, 0, stop)
        losses = _losses(problem, CAUCHY * self.noise_px)[0]
        loss, limits = self._total(rows, losses, start, stop), losses + FULL_RISE * self.noise_px**2
        band, border = self._system(problem, start, self._point_directions, with_intrinsics=bool(intrinsics))
        frames, rays = slice(0 if intrinsics else start, stop), self._rays(rows)
        changing: list[tuple[np.ndarray, slice | np.ndarray]] = [(self.points, rows)]
        changing += [(self.centre, slice(None)), (self.radial, slice(None))]
        changing += [(array, frames) for array in (self.rotations, self.translations, self.focals)]
        saved = [(array, part, array[part].copy()) for array, part in changing]
        for damping in DAMPINGS:
            self._step(start, band, border, damping, intrinsics)
            self._put_on(rows, rays)
            bundle_loops.triangulate(problem, self._point_directions, 2)
            if (after := self._total(rows, _softened(_losses(problem)[0], limits), start, stop)) < loss:
                return 1 - after / loss
            for array, part, values in saved:
                array[part] = values
        return 0.0

    def intrinsic_estimate(self, intrinsics: Sequence[int]) -> tuple[np.ndarray, np.ndarray]:
        """The Gauss-Newton step of these intrinsic parameters, and their deviations if residuals were independent."""
        problem = self._problem(np.arange(len(self.tracks)), 0, self.tracks.frames)
        band, border = self._system(problem, 1, self._point_directions, with_intrinsics=True)
        _, change, covariance = _solved_with_border(band, border, DAMPINGS[0], intrinsics)
        return change, self.noise_px * np.sqrt(np.abs(covariance.diagonal()))

    def _rays(self, rows: np.ndarray) -> np.ndarray:
        """The position in px and the inverse depth [n, 3] of points in their first frames."""
        first, points = self.tracks.first[rows], self.points[rows]
        seen = np.matvec(self.rotations[first], points[:, :3]) + points[:, 3:] * self.translations[first]
        depths = np.maximum(seen[:, 2:], NEAREST_Z)
        return np.hstack([seen[:, :2] * self.focals[first, None] / depths + self.centre, points[:, 3:] / depths])

    def _put_on(self, rows: np.ndarray, rays: np.ndarray) -> None:
        """The inverse of :meth:`_rays`. It lets points move with the cameras of their first frames."""
        first, w = self.tracks.first[rows], rays[:, 2:]
        seen = np.column_stack([(rays[:, :2] - self.centre) / self.focals[first, None], np.ones(len(rows))])
        self.points[rows] = np.hstack([np.vecmat(seen - w * self.translations[first], self.rotations[first]), w])

    @property
    def _point_directions(self) -> int:
        return 3 if self.freedom.moves else 2

    def _intrinsic_priors(self) -> tuple[np.ndarray, np.ndarray]:
        """How far the intrinsic parameters are from a central pinhole, and the weights of their squares."""
        residuals = [
            0,
            self.weighting.centre,
            self.weighting.centre,
            RADIAL_PRIOR * (self.radius_px / RADIAL_UNIT_PX) ** 2,
            SHAPE_PRIOR,
        ]
        offsets = np.array([0, *self.centre, self.radial[0], self.radial[1] - USUAL_SHAPE])
        return offsets, (self.noise_px * np.array(residuals)) ** 2

    def _accelerations(self, start: int, stop: int) -> tuple[np.ndarray, np.ndarray]:
        """The camera's accelerations [n, 3] that depend on the poses start <= t < stop, and their weights [n].

        Their prior carries the path and its scale through frames with few good tracks.
        """
        frames = slice(max(start - 2, 0), stop)
        positions = -np.vecmat(self.translations[frames], self.rotations[frames])
        parallax_px = (self._first_focal_px * self.usual_inverse_depths[frames])[:-2]
        return np.diff(positions, 2, axis=0), (self.weighting.acceleration * self.noise_px * parallax_px) ** 2

    def _total(self, rows: np.ndarray, losses: np.ndarray, start: int, stop: int) -> float:
        """The sum of the ``losses`` [n] of tracks by their trust, and of the cameras' priors."""
        accelerations, weights = self._accelerations(start, stop)
        offsets, pulls = self._intrinsic_priors()
        priors = weights @ np.vecdot(accelerations, accelerations) + pulls @ offsets**2
        return float(self.trust[rows] @ losses + priors)

    def _problem(self, rows: np.ndarray, start: int, stop: int) -> Problem:
        tracks = self.tracks.first, self.tracks.offsets, self.tracks.xy
        cameras = self.rotations, self.translations, self.focals, self.centre, self.radial
        prior_px = self.weighting.depth * self.noise_px if self.freedom.moves else 0.0
        return Problem(rows, start, stop, *tracks, *cameras, self.points, self._priors, prior_px, self._weights)

    def _system(
        self, problem: Problem, first_free: int, directions: int, *, with_intrinsics: bool = False
    ) -> tuple[np.ndarray, np.ndarray]:
        """The band and the border of :func:`bundle_loops.reduced_system`, with the cameras' priors."""
        pose, frames = np.array(self.freedom.value, np.int64), problem.stop - first_free
        band = np.zeros((frames * len(pose), min(frames, self.tracks.longest) * len(pose)))
        border = np.zeros((len(band) + INTRINSICS, 1 + INTRINSICS) if with_intrinsics else (len(band), 1))
        bundle_loops.reduced_system(problem, self.trust, first_free, pose, directions, band, border)
        if self.freedom.moves:
            accelerations, weights = self._accelerations(first_free, problem.stop)
            fixed, pulls = min(first_free, 2), weights[:, None] * accelerations
            bundle_loops.add_accelerations(
                self.rotations[first_free - fixed :], pulls, weights, fixed, len(pose), band, border
            )
        if with_intrinsics:
            offsets, pulls = self._intrinsic_priors()
            border[len(band) :] += np.column_stack([pulls * offsets, np.diag(pulls)])
        return band, border

    def _step(
        self, start: int, band: np.ndarray, border: np.ndarray, damping: float, intrinsics: Sequence[int]
    ) -> None:
        """Solve the damped system, and apply its solution to the cameras."""
        if not intrinsics:
            self._move_poses(start, -_solved(band, border[:, 0], damping))
            return
        change, chosen = np.zeros(INTRINSICS), list(intrinsics)
        poses, change[chosen], _ = _solved_with_border(band, border, damping, intrinsics)
        change /= max(abs(change[FOCAL]) / MAX_FOCAL_STEP, 1)
        self.focals *= np.exp(change[FOCAL])
        self.centre += change[[CENTRE_X, CENTRE_Y]]
        self.radial += change[[RADIAL, SHAPE]]
        self.radial[1] = max(self.radial[1], MIN_SHAPE)
        self._move_poses(start, poses[:, 0] + poses[:, 1:] @ change[chosen])

    def _move_poses(self, start: int, change: np.ndarray) -> None:
        change = change.reshape(-1, len(self.freedom.value))
        frames, turns = slice(start, start + len(change)), Rotation.from_rotvec(change[:, :3]).as_matrix()
        self.rotations[frames] = turns @ self.rotations[frames]
        if self.freedom.moves:
            self.translations[frames] = np.matvec(turns, self.translations[frames]) + change[:, 3:6]
        if self.freedom.zooms:
            self.focals[frames] *= np.exp(change[:, -1].clip(-MAX_FOCAL_STEP, MAX_FOCAL_STEP))


def weighted_quantile(values: np.ndarray, share: float, weights: np.ndarray) -> float:
    """The smallest of the values [n] up to which they have this share of the weights. numpy's is slow for small n."""
    order = values.argsort()
    totals = weights[order].cumsum()
    return float(values[order[totals.searchsorted(share * totals[-1])]])


def _losses(problem: Problem, cauchy_px: float = 0.0) -> np.ndarray:
    """The three arrays [3, n] of :func:`bundle_loops.losses`."""
    found = np.empty((3, len(problem.rows)))
    bundle_loops.losses(problem, cauchy_px, *found)
    return found


def _softened(losses: np.ndarray, limits: np.ndarray) -> np.ndarray:
    """Losses that grow only logarithmically beyond their limits, so that one stray point cannot veto a step."""
    excess = np.nan_to_num(losses / limits, nan=1e12)
    return np.where(excess > 1, limits * (1 + np.log(excess.clip(1, 1e12))), losses)


def _solved_with_border(
    band: np.ndarray, border: np.ndarray, damping: float, intrinsics: Sequence[int]
) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Solve the damped system for the poses and n intrinsic parameters.

    Returns the poses' step [P, 1 + n] by itself and per unit of each parameter, the step [n] of the parameters, and
    their covariance [n, n] for residuals of unit variance.
    """
    chosen = np.array(intrinsics)
    columns = border[:, [0, *(1 + chosen)]]  # the gradient comes first
    pose_rows, intrinsic_rows = columns[: len(band)], columns[len(band) + chosen]
    poses = -_solved(band, pose_rows, damping)
    reduced = np.nan_to_num(intrinsic_rows + pose_rows[:, 1:].T @ poses)
    diagonal = np.nan_to_num(intrinsic_rows[:, 1:].diagonal())
    covariance = np.linalg.pinv(reduced[:, 1:] + np.diag(damping * diagonal + 1e-9))
    return poses, -covariance @ reduced[:, 0], covariance


def _solved(band: np.ndarray, right: np.ndarray, damping: float) -> np.ndarray:
    """The solution of the damped system; zeros if rounding has made it indefinite."""
    damped = band.copy()
    damped[:, 0] = band[:, 0] * (1 + damping) + 1e-9
    try:
        return np.nan_to_num(solveh_banded(damped.T, right, overwrite_ab=True, lower=True, check_finite=False))
    except LinAlgError:
        return np.zeros_like(right)
