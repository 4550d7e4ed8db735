"""Tracks a point by the outline of its surface, which shows how a plain thing moves when its middle shows nothing.

Rays from the query end at their first edge. In each frame, these edges are searched along their normals, and one affine
motion is fitted to them, as in RAPiD (Harris and Stennett, 1990). An edge constrains only the motion across itself, so
the two ends of a handle decide how far it has moved along its axis.

A *pose* [3, 2] maps the homogeneous coordinates of an outline to index points. Its last row is the tracked point.
"""

from typing import NamedTuple

import cv2
import numpy as np

from everypoint.base.numerics import bilinear
from everypoint.geometry import inside_index, length
from everypoint.trackers.alignment.patches import COLOURS
from everypoint.trackers.chaining.cycle import Flows
from everypoint.trackers.confidence.regression import Predictors
from everypoint.trackers.selection.candidates import Candidate

RAYS, STEP_PX, RAY_PX = 24, 2.0, 160.0  # per query; between the samples along a ray or a normal; the length of a ray
BLUR_PX = 1.2  # removes noise before edges are detected
EDGE_LEVELS = 14.0  # colour difference over two steps at which a ray ends
FAINT_SHARE = 0.7  # of a ray's strongest edge, at which it ends if that is fainter
NOISE_LEVELS = 5.0  # contrast at which an edge has half of its weight
PROFILE_SAMPLES, SEARCH_STEPS = 4, 4  # across an edge; and to either side of its predicted place
SHIFT_COST = 0.002  # per squared pixel, so that the nearer of two equal edges wins
HALF_MISFIT, HALF_RESIDUAL_PX = 0.35, 1.5  # at which an edge counts as half found
TANGENT_WEIGHT = 0.04  # of the flow along an edge, relative to that across it
DAMPING = np.diag(np.array([0.02] * 4 + [0.002] * 2, np.float32)) * RAYS  # of a fit's change of shape, and of its shift
FLOW_OUTLIERS_PX, EDGE_OUTLIERS_PX = (8.0, 3.0), (8.0, 3.0, 2.0)  # scales of the robust weights, one per iteration
TRUST_RATE = 0.4  # of the running mean of how well an edge has moved with the others
TRUST_OFFSET = 0.05  # is added to that, so that every edge keeps some weight

_TO_COLOURS = np.ascontiguousarray(COLOURS.T * np.array([0.6, 1, 1], np.float32))  # shading changes the luma


class Outlines(NamedTuple):
    """R edges around each of N queries, all float32."""

    radius: np.ndarray  # [N], the root mean square of their distances from the query, in pixels
    places: np.ndarray  # [N, R, 3], their offsets from the query in radii, and 1
    normals: np.ndarray  # [N, R, 2], which point away from the query
    inner: np.ndarray  # [N, R, 3], the colour on the query's side
    outer: np.ndarray  # [N, R, 3], and on the other
    profile: np.ndarray  # [N, PROFILE_SAMPLES, R], see :func:`_profile`
    weight: np.ndarray  # [N, R], 0 to 1

    @classmethod
    def around(cls, images: np.ndarray, queries: np.ndarray) -> Outlines:
        """Detect the outlines of queries [N, 3] (t, x, y index) in ``images`` uint8 [T, H, W, 3]."""
        offsets, normals = np.empty((2, len(queries), RAYS, 2), np.float32)
        colours = np.empty((PROFILE_SAMPLES, len(queries), RAYS, 3), np.float32)
        for t in np.unique(queries[:, 0]).astype(int):
            rows, smooth = queries[:, 0] == t, cv2.GaussianBlur(images[t], (0, 0), BLUR_PX)
            offsets[rows] = _first_edges(smooth, queries[rows, 1:])
            edges = queries[rows, None, 1:] + offsets[rows]
            normals[rows] = _edge_normals(smooth, edges, offsets[rows])
            colours[:, rows] = _colours_along(images[t], edges, normals[rows], _centred_steps(PROFILE_SAMPLES))
        radius = np.sqrt((length(offsets) ** 2).mean(1))
        places = np.insert(offsets / radius[:, None, None], 2, 1, axis=-1)
        inner, outer = colours[0], colours[-1]
        weight = 1 - _falloff(_norm(outer - inner) / NOISE_LEVELS)
        return cls(radius, places, normals, inner, outer, _profile(colours, inner, outer).swapaxes(0, 1), weight)

    def part(self, rows: np.ndarray) -> Outlines:
        """The outlines of some queries."""
        return Outlines(*(values[rows] for values in self))

    def zoomed(self, factor: float | np.ndarray) -> Outlines:
        """The outlines in frames that are enlarged by a factor."""
        return self._replace(radius=factor * self.radius)

    def poses(self, xy: np.ndarray, shape: np.ndarray) -> np.ndarray:
        """The poses [..., N, 3, 2] of points [..., N, 2] whose surroundings have a ``shape`` as in ``Candidate``."""
        linear = self.radius[:, None, None] * shape.swapaxes(-1, -2)
        return np.concatenate([linear, xy[..., None, :]], -2, dtype=np.float32)

    def edges_at(self, poses: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """The index points and the normals of the edges, both [..., N, R, 2], at poses [..., N, 3, 2]."""
        tangents = _perpendicular(self.normals) @ poses[..., :2, :]
        norm = length(tangents) + 1e-6
        return self.places @ poses, np.stack([-tangents[..., 1] / norm, tangents[..., 0] / norm], -1)

    def share(self, values: np.ndarray) -> np.ndarray:
        """The weighted mean [..., N] of values [..., N, R] of the edges. It tends to 0 if all edges are faint."""
        return np.vecdot(values, self.weight) / (self.weight.sum(1) + 0.1)

    def compare(self, image: np.ndarray, poses: np.ndarray) -> Predictors:
        """The shares [K, N] of the edges that an image shows at poses [K, N, 3, 2].

        An edge may have its inner colour; that and any other colour outside, as a moving thing has; or both of its
        colours, as a resting thing has.
        """
        colours = _colours_along(image, *self.edges_at(poses), _centred_steps(PROFILE_SAMPLES)[[0, -1]])
        inside_unlike, outside_unlike = _profile(colours, self.inner, self.outer)
        outer_change = _norm(colours[1] - self.outer) / (_norm(self.outer - self.inner) + NOISE_LEVELS)
        return {
            "same inside": self.share(1 - inside_unlike),
            "same edge": self.share((outside_unlike - inside_unlike).clip(0)),
            "same on both sides": self.share(_falloff(4 * (inside_unlike + outer_change))),
        }


def follow_outlines(
    outlines: Outlines, images: np.ndarray, flows: Flows, times: np.ndarray, warp: np.ndarray
) -> Candidate:
    """Track outlines through ``images`` uint8 [T, H, W, 3], from their warps [N, 2, 3] in the frames ``times`` [N]."""
    own, start = times.astype(int), outlines.poses(warp[..., 2], warp[..., :2])
    poses, found = np.tile(start, (len(images), 1, 1, 1)), np.ones((len(images), len(own)), np.float32)
    for direction in (1, -1):
        trust = np.ones_like(outlines.weight)  # falls for edges of other things, such as an occluder's
        for t in range(len(images))[::direction]:
            if not len(rows := np.flatnonzero((t - own) * direction > 0)):
                continue
            some, before = outlines.part(rows), t - direction
            weight = some.weight * trust[rows]
            predicted = _carried_by_flow(some, poses[before, rows], weight, flows, (before, t))
            poses[t, rows], inliers = _aligned_with_edges(some, predicted, weight, images[t])
            trust[rows] += TRUST_RATE * (inliers + TRUST_OFFSET - trust[rows])
            found[t, rows] = some.share(inliers)
    shape = poses[..., :2, :].swapaxes(-1, -2) / outlines.radius[:, None, None]
    return Candidate("outline", poses[..., 2, :], shape, {"found": 4 * found - 2})


def _first_edges(image: np.ndarray, xy: np.ndarray) -> np.ndarray:
    """The offsets [N, R, 2] from points [N, 2] to the first strong peak of the colour gradient along each ray.

    An edge is at least three steps away, and a ray without any ends there. So a thing must be about 12 px wide to have
    an outline of its own; templates follow thinner ones.
    """
    angles, distances = np.arange(RAYS) * 2 * np.pi / RAYS, np.arange(2 * STEP_PX, RAY_PX, STEP_PX)
    directions = np.column_stack([np.cos(angles), np.sin(angles)])
    colours = _colours_along(image, xy[:, None], directions, distances)
    in_frame = inside_index(xy[:, None] + directions * distances[2:, None, None, None], *image.shape[:2])
    gradient = _norm(colours[2:] - colours[:-2]) * in_frame
    threshold = np.minimum(EDGE_LEVELS, FAINT_SHARE * gradient.max(0))
    is_peak = gradient[:-1] >= np.maximum(threshold, gradient[1:])
    return directions * distances[1 + is_peak.argmax(0), None]


def _edge_normals(image: np.ndarray, edges: np.ndarray, outwards: np.ndarray) -> np.ndarray:
    """The directions [N, R, 2] in which the colour changes most at ``edges``, with the sign of ``outwards``."""
    sides = np.array([-STEP_PX, STEP_PX])
    across, down = (np.diff(_colours_along(image, edges, axis, sides), axis=0)[0] for axis in np.eye(2))
    angle = np.arctan2(2 * np.vecdot(across, down), np.vecdot(across, across) - np.vecdot(down, down)) / 2
    normals = np.stack([np.cos(angle), np.sin(angle)], -1)
    return np.where(np.vecdot(normals, outwards)[..., None] < 0, -normals, normals)


def _carried_by_flow(
    outlines: Outlines, poses: np.ndarray, weight: np.ndarray, flows: Flows, pair: tuple[int, int]
) -> np.ndarray:
    """Move poses [N, 3, 2] by the flow of a ``pair`` of frames, which is read just inside the edges."""
    edges, normals = outlines.edges_at(poses)
    flow = np.nan_to_num(flows.sample(*pair, (edges - STEP_PX * normals).reshape(-1, 2))).reshape(edges.shape)
    median = np.median(flow, 1, keepdims=True)  # starts the robust fit
    directions = np.hstack([normals, _perpendicular(normals)])
    shifts = np.vecdot(np.hstack([flow, flow]) - median, directions)
    places, weights = np.hstack([outlines.places, outlines.places]), np.hstack([weight, TANGENT_WEIGHT * weight])
    change, _ = _robust_affine(places, directions, shifts, weights, FLOW_OUTLIERS_PX)
    change[:, 2:] += median
    return poses + change


def _aligned_with_edges(
    outlines: Outlines, poses: np.ndarray, weight: np.ndarray, image: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Fit poses [N, 3, 2] to the nearby edges of an image. Also returns how well each edge [N, R] fits, 0 to 1."""
    (edges, normals), shifts = outlines.edges_at(poses), _centred_steps(2 * SEARCH_STEPS + 1)
    colours = _colours_along(image, edges, normals, _centred_steps(2 * SEARCH_STEPS + PROFILE_SAMPLES))
    seen, misfit = _profile(colours, outlines.inner, outlines.outer), np.zeros((len(shifts), *weight.shape), np.float32)
    for sample in range(PROFILE_SAMPLES):
        misfit += (seen[sample : sample + len(shifts)] - outlines.profile[:, sample]) ** 2
    best = 1 + (misfit + SHIFT_COST * shifts[:, None, None] ** 2)[1:-1].argmin(0)  # the parabola needs two neighbours
    before, least, after = np.take_along_axis(misfit, np.array([best - 1, best, best + 1]), 0)
    vertex = ((before - after) / np.maximum(before + after - 2 * least, 1e-3)).clip(-1, 1) / 2  # of their parabola
    shift, matches = shifts[best] + STEP_PX * vertex, _falloff(least / HALF_MISFIT)
    change, residual = _robust_affine(outlines.places, normals, shift, weight * matches, EDGE_OUTLIERS_PX)
    return poses + change, matches * _falloff(residual / HALF_RESIDUAL_PX)


def _robust_affine(
    places: np.ndarray, directions: np.ndarray, shifts: np.ndarray, weight: np.ndarray, scales: tuple[float, ...]
) -> tuple[np.ndarray, np.ndarray]:
    """The change of poses [N, 3, 2] that moves ``places`` [N, M, 3] by ``shifts`` [N, M] along their ``directions``.

    It is found by iteratively reweighted least squares. Also returns the residuals [N, M].
    """
    derivatives = [places[..., row] * directions[..., axis] for row in range(3) for axis in range(2)]
    jacobian, residual = np.stack(derivatives, -1), shifts
    for scale in scales:
        weighted = jacobian.swapaxes(1, 2) * (weight * _falloff(residual / scale) ** 2)[:, None]
        change = np.linalg.solve(weighted @ jacobian + DAMPING, weighted @ shifts[..., None])
        residual = shifts - (jacobian @ change)[..., 0]
    return change.reshape(-1, 3, 2), residual


def _profile(colours: np.ndarray, inner: np.ndarray, outer: np.ndarray) -> np.ndarray:
    """How much colours [S, ..., N, R, 3] differ from an edge's ``inner`` colour, relative to its contrast.

    The result is at most 1, so an edge keeps its profile in front of another background.
    """
    return np.minimum(_norm(colours - inner) / (_norm(outer - inner) + NOISE_LEVELS), 1)


def _colours_along(image: np.ndarray, xy: np.ndarray, directions: np.ndarray, distances: np.ndarray) -> np.ndarray:
    """The colours [S, ..., N, R, 3] at S ``distances`` from points along ``directions``; both [..., N, R, 2].

    The distances come first, because numpy broadcasts slowly along a short last axis.
    """
    distances = distances.reshape(-1, *[1] * (xy.ndim - 1))
    x, y = ((xy[..., axis] + directions[..., axis] * distances).astype(np.float32) for axis in (0, 1))
    rows = x.shape[-2]  # any layout does, but OpenCV takes fewer than 32,767 rows or columns
    pixels = bilinear.read(image, x.reshape(rows, -1), y.reshape(rows, -1))
    return (pixels.astype(np.float32) @ _TO_COLOURS).reshape(*x.shape, 3)


def _centred_steps(count: int) -> np.ndarray:
    return STEP_PX * (np.arange(count, dtype=np.float32) - (count - 1) / 2)


def _perpendicular(vectors: np.ndarray) -> np.ndarray:
    return np.stack([vectors[..., 1], -vectors[..., 0]], -1)


def _norm(colours: np.ndarray) -> np.ndarray:
    return np.sqrt(colours[..., 0] ** 2 + colours[..., 1] ** 2 + colours[..., 2] ** 2)


def _falloff(values: np.ndarray) -> np.ndarray:
    """Cauchy's weight: 1 at 0, and a half at 1."""
    return 1 / (1 + values**2)
