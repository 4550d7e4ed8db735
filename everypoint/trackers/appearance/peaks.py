"""Searches every frame of a video with a fitted network."""

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.base.host.progress import Progress
from everypoint.base.numerics.transfers import upload
from everypoint.geometry import scale_index
from everypoint.trackers.appearance.examples import resized
from everypoint.trackers.appearance.network import CELL_PX, HeatMaps

PEAKS = 4  # per point and frame
FRAMES_AT_ONCE = 32  # whose peaks a GPU returns together


@torch.no_grad()
def find_peaks(network: HeatMaps, images: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """The highest peaks of each point in frames uint8 [T, H, W, 3], which the network sees at ``size``.

    Returns float32 [T, N, PEAKS, 3]: the index position (x, y), and the log odds against "absent".
    """
    found = np.empty((len(images), network.points, PEAKS, 3), np.float32)
    with Progress(len(images), "peaks", unit="frames") as progress:
        for first in range(0, len(images), FRAMES_AT_ONCE):
            part = found[first : first + FRAMES_AT_ONCE]
            frames = (upload(resized(images[first + t], size)[None], network.colours.device) for t in range(len(part)))
            part[:] = torch.stack([_local_maxima(network(frame)[0]) for frame in frames]).cpu().numpy()
            part[..., :2] = scale_index(part[..., :2], size, images.shape[1:3])
            progress.advance(len(part))
    return found


def _local_maxima(odds: Tensor) -> Tensor:
    """The rows (x, y, log odds) [N, PEAKS, 3] of the highest maxima of heat maps [N, h, w], each from 3x3 cells."""
    padded, width = F.pad(odds, (1, 1, 1, 1), value=-1e4), odds.shape[2] + 2
    rows = torch.maximum(torch.maximum(padded[:, :-2], padded[:, 2:]), padded[:, 1:-1])  # faster than max_pool2d
    around = torch.maximum(torch.maximum(rows[..., :-2], rows[..., 2:]), rows[..., 1:-1])
    best = odds.masked_fill(odds < around, -1e4).flatten(1).topk(PEAKS).indices[..., None]
    offsets = torch.arange(9, device=odds.device)
    y, x = best // (width - 2) + offsets // 3, best % (width - 2) + offsets % 3
    near = padded.flatten(1).gather(1, (y * width + x).flatten(1)).view(x.shape)
    centre = [CELL_PX * (near.softmax(-1) * (of - 1)).sum(-1) for of in (x, y)]
    return torch.stack([*centre, near.logsumexp(-1)], -1)
