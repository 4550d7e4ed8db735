"""Pictures of a model in training for TensorBoard: correspondences, depth, and rendered next to true colours.

They are made at snapshots and at the end, and otherwise while their cost stays within a share of the training time.
"""

from __future__ import annotations

import time

import cv2
import numpy as np
import torch

from everypoint.data.video.decoding.pixels import resize_frame
from everypoint.geometry import inside_index, small_size
from everypoint.motion.inference.readout import depth_map, model_tracks
from everypoint.motion.model import VideoModel

FIRST_SECONDS = 60.0  # of training before the first pictures, whose cost is still unknown
GRID = 20  # px between points in pictures of correspondences
SIDE = 96  # longest side of rendered pictures, px


class Pictures:
    """Makes the pictures of one run and decides when.

    Args:
        images: uint8 [T, H, W, 3], the working frames, may be memory-mapped.
        share: of the training time that pictures may take; 0 disables them.
    """

    def __init__(self, images: np.ndarray, share: float) -> None:
        self._images, self._share = images, share
        self._spent = self._last = 0.0

    def due(self, seconds: float, *, forced: bool = False) -> bool:
        """Whether new pictures fit into their share of ``seconds`` of training; any share allows ``forced`` ones."""
        if forced:
            return bool(self._share)
        if not self._share or seconds < FIRST_SECONDS:
            return False
        return self._spent + self._last <= self._share * seconds

    @torch.no_grad()
    def make(self, model: VideoModel) -> dict[str, np.ndarray]:
        """Pictures uint8 [h, w, 3] by name."""
        started, last = time.monotonic(), model.frames - 1
        made, size = {}, small_size(model.frame_size, SIDE)
        for target in sorted({min(max(model.frames // 10, 1), 10, last), model.frames // 2, last} - {0}):
            made[f"correspondences/0_to_{target}"] = self._panel(model, 0, target)
        for frame in sorted({0, model.frames // 2}):
            made[f"depth/{frame}"] = depth_picture(depth_map(model, frame, size))
        if model.colour is not None:
            rendered = (depth_map(model, 0, size, colour=True).clip(0, 1) * 255).round().astype(np.uint8)
            made["colour/0"] = np.concatenate(
                [rendered, resize_frame(np.ascontiguousarray(self._images[0]), size)], axis=1
            )
        self._last = time.monotonic() - started
        self._spent += self._last
        return made

    def _panel(self, model: VideoModel, i: int, j: int) -> np.ndarray:
        """Frames i and j side by side, with a grid of points and their positions in j; hidden points are crosses."""
        height, width = model.frame_size
        ys, xs = np.mgrid[min(GRID, height) // 2 : height : GRID, min(GRID, width) // 2 : width : GRID]
        points = np.stack([xs.ravel(), ys.ravel()], -1).astype(np.float32)
        found = model_tracks(model, np.insert(points, 0, i, axis=1), range(j, j + 1))
        left, right = (np.array(self._images[frame]) for frame in (i, j))  # copies to draw on
        for colour, start, end, visible in zip(wheel(points), points, found.tracks[j], found.visible[j], strict=True):
            cv2.circle(left, _pixel(start), 3, colour, -1, cv2.LINE_AA)
            if not inside_index(end, height, width):
                continue
            if visible:
                cv2.circle(right, _pixel(end), 3, colour, -1, cv2.LINE_AA)
            else:
                cv2.drawMarker(right, _pixel(end), colour, cv2.MARKER_TILTED_CROSS, 7, 1, cv2.LINE_AA)
        return np.concatenate([left, right], axis=1)


def _pixel(xy: np.ndarray) -> tuple[int, int]:
    return round(float(xy[0])), round(float(xy[1]))


def wheel(points: np.ndarray) -> list[tuple[int, int, int]]:
    """One colour per point [N, 2], by its angle around the median of all points."""
    offset = points - np.median(points, axis=0)
    hue = (np.arctan2(offset[:, 1], offset[:, 0]) + np.pi) / (2 * np.pi) * 179
    hsv = np.stack([hue, np.full_like(hue, 255), np.full_like(hue, 255)], -1).astype(np.uint8)
    return [tuple(int(value) for value in colour) for colour in cv2.cvtColor(hsv[None], cv2.COLOR_HSV2RGB)[0]]


def depth_picture(depth: np.ndarray) -> np.ndarray:
    """Depth [h, w] as colours from its 2nd to its 98th percentile; near is bright."""
    low, high = np.percentile(depth, (2, 98))
    level = 1 - (depth - low) / max(float(high - low), 1e-6)
    grey = (np.clip(level, 0, 1) * 255).round().astype(np.uint8)
    return cv2.cvtColor(cv2.applyColorMap(grey, cv2.COLORMAP_TURBO), cv2.COLOR_BGR2RGB)
