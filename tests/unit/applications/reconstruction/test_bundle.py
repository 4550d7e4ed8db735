"""The compiled normal equations against a dense Jacobian from finite differences."""

import numpy as np
import pytest

from everypoint.applications.reconstruction import bundle as adjustment
from everypoint.applications.reconstruction import bundle_loops
from everypoint.applications.reconstruction.bundle import Bundle, Freedom, Weighting
from everypoint.applications.reconstruction.bundle_loops import DRIFT, INTRINSICS, RADIAL_UNIT_PX
from everypoint.applications.reconstruction.camera import Camera
from everypoint.applications.reconstruction.incremental import Poses, grown
from tests.unit.applications.reconstruction.room import path, random_tracks

FRAMES = 6


def residuals(bundle, weights, accelerations):
    """All weighted residuals, by plain numpy: those of the tracks, of their depths' priors, and of the cameras'."""
    tracks, rows = bundle.tracks, np.arange(len(bundle.tracks))
    points, t = bundle.points[tracks.ids], tracks.times
    seen = np.matvec(bundle.rotations[t], points[:, :3]) + bundle.translations[t] * points[:, 3:]
    pinhole = bundle.focals[t, None] * seen[:, :2] / seen[:, 2:]
    bend = bundle.radial[0] * (pinhole**2).sum(1, keepdims=True) / RADIAL_UNIT_PX**2
    errors = pinhole * (1 + bend / (1 + bundle.radial[1] * np.abs(bend))) + bundle.centre - tracks.xy
    whitened = errors - DRIFT * np.roll(errors, 1, axis=0)
    whitened[tracks.offsets[:-1]] = np.sqrt(1 - DRIFT**2) * errors[tracks.offsets[:-1]]
    parts = [np.sqrt(bundle.trust[tracks.ids] * weights)[:, None] * whitened]
    parts.append(bundle.weighting.centre * bundle.noise_px * bundle.centre)
    lens = adjustment.RADIAL_PRIOR * bundle.bend, adjustment.SHAPE_PRIOR * (bundle.radial[1] - adjustment.USUAL_SHAPE)
    parts.append(bundle.noise_px * np.array(lens))
    if bundle.freedom.moves:
        prior_px = bundle.weighting.depth * bundle.noise_px
        parts.append(np.sqrt(bundle.trust) * prior_px * (bundle.points[rows, 3] / bundle._priors - 1))
        parts.append(np.sqrt(accelerations)[:, None] * np.diff(bundle.positions, 2, axis=0))
    return np.concatenate([part.ravel() for part in parts])


def changed(bundle, start, change):
    """A copy after a change of the poses from ``start`` on, of the intrinsic parameters, and of each point."""
    moved, count = bundle.copy(), (FRAMES - start) * len(bundle.freedom.value)
    steps = change[count + INTRINSICS :].reshape(len(bundle.tracks), -1)
    first = bundle.tracks.first
    moved.points[:, :3] += np.vecmat(steps[:, :2], bundle.rotations[first, :2])
    if bundle.freedom.moves:
        moved.points += steps[:, 2:] * np.column_stack([bundle.positions[first], np.ones(len(first))])
    moved._move_poses(start, change[:count])
    moved.focals *= np.exp(change[count])
    moved.centre += change[count + 1 : count + 3]
    moved.radial += change[count + 3 : count + 5]
    return moved


@pytest.mark.parametrize(
    "freedom, start",
    [
        (Freedom.MOVE, 1),
        (Freedom.MOVE, 3),
        (Freedom.MOVE_AND_ZOOM, 2),
        (Freedom.TURN, 2),
        (Freedom.TURN_AND_ZOOM, 1),
    ],
)
def test_the_reduced_system_is_the_schur_complement_of_the_dense_one(freedom, start):
    poses = path(FRAMES, moves=freedom.moves)
    inverse = np.linalg.inv(poses)
    known = Poses(inverse[:, :3, :3], inverse[:, :3, 3] / 4)
    bundle = grown(random_tracks(poses, points=9, noise=0.5), freedom, 390.0, known=known)
    bundle.centre[:], bundle.radial[:] = (2, -1), (-0.02, 1.3)
    problem = bundle._problem(np.arange(9), 0, FRAMES)
    band, border = bundle._system(problem, start, bundle._point_directions, with_intrinsics=True)

    count = len(band) + INTRINSICS
    weights, accelerations = problem.weights, bundle._accelerations(0, FRAMES)[1]
    unit = 1e-6 * np.eye(count + 9 * bundle._point_directions)
    ends = [[residuals(changed(bundle, start, s * e), weights, accelerations) for e in unit] for s in (1, -1)]
    jacobian = np.subtract(*ends).T / 2e-6
    hessian, gradient = jacobian.T @ jacobian, jacobian.T @ residuals(bundle, weights, accelerations)
    through_points = np.linalg.solve(hessian[count:, count:], hessian[count:, :count]).T
    reduced = hessian[:count, :count] - through_points @ hessian[count:, :count]

    close = {"rtol": 1e-5, "atol": 1e-6 * np.abs(reduced).max()}  # of finite differences
    for k in range(len(band)):
        np.testing.assert_allclose(
            band[: len(band) - k, k], np.diagonal(reduced[:-INTRINSICS, :-INTRINSICS], k), **close
        )
    np.testing.assert_allclose(border[:, 1:], reduced[:, -INTRINSICS:], rtol=1e-4, atol=1e-3)
    np.testing.assert_allclose(border[:, 0], gradient[:count] - through_points @ gradient[count:], rtol=1e-4, atol=1e-3)
    total = bundle._total(problem.rows, adjustment._losses(problem)[0], 0, FRAMES)
    assert total == pytest.approx((residuals(bundle, weights, accelerations) ** 2).sum())


@pytest.mark.slow_repeats
@pytest.mark.parametrize("radial", [(-0.25, 1.7), (-0.15, 0.5), (-0.01, 1.8), (0.05, 1.8)])
def test_opencv_s_lens_shows_the_rays_where_the_fitted_one_does(radial):
    bundle = Bundle(random_tracks(path(FRAMES)), Freedom.MOVE, 600.0)
    bundle.radial[:] = radial
    k1, k2, k3 = bundle.polynomial(490.0)
    camera = Camera((600, 600), (0, 0)).with_distortion((k1, k2, 0, 0, k3))
    xy = np.outer(np.linspace(0, 490, 30), (0.8, 0.6))
    pinhole = np.column_stack([bundle.undistorted(xy), np.full(len(xy), 600)])
    np.testing.assert_allclose(camera.pixels(pinhole), xy, atol=0.3)  # the noise of a track; the corner is worst


def test_triangulation_finds_the_points_of_known_cameras():
    poses = path(FRAMES)
    bundle, inverse = Bundle(random_tracks(poses, noise=0), Freedom.MOVE, 400.0), np.linalg.inv(poses)
    bundle.rotations[:], bundle.translations[:], bundle.weighting = (
        inverse[:, :3, :3],
        inverse[:, :3, 3],
        Weighting(depth=0.0),
    )
    bundle.place(rows := np.arange(120), 0.05)
    bundle.points[0] *= (-1, -1, -1, 1)  # behind its camera
    bundle_loops.triangulate(bundle._problem(rows, 0, FRAMES), 3, 6)
    assert bundle.misfits(rows, FRAMES)[0].max() < 1e-6
    depths = bundle.points[:, 2] / bundle.points[:, 3]
    assert 2 < depths.min() < depths.max() < 8
