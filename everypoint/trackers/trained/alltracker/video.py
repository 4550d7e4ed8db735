"""AllTracker on videos of any length: where every pixel of one frame is in all others.

A window holds 16 frames and the next one starts 8 frames later, from what is known by then. The pixels are always
compared with their own frame, so errors do not add up. Frames before the query's are followed backwards in time. Each
frame is encoded once, as long as ``memory_gib`` allows, whatever the number of query frames.

Source: Harley et al., AllTracker (ICCV 2025).
"""

from __future__ import annotations

import functools
import logging
from collections.abc import Iterator, Sequence

import numpy as np
import torch
from torch import Tensor

from everypoint.base.artifacts.weights import load_tensors
from everypoint.base.host.progress import Progress
from everypoint.base.networks.raft_encoder import resize_image
from everypoint.base.networks.reuse import reused
from everypoint.config.trained.alltracker import AllTrackerOptions
from everypoint.correspondences.flow.raft.backend import padding
from everypoint.data.assets.fetch import locate
from everypoint.geometry import sample_resized
from everypoint.trackers.trained.alltracker.network import MULTIPLE, AllTrackerNetwork, State, Window
from everypoint.trackers.trained.alltracker.parts import WINDOW
from everypoint.trackers.trained.point_tracks import PointTracks, untracked

logger = logging.getLogger(__name__)

STEP = WINDOW // 2  # frames between two windows


class AllTrackerVideo:
    """One video as AllTracker sees it.

    Args:
        frames: uint8 [T, H, W, 3] RGB, may be memory-mapped.
        options: weights, resolution, iterations and memory.
        device: where the network runs.
    """

    def __init__(self, frames: np.ndarray, options: AllTrackerOptions, device: torch.device | str = "cpu") -> None:
        self.size: tuple[int, int] = tuple(frames[0].shape[:2])
        self._frames, self._options, self._device = frames, options, torch.device(device)
        shrink = min(1.0, (options.resolution or min(self.size)) / min(self.size))
        self._input = tuple(max(1, round(side * shrink)) for side in self.size)  # (H, W) of the network's images
        self._kept: dict[int, Tensor] = {}  # features of frames

    def track(self, queries: np.ndarray) -> PointTracks:
        """Follow queries [N, 3] (t, x, y index) to both ends of the video. Time grows with the frames they lie in."""
        found = untracked(len(self._frames), queries)
        times = queries[:, 0].astype(int)
        starts = np.unique(times)
        with Progress(len(starts) * (len(self._frames) - 1), "alltracker", unit="frames", logger=logger) as progress:
            for start in starts:
                own = np.flatnonzero(times == start)
                xy = torch.from_numpy(queries[own, 1:].astype(np.float32)).to(self._device)
                for t, motion in self.motions(int(start)):
                    values = sample_resized(motion, xy, self.size)
                    found.xy[t, own] = (xy + values[:, :2]).cpu().numpy()
                    found.visibility[t, own], found.confidence[t, own] = values[:, 2:].T.cpu().numpy()
                    progress.advance()
        return found

    def motions(self, start: int) -> Iterator[tuple[int, Tensor]]:
        """Yield every other frame t with the motion of all pixels from frame ``start`` to it, first forwards in time.

        It is float32 [4, h, w], whose cells tile the frame: x and y in pixels of the video, visibility and confidence
        in 0..1.
        """
        last = len(self._frames) - 1
        scale = torch.tensor([self.size[1] / self._input[1], self.size[0] / self._input[0], 1, 1], device=self._device)
        left, _, top, _ = padding(self._input, MULTIPLE)
        inner = slice(top, top + self._input[0]), slice(left, left + self._input[1])
        for numbers in (range(start, last + 1), range(start, -1, -1)):
            for t, motion in self._one_way(numbers):
                yield t, motion[:, *inner] * scale[:, None, None]

    def _one_way(self, numbers: Sequence[int]) -> Iterator[tuple[int, Tensor]]:
        """The motion from the first of some successive frames to each of the others, before cropping."""
        count = len(numbers)
        if count < 3:  # the network was trained with pairs, too
            windows = [numbers[1:]] if count == 2 else []
        else:
            starts = range(0, max(count - WINDOW + STEP - 1, 0) // STEP * STEP + 1, STEP)
            windows = [[numbers[min(k, count - 1)] for k in range(first, first + WINDOW)] for first in starts]
        state, near = None, {numbers[0]: self._features(numbers[0])}
        anchor = near[numbers[0]]
        for number, frames in enumerate(windows):
            near = {t: near[t] if t in near else self._features(t) for t in dict.fromkeys(frames)}
            window = Window(self._network, anchor, [near[t] for t in frames], state)
            for _ in range(self._options.iterations):
                window.step()
            final = frames if number == len(windows) - 1 else frames[:STEP]  # the next window sees the others again
            for k, t in enumerate(dict.fromkeys(final)):
                if t != numbers[0]:
                    yield t, window.dense(k)
            state = State(*(torch.cat([each[STEP:], each[-1:].expand(STEP, -1, -1, -1)]) for each in window.state))

    @functools.cached_property
    def _network(self) -> AllTrackerNetwork:
        path, memory = locate(self._options.weights), int(self._options.memory_gib * 2**29)
        key = AllTrackerNetwork, path, memory, self._device
        return reused(key, lambda: AllTrackerNetwork(load_tensors(path), str(path), memory).to(self._device))

    def _features(self, t: int) -> Tensor:
        """Features [h, w, C] of frame t; the first ones that fit in memory are kept."""
        if t in self._kept:
            return self._kept[t]
        image = torch.from_numpy(np.array(self._frames[t])).to(self._device).permute(2, 0, 1).float()
        found = self._network.encode(resize_image(image, self._input))
        if (len(self._kept) + 1) * found.nbytes <= self._options.memory_gib * 2**29:
            self._kept[t] = found
        return found
