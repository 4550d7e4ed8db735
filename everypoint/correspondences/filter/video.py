"""The inputs of the match filter for one video: flows, features, frames and the depth mask."""

from __future__ import annotations

import functools
from collections.abc import Callable

import numpy as np
import torch
from cachetools import LRUCache
from torch import Tensor

from everypoint.base.artifacts.flows import FlowStore
from everypoint.base.numerics.transfers import free_bytes, upload
from everypoint.config.matches import MatchOptions
from everypoint.correspondences.filter.appearance import FeatureMap
from everypoint.correspondences.filter.filter import PairFlows, PointClasses, classify
from everypoint.correspondences.flow.on_device import decoded
from everypoint.geometry import pixel_grid, xy_like

FEATURE_MAPS = 16  # frames whose features are kept as float32 rows
GPU_MAPS_BYTES = 2**30  # a GPU keeps more, since every source frame reads all of them
GPU_CACHE_SHARE = 0.4  # of a GPU's free memory, for flows and frames


def feature_maps(
    features: np.ndarray, size: tuple[int, int], device: torch.device | str = "cpu"
) -> Callable[[int], FeatureMap]:
    """A function from a frame's number to its features, which keeps the last few maps in memory.

    ``features`` are float16 [T, h, w, C] and cover frames of ``size`` (H, W).
    """
    on_gpu = 0 if torch.device(device).type == "cpu" else GPU_MAPS_BYTES // (4 * features[0].size)

    @functools.lru_cache(maxsize=max(FEATURE_MAPS, on_gpu))
    def read(frame: int) -> FeatureMap:
        return FeatureMap(upload(np.array(features[frame]), device), size)

    return read


class MatchVideo:
    """The flows of one video, and the data to filter them. A CPU keeps only a few feature maps and small masks in
    memory. A GPU also keeps the flows and frames that it has used last, so that each is uploaded about once.

    Args:
        store: the flows.
        features: float16 [T, h, w, C] covering the frames, or None for no appearance check.
        options: thresholds, rows per pair and weights.
        device: device for the computation.
        images: uint8 [T, H, W, 3], the working frames; only needed for chaining.
        depth_mask: bool [T, h, w], true where depth is reliable; its cells tile the frame.
    """

    def __init__(
        self,
        store: FlowStore,
        features: np.ndarray | None,
        options: MatchOptions,
        device: torch.device | str = "cpu",
        images: np.ndarray | None = None,
        depth_mask: np.ndarray | None = None,
    ) -> None:
        self.store, self.options = store, options
        self._images, self.depth_mask = images, depth_mask if options.depth_mask else None
        self._device = torch.device(device)
        self._maps = None if features is None else feature_maps(features, store.size, device)
        self._adjacent: dict[tuple[int, int], Tensor] = {}
        room = GPU_CACHE_SHARE * free_bytes(self._device) if self._device.type == "cuda" else 0
        self._uploaded = LRUCache[tuple[int, ...], Tensor](room, getsizeof=lambda tensor: tensor.nbytes)
        self.pixels = pixel_grid(*store.size, device=self._device).reshape(-1, 2)  # [H * W, 2]

    def classes(self, i: int, j: int, chosen: Tensor | None = None, *, for_score: bool = False) -> PointClasses:
        """Classify pixels of frame i (flat indices ``chosen`` [N], None for all) by the direct flow to frame j."""
        points = self.pixels if chosen is None else self.pixels[chosen]
        forward = self.flow(i, j)
        flow = forward.reshape(2, -1).T if chosen is None else forward.reshape(2, -1)[:, chosen].T
        pair = PairFlows(abs(i - j), forward, self.flow(j, i), self.map(i), self.map(j))
        return classify(points, flow, pair, self.options, for_score=for_score)

    def checks_appearance(self, gap: int) -> bool:
        """Whether the flows over so many frames get the appearance check."""
        return self._maps is not None and gap >= self.options.appearance_gap

    def flow(self, i: int, j: int) -> Tensor:
        """The flow of a pair as a field [2, H, W]."""
        return self._cached((i, j), lambda: self.field(np.array(self.store.encoded(i, j))))

    def _cached(self, key: tuple[int, ...], load: Callable[[], Tensor]) -> Tensor:
        if key in self._uploaded:
            return self._uploaded[key]
        tensor = load()
        if tensor.nbytes <= self._uploaded.maxsize:
            self._uploaded[key] = tensor
        return tensor

    def field(self, stored: np.ndarray) -> Tensor:
        """An encoded flow int16 [H, W, 2] as a field [2, H, W] on the device."""
        return decoded(upload(stored, self._device).permute(2, 0, 1).contiguous())

    def adjacent_cycle(self, i: int, j: int) -> Tensor:
        """Where the flow from i to its neighbour j is cycle-consistent, float32 [1, H, W]. The result is cached."""
        if (i, j) not in self._adjacent:
            self._adjacent[i, j] = self.classes(i, j).cycle.view(1, *self.store.size)
        return self._adjacent[i, j].float()

    def kept(self, i: int) -> Tensor:
        """The pixels of frame i that the depth mask allows, bool [H * W]; all without a mask."""
        if self.depth_mask is None:
            return torch.ones(len(self.pixels), dtype=torch.bool, device=self._device)
        return self.at_pixels(self.depth_mask[i])

    def at_pixels(self, mask: np.ndarray) -> Tensor:
        """The values bool [H * W] that a mask [h, w], whose cells tile the frame, has at all pixels."""
        h, w = mask.shape
        height, width = self.store.size
        cells = xy_like(self.pixels, w / width, h / height)
        x, y = ((self.pixels + 0.5) * cells).long().unbind(-1)
        return upload(np.array(mask), self._device)[y.clamp(max=h - 1), x.clamp(max=w - 1)]

    def image(self, frame: int) -> Tensor:
        """Colours of a frame, float32 [3, H, W] in 0..1."""
        colours = self._cached((frame,), lambda: upload(np.array(self._images[frame]), self._device))
        return colours.permute(2, 0, 1).float() / 255

    def map(self, frame: int) -> FeatureMap | None:
        """The features of a frame; None if there are none."""
        return None if self._maps is None else self._maps(frame)
