"""What every motion model offers: it anchors a pixel once, places it in any frame, and tells whether it is seen."""

from typing import Any, NamedTuple

import numpy as np
from torch import Tensor, nn

from everypoint.artifacts.long_tracks import LongTracks
from everypoint.artifacts.video import VideoMeta
from everypoint.motion.models.steady import Steady


class Anchor(NamedTuple):
    """The canonical points of a pixel. They are computed once and can be placed in any number of frames."""

    points: Tensor  # [N, S, 3] canonical, in the bijection's precision
    weights: Tensor  # [N, S] of their images in a frame


class Transported(NamedTuple):
    """Positions in frame j of points from frame i."""

    xy: Tensor  # [N, 2] index coordinates in frame j
    z: Tensor  # [N] depth in frame j, normalised units, larger is farther


class VideoModel(nn.Module):
    """Maps pixels between any two of T ``frames`` of ``frame_size`` (H, W). Subclasses also take a seed.

    Points are index points [N, 2], each with its frame [N]. ``parts`` is the result of :meth:`parts`.
    """

    bijection: Any
    depth: Any  # gives the depths [N] of points of frames
    colour: Any = None  # likewise their colours [N, 3], if the model has any
    frames_at_once = 2**16  # of a read-out, at most
    long_tracks: LongTracks | None = None  # from which it has learned, if any
    video: VideoMeta | None = None  # that it was fitted to; unknown in older files
    preset = ""  # the name, likewise
    point_bytes: int  # of one hidden layer for one point, which determines how many a read-out handles at once

    def __init__(self, frames: int, frame_size: tuple[int, int], options: Any) -> None:
        super().__init__()
        self.frames, self.frame_size, self.options = frames, (frame_size[0], frame_size[1]), options
        self.steady = Steady()

    @property
    def depth_range(self) -> tuple[float, float]:
        """The smallest and the largest depth of a usual surface."""
        return -1.0, 1.0

    def set_camera(self, homographies: np.ndarray) -> None:
        """Take out the camera's motion: affine maps [T, 3, 3] of index points into any common plane."""
        self.steady.set(homographies, self.frame_size)

    def keep(self, tracks: LongTracks) -> None:
        """Keep the tracks that the model learns from, which can refine its answers."""
        self.long_tracks = tracks

    def parts(self) -> Any:
        """What is the same for all points; computed once per step or read-out."""
        return self.bijection.frame_parts()

    def anchor(self, xy: Tensor, frame: Tensor, parts: Any) -> Anchor:
        """The canonical points of pixels."""
        raise NotImplementedError

    def place(self, anchor: Anchor, frame: Tensor, parts: Any) -> Transported:
        """Where anchors are in frames."""
        raise NotImplementedError

    def visibility(self, xy: Tensor, z: Tensor, frame: Tensor, parts: Any) -> Tensor:
        """Confidence [N], 0..1, that points of depths z [N] are seen; at least 0.5: visible."""
        raise NotImplementedError

    def seen(self, anchor: Anchor, there: Transported, frame: Tensor, parts: Any) -> Tensor:
        """The same of anchors that :meth:`place` has put ``there``."""
        return self.visibility(there.xy, there.z, frame, parts)

    def carry(self, xy: Tensor, depth: Tensor, i: Tensor, j: Tensor, parts: Any) -> Transported:
        """Carry points with given depths [N] from frames i to frames j."""
        raise NotImplementedError

    def transport(self, xy: Tensor, i: Tensor, j: Tensor, parts: Any = None) -> Transported:
        """Carry points from frames i to frames j."""
        parts = self.parts() if parts is None else parts
        return self.place(self.anchor(xy, i, parts), j, parts)

    def discount(self, visible: np.ndarray, inside: np.ndarray) -> np.ndarray:
        """The factor of the confidence of tracks, which keeps it low outside of the frame."""
        return np.where(inside, 1, np.float32(0.4))
