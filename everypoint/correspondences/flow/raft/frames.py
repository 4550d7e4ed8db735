"""The frames of one video as RAFT sees them, encoded once for everything that needs them.

Three readers share them: dense flows, matches of single points, and the comparison of how points look.
"""

from __future__ import annotations

import functools
import math
from collections import Counter, OrderedDict

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.base.host.progress import Progress
from everypoint.base.networks.raft_encoder import resize_image, to_network_range
from everypoint.base.networks.reuse import reused
from everypoint.base.numerics.reproducible import full_precision, side_by_side
from everypoint.config.cost import CONTEXTS_HELD
from everypoint.correspondences.flow.raft.backend import recent
from everypoint.correspondences.flow.raft.maps import FeatureMaps
from everypoint.correspondences.flow.raft.network import VOLUME, Context, FrameCode, LookupPlan, RaftNetwork
from everypoint.correspondences.flow.raft.parts import LEVELS
from everypoint.correspondences.flow.raft.weights import load_weights
from everypoint.data.assets.fetch import locate

CELL = 8  # pixels of the encoded image
SEEN = 7  # cells on each side that the context of a cell depends on
SMALLEST_CELLS = 16  # of a side of the encoded image: the coarsest level then has two
MOST_PARTS = 12  # squares of a frame whose contexts are made one by one; more take as long as the whole frame
PARTS_HELD = 2000  # squares, of 20 kB
PYRAMIDS_HELD = 8  # frames: a pyramid takes milliseconds to make, and 4 MB
COARSE = LookupPlan("auto", 2**26)  # for few updates on a CPU it is quicker not to store the finest correlations


class EncodedFrames:
    """Feature maps and contexts of the frames of one video, in half precision.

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
        self._parts: OrderedDict[tuple[int, int, int, int], Tensor] = OrderedDict()
        self._pyramids: OrderedDict[int, list[Tensor]] = OrderedDict()

    @functools.cached_property
    def network(self) -> RaftNetwork:
        """The network on its device."""
        return reused((RaftNetwork, self._weights, self.device), self._loaded)

    def _loaded(self) -> RaftNetwork:
        state, small = load_weights(locate(self._weights))
        lookup = COARSE if self.device.type == "cpu" else VOLUME
        return RaftNetwork(state, small=small, lookup=lookup).to(self.device)

    @functools.cached_property
    def maps(self) -> FeatureMaps:
        """The features, which are encoded where they are read."""
        shape, encoder = (len(self._frames), *self.cells), self.network.feature_encoder
        return FeatureMaps(shape, encoder, self._image)

    @functools.cached_property
    def features(self) -> np.ndarray:
        """Unit feature maps float16 [T, h, w, C] of all frames. Cells tile the frame."""
        with Progress(len(self._frames), "features", unit="frames") as progress:
            self.maps.need_frames(range(len(self._frames)), progress.advance)
        return self.maps.values

    def squares(self, frames: np.ndarray, corners: np.ndarray, side: int) -> Tensor:
        """The features [N, side, side, C] of squares, not normalised, in one upload; see :meth:`prepare_squares`."""
        self.maps.need_frames(frames)
        columns, rows = corners.T[:, :, None] + np.arange(side)
        return self._scaled(frames[:, None, None], rows[:, :, None], columns[:, None]).half()

    def pyramid(self, t: int) -> list[Tensor]:
        """The features [h, w, C] of frame t, and the same at a half, a quarter and an eighth of their size."""

        def make() -> list[Tensor]:
            pooled = [self._whole(t).permute(2, 0, 1)[None]]
            while len(pooled) < LEVELS:
                pooled.append(F.avg_pool2d(pooled[-1], 2))
            return [one[0].permute(1, 2, 0).contiguous().half() for one in pooled]

        return recent(self._pyramids, t, make, PYRAMIDS_HELD)

    def prepare_squares(self, frames: np.ndarray, corners: np.ndarray, side: int) -> None:
        """Make now what many squares need together: their features, and as many whole contexts as are held at once.

        Args:
            frames: int [N], of the squares.
            corners: int [N, 2], their first columns and rows.
            side: cells.
        """
        self.maps.need_frames(frames)
        squares = {(t, x, y, side) for t, (x, y) in zip(frames.tolist(), corners.tolist(), strict=True)}
        count = Counter(t for t, *_ in squares | self._parts.keys() if t not in self._contexts)
        many = [t for t in dict.fromkeys(frames.tolist()) if count[t] > MOST_PARTS][:CONTEXTS_HELD]
        for _ in side_by_side(self.context, many, self.device):
            pass

    def context(self, t: int) -> Tensor:
        """What the context encoder returns for frame t, [h, w, .]."""

        def make() -> Tensor:
            with full_precision():
                return self.network.context_encoder(self._image(t)[None])[0].permute(1, 2, 0).contiguous().half()

        return recent(self._contexts, t, make, CONTEXTS_HELD)

    def context_around(self, t: int, x: int, y: int, side: int) -> Tensor:
        """The cells [side, side, .] from column x and row y on of :meth:`context`, without encoding the whole frame.

        They lie in the frame. Only rounding errors differ.
        """
        if t in self._contexts:
            return self.context(t)[y : y + side, x : x + side]

        def make() -> Tensor:
            left, top = max(0, x - SEEN), max(0, y - SEEN)
            image = self._image(t)[:, CELL * top : CELL * (y + side + SEEN), CELL * left : CELL * (x + side + SEEN)]
            with full_precision():
                found = self.network.context_encoder(image[None])[0].permute(1, 2, 0)
            return found[y - top : y - top + side, x - left : x - left + side].contiguous().half()

        return recent(self._parts, (t, x, y, side), make, PARTS_HELD)

    def code(self, t: int, *, source: bool) -> FrameCode:
        """Frame t as whole pairs need it; with its context if it is the ``source`` of a flow."""
        features = self._whole(t).permute(2, 0, 1)
        if not source:
            return FrameCode(features, None)
        hidden, gates = self.network.start(self.context(t).permute(2, 0, 1)[None].float())
        return FrameCode(features, Context(hidden[0], tuple(tuple(part[0] for part in parts) for parts in gates)))

    def _whole(self, t: int) -> Tensor:
        """The features float32 [h, w, C] of frame t, as long as the network made them."""
        self.maps.need_frames([t])
        return self._scaled(t)

    def _scaled(self, *where: int | np.ndarray) -> Tensor:
        unit = torch.from_numpy(self.maps.values[where]).to(self.device).float()
        return unit * torch.from_numpy(self.maps.lengths[where]).to(self.device)

    def _image(self, t: int) -> Tensor:
        """Frame t as the network takes it, [3, 8h, 8w], channels last in memory."""
        size = CELL * self.cells[0], CELL * self.cells[1]
        image = resize_image(to_network_range(self._frames[t], self.device), size)
        return image[None].contiguous(memory_format=torch.channels_last)[0]
