"""The frames of one video as RAFT sees them, encoded once for everything that needs them."""

from __future__ import annotations

import functools
import math
from collections import OrderedDict

import numpy as np
import torch
from torch import Tensor

from everypoint.base.networks.raft_encoder import resize_image, to_network_range
from everypoint.base.networks.reuse import reused
from everypoint.base.numerics.reproducible import full_precision
from everypoint.config.cost import CONTEXTS_HELD
from everypoint.correspondences.flow.raft.backend import recent
from everypoint.correspondences.flow.raft.network import VOLUME, Context, FrameCode, LookupPlan, RaftNetwork
from everypoint.correspondences.flow.raft.weights import load_weights
from everypoint.data.assets.fetch import locate

CELL = 8  # pixels of the encoded image
SMALLEST_CELLS = 16  # of a side of the encoded image: the coarsest level then has two
COARSE = LookupPlan("auto", 2**26)  # for few updates on a CPU it is quicker not to store the finest correlations


class EncodedFrames:
    """Feature maps and contexts of the frames of one video, in half precision on the device.

    Args:
        frames: uint8 [T, H, W, 3] RGB, may be memory-mapped.
        weights: an asset's name or the path of a weight file.
        device: where the network runs.
        resolution: the network sees frames whose shorter side has at most so many pixels; None: as they are.
    """

    def __init__(
        self,
        frames: np.ndarray,
        weights: str,
        device: torch.device | str = "cpu",
        resolution: int | None = None,
    ) -> None:
        self.size: tuple[int, int] = tuple(frames.shape[1:3])
        cell = CELL * max(1.0, min(self.size) / (resolution or np.inf))  # pixels of the frame
        self.cells: tuple[int, int] = tuple(max(SMALLEST_CELLS, math.ceil(side / cell)) for side in self.size)  # (h, w)
        self.device = torch.device(device)
        self._frames, self._weights = frames, weights
        self._contexts: OrderedDict[int, Tensor] = OrderedDict()
        self._features: dict[int, tuple[Tensor, Tensor]] = {}  # unit vectors [h, w, C] and their lengths

    @functools.cached_property
    def network(self) -> RaftNetwork:
        """The network on its device."""
        return reused((RaftNetwork, self._weights, self.device), self._loaded)

    def _loaded(self) -> RaftNetwork:
        state, small = load_weights(locate(self._weights))
        lookup = COARSE if self.device.type == "cpu" else VOLUME
        return RaftNetwork(state, small=small, lookup=lookup).to(self.device, non_blocking=True)

    def context(self, t: int) -> Tensor:
        """What the context encoder returns for frame t, [h, w, .]."""

        def make() -> Tensor:
            with full_precision():
                return self.network.context_encoder(self._image(t)[None])[0].permute(1, 2, 0).contiguous().half()

        return recent(self._contexts, t, make, CONTEXTS_HELD)

    def code(self, t: int, *, source: bool) -> FrameCode:
        """Frame t as whole pairs need it; with its context if it is the ``source`` of a flow."""
        features = self._whole(t).permute(2, 0, 1)
        if not source:
            return FrameCode(features, None)
        hidden, gates = self.network.start(self.context(t).permute(2, 0, 1)[None].float())
        return FrameCode(features, Context(hidden[0], tuple(tuple(part[0] for part in parts) for parts in gates)))

    def _whole(self, t: int) -> Tensor:
        """The features float32 [h, w, C] of frame t, as long as the network made them."""
        if t not in self._features:
            with torch.inference_mode(), full_precision():
                maps = self.network.feature_encoder(self._image(t)[None])[0].permute(1, 2, 0)
                lengths = maps.norm(dim=-1, keepdim=True)
                self._features[t] = maps.div_(lengths).half().contiguous(), lengths
        unit, lengths = self._features[t]
        return unit.float() * lengths

    def _image(self, t: int) -> Tensor:
        """Frame t as the network takes it, [3, 8h, 8w], channels last in memory."""
        size = CELL * self.cells[0], CELL * self.cells[1]
        image = resize_image(to_network_range(self._frames[t], self.device), size)
        return image[None].contiguous(memory_format=torch.channels_last)[0]
