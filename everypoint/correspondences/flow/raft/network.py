"""RAFT inference for many pairs of frames of a video.

The usual implementation encodes both images of every pair, and repeats work in each iteration whose result does not
change or is not used. For all pairs of a video, that is about half of the work. :class:`RaftNetwork` avoids it:

* Each frame is encoded once, and its context only if it is a source. Each call computes a batch of pairs.
* The convolutions of the recurrent block over the context, which is constant, run once per source frame.
* Upsampling runs only after the last iteration.
* Correlations are stored only up to a limit (:mod:`everypoint.correspondences.flow.raft.lookup`).
* Convolutions may run in half precision. Features, correlations, positions and upsampling stay in float32.

``tests/unit/correspondences/flow/test_raft_network.py`` compares the results with torchvision's network.

Source: Teed and Deng, RAFT, ECCV 2020.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.base.networks.empty import without_values
from everypoint.base.networks.raft_encoder import fold_norms
from everypoint.base.numerics.reproducible import replace_pointwise, side_by_side
from everypoint.correspondences.flow.raft.lookup import (
    Lookup,
    build_lookup,
    first_held_level,
    level_bytes,
    looked_up_bytes,
)
from everypoint.correspondences.flow.raft.parts import LEVELS, ConvGru, RaftParts
from everypoint.geometry import pixel_grid

PRECISIONS = {"float32": torch.float32, "float16": torch.float16, "bfloat16": torch.bfloat16}


class Context(NamedTuple):
    """The context of a source frame, as maps at 1/8 of the padded size (h, w)."""

    hidden: Tensor  # [H, h, w], initial hidden state
    gates: tuple[tuple[Tensor, Tensor], ...]  # per GRU pass: context part of (z, r) [2H, h, w] and of q [H, h, w]


Gates = tuple[tuple[Tensor, Tensor], ...]  # as in Context, with a first axis for the pairs


class FrameCode(NamedTuple):
    """An encoded frame."""

    features: Tensor  # [C, h, w] float32, the matching features at 1/8 of the padded size
    context: Context | None  # None if the frame is only a target


class _SplitGru(nn.Module):
    """A :class:`ConvGru` whose convolutions are split into one over the context and one over (hidden, motion)."""

    def __init__(self, gru: ConvGru, hidden: int, context: int) -> None:
        super().__init__()
        zr_weight = torch.cat([gru.convz.weight, gru.convr.weight])
        self.padding = gru.convz.padding
        self.register_buffer("zr", _without(zr_weight, hidden, context))
        self.register_buffer("q", _without(gru.convq.weight, hidden, context))
        self.register_buffer("zr_context", zr_weight[:, hidden : hidden + context].clone())
        self.register_buffer("q_context", gru.convq.weight[:, hidden : hidden + context].clone())
        self.register_buffer("zr_bias", torch.cat([gru.convz.bias, gru.convr.bias]))
        self.register_buffer("q_bias", gru.convq.bias.clone())

    def context(self, context: Tensor) -> tuple[Tensor, Tensor]:
        zr = F.conv2d(context, self.zr_context, self.zr_bias, padding=self.padding)
        q = F.conv2d(context, self.q_context, self.q_bias, padding=self.padding)
        return zr, q

    def forward(self, hidden: Tensor, motion: Tensor, gates: tuple[Tensor, Tensor]) -> Tensor:
        zr = F.conv2d(torch.cat([hidden, motion], 1), self.zr, padding=self.padding) + gates[0]
        z, r = torch.sigmoid(zr).chunk(2, dim=1)
        q = F.conv2d(torch.cat([r * hidden, motion], 1), self.q, padding=self.padding) + gates[1]
        return torch.lerp(hidden, torch.tanh(q), z)  # (1 - z) h + z q


def _without(weight: Tensor, hidden: int, context: int) -> Tensor:
    """The convolution weight without the input channels of the context."""
    return torch.cat([weight[:, :hidden], weight[:, hidden + context :]], dim=1)


class LookupPlan(NamedTuple):
    """Which correlations a network call stores; see :mod:`everypoint.correspondences.flow.raft.lookup`."""

    mode: str = "volume"  # or "sampled", or "auto"
    limit: float = float("inf")  # bytes, for "auto"


VOLUME = LookupPlan()


class RaftNetwork(nn.Module):
    """RAFT for many pairs of one video, for inference only.

    Args:
        state: weights under torchvision's keys.
        small: which of the two networks they fit.
        precision: arithmetic of the convolutions, a key of ``PRECISIONS``.
        lookup: which correlations are held.
        converged_px: on a CPU, the updates of a pair end after one that moves no vector this far. None: never.
    """

    def __init__(
        self,
        state: dict[str, Tensor],
        *,
        small: bool = False,
        precision: str = "float32",
        lookup: LookupPlan = VOLUME,
        converged_px: float | None = None,
    ) -> None:
        super().__init__()
        net = without_values(lambda: RaftParts(small=small))
        net.load_state_dict(state, strict=True, assign=True)
        net.float()
        sizes = net.sizes
        self.feature_encoder = net.feature_encoder
        self.context_encoder = net.context_encoder
        self.motion_encoder = net.update_block.motion_encoder
        self.flow_head = net.update_block.flow_head
        self.mask_predictor = net.mask_predictor
        self.radius, self.levels = sizes.radius, LEVELS
        self.hidden_size, self.context_size = sizes.hidden, sizes.context
        self.feature_size = net.feature_encoder.conv.out_channels
        grus = net.update_block.recurrent_block.values()
        self.grus = nn.ModuleList(_SplitGru(gru, sizes.hidden, sizes.context) for gru in grus)
        fold_norms(self.context_encoder)
        replace_pointwise(self)
        self.dtype, self.lookup, self.converged_px = PRECISIONS[precision], lookup, converged_px
        self.requires_grad_(False).eval().to(dtype=self.dtype, memory_format=torch.channels_last)

    @torch.inference_mode()
    def encode_features(self, image: Tensor) -> Tensor:
        """The matching features [C, H / 8, W / 8] float32 of one image [3, H, W] in [-1, 1]."""
        return self.feature_encoder(self._batch(image))[0].float()

    @torch.inference_mode()
    def encode_context(self, image: Tensor) -> Context:
        """The context of one image [3, H, W] in [-1, 1], which only source frames need."""
        hidden, gates = self.start(self.context_encoder(self._batch(image)))
        return Context(hidden[0], tuple(tuple(part[0] for part in parts) for parts in gates))

    def start(self, encoded: Tensor) -> tuple[Tensor, Gates]:
        """Compute the initial hidden state [B, H, h, w] and the gates from the output of the context encoder."""
        hidden, context = encoded.split_with_sizes([self.hidden_size, self.context_size], dim=1)
        context = F.relu(context)
        return torch.tanh(hidden), tuple(gru.context(context) for gru in self.grus)

    @torch.inference_mode()
    def pair_flows(
        self,
        sources: Sequence[FrameCode],
        targets: Sequence[FrameCode],
        iterations: int,
        flow_init: Tensor | None = None,
    ) -> tuple[Tensor, Tensor]:
        """Flows from each source frame to the target frame at the same index, for B pairs in one call.

        Returns float32 flows: [B, 2, h, w] in cells of 8 pixels, and upsampled [B, 2, 8h, 8w] in pixels. ``flow_init``
        [B, 2, h, w] is the low-resolution flow to start from (a warm start) instead of zero.

        A GPU takes all pairs as one batch. On a CPU, threads share out single pairs, which fit their caches better.
        """
        like, count = sources[0].features, len(sources)
        start = like.new_zeros(count, 2, *like.shape[-2:]) if flow_init is None else flow_init
        first_held = self._first_held(count, *like.shape[-2:])

        def compute(part: slice) -> tuple[Tensor, Tensor]:
            return self.batch_flows(sources[part], targets[part], iterations, start[part], first_held)

        parts = [slice(k, k + 1) for k in range(count)] if like.is_cpu else [slice(count)]
        low, flow = zip(*side_by_side(compute, parts, like.device), strict=True)
        return torch.cat(low), torch.cat(flow)

    @torch.inference_mode()
    def batch_flows(
        self, sources: Sequence[FrameCode], targets: Sequence[FrameCode], iterations: int, flow: Tensor, first_held: int
    ) -> tuple[Tensor, Tensor]:
        """:meth:`pair_flows` as one batch, which stores the correlations from the level ``first_held`` on."""
        contexts = [source.context for source in sources]
        f1, f2 = (stack_maps([code.features for code in codes]) for codes in (sources, targets))
        lookup = build_lookup(f1, f2, self.levels, self.radius, first_held, gathered=self._gathered)
        grid = pixel_grid(*flow.shape[-2:], device=flow.device).permute(2, 0, 1)[None]  # [1, 2, h, w]
        hidden = stack_maps([c.hidden for c in contexts]).contiguous(memory_format=torch.channels_last)
        gates = tuple(
            tuple(stack_maps([c.gates[gru][part] for c in contexts]) for part in (0, 1))
            for gru in range(len(self.grus))
        )
        return self.iterate(lookup, grid, flow, hidden, gates, iterations)

    @torch.inference_mode()
    def iterate(
        self, lookup: Lookup, grid: Tensor, flow: Tensor, hidden: Tensor, gates: Gates, iterations: int
    ) -> tuple[Tensor, Tensor]:
        """Update a flow [B, 2, h, w] up to ``iterations`` times; returns the same as :meth:`pair_flows`.

        ``grid`` [B or 1, 2, h, w] contains the target cells (x, y) to which a flow of zero points.
        """
        for _ in range(iterations):
            motion = self.motion_encoder(flow.to(self.dtype), lookup.windows(grid + flow).to(self.dtype))
            for gru, part in zip(self.grus, gates, strict=True):
                hidden = gru(hidden, motion, part)
            update = self.flow_head(hidden).float()
            flow = flow + update
            # A GPU goes on, since the host would have to wait for the answer.
            if self.converged_px and flow.is_cpu and 8 * torch.hypot(*update.unbind(1)).max() < self.converged_px:
                break
        if self.mask_predictor is None:
            return flow, 8 * F.interpolate(flow, scale_factor=8, mode="bilinear", align_corners=True)
        return flow, combined(8 * flow, self.mask_predictor(hidden).float())

    def call_bytes(self, batch: int, h: int, w: int) -> int:
        """Estimated peak memory of a ``pair_flows`` call for ``batch`` pairs of maps (h, w).

        It includes stored correlations, copies of features, windows, recurrent state and gates, or the upsampling if
        that needs more. It does not include weights and encoded frames.
        """
        cells, first, half = batch * h * w, self._first_held(batch, h, w), torch.finfo(self.dtype).bits // 8
        held = sum(level_bytes(batch, h, w, self.levels)[first:])
        scratch = looked_up_bytes(batch, h, w, self.feature_size, self.radius, first, gathered=self._gathered)
        windows = self.levels * (2 * self.radius + 1) ** 2
        copies = batch > 1  # a single pair needs no copies
        features = 4 * self.feature_size * (1 + 2 * copies + sum(4.0**-level for level in range(1, first + 1)))
        state = half * self.hidden_size * (2 + (1 + 3 * len(self.grus)) * copies) + 4 * 6
        recurrent = half * (6 * self.hidden_size + 2 * self.motion_encoder.out_channels)
        update = max(4 * 2 * windows + half * self.hidden_size + scratch / cells, recurrent)
        upsampling = 4 * 64 * (2 * 9 + 3) if self.mask_predictor is not None else 4 * 64 * 4
        return int(held + cells * (features + state + max(update, upsampling)))

    def encode_bytes(self, height: int, width: int) -> int:
        """Estimated peak memory of encoding one image: the image and four maps of the first block, at half its size."""
        channels = self.feature_encoder.convnormrelu[0].out_channels
        return height * width * (channels + 3) * torch.finfo(self.dtype).bits // 8

    @property
    def _gathered(self) -> bool:
        """Whether the look-up without a volume gathers features, in shapes known before. A CPU prefers tiles."""
        return self.grus[0].zr.device.type != "cpu"

    def _batch(self, image: Tensor) -> Tensor:
        return image[None].to(self.dtype).contiguous(memory_format=torch.channels_last)

    def _first_held(self, batch: int, h: int, w: int) -> int:
        return first_held_level(*self.lookup, batch, h, w, self.levels)


def combined(values: Tensor, weights: Tensor) -> Tensor:
    """Upsample cells [B, K, h, w] to pixels [B, K, 8h, 8w]: each is a mean of the nine cells around it.

    ``weights`` [B, 9 * 64, h, w] are the logits of these means, ordered by neighbour, then row and column of the pixel.
    """
    batch, count, h, w = values.shape
    weights = weights.reshape(batch, 9, 8, 8, h, w).softmax(dim=1)
    patches = F.unfold(values, 3, padding=1).reshape(batch, count, 9, 1, 1, h, w)
    fine = torch.stack([(weights * patches[:, k]).sum(1) for k in range(count)], 1)  # [B, K, 8, 8, h, w]
    return fine.permute(0, 1, 4, 2, 5, 3).reshape(batch, count, 8 * h, 8 * w)


def stack_maps(maps: Sequence[Tensor]) -> Tensor:
    """Stack maps [C, h, w] in channels-last memory to [B, C, h, w]; without a copy if they are all the same."""
    if all(each is maps[0] for each in maps):
        return maps[0][None].expand(len(maps), -1, -1, -1)
    return torch.stack([each.permute(1, 2, 0) for each in maps]).permute(0, 3, 1, 2)
