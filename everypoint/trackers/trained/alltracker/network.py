"""AllTracker inference: the motion of every pixel of one frame into up to 16 other frames at once.

The published forward pass holds the correlations of all cells of a window, 4 GB at 480p. Here everything runs frame by
frame or, where frames look at each other, slice by slice of the cells; neither changes a result by more than rounding.
What stays between these steps is the state of each frame. Correlations are held only up to a limit
(:mod:`everypoint.correspondences.flow.raft.lookup`).

Source: Harley et al., AllTracker (ICCV 2025).
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.base.artifacts.weights import check_fit
from everypoint.base.networks.empty import without_values
from everypoint.base.networks.raft_encoder import shapes_of
from everypoint.base.numerics.reproducible import full_precision
from everypoint.correspondences.flow.raft.backend import padding
from everypoint.correspondences.flow.raft.lookup import Lookup, build_lookup, first_held_level
from everypoint.correspondences.flow.raft.network import combined
from everypoint.geometry import pixel_grid
from everypoint.trackers.trained.alltracker.parts import HIDDEN, LEVELS, RADIUS, AllTrackerParts

CELL = 8  # pixels
MULTIPLE = 64  # of the padded sides
MEAN, SPREAD = (0.485, 0.456, 0.406), (0.229, 0.224, 0.225)  # of the colours
CACHED_ROWS = 2048  # vectors of all frames whose widest layer fits the cache of a CPU
_BYTES = 4 * 6 * 512  # of the work on one cell of one frame, at most


class State(NamedTuple):
    """What is known of S frames, and carried from window to window."""

    flow: Tensor  # [S, h, w, 2], in cells
    logits: Tensor  # [S, h, w, 2], of visibility and confidence


class AllTrackerNetwork(nn.Module):
    """One of the networks, for inference only.

    Args:
        state: published weights, full or tiny.
        name: where they come from, for messages. Weights that do not fit raise :class:`AssetError`.
        memory: bytes for correlations that are held, and again for the work on some frames on a GPU.
    """

    def __init__(self, state: dict[str, Tensor], name: str = "the weights", memory: int = 2**29) -> None:
        super().__init__()
        tiny = "cnn.features.0.0.weight" not in state
        self.parts = without_values(lambda: AllTrackerParts(tiny=tiny))
        check_fit(state, shapes_of(self.parts), name, "AllTracker")
        last = torch.channels_last  # as the maps are; else each convolution rearranges its weights
        state = {key: each.contiguous(memory_format=last) if each.ndim == 4 else each for key, each in state.items()}
        self.parts.load_state_dict(state, assign=True)
        self.requires_grad_(False).eval()
        self.tiny, self.memory = tiny, memory

    @full_precision()
    @torch.inference_mode()
    def encode(self, image: Tensor) -> Tensor:
        """Features [h, w, C] of an image [3, H, W] in 0..255, whose border is repeated up to the padded size."""
        mean, spread = (image.new_tensor(of)[:, None, None] for of in (MEAN, SPREAD))
        image = F.pad(
            ((image / 255 - mean) / spread)[None], padding(tuple(image.shape[-2:]), MULTIPLE), mode="replicate"
        )
        if self.tiny:
            found = self.parts.fnet(image.contiguous(memory_format=torch.channels_last))[0].permute(1, 2, 0)
        else:
            found = self.parts.dot_conv(self.parts.cnn.features(image.permute(0, 2, 3, 1)))[0]
        return found.contiguous()

    def frames_at_once(self, cells: int) -> int:
        """Frames of so many cells that are worked on together: on a CPU one, because then the caches serve best."""
        on_cpu = self.parts.time_emb.device.type == "cpu"
        return 1 if on_cpu else max(1, self.memory // (_BYTES * cells))


class Window:
    """The motion from one frame to the S frames of a window, refined step by step.

    Args:
        network: its weights.
        anchor: features [h, w, C] of the frame whose pixels are followed.
        targets: features of the S frames.
        start: what is known of them; None: nothing.
    """

    def __init__(
        self, network: AllTrackerNetwork, anchor: Tensor, targets: Sequence[Tensor], start: State | None = None
    ) -> None:
        count, (h, w) = len(targets), anchor.shape[:2]
        self._network, self._parts = network, network.parts
        zeros = anchor.new_zeros(count, h, w, 2)
        self.state = State(zeros, zeros) if start is None else start
        self.hidden = anchor[..., :HIDDEN].repeat(count, 1, 1, 1)
        self._context = anchor[..., -HIDDEN:]
        times = self._parts.time_emb[0]
        self._times = times[1:2] if count == 1 else times[:count]  # a single frame follows right after the anchor
        self._grid = pixel_grid(h, w, device=anchor.device)
        step = network.frames_at_once(h * w)
        self._groups = [slice(first, first + step) for first in range(0, count, step)]
        self._lookups = [self._lookup(anchor, targets[group], count) for group in self._groups]

    @full_precision()
    @torch.inference_mode()
    def step(self) -> None:
        """Refine the estimates of all frames once."""
        self.hidden = torch.cat([self._gathered(number) for number in range(len(self._groups))])
        for number, block in enumerate(self._parts.update_block.refine):
            if number % 2:
                for group in self._groups:
                    self.hidden[group] = block(self.hidden[group])
            else:
                self._along_time(block)
        for group in self._groups:
            self.hidden[group] = self._parts.update_block.final_conv(self.hidden[group])
        moves = [
            (self._parts.flow_head(self.hidden[g]), self._parts.visconf_head(self.hidden[g])) for g in self._groups
        ]
        flow, logits = (torch.cat(each) for each in zip(*moves, strict=True))
        self.state = State(self.state.flow + flow, self.state.logits + logits)

    def correlations(self, number: int) -> Tensor:
        """Correlations [B, h, w, WINDOWS] around the present estimates, for a group of frames."""
        centres = self._grid + self.state.flow[self._groups[number]]
        return self._lookups[number].windows(centres.permute(0, 3, 1, 2)).permute(0, 2, 3, 1)

    @full_precision()
    @torch.inference_mode()
    def dense(self, k: int) -> Tensor:
        """The estimates of frame k, [4, 8h, 8w]: flow x and y in pixels, visibility and confidence in 0..1."""
        values = torch.cat([self.state.flow[k], self.state.logits[k]], -1).permute(2, 0, 1)[None]
        weights = 0.25 * self._parts.upsample_weight(self.hidden[k : k + 1])
        found = combined(CELL * values, weights.permute(0, 3, 1, 2))[0]
        found[2:].sigmoid_()
        return found

    def _gathered(self, number: int) -> Tensor:
        """What is known of a group of frames, [B, h, w, HIDDEN]."""
        group, update = self._groups[number], self._parts.update_block
        flow, logits = self.state.flow[group], self.state.logits[group]
        motion = update.motion_encoder(self.correlations(number), flow)
        context = self._context + self._times[group, None, None]
        return update.compressor(torch.cat([self.hidden[group], context, motion, logits], -1))

    def _along_time(self, block: nn.Module) -> None:
        """Run a block that looks along time, over slices of the cells."""
        cells = self.hidden.flatten(1, 2)  # [S, h * w, HIDDEN], a view
        step = max(1, CACHED_ROWS * self._network.frames_at_once(cells.shape[1]) // len(cells))
        for first in range(0, cells.shape[1], step):
            part = slice(first, first + step)
            cells[:, part] = block(cells[:, part])

    def _lookup(self, anchor: Tensor, targets: Sequence[Tensor], count: int) -> Lookup:
        """Correlations with a group of the ``count`` frames."""
        source = anchor.permute(2, 0, 1)[None].expand(len(targets), -1, -1, -1)
        target = torch.stack(list(targets)).permute(0, 3, 1, 2)
        memory = self._network.memory * len(targets) / count
        first = first_held_level("auto", memory, len(targets), *anchor.shape[:2], LEVELS)
        return build_lookup(source, target, LEVELS, RADIUS, first, gathered=anchor.device.type != "cpu", border=True)
