"""Successive frames of a fitted model as a model of their own, in which tracks cost as little as in a short video."""

from dataclasses import replace
from typing import Any, override

import numpy as np
from torch import Tensor

from everypoint.motion.model import Anchor, Transported, VideoModel


class Excerpt(VideoModel):
    """The ``frames`` of the model ``whole``, counted from 0. See :class:`VideoModel` for its methods."""

    def __init__(self, whole: VideoModel, frames: range) -> None:
        super().__init__(len(frames), whole.frame_size, whole.options)
        self.whole, self._first, part = whole, frames.start, slice(frames.start, frames.stop)
        self.point_bytes, self.frames_at_once = whole.point_bytes, whole.frames_at_once
        self.calibrated = whole.calibrated
        self.depth = lambda xy, frame: whole.depth(xy, frame + frames.start)
        self.video = whole.video and replace(whole.video, cuts=[cut - frames.start for cut in whole.video.cuts])
        if (of := whole.long_tracks) is not None:
            taught = None if of.taught is None else of.taught[part]
            self.long_tracks = replace(of, first=of.first - frames.start, appearance=of.appearance[part], taught=taught)
            if of.luma is not None:
                self.long_tracks = replace(self.long_tracks, luma=of.luma[part])
            if of.key_times is not None:
                self.long_tracks = replace(self.long_tracks, key_times=of.key_times - frames.start)

    @property
    @override
    def depth_range(self) -> tuple[float, float]:
        return self.whole.depth_range

    @override
    def frame_parameters(self) -> Any:
        return self.whole.frame_parameters()

    @override
    def anchor(self, xy: Tensor, frame: Tensor, parts: Any) -> Anchor:
        return self.whole.anchor(xy, frame + self._first, parts)

    @override
    def place(self, anchor: Anchor, frame: Tensor, parts: Any) -> Transported:
        return self.whole.place(anchor, frame + self._first, parts)

    @override
    def seen(self, anchor: Anchor, there: Transported, frame: Tensor, parts: Any) -> Tensor:
        return self.whole.seen(anchor, there, frame + self._first, parts)

    @override
    def carry(self, xy: Tensor, depth: Tensor, i: Tensor, j: Tensor, parts: Any) -> Transported:
        return self.whole.carry(xy, depth, i + self._first, j + self._first, parts)

    @override
    def discount(self, visible: np.ndarray, inside: np.ndarray) -> np.ndarray:
        return self.whole.discount(visible, inside)
