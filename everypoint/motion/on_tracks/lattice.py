"""The motion model of kind lattice: depth maps, and affine couplings read from lattices instead of networks."""

from typing import NamedTuple, override

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.numerics import bilinear
from everypoint.config.models import Lattice
from everypoint.geometry import denormalise, normalise
from everypoint.motion.layers.couplings import Chain
from everypoint.motion.layers.grids import DepthGrid, bilinear_rows
from everypoint.motion.model import Transported, VideoModel

LEVELS = ((8.0, 8.0, 4.0), (8 / 3, 8 / 3, 1.0), (1.0, 1.0, 0.15))  # frames per node, cells per node, weight
SEEN, ROUND_TRIP = 0.15, 0.1  # a point is seen if its cosine exceeds SEEN + ROUND_TRIP log(1 + px of the round trip)
UNKNOWN = 0.45  # cosine without features


def _interpolation(nodes: int, places: int) -> Tensor:
    """The matrix [places, nodes] of linear interpolation."""
    return F.interpolate(torch.eye(nodes)[None], places, mode="linear", align_corners=True)[0].T.contiguous()


class _Level(nn.Module):
    """Nodes [B, k, r, 2 r] of all couplings at one resolution in time and space."""

    in_time: Tensor
    down: Tensor
    across: Tensor

    def __init__(self, frames: int, options: Lattice, level: tuple[float, float, float]) -> None:
        super().__init__()
        times, side = max(2, int(frames / level[0])), round((options.side - 1) / level[1]) + 1
        self.nodes = nn.Parameter(torch.zeros(options.blocks, times, side, 2 * side))
        spread = _interpolation(side, options.side)
        self.register_buffer("in_time", _interpolation(times, frames), persistent=False)
        self.register_buffer("down", spread, persistent=False)
        self.register_buffer("across", torch.kron(spread, torch.eye(2)).T.contiguous(), persistent=False)

    @override
    def forward(self) -> Tensor:
        """Its values [B, T, R, 2 R] at all frames and all nodes of the finest level."""
        values = self.nodes if len(self.down) == self.nodes.shape[2] else self.down @ (self.nodes @ self.across)
        if values.shape[1] == len(self.in_time):
            return values
        return (self.in_time @ values.flatten(2)).unflatten(2, values.shape[2:])


class LatticeBijection(Chain):
    """Couplings v -> v (s + sqrt(1 + s^2)) + t, with (t, s) bilinear in the two other coordinates over [-1, 1]^2.

    Each frame has its own lattice per coupling. It is the sum of three levels; the coarse ones tie places and frames
    together, so that they learn quickly and fill in what is occluded.
    """

    precision = torch.float64

    def __init__(self, frames: int, options: Lattice) -> None:
        super().__init__()
        self.set_axes(torch.arange(options.blocks) % 3)
        self.levels = nn.ModuleList(_Level(frames, options, level) for level in LEVELS)

    def frame_parts(self) -> Tensor:
        """The lattices [B, T, R, R, 2]; computed once per step."""
        total = self.levels[0]() * LEVELS[0][2]
        for level, (_, _, weight) in zip(self.levels[1:], LEVELS[1:], strict=True):  # type: ignore[arg-type]
            total = total.add_(level(), alpha=weight)
        return total.unflatten(3, (-1, 2))

    def acceleration(self) -> Tensor:
        """The mean size of the second differences in time of the middle level, which bridges short occlusions."""
        change = self.levels[1].nodes.diff(2, dim=1)  # type: ignore[operator]
        return change.abs().sum() / max(change.numel(), 1)

    @override
    def couple(self, block: int, value: Tensor, kept: Tensor, frame: Tensor, parts: Tensor, inverse: bool) -> Tensor:
        side = parts.shape[2]
        a, b = ((kept + 1) * ((side - 1) / 2)).unbind(-1)
        cells, across, down = bilinear.tensor_corners(a, b, side, side)
        shift, slope = bilinear_rows(parts[block].flatten(0, 2), cells + frame * side**2, down, across).unbind(-1)
        root = (1 + slope * slope).sqrt()
        return (value - shift) * (root - slope) if inverse else value * (root + slope) + shift


class Origin(NamedTuple):
    """The canonical points of pixels, with where these are and how they look."""

    points: Tensor  # [N, 3]
    xy: Tensor  # [N, 2]
    frame: Tensor  # [N]
    feature: Tensor  # [N, C]

    @property
    def centre(self) -> Tensor:
        """The canonical points."""
        return self.points


class LatticeModel(VideoModel):
    """Maps pixels between any two frames. A frame's space is [-1, 1]^3.

    The coarsest level learns the camera's motion, so a followed subject stays in the lattices.
    """

    appearance: Tensor  # int8 [T, h, w, C]

    def __init__(self, frames: int, frame_size: tuple[int, int], options: Lattice, seed: int) -> None:
        super().__init__(frames, frame_size, options)
        self.bijection, self.point_bytes = LatticeBijection(frames, options), 2048
        height, width = (max(2, round(side * options.depth_scale)) for side in frame_size)
        self.depth = DepthGrid(frames, (height, width), frame_size)
        self.register_buffer("appearance", torch.zeros(frames, 1, 1, 0, dtype=torch.int8), persistent=False)

    @override
    def roughness(self) -> Tensor:
        return self.bijection.acceleration()

    @override
    def keep(self, tracks: LongTracks) -> None:
        super().keep(tracks)
        self.appearance = torch.from_numpy(tracks.appearance).to(self.appearance.device)

    @override
    def to_canonical(self, xy: Tensor, depth: Tensor, frame: Tensor, parts: Tensor) -> Tensor:
        plane = normalise(xy.double(), self.frame_size)
        return self.bijection.canonical(torch.cat([plane, depth[:, None]], 1), frame, parts)

    @override
    def from_canonical(self, points: Tensor, frame: Tensor, parts: Tensor) -> Transported:
        local = self.bijection.local(points, frame, parts)
        return Transported(denormalise(local[:, :2], self.frame_size).float(), local[:, 2].float())

    @override
    def carry(self, xy: Tensor, depth: Tensor, i: Tensor, j: Tensor, parts: Tensor) -> Transported:
        return self.from_canonical(self.to_canonical(xy, depth, i, parts), j, parts)

    @override
    def anchor(self, xy: Tensor, frame: Tensor, parts: Tensor) -> Origin:  # type: ignore[override]
        return Origin(self.to_canonical(xy, self.depth(xy, frame), frame, parts), xy, frame, self._feature(xy, frame))

    @override
    def place(self, anchor: Origin, frame: Tensor, parts: Tensor) -> Transported:  # type: ignore[override]
        return self.from_canonical(anchor.points, frame, parts)

    @override
    def seen(self, anchor: Origin, there: Transported, frame: Tensor, parts: Tensor) -> Tensor:  # type: ignore[override]
        """Visibility [N] from the cycle error of mapping the point back, and from the similarity of its features.

        Unlike a comparison of depths, this needs no threshold in their arbitrary unit, and not their right order.
        """
        back = self.carry(there.xy, self.depth(there.xy, frame), frame, anchor.frame, parts).xy
        cosine = (anchor.feature * self._feature(there.xy, frame)).sum(-1) if self.appearance.numel() else UNKNOWN
        return torch.sigmoid(8 * (cosine - SEEN - ROUND_TRIP * (back - anchor.xy).norm(dim=-1).log1p()))

    def _feature(self, xy: Tensor, frame: Tensor) -> Tensor:
        """Unit features [N, C] at index points of frames."""
        (h, w), (height, width) = self.appearance.shape[1:3], self.frame_size
        x, y = (xy[:, 0] + 0.5) * (w / width) - 0.5, (xy[:, 1] + 0.5) * (h / height) - 0.5
        cells, across, down = bilinear.tensor_corners(x, y, h, w)
        return F.normalize(bilinear_rows(self.appearance.flatten(0, 2), cells + frame * (h * w), down, across), dim=-1)


MODEL = LatticeModel
