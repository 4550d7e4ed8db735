"""Tracking points through videos of any length, in windows that overlap by one frame.

Each window starts at the last frame of the previous one, from its final positions. The points' appearance is passed
on, so the templates from the very first frame are used throughout. Frames are loaded window by window, so memory
depends on the window and not on the length of the video.
Source: the test scripts published with Zheng et al., PointOdyssey (ICCV 2023).
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.geometry import scale_index, scale_raster
from everypoint.trackers.trained.pips.correlation import Pyramid
from everypoint.trackers.trained.pips.encoder import CHANNELS, STRIDE
from everypoint.trackers.trained.pips.network import PipsInference, Templates, padded_size

Load = Callable[[int], np.ndarray]  # frame number -> uint8 [H, W, 3]


class Plan(NamedTuple):
    """How a video is tracked."""

    window: int = 128  # frames
    iterations: int = 16
    beautify: bool = False


class Features:
    """Features of a video's frames at the network's input size, cached up to a memory limit.

    Several passes share the cache: from different start frames, forwards and backwards. Frames that do not fit are
    encoded again in each pass.

    Args:
        inference: the network.
        load: returns a frame by its number; all frames have the same size.
        size: (H, W) of the network's input.
        keep: size of the cache in bytes.
    """

    def __init__(self, inference: PipsInference, load: Load, size: tuple[int, int], keep: int = 2**30) -> None:
        self.inference, self.size = inference, size
        self._load, self._keep = load, keep
        self._kept: dict[int, Tensor] = {}

    def pyramid(self, numbers: list[int]) -> Pyramid:
        """Features of the frames ``numbers``, in this order."""
        height, width = padded_size(*self.size)
        shape = (len(numbers), CHANNELS, height // STRIDE, width // STRIDE)
        out = torch.empty(
            shape, dtype=self.inference.dtype, device=self.inference.device, memory_format=torch.channels_last
        )
        for place, number in enumerate(numbers):
            out[place] = self._frame(number)
        return Pyramid(out)

    def _frame(self, number: int) -> Tensor:
        if number in self._kept:
            return self._kept[number]
        picture = torch.from_numpy(np.array(self._load(number))).permute(2, 0, 1)[None]
        found = self.inference.features(resize(picture.to(self.inference.device), self.size))[0]
        if (len(self._kept) + 1) * found.nbytes <= self._keep:
            self._kept[number] = found
        return found


def resize(frames: Tensor, size: tuple[int, int]) -> Tensor:
    """Frames [S, 3, H, W] resized to ``size``, bilinear and corner to corner; float32 if the size changes."""
    if tuple(frames.shape[-2:]) == tuple(size):
        return frames
    return F.interpolate(frames.float(), tuple(size), mode="bilinear", align_corners=False)


def follow(features: Features, numbers: list[int], start: np.ndarray, plan: Plan) -> np.ndarray:
    """Track points through some frames of a video.

    Args:
        features: the video.
        numbers: frame numbers in the order of tracking. The points start in the first one.
        start: [N, 2] (x, y) in index pixels of ``features.size``.
        plan: window and iterations.

    Returns:
        float32 [len(numbers), N, 2] px; the first row is ``start``.
    """
    count = len(numbers)
    positions = torch.from_numpy(np.array(start, np.float32))[None].repeat(count, 1, 1)  # [S, N, 2]
    if count < 2 or not len(start):
        return positions.numpy()
    carried: Templates | None = None
    last = max(count - plan.window, 0)  # the last window is as long as the others, and may overlap by more
    for begin in (*range(0, last, plan.window - 1), last):
        part = slice(begin, begin + plan.window)
        found = features.inference.track(
            features.pyramid(numbers[part]),
            positions[None, part],
            plan.iterations,
            carried,
            beautify=plan.beautify,
        )
        positions[part] = found.predictions[-1, 0].cpu()
        positions[part.stop :] = positions[part][-1]
        carried = found.templates
    return positions.numpy()


def resize_points(
    xy: np.ndarray, from_size: tuple[int, int], to_size: tuple[int, int], *, compat: bool = False
) -> np.ndarray:
    """Index pixels after :func:`resize` of the frames from ``from_size`` (H, W) to ``to_size``.

    ``compat`` multiplies index coordinates by W' / W instead, as the published scripts do, which is up to half a pixel
    off.
    """
    if compat:
        return scale_raster(xy, from_size, to_size)
    return scale_index(xy, from_size, to_size)
