"""PIPs++: positions of points in all frames of a clip, refined together over several iterations.

:class:`PipsNetwork` has the keys of the published network, so published checkpoints load unchanged. It is used for
training. :class:`PipsInference` runs the same network without gradients: faster, and for any number of points within a
memory limit.

Positions are (x, y) in index pixels of the network's input (first pixel's centre at 0). Internally, cells = pixels / 8.
Sources: Zheng et al., PointOdyssey (ICCV 2023), section 4; Harley et al., Particle Video Revisited (ECCV 2022).
"""

from __future__ import annotations

import copy
import os
from collections.abc import Callable
from typing import NamedTuple

import torch
import torch.nn.functional as F
from torch import Tensor, nn
from torch.utils.checkpoint import checkpoint

from everypoint.base.artifacts.weights import check_fit, load_tensors
from everypoint.base.networks.raft_encoder import shapes_of
from everypoint.base.numerics.reproducible import replace_layers
from everypoint.trackers.trained.pips.correlation import BLOCKS, LATTICE, Pyramid, windows
from everypoint.trackers.trained.pips.delta import INPUTS, DeltaBlock, TimeConv, point_bytes
from everypoint.trackers.trained.pips.encoder import CHANNELS, STRIDE, Encoder, frame_bytes

LEAST_SIDE = 128  # smaller frames would have a single row at the coarsest level
LAGS = (2, 4)  # frames between a position and the earlier estimates that give its templates
CODES = 32  # frequencies per motion code
CACHED_ROWS = 1536  # points times frames whose widest layer fits the cache of a CPU


class Templates(NamedTuple):
    """Features that describe the points' appearance."""

    first: Tensor  # [B, N, C], from the first frame of the first window
    lagged: Tensor  # [B, N, S, 2, C], from the frames that are earlier by LAGS


class Estimates(NamedTuple):
    """Positions after each iteration."""

    predictions: Tensor  # [K + 1, B, S, N, 2] px; the last entry repeats iteration K with the given frame 0
    templates: Templates  # of the last iteration


class PipsNetwork(nn.Module):
    """The network under its published keys: 82 tensors, 17,565,410 numbers."""

    def __init__(self) -> None:
        super().__init__()
        self.fnet = Encoder()
        self.delta_block = DeltaBlock()
        self.norm = nn.GroupNorm(1, CHANNELS).requires_grad_(False)  # unused, but present in the published files

    def forward(self, rgb: Tensor, start: Tensor, iterations: int) -> Tensor:
        """Predictions [K + 1, B, S, N, 2] with gradients, see :class:`Estimates`.

        Args:
            rgb: [B, S, 3, H, W] in 0..255, sides multiples of 8 and at least 128.
            start: [B, S, N, 2] px, initial positions. Those of frame 0 are final.
            iterations: K.
        """
        features = self.fnet(centred(rgb.flatten(0, 1)))
        return refine(Pyramid(features.float()), self.delta_block, start, iterations).predictions


def load_network(path: str | os.PathLike[str]) -> PipsNetwork:
    """The network with the weights of a checkpoint, published or trained here.

    Raises :class:`everypoint.errors.AssetError` if the file cannot be read or does not fit the network.
    """
    state, network = load_tensors(path), PipsNetwork()
    check_fit(state, shapes_of(network), str(path), "PIPs++")
    network.load_state_dict(state)
    return network.eval()


def centred(rgb: Tensor) -> Tensor:
    """Scale frames from 0..255 to the encoder's range -1..1."""
    return 2 * (rgb.float() / 255) - 1


def refine(
    pyramid: Pyramid,
    delta: Callable[[Tensor], Tensor],
    start: Tensor,
    iterations: int,
    carried: Templates | None = None,
    *,
    beautify: bool = False,
    dtype: torch.dtype = torch.float32,
) -> Estimates:
    """Refine positions: in each iteration, compare features around the estimates and move them.

    Args:
        pyramid: features of B * S frames.
        delta: maps rows [P, S, 718] to moves [P, S, 2] in cells.
        start: [B, S, N, 2] px. Positions in frame 0 do not change.
        iterations: K.
        carried: templates of the previous window. The lagged ones are used in the first iteration only.
        beautify: halve the moves of the last iterations, as the published demo does.
        dtype: data type of ``delta``'s input.
    """
    xy = (start / STRIDE).transpose(1, 2).contiguous()  # [B, N, S, 2]
    given = xy[:, :, :1]
    batch, _, length = xy.shape[:3]
    frames = torch.arange(batch * length, device=xy.device).view(batch, 1, length).expand(xy.shape[:3])
    first = pyramid.sample(xy[:, :, 0], frames[:, :, 0]) if carried is None else carried.first
    steady = first[:, :, None].expand(-1, -1, length, -1)
    lagged = torch.stack([steady] * len(LAGS), 3) if carried is None else carried.lagged
    predictions = []
    for iteration in range(iterations):
        xy = xy.detach()
        if iteration:
            lagged = _lagged_templates(pyramid, xy, frames)
        rows = _rows(pyramid, torch.cat([steady[:, :, :, None], lagged], 3), xy, frames, dtype)
        move = delta(rows).view_as(xy)
        if beautify and iteration > 3 * iterations // 4:
            move = move / 2
        xy = xy + move
        predictions.append(xy)
        xy = torch.cat([given, xy[:, :, 1:]], 2)
    return Estimates(torch.stack([*predictions, xy]).transpose(2, 3) * STRIDE, Templates(first, lagged))


def _lagged_templates(pyramid: Pyramid, xy: Tensor, frames: Tensor) -> Tensor:
    """Features [B, N, S, 2, C] at the estimates of earlier frames. The first frame replaces missing ones."""
    here = pyramid.sample(xy, frames)  # [B, N, S, C]
    time = torch.arange(xy.shape[2], device=xy.device)
    return torch.stack([here.index_select(2, (time - lag).clamp(min=0)) for lag in LAGS], 3)


def _rows(pyramid: Pyramid, templates: Tensor, xy: Tensor, frames: Tensor, dtype: torch.dtype) -> Tensor:
    """Input of the delta block, [B * N, S, 718]: correlations of each template, motion codes and motion."""
    templates = templates / CHANNELS**0.5  # [B, N, S, 3, C]
    with torch.autocast(xy.device.type, enabled=False):
        if torch.is_grad_enabled() and templates.requires_grad:  # the gathered features are by far the largest arrays
            found = checkpoint(windows, pyramid, templates, xy, frames, use_reentrant=False)
        else:
            found = windows(pyramid, templates, xy, frames)
    motion = torch.cat([xy[:, :, 1:] - xy[:, :, :-1], xy[:, :, -1:] - xy[:, :, -2:-1]], 2)
    rows = torch.cat([found.flatten(-2).to(dtype), motion_codes(motion).to(dtype)], -1)
    return rows.flatten(0, 1)


def motion_codes(motion: Tensor) -> Tensor:
    """Codes [..., 130] of motions [..., 2]: sin and cos of x, sin and cos of y at 32 frequencies, x, y."""
    steps = torch.arange(CODES, dtype=torch.float32, device=motion.device) / (CODES - 1)
    angles = motion[..., None] * 10000.0**-steps  # [..., 2, 32]
    return torch.cat([torch.stack([angles.sin(), angles.cos()], -2).flatten(-3), motion], -1)


class PipsInference:
    """The network without gradients, on one device, within a memory limit.

    Args:
        network: its current weights are copied.
        device: where it runs.
        precision: data type of the convolutions and the stored features. Positions, correlations and norms stay in
            float32.
        memory: bytes for the work on one chunk of points or frames. The features of the window need additional memory:
            3.6 MB per frame of 512 x 896 in float32, and a third more for the coarser levels.
    """

    def __init__(
        self,
        network: PipsNetwork,
        device: torch.device | str = "cpu",
        *,
        precision: str = "float32",
        memory: int = 2**30,
    ) -> None:
        self.device, self.dtype, self.memory = torch.device(device), getattr(torch, precision), memory
        self._encoder, self._delta = (
            copy.deepcopy(part).requires_grad_(False).eval() for part in (network.fnet, network.delta_block)
        )
        self._encoder.to(self.device, self.dtype, memory_format=torch.channels_last)
        self._delta.to(self.device, self.dtype)
        if self.dtype == torch.float32:
            replace_layers(self._delta, lambda layer: isinstance(layer, TimeConv), TimeConv.fast)

    @torch.no_grad()
    def features(self, rgb: Tensor) -> Tensor:
        """Features [S, 128, h, w] of frames [S, 3, H, W] in 0..255, channels_last.

        If a side is shorter than 128 or not a multiple of 8, the frame is extended at the right and at the bottom by
        its last pixels. Positions therefore do not change.
        """
        height, width = rgb.shape[-2:]
        size = padded_size(height, width)
        at_once = max(1, self.memory // frame_bytes(*size, self.dtype.itemsize))
        if self.device.type == "cpu":
            at_once = 1  # then the next layer finds its input in the cache, or at least in allocated pages
        parts = []
        for part in rgb.split(at_once):
            more = (0, size[1] - width, 0, size[0] - height)
            frames = F.pad(centred(part.to(self.device)), more, mode="replicate").to(self.dtype)
            parts.append(self._encoder(frames.contiguous(memory_format=torch.channels_last)))
        return torch.cat(parts)

    @torch.no_grad()
    def pyramid(self, rgb: Tensor) -> Pyramid:
        """Features of frames [S, 3, H, W] at all levels."""
        return Pyramid(self.features(rgb))

    @torch.no_grad()
    def track(
        self,
        pyramid: Pyramid,
        start: Tensor,
        iterations: int,
        carried: Templates | None = None,
        *,
        beautify: bool = False,
    ) -> Estimates:
        """Track points [1, S, N, 2] px through the frames of ``pyramid``, chunk by chunk; see :func:`refine`."""
        length, points = start.shape[1:3]
        start = start.to(self.device)
        at_once = self.points_at_once(length)
        parts = []
        for begin in range(0, points, at_once):
            part = slice(begin, begin + at_once)
            given = None if carried is None else Templates(*(each[:, part] for each in carried))
            found = refine(
                pyramid, self._delta, start[:, :, part], iterations, given, beautify=beautify, dtype=self.dtype
            )
            parts.append(found)
        templates = zip(*(part.templates for part in parts), strict=True)
        predictions = torch.cat([part.predictions for part in parts], 3)
        return Estimates(predictions, Templates(*(torch.cat(each, 1) for each in templates)))

    def points_at_once(self, length: int) -> int:
        """Points per chunk for a window of ``length`` frames."""
        held = BLOCKS[self.device.type].held_cells
        looked_up = 2 * INPUTS + (1 + len(LAGS)) * (held + 2 * LATTICE + 2 * CHANNELS)
        a_point = point_bytes(length) + length * 4 * looked_up
        room = max(1, self.memory // a_point)
        return min(room, max(1, CACHED_ROWS // length)) if self.device.type == "cpu" else room


def padded_size(height: int, width: int) -> tuple[int, int]:
    """Size of the network's input: each side rounded up to a multiple of 8, at least 128."""
    return tuple(max(LEAST_SIDE, -(-side // STRIDE) * STRIDE) for side in (height, width))
