"""The compiled loops of bundle adjustment: residuals, triangulation and the reduced camera system.

A tracker's error grows along a track, so the residual of a frame is its reprojection error minus ``DRIFT`` times that
of the frame before. A track that slips then spoils one residual instead of all later ones.

A point is homogeneous, (x, y, z, w) with w >= 0, so it may lie at infinity. It moves along three directions: two in the
image of its first frame, and its inverse depth there. A pose has a rotation, and may have a translation and a focal
length of its own. Focal lengths change by their logarithms.

The lens magnifies a position at the distance r from the principal point by 1 + s / (1 + shape * |s|), where
s = radial * r^2. A shape of 0 is OpenCV's k1 alone, and an equidistant fisheye has 1.4 to 1.8. A polynomial with
two terms cannot follow a wide lens into the corners, and the focal length would absorb its error.
"""

from typing import NamedTuple

import numpy as np

from everypoint.base.numerics.compiled import compiled, inlined, subroutine

DRIFT = 0.8
NEAREST_Z = 0.02  # relative to the depth in the first frame; a point behind the camera gets a large, finite error
FOCAL, CENTRE_X, CENTRE_Y, RADIAL, SHAPE = range(5)  # the intrinsic parameters, which all frames share
INTRINSICS = 5
# The columns of a linearised track: two of its ray, its inverse depth, the residual, and the intrinsic parameters.
INVERSE_DEPTH, RESIDUAL, FIRST_INTRINSIC, COLUMNS = 2, 3, 4, 4 + INTRINSICS
RADIAL_UNIT_PX = 500.0  # of r; the radial term is independent of the focal length
MAX_BEND = 1.0  # of s, for stray points far outside the frame


class Problem(NamedTuple):
    """Some tracks and the scene that should explain them. The loops change only ``points`` and ``weights``."""

    rows: np.ndarray  # int64 [n], the tracks that count
    start: int  # only observations in the frames start <= t < stop count
    stop: int
    first: np.ndarray  # int64 [N], as in CornerTracks
    offsets: np.ndarray  # int64 [N + 1]
    xy: np.ndarray  # float64 [M, 2], px from the middle of the frame
    rotations: np.ndarray  # [T, 3, 3], world to camera
    translations: np.ndarray  # [T, 3]
    focals: np.ndarray  # [T], px
    centre: np.ndarray  # [2], the principal point
    radial: np.ndarray  # [2], the radial term and its shape
    points: np.ndarray  # [N, 4]
    priors: np.ndarray  # [N], the inverse depth that a point has as long as there is no parallax
    prior_px: float  # the residual that it costs to double that inverse depth
    weights: np.ndarray  # [M], of the residuals


@inlined
def _frames_of(of: Problem, row: int) -> tuple[int, int]:
    first = of.first[row]
    return max(first, of.start), min(first + of.offsets[row + 1] - of.offsets[row], of.stop)


@inlined
def _observed(of: Problem, row: int, t: int) -> tuple[float, float]:
    """The position of a track in frame t, in px from the principal point."""
    at = of.offsets[row] + t - of.first[row]
    return of.xy[at, 0] - of.centre[0], of.xy[at, 1] - of.centre[1]


@inlined
def _in_camera(of: Problem, t: int, x: float, y: float, z: float, w: float) -> tuple[float, float, float]:
    turn, shift = of.rotations, of.translations
    return (
        turn[t, 0, 0] * x + turn[t, 0, 1] * y + turn[t, 0, 2] * z + shift[t, 0] * w,
        turn[t, 1, 0] * x + turn[t, 1, 1] * y + turn[t, 1, 2] * z + shift[t, 1] * w,
        turn[t, 2, 0] * x + turn[t, 2, 1] * y + turn[t, 2, 2] * z + shift[t, 2] * w,
    )


@inlined
def _bend(of: Problem, x: float, y: float) -> float:
    """The lens's s for a pinhole's position in px from the principal point."""
    return min(max(of.radial[0] * (x * x + y * y) * RADIAL_UNIT_PX**-2, -MAX_BEND), MAX_BEND)


@inlined
def _anchor(of: Problem, row: int, directions: np.ndarray) -> None:
    """Scale a point so that w is its inverse depth in its first frame, and write its three directions [3, 4].

    A point that has got behind that camera starts again at infinity, on its first ray.
    """
    t, point = of.first[row], of.points[row]
    depth = _in_camera(of, t, point[0], point[1], point[2], point[3])[2]
    if not depth > NEAREST_Z:
        depth, point[3], turn = of.focals[t], 0.0, of.rotations[t]
        x, y = _observed(of, row, t)
        for k in range(3):
            point[k] = turn[0, k] * x + turn[1, k] * y + turn[2, k] * depth
    for k in range(4):
        point[k] /= depth
    for k in range(3):
        directions[0, k], directions[1, k] = of.rotations[t, 0, k], of.rotations[t, 1, k]
        directions[2, k] = 0.0  # becomes the camera's centre
        for axis in range(3):
            directions[2, k] -= of.rotations[t, axis, k] * of.translations[t, axis]
    directions[0, 3], directions[1, 3], directions[2, 3] = 0.0, 0.0, 1.0


@inlined
def _linearise(
    of: Problem,
    row: int,
    directions: np.ndarray,
    by_pose: np.ndarray,
    columns: np.ndarray,
    weights: np.ndarray,
    width: int,
) -> None:
    """Write the derivatives and the weights [L] of a track's L observations.

    ``by_pose`` [L, 2, 7] are those of its reprojection errors by rotation, translation and log focal length.
    ``columns`` [L, 2, COLUMNS] are its residuals and their derivatives. Only the first ``width`` become valid.
    """
    start, stop = _frames_of(of, row)
    x, y, z, w = of.points[row, 0], of.points[row, 1], of.points[row, 2], of.points[row, 3]
    for k in range(stop - start):
        t = start + k
        px, py, pz = _in_camera(of, t, x, y, z, w)
        near, focal, seen = 1 / max(pz, NEAREST_Z), of.focals[t], _observed(of, row, t)
        u, v = px * near, py * near
        bend = _bend(of, focal * u, focal * v)
        easing = 1 / (1 + of.radial[1] * abs(bend))
        gain, slope = focal * (1 + bend * easing), focal**3 * easing**2 * RADIAL_UNIT_PX**-2
        for axis in range(2):
            ray = v if axis else u
            by_u = 2 * slope * of.radial[0] * ray * u + (0.0 if axis else gain)
            by_v = 2 * slope * of.radial[0] * ray * v + (gain if axis else 0.0)
            outwards = by_u * u + by_v * v
            for d in range(3):
                dx, dy, dz = _in_camera(of, t, directions[d, 0], directions[d, 1], directions[d, 2], directions[d, 3])
                columns[k, axis, d] = near * (by_u * dx + by_v * dy - outwards * dz)
            columns[k, axis, RESIDUAL] = gain * ray - seen[axis]
            columns[k, axis, FIRST_INTRINSIC + FOCAL] = by_pose[k, axis, 6] = outwards
            columns[k, axis, FIRST_INTRINSIC + CENTRE_X], columns[k, axis, FIRST_INTRINSIC + CENTRE_Y] = 1 - axis, axis
            columns[k, axis, FIRST_INTRINSIC + RADIAL] = slope * ray * (u * u + v * v)
            columns[k, axis, FIRST_INTRINSIC + SHAPE] = -focal * ray * bend * abs(bend) * easing**2
            by_pose[k, axis, 0], by_pose[k, axis, 1] = -outwards * v - by_v, outwards * u + by_u
            by_pose[k, axis, 2], by_pose[k, axis, 3] = by_v * u - by_u * v, near * w * by_u
            by_pose[k, axis, 4], by_pose[k, axis, 5] = near * w * by_v, -near * w * outwards
    for k in range(stop - start - 1, -1, -1):
        for axis in range(2):
            for c in range(width):
                if k:
                    columns[k, axis, c] -= DRIFT * columns[k - 1, axis, c]
                else:
                    columns[k, axis, c] *= np.sqrt(1 - DRIFT**2)
        weights[k] = of.weights[of.offsets[row] + start + k - of.first[row]]


@inlined
def _eliminate(
    of: Problem, row: int, columns: np.ndarray, weights: np.ndarray, sums: np.ndarray, free: int, width: int
) -> None:
    """Write the weighted products of ``width`` columns, with the prior, and begin their Cholesky factorisation.

    The lower triangle then holds the factor's first ``free`` columns, and behind them the Schur complement.
    """
    start, stop = _frames_of(of, row)
    for i in range(width):
        for j in range(i + 1):
            total = 0.0
            for k in range(stop - start):
                total += weights[k] * (columns[k, 0, i] * columns[k, 0, j] + columns[k, 1, i] * columns[k, 1, j])
            sums[i, j] = total
    inverse_depth, pull = of.points[row, 3], (of.prior_px / of.priors[row]) ** 2
    sums[INVERSE_DEPTH, INVERSE_DEPTH] += pull
    sums[RESIDUAL, INVERSE_DEPTH] += pull * (inverse_depth - of.priors[row])
    for j in range(free):
        at_infinity = j == INVERSE_DEPTH and inverse_depth <= 0 and sums[RESIDUAL, j] >= 0  # and pushed further
        sums[j, j] = np.inf if at_infinity else np.sqrt(max(sums[j, j], 1e-9))
        for i in range(j + 1, width):
            sums[i, j] /= sums[j, j]
            for c in range(j + 1, i + 1):
                sums[i, c] -= sums[i, j] * sums[c, j]


@compiled
def triangulate(of: Problem, free: int, steps: int) -> None:
    """Take Gauss-Newton steps of the points alone, along their first ``free`` directions: 3, or 2 at infinity."""
    longest, directions, sums, change = _longest(of), np.empty((3, 4)), np.empty((COLUMNS, COLUMNS)), np.empty(3)
    by_pose, columns, weights = np.empty((longest, 2, 7)), np.empty((longest, 2, COLUMNS)), np.empty(longest)
    for row in of.rows:
        for _ in range(steps):
            _anchor(of, row, directions)
            _linearise(of, row, directions, by_pose, columns, weights, FIRST_INTRINSIC)
            _eliminate(of, row, columns, weights, sums, free, FIRST_INTRINSIC)
            for j in range(free - 1, -1, -1):
                change[j] = -sums[RESIDUAL, j]
                for i in range(j + 1, free):
                    change[j] -= sums[i, j] * change[i]
                change[j] /= sums[j, j]
                if j == INVERSE_DEPTH:
                    change[j] = max(change[j], -of.points[row, 3])
                for k in range(4):
                    of.points[row, k] += change[j] * directions[j, k]


@compiled
def losses(of: Problem, cauchy_px: float, weighted: np.ndarray, squares: np.ndarray, counts: np.ndarray) -> None:
    """Write per track [n]: its weighted squared residuals with the prior, their plain sum, and their number.

    Unless ``cauchy_px`` is 0, the weights first become those of a Cauchy loss with this scale.
    """
    for n, row in enumerate(of.rows):
        start, stop = _frames_of(of, row)
        x, y, z, w = of.points[row, 0], of.points[row, 1], of.points[row, 2], of.points[row, 3]
        weighted[n], squares[n], counts[n] = (of.prior_px * (w / of.priors[row] - 1)) ** 2, 0.0, stop - start
        before_x, before_y = 0.0, 0.0
        for t in range(start, stop):
            px, py, pz = _in_camera(of, t, x, y, z, w)
            gain, at = of.focals[t] / max(pz, NEAREST_Z), of.offsets[row] + t - of.first[row]
            seen_x, seen_y = _observed(of, row, t)
            bend = _bend(of, gain * px, gain * py)
            gain *= 1 + bend / (1 + of.radial[1] * abs(bend))
            error_x, error_y = gain * px - seen_x, gain * py - seen_y
            square = (error_x - DRIFT * before_x) ** 2 + (error_y - DRIFT * before_y) ** 2
            square *= 1 - DRIFT**2 if t == start else 1.0
            if cauchy_px:
                of.weights[at] = 1 / (1 + square / cauchy_px**2)
            weighted[n] += of.weights[at] * square
            squares[n] += square
            before_x, before_y = error_x, error_y


@compiled
def reduced_system(
    of: Problem,
    trust: np.ndarray,
    first_free: int,
    pose: np.ndarray,
    free: int,
    band: np.ndarray,
    border: np.ndarray,
) -> None:
    """Add the normal equations of the poses from ``first_free`` on, with ``free`` directions of the points eliminated.

    ``trust`` [N] weighs the tracks, and ``pose`` int64 [D] names the columns of ``by_pose`` that are parameters.
    ``band`` [P, B] gets the matrix: its element (j + k, j) is band[j, k]. ``border`` [P + I, 1 + I] gets the gradient
    and the columns of the intrinsic parameters, whose own rows come last. I is ``INTRINSICS`` or 0.
    """
    longest, size, directions, sums = _longest(of), len(pose), np.empty((3, 4)), np.empty((COLUMNS, COLUMNS))
    by_pose, columns, weights = np.empty((longest, 2, 7)), np.empty((longest, 2, COLUMNS)), np.empty(longest)
    width = RESIDUAL + border.shape[1]
    mixed = np.empty((width, longest * size))
    for row in of.rows:
        start, stop = _frames_of(of, row)
        skipped = max(first_free - start, 0)
        at, count = (start + skipped - first_free) * size, (stop - start - skipped) * size
        _anchor(of, row, directions)
        _linearise(of, row, directions, by_pose, columns, weights, width)
        _eliminate(of, row, columns, weights, sums, free, width)
        _add_poses(by_pose[: stop - start], columns, weights, skipped, pose, trust[row], band[at:], mixed)
        for j in range(free):
            for i in range(count):
                mixed[j, i] /= sums[j, j]
                for c in range(j + 1, width):
                    mixed[c, i] -= sums[c, j] * mixed[j, i]
        mixed[free:RESIDUAL] = 0.0
        for i in range(count):
            for c in range(RESIDUAL, width):
                border[at + i, c - RESIDUAL] += trust[row] * mixed[c, i]
            _subtract(band[at + i], trust[row], mixed[0, i:count], mixed[1, i:count], mixed[2, i:count])
        for i in range(FIRST_INTRINSIC, width):
            for c in range(RESIDUAL, width):
                border[len(band) + i - FIRST_INTRINSIC, c - RESIDUAL] += trust[row] * sums[max(i, c), min(i, c)]


@compiled
def add_accelerations(
    rotations: np.ndarray,
    pulls: np.ndarray,
    weights: np.ndarray,
    fixed: int,
    size: int,
    band: np.ndarray,
    border: np.ndarray,
) -> None:
    """Add the squared accelerations of moving cameras to the system of :func:`reduced_system`.

    Of the cameras with ``rotations`` [n, 3, 3], the first ``fixed`` are no parameters. Each three in a row have one of
    the ``weights`` [n - 2], and their acceleration times that weight is in ``pulls`` [n - 2, 3]. A pose has ``size``
    parameters.
    """
    for first in range(len(weights)):
        for i in range(max(first, fixed), first + 3):
            factor = -2.0 if i == first + 1 else 1.0
            for p in range(3):
                at = size * (i - fixed) + 3 + p
                border[at, 0] -= factor * (rotations[i, p] * pulls[first]).sum()
                for j in range(i, first + 3):
                    both = weights[first] * factor * (-2.0 if j == first + 1 else 1.0)
                    for q in range(p if i == j else 0, 3):
                        band[at, size * (j - i) + q - p] += both * (rotations[i, p] * rotations[j, q]).sum()


@inlined
def _subtract(target: np.ndarray, trust: float, a: np.ndarray, b: np.ndarray, c: np.ndarray) -> None:
    """Subtract the first column of a a^T + b b^T + c c^T, times ``trust``."""
    of_a, of_b, of_c = trust * a[0], trust * b[0], trust * c[0]
    for k in range(len(a)):
        target[k] -= of_a * a[k] + of_b * b[k] + of_c * c[k]


@inlined
def _add_poses(
    by_pose: np.ndarray,
    columns: np.ndarray,
    weights: np.ndarray,
    skipped: int,
    pose: np.ndarray,
    trust: float,
    band: np.ndarray,
    mixed: np.ndarray,
) -> None:
    """Add the products of one track's derivatives by poses to ``band``, and write those with its columns to ``mixed``.

    The pose of a frame acts on its own residual and on the next one. The first ``skipped`` poses are fixed.
    """
    size = len(pose)
    for k in range(skipped, len(by_pose)):
        factor, following = 1.0 if k else np.sqrt(1 - DRIFT**2), min(k + 1, len(by_pose) - 1)
        own, later = factor * weights[k], -DRIFT * weights[following] if following > k else 0.0
        for i in range(size):
            at, x, y = (k - skipped) * size + i, by_pose[k, 0, pose[i]], by_pose[k, 1, pose[i]]
            for c in range(len(mixed)):
                mixed[c, at] = own * (x * columns[k, 0, c] + y * columns[k, 1, c])
                mixed[c, at] += later * (x * columns[following, 0, c] + y * columns[following, 1, c])
            for j in range(i, size):
                product = x * by_pose[k, 0, pose[j]] + y * by_pose[k, 1, pose[j]]
                band[at, j - i] += trust * (factor * own - DRIFT * later) * product
            for j in range(size if following > k else 0):
                product = x * by_pose[following, 0, pose[j]] + y * by_pose[following, 1, pose[j]]
                band[at, size + j - i] += trust * later * product


@subroutine
def _longest(of: Problem) -> int:
    longest = 1
    for row in of.rows:
        start, stop = _frames_of(of, row)
        longest = max(longest, stop - start)
    return longest
