"""Long-range matches of XFeat: mutual nearest neighbours among the key points of two frames.

This is the sparse mode of the paper. Each frame has at most ``points`` key points, those with the highest probability
times reliability, and each has a descriptor. Mutual nearest neighbours with a cosine above ``similarity`` match.
Positions are refined to a fraction of a pixel.

Source: Potje et al., XFeat: Accelerated Features for Lightweight Image Matching, CVPR 2024.
"""

from __future__ import annotations

import functools
import logging
from typing import Any, NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.artifacts.matches import MatchRows
from everypoint.base.host.progress import counted
from everypoint.base.networks.reuse import reused
from everypoint.base.numerics.reproducible import full_precision
from everypoint.correspondences.filter.rows import long_range_rows
from everypoint.data.assets.fetch import locate
from everypoint.geometry import index_to_raster, raster_to_index, sample_resized, scale_raster
from everypoint.supervision.sources.base import SparseSource, SparseVideo
from everypoint.supervision.sources.mutual import mutual_nearest, pairs_apart
from everypoint.supervision.sources.xfeat_network import MULTIPLE, XFeatNetwork, heatmap, load_network

logger = logging.getLogger(__name__)

LEAST_PROBABILITY = 0.05  # of a key point, as in the paper
ALONE = 5  # px; side of the square in which a key point must have the highest probability


class KeyPoints(NamedTuple):
    """Key points of one frame, the best first."""

    xy: np.ndarray  # float32 [K, 2], index coordinates of the frame
    score: np.ndarray  # float32 [K], probability times reliability
    descriptors: Tensor  # float32 [K, 64], of length 1, on the network's device


def network_size(size: tuple[int, int]) -> tuple[int, int]:
    """Size (h, w) to which a frame (H, W) is resized: the next smaller multiples of 32, at least 32."""
    height, width = (max(1, side // MULTIPLE) * MULTIPLE for side in size)
    return height, width


def network_image(frame: np.ndarray, device: torch.device | str = "cpu") -> Tensor:
    """Convert a frame uint8 [H, W, 3] to a grey image [1, 1, h, w] in 0..1 of :func:`network_size`."""
    image = torch.from_numpy(np.array(frame)).to(device).float().mean(dim=-1)[None, None] / 255
    size = network_size(frame.shape[:2])
    if tuple(image.shape[-2:]) != size:  # no antialiasing, as published; the image shrinks only slightly
        image = F.interpolate(image, size, mode="bilinear", align_corners=False)
    return image


@torch.inference_mode()
def key_points(network: XFeatNetwork, frame: np.ndarray, limit: int, device: torch.device | str = "cpu") -> KeyPoints:
    """At most ``limit`` key points of a frame uint8 [H, W, 3] RGB."""
    image = network_image(frame, device).contiguous(memory_format=torch.channels_last)
    size = tuple(image.shape[-2:])
    with full_precision():
        maps, logits, reliability = network(image)
    probability = heatmap(logits)  # [1, 1, h, w]
    highest = F.max_pool2d(probability, ALONE, stride=1, padding=ALONE // 2)
    where = ((probability == highest) & (probability > LEAST_PROBABILITY))[0, 0].nonzero()  # [K, 2] of (y, x)
    xy = where.flip(1).float()  # index coordinates in the network's image
    score = probability[0, 0][where[:, 0], where[:, 1]] * sample_resized(reliability[0], xy, size)[:, 0]
    chosen = score.sort(descending=True, stable=True).indices[:limit]
    xy, score = xy[chosen], score[chosen]
    descriptors = descriptors_at(F.normalize(maps, dim=1), index_to_raster(xy), size)
    raster = index_to_raster(xy + offsets(probability[0, 0], xy.long())).cpu().numpy()
    placed = raster_to_index(scale_raster(raster, size, frame.shape[:2]))
    return KeyPoints(placed, score.cpu().numpy(), descriptors)


def descriptors_at(maps: Tensor, xy: Tensor, size: tuple[int, int]) -> Tensor:
    """Descriptors [K, C] of length 1 at raster points [K, 2] of an image (h, w), from maps [1, C, ., .] that tile it.

    Bicubic, as published. On real videos 49 % of the matches are correct to 4 pixels, with bilinear sampling 44 %.
    """
    where = 2 * xy / xy.new_tensor([size[1], size[0]]) - 1  # grid_sample uses -1 to 1 from edge to edge
    values = F.grid_sample(maps, where[None, None], mode="bicubic", padding_mode="border", align_corners=False)
    return F.normalize(values[0, :, 0].T, dim=-1)


def offsets(probability: Tensor, xy: Tensor) -> Tensor:
    """Offset [K, 2] from pixels int64 [K, 2] to the mean position of the probability [h, w] in the 3 x 3 around them.

    The paper keeps whole pixels. On images transformed by known amounts, the offset raises the share of matches correct
    to half a pixel from 21 % to 30 %.
    """
    step = torch.arange(3, device=xy.device)
    around = F.pad(probability, (1, 1, 1, 1))[xy[:, 1, None, None] + step[:, None], xy[:, 0, None, None] + step]
    share = around / around.sum(dim=(1, 2), keepdim=True)  # never zero, because the middle is a key point
    step = (step - 1).float()
    return torch.stack([share.sum(dim=1) @ step, share.sum(dim=2) @ step], dim=1)


class XFeatSource(SparseSource):
    """Matches of XFeat between all pairs of frames far enough apart. Needs 1 MiB per frame for 4096 descriptors."""

    @functools.cached_property
    def network(self) -> XFeatNetwork:
        """The network on its device, created on first use."""
        return reused(
            (load_network, self._options.weights, self._device), lambda: load_network(locate(self._options.weights))
        ).to(self._device, memory_format=torch.channels_last)

    def describe(self) -> dict[str, Any]:
        chosen = self._options.model_dump(mode="json", exclude={"weights"})
        return {"source": "xfeat", "weights": sha256_of(locate(self._options.weights))} | chosen

    def rows(self, video: SparseVideo, seed: int) -> MatchRows:
        """See :class:`everypoint.supervision.sources.base.SparseSource`. ``seed`` has no effect."""
        pairs = pairs_apart(len(video.frames), self._options.gap, self._options.stride)
        used = sorted({frame for pair in pairs for frame in pair})
        frames = counted(used, "XFeat key points", "frames", logger)
        points = {t: key_points(self.network, video.frames[t], self._options.points, self._device) for t in frames}
        parts = [self._matches(i, points[i], j, points[j]) for i, j in counted(pairs, "XFeat matches", "pairs", logger)]
        return MatchRows.join(parts)

    @torch.inference_mode()
    def _matches(self, i: int, first: KeyPoints, j: int, second: KeyPoints) -> MatchRows:
        found = mutual_nearest(first.descriptors, second.descriptors, self._options.similarity)
        a, b, score = (part.cpu().numpy() for part in found)
        return long_range_rows(i, j, first.xy[a], second.xy[b], score)


SOURCE = XFeatSource
