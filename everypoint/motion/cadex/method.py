"""CaDeX++: Song et al., Track Everything Everywhere Fast and Robustly, ECCV 2024 (arXiv 2403.17931).

A pixel of frame i is lifted with its depth, mapped linearly into the scene box, carried through the canonical space
into frame j, mapped back, and projected. Coordinates are float64, so that a round trip is exact for any weights. The
networks run in float32.

This file follows the paper's section 3. ``networks`` has the layers, and ``losses`` the formulas of the terms. The
long-range matches of section 3.4 come from ``everypoint.supervision.sources.mutual``.

**To add a loss**, give it a term in :func:`_dense_terms`, an option in :class:`everypoint.config.models.CadexLosses`,
and an entry in ``training.cadex_weights``. The next run fits ``cadex`` again, and the store keeps the former model.
``cadex-fast`` never calls this objective; its own is in ``everypoint.motion.on_tracks``.
"""

import math
from typing import Any, NamedTuple, override

import numpy as np
import torch
from torch import Tensor, nn

from everypoint.base.numerics import bilinear
from everypoint.config.models import Cadex, Planes
from everypoint.geometry import cell_centres, inside_index, nearest_cells
from everypoint.motion.cadex import losses
from everypoint.motion.cadex.networks import BlockWeights, FractionGrid, PlaneConditioner
from everypoint.motion.layers.couplings import Chain, random_axes
from everypoint.motion.layers.grids import rectified_sum
from everypoint.motion.layers.linear import perceptron
from everypoint.motion.layers.operations import operation
from everypoint.motion.model import Anchor, Transported, VideoModel
from everypoint.motion.training.batches import Batch

SLOPE = 0.01  # of the leaky rectifiers
BOX = 0.8  # half-width of the scene box, as a share of the distance from the median to the nearer end
DEPTH_ERROR = 0.03  # share of the depth by which hidden points lie behind a depth map (published: 0.02 m)
NO_PRIOR = 1.0  # depth of all pixels without a prior
FIELD_OF_VIEW = 40.0  # degrees, horizontal
LEAST_Z = 1e-6  # least divisor of a projection
FLATTEST = 0.1  # least half-width of the box, as a share of the median depth
LONG_CUT = 2.0  # later in a fit, long-range matches off by more than this many medians do not count

type Parts = tuple[BlockWeights, ...]
type Terms = dict[str, Tensor]


# ------------------------------------------------------ 3.2 The bijection: piecewise-linear couplings on local features


class CadexBijection(Chain):
    """M: (local point, frame) <-> canonical point in scene units, where most of the scene lies in [-1, 1]^3.

    Published: 6 blocks, planes of 12^2 and 96^2 nodes with 32 features, networks 112 -> 56 -> 28 -> 10: 1,846,404
    parameters, and 304 q of the time grids. ``time_grid`` builds the module that has the features of all frames.
    """

    guard = 1e-3  # least spacing of the knots, and half of the least outer slope

    def __init__(
        self, frames: int, options: Cadex | Planes, generator: torch.Generator, time_grid: Any = FractionGrid
    ) -> None:
        super().__init__()
        self.time = time_grid(frames, options.time_channels, generator)
        self.set_axes(random_axes(options.blocks, generator))
        self.resolutions = options.plane_resolutions
        self.conditioners: Any = nn.ModuleList(
            PlaneConditioner(self.resolutions, options.plane_channels, self.time.channels, generator)
            for _ in range(options.blocks)
        )

    @operation
    def frame_parts(self) -> Parts:
        """Weights of all blocks, which are the same for all points; computed once per step."""
        time = self.time()
        return tuple(conditioner(time) for conditioner in self.conditioners)

    @override
    def couple(self, block: int, value: Tensor, kept: Tensor, frame: Tensor, parts: Parts, inverse: bool) -> Tensor:
        own = parts[block]
        hidden = rectified_sum(own.table, *self._look_ups(kept, frame, own.table.dtype), SLOPE)
        return self._moved(value, perceptron(hidden, own.layers, SLOPE), inverse)

    @operation
    def _look_ups(self, kept: Tensor, frame: Tensor, dtype: torch.dtype) -> tuple[Tensor, Tensor]:
        """The rows [K, N] of a block's table for the kept coordinates [N, 2] of frames [N], and their weights."""
        a, b = kept.to(dtype).tanh().unbind(1)
        rows: list[Tensor] = []
        weights: list[Tensor] = []
        first = 0
        for size in self.resolutions:
            half = (size - 1) / 2
            corners, across, down = bilinear.tensor_corners((b + 1) * half, (a + 1) * half, size, size)
            top_right, low_right = (1 - down) * across, down * across
            rows += (first + corners).unbind()
            weights += [1 - down - top_right, top_right, down - low_right, low_right]
            first += size * size
        return torch.stack([*rows, first + frame]), torch.stack([*weights, torch.ones_like(a)])

    @operation
    def _moved(self, value: Tensor, raw: Tensor, inverse: bool) -> Tensor:
        """A coordinate [N] after the monotone function with these raw parameters [N, 10], or after its inverse."""
        share = raw.T.contiguous().sigmoid().to(value.dtype)
        return piecewise_linear(value, share, self.guard, inverse=inverse)


def piecewise_linear(value: Tensor, share: Tensor, guard: float, *, inverse: bool) -> Tensor:
    """f(v) or its inverse at ``value`` [N], from the sigmoids ``share`` [10, N] of the raw parameters.

    f is monotone, with four knots and two outer slopes l and r. Let a_k be the four spacings of the knots in the
    argument and b_k those in the value (outer left, inner left, inner right, outer right). The knots lie at
    x = -a_0 - a_1, -a_1, a_2, a_2 + a_3, and likewise in y. Let t_0, t_1 and t_2 be the shares of the left, middle and
    right piece that lie below v, each 0..1. Then

        f(v) = (t_0 - 1) b_0 + (t_1 - 1) b_1 + t_1 b_2 + t_2 b_3 + l min(v - x_0, 0) + r max(v - x_3, 0)

    holds in every piece and in both tails, without a search. Tails start at the outermost knots, which avoids
    cancellation. The inverse swaps a and b and inverts l and r.

    Spacings lie in [guard, 1] and outer slopes in [2 guard, 2 - 2 guard], because a flat piece would lose digits that
    no inverse can restore.
    """
    spacing, slopes = guard + (1 - guard) * share[:8], 2 * guard + (2 - 4 * guard) * share[8:]
    a, b = spacing[:4].unbind(), spacing[4:].unbind()
    if inverse:
        a, b, slopes = b, a, slopes.reciprocal()
    left, right = value + a[1], value - a[2]  # from the inner knots
    t1 = (left / (a[1] + a[2])).clamp(0, 1)
    pieces = (left / a[0]).clamp(-1, 0) * b[0] + ((t1 - 1) * b[1] + t1 * b[2]) + (right / a[3]).clamp(0, 1) * b[3]
    below, above = (value + (a[1] + a[0])).clamp(max=0), (value - (a[2] + a[3])).clamp(min=0)
    return pieces + slopes[0] * below + slopes[1] * above


# ----------------------------------------------------------------------------- 3.3 Lifting a pixel by its depth map D_i


class CadexModel(VideoModel):
    """Maps pixels between any two frames."""

    box_centre: Tensor
    box_half: Tensor

    def __init__(self, frames: int, frame_size: tuple[int, int], options: Cadex, seed: int) -> None:
        super().__init__(frames, frame_size, options)
        self.bijection = self.new_bijection(torch.Generator().manual_seed(seed))
        self.point_bytes = 4 * self.bijection.conditioners[0].middle.in_features
        height, width = (max(1, int(side * options.depth_scale)) for side in frame_size)
        self.depth = DepthCells(frames, (height, width), self.frame_size, NO_PRIOR)
        self.camera = Pinhole(self.frame_size)
        self.register_buffer("box_centre", torch.zeros(3, dtype=torch.float64))
        self.register_buffer("box_half", torch.ones(3, dtype=torch.float64))
        self._enclose(self.depth.map.detach()[:1])  # all frames are equal

    def new_bijection(self, generator: torch.Generator) -> CadexBijection:
        """The untrained bijection."""
        return CadexBijection(self.frames, self.options, generator)

    @torch.no_grad()
    def set_depth(self, prior: np.ndarray) -> None:
        """Set the depth maps by nearest cells from a prior [T, h, w] (metres, larger is farther), and the scene box."""
        (h, w), (rows, columns) = self.depth.size, prior.shape[1:]
        row, column = nearest_cells(rows, h), nearest_cells(columns, w)
        maps = torch.from_numpy(prior[:, row[:, None], column].astype(np.float32))
        self.depth.map.copy_(maps)
        self._enclose(maps)

    def _enclose(self, maps: Tensor) -> None:
        xy = cell_centres(self.depth.size, self.frame_size).expand(*maps.shape, 2)
        centre, half = scene_box(self.camera.lift(xy, maps), BOX)
        self.box_centre.copy_(centre)
        self.box_half.copy_(half)

    @property
    @override
    def depth_range(self) -> tuple[float, float]:
        return float(self.box_centre[2] - self.box_half[2]), float(self.box_centre[2] + self.box_half[2])

    @operation
    def lift(self, xy: Tensor, depth: Tensor) -> Tensor:
        """Points [N, 3] in the scene box (float64) of index points [N, 2] with depths [N]."""
        return (self.camera.lift(xy.double(), depth.double()) - self.box_centre) / self.box_half

    @operation
    def project(self, points: Tensor, like: Tensor) -> Transported:
        """Index points and depths of points [N, 3] in the scene box, in the type of ``like``."""
        local = points * self.box_half + self.box_centre
        return Transported(self.camera.project(local).to(like.dtype), local[:, 2].to(like.dtype))

    def into_box(self, xy: Tensor, depth: Tensor, frame: Tensor) -> Tensor:
        """:meth:`lift` of the points of frames [N]. All frames have the same camera."""
        return self.lift(xy, depth)

    def into_frames(self, points: Tensor, frame: Tensor, like: Tensor) -> Transported:
        """:meth:`project` into frames [N]."""
        return self.project(points, like)

    @override
    def carry(self, xy: Tensor, depth: Tensor, i: Tensor, j: Tensor, parts: Parts) -> Transported:
        """p_j = project(T_j^-1(T_i(lift(p_i, depth))))."""
        return self.into_frames(self.bijection.carry(self.into_box(xy, depth, i), i, j, parts), j, xy)

    @override
    def to_canonical(self, xy: Tensor, depth: Tensor, frame: Tensor, parts: Parts) -> Tensor:
        return self.bijection.canonical(self.into_box(xy, depth, frame), frame, parts)

    @override
    def from_canonical(self, points: Tensor, frame: Tensor, parts: Parts) -> Transported:
        return self.into_frames(self.bijection.local(points.double(), frame, parts), frame, points)

    @override
    def anchor(self, xy: Tensor, frame: Tensor, parts: Parts) -> Anchor:
        points = self.to_canonical(xy, self.depth(xy, frame), frame, parts)
        return Anchor(points[:, None], torch.ones_like(xy[:, :1]))

    @override
    def place(self, anchor: Anchor, frame: Tensor, parts: Parts) -> Transported:
        return self.into_frames(self.bijection.local(anchor.points[:, 0], frame, parts), frame, anchor.weights)

    @override
    def visibility(self, xy: Tensor, z: Tensor, frame: Tensor, parts: Parts) -> Tensor:
        """A point is hidden if it lies behind the frame's depth map by more than ``DEPTH_ERROR`` of the depth."""
        stored = self.depth(xy, frame)
        return torch.sigmoid(4 * (1 - (z - stored) / (DEPTH_ERROR * stored.abs().clamp(min=1e-6))))


MODEL = CadexModel


class Pinhole:
    """X = ((x - c_x) d / f, (y - c_y) d / f, d), f = W / (2 tan(fov / 2)), c the middle of the frame (CaDeX++)."""

    def __init__(self, size: tuple[int, int], fov: float = FIELD_OF_VIEW) -> None:
        height, width = size
        self._inverse_focal = 2 * math.tan(math.radians(fov) / 2) / width
        self._focal = 1 / self._inverse_focal
        self._centre = (width - 1) / 2, (height - 1) / 2

    def lift(self, xy: Tensor, depth: Tensor) -> Tensor:
        """Local points [..., 3] of index points [..., 2] with depths [...]."""
        x, y = xy.unbind(-1)
        slope = depth * self._inverse_focal
        return torch.stack([(x - self._centre[0]) * slope, (y - self._centre[1]) * slope, depth], -1)

    def project(self, points: Tensor) -> Tensor:
        """Index points [..., 2] of local points [..., 3].

        Points in the camera's plane land far away; nothing is divided by zero.
        """
        x, y, z = points.unbind(-1)
        scale = self._focal / torch.where(z.abs() < LEAST_Z, LEAST_Z, z)
        return torch.stack([x * scale + self._centre[0], y * scale + self._centre[1]], -1)


def scene_box(points: Tensor, share: float) -> tuple[Tensor, Tensor]:
    """Centre and half-width [3] of the scene box of points [..., 3].

    The centre is the median. The half-width is ``share`` of the distance from there to the nearer end, and at least a
    tenth of the median depth, because a constant prior has no extent.
    """
    points = points.reshape(-1, 3).double()
    centre = points.median(0).values
    nearer = torch.minimum(centre - points.amin(0), points.amax(0) - centre)
    return centre, (share * nearer).clamp(min=float(FLATTEST * centre[2].abs().clamp(min=1e-3)))


class DepthCells(nn.Module):
    """Depth maps [T, h, w] of all frames, constant within each cell (CaDeX++). Gradients reach only the looked-up cell.

    Cells tile the frame, and points outside use the nearest edge cell.
    """

    def __init__(self, frames: int, size: tuple[int, int], frame_size: tuple[int, int], initial: float = 1.0) -> None:
        super().__init__()
        self.size, self.frame_size = size, frame_size
        self.map = nn.Parameter(torch.full((frames, *size), initial))

    def cells(self, xy: Tensor, frame: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        """Indices [N] of the cells at index points [N, 2] of frames [N], and of their left and upper neighbours."""
        (h, w), (height, width) = self.size, self.frame_size
        x = ((xy[:, 0].detach() + 0.5) * (w / width)).floor_().nan_to_num_(0).clamp_(0, w - 1).long()
        y = ((xy[:, 1].detach() + 0.5) * (h / height)).floor_().nan_to_num_(0).clamp_(0, h - 1).long()
        own = (frame * h + y) * w + x
        return own, own - (x > 0).long(), own - w * (y > 0)

    @override
    def forward(self, xy: Tensor, frame: Tensor) -> Tensor:
        """Depth [N] at index points [N, 2] of frames [N]."""
        return self.map.reshape(-1).index_select(0, self.cells(xy, frame)[0])


# ------------------------------------------------------- 3.3 and 3.4 The objective: flow, depth, and long-range matches


class _Depths(NamedTuple):
    """Depths [2, 3, N] of matches in frame i and in frame j: of their cells, and of the left and upper neighbours."""

    stored: Tensor
    prior: Tensor


class _Ends(NamedTuple):
    """N matches carried into frames j, and the depth maps at their ends."""

    moved: Transported
    depth_j: Tensor  # [N]
    prior_j: Tensor
    slopes: Tensor  # [2, N, 2] in frame i and in frame j: left minus own, upper minus own
    prior_slopes: Tensor


def objective(model: CadexModel, prior: Tensor, dense: Batch, long: Batch | None, *, cut_outliers: bool) -> Terms:
    """The terms of the loss, by the names of their weights, for the flow's matches and long-range ones.

    ``prior`` are the depth maps before training. With ``cut_outliers``, long-range matches far from the median error do
    not count. The trainer minimises the weighted sum of the terms.
    """
    batch = dense if long is None else Batch(*map(torch.cat, zip(dense, long, strict=True)))  # one pass for both
    depths = _depths(model, prior, batch)
    depth_i = depths.stored[0, 0]
    moved = model.carry(batch.xy_i, depth_i, batch.i, batch.j, model.frame_parameters())
    kept = None if long is None else torch.ones_like(long.occluded)
    if long is not None and cut_outliers:
        kept = losses.within_medians(moved.xy[-len(long.rows) :], long.xy_j, LONG_CUT)
    return _terms(model, dense, long, moved, depths, kept)


@operation
def _terms(
    model: CadexModel, dense: Batch, long: Batch | None, moved: Transported, depths: _Depths, kept: Tensor | None
) -> Terms:
    """The long-range matches come last in ``moved`` and ``depths``, and count where they are ``kept``."""
    count = len(dense.rows)
    terms = _dense_terms(model, dense, _ends(moved, depths, slice(count)))
    if long is not None and kept is not None:
        terms |= _long_terms(long, _ends(moved, depths, slice(count, None)), kept)
    return terms


def _dense_terms(model: CadexModel, batch: Batch, ends: _Ends) -> Terms:
    matched, shape = (ends.moved.xy, batch.xy_j, batch.omega), (model.options.sampler.pairs, -1)
    inside = inside_index(ends.moved.xy, *model.frame_size) & (ends.moved.z.abs() >= model.options.losses.least_depth)
    return {
        "flow": losses.flow(*matched, inside),  # |p_j - p_j'|
        "flow_difference": losses.flow_difference(*(values.unflatten(0, shape) for values in (*matched, inside))),
    } | _depth_terms(ends, ~batch.occluded, ~batch.occluded, inside)


def _long_terms(batch: Batch, ends: _Ends, kept: Tensor) -> Terms:
    every = torch.ones_like(kept)
    terms = {f"long_{name}": term for name, term in _depth_terms(ends, kept, every, every).items()}
    return {"long_range": losses.match_distance(ends.moved.xy, batch.xy_j, kept)} | terms


def _depth_terms(ends: _Ends, on_map: Tensor, on_prior: Tensor, inside: Tensor) -> Terms:
    """The depth losses. The masks bool [N] select the points for the depth map, the prior and the slopes."""
    in_i, in_j = (losses.depth_slopes(ends.slopes[k], ends.prior_slopes[k], inside) for k in (0, 1))
    return {
        "depth": losses.depth_agreement(ends.moved.z, ends.depth_j, on_map),  # |z_j - D_j(p_j)|
        "depth_prior": losses.depth_agreement(ends.moved.z, ends.prior_j, on_prior),
        "depth_slope": in_i + in_j,  # |grad D - grad D_prior|
    }


@operation
def _depths(model: CadexModel, prior: Tensor, batch: Batch) -> _Depths:
    depth = model.depth
    rows = torch.cat([*depth.cells(batch.xy_i, batch.i), *depth.cells(batch.xy_j, batch.j)])
    return _Depths(*(maps.reshape(-1).index_select(0, rows).reshape(2, 3, -1) for maps in (depth.map, prior)))


def _ends(moved: Transported, depths: _Depths, rows: slice) -> _Ends:
    """The positions, depths and slopes at both ends of some matches."""
    stored, prior = depths.stored[..., rows], depths.prior[..., rows]
    slopes = [(values[:, 1:] - values[:, :1]).transpose(1, 2) for values in (stored, prior)]  # neighbours minus own
    depth_j, prior_j = stored[1, 0], prior[1, 0]
    return _Ends(Transported(moved.xy[rows], moved.z[rows]), depth_j, prior_j, *slopes)
