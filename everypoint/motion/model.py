"""What every motion model offers: it anchors a pixel once, places it in any frame, and tells whether it is seen."""

from dataclasses import replace
from typing import Any, NamedTuple

import numpy as np
import torch
from torch import Tensor, nn

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.trackers import LARGEST_FOR_MODELS, enlarged_size
from everypoint.correspondences.flow.key_motion import half_size_luma
from everypoint.data.video.views import enlarged


def covers(frames: int, size: tuple[int, int], video: tuple[int, ...]) -> bool:
    """Whether a model has the frame count of a video (T, H, W), and a ``size`` (H, W) that belongs to that video.

    That is the video's own size, or an enlarged one. Some stored models were enlarged only as much as for trackers.
    """
    own = video[1], video[2]
    return frames == video[0] and size in (own, enlarged_size(own), enlarged_size(own, LARGEST_FOR_MODELS))


class Anchor(NamedTuple):
    """The canonical points of a pixel. They are computed once and can be placed in any number of frames."""

    points: Tensor  # [N, S, 3] canonical, in the bijection's precision
    weights: Tensor  # [N, S] of their images in a frame

    @property
    def centre(self) -> Tensor:
        """The weighted mean [N, 3] of the points."""
        return (self.points * nn.functional.normalize(self.weights, p=1, dim=1)[..., None]).sum(1)


class Transported(NamedTuple):
    """Positions in frame j of points from frame i."""

    xy: Tensor  # [N, 2] index coordinates in frame j
    z: Tensor  # [N] depth in frame j, in the model's units, larger is farther


class VideoModel(nn.Module):
    """Maps pixels between any two of T ``frames`` of ``frame_size`` (H, W). Subclasses also take a seed.

    Points are index points [N, 2], each with its frame [N]. ``parts`` is the result of :meth:`frame_parameters`.
    """

    bijection: Any
    depth: Any  # gives the depths [N] of points of frames
    colour: Any = None  # gives the colours [N, 3] of points of frames, if the model has any
    has_rays = False  # whether a pixel costs a whole ray
    guide: Any = None  # depth maps around which its rays are sampled, if it has some
    frames_at_once = 2**16  # of a read-out, at most
    long_tracks: LongTracks | None = None  # from which it has learned, if any
    lacks_luma = False  # whether these had grey frames, which its file has omitted
    calibrated = False  # whether ``inference.confidence`` rates its tracks; older files keep their rule
    video: VideoMeta | None = None  # that it was fitted to; unknown in older files
    preset = ""  # the name that it was fitted under; unknown in older files
    inference: dict[str, Any] | None = None  # the options by which it tracks; unknown in older files
    plugin_code: dict[str, str] | None = None  # digests of the plug-ins in its options, when it was fitted
    plugin_seed = 0  # from which these drew their random numbers when it was built
    loss_state: dict[str, dict[str, Tensor]] | None = None  # the parameters of the plug-in losses that trained it
    warnings: list[str] | None = None  # the signs that its fit has failed; unknown in older files
    fitted_on: list[dict[str, str]] | None = None  # each device and arithmetic of its fit; unknown in older files
    point_bytes: int  # of one hidden layer for one point, which determines how many a read-out handles at once

    def __init__(self, frames: int, frame_size: tuple[int, int], options: Any) -> None:
        super().__init__()
        self.frames, self.frame_size, self.options = frames, (frame_size[0], frame_size[1]), options

    @property
    def depth_range(self) -> tuple[float, float]:
        """The smallest and the largest depth of a usual surface."""
        return -1.0, 1.0

    def start_without_prior(self) -> None:
        """Prepare for training on long tracks, whose depths span :attr:`depth_range` and have no unit."""

    def roughness(self) -> Tensor | None:
        """A penalty on sudden motion, for training on long tracks; None if the bijection is smooth in time anyway."""
        return None

    def keep(self, tracks: LongTracks) -> None:
        """Keep the tracks that the model learns from, which can refine its answers."""
        self.long_tracks = tracks

    def restore_luma(self, frames: np.ndarray) -> None:
        """Compute the grey frames of its long tracks again, from the frames of its video at their working size."""
        if self.lacks_luma and self.long_tracks is not None:
            luma = np.stack([half_size_luma(image) for image in enlarged(frames, self.long_tracks.size)])
            self.long_tracks, self.lacks_luma = replace(self.long_tracks, luma=luma), False

    def state_without_pictures(self) -> dict[str, Tensor]:
        """The state for a file. It gives the same tracks and depths, but renders no frame."""
        return self.state_dict()

    def frame_parameters(self) -> Any:
        """The bijection's values that depend only on the frame. Compute them once per step or inference."""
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
        """Confidence [N] that anchors are visible where :meth:`place` has put them."""
        return self.visibility(there.xy, there.z, frame, parts)

    def carry(self, xy: Tensor, depth: Tensor, i: Tensor, j: Tensor, parts: Any) -> Transported:
        """Carry points with given depths [N] from frames i to frames j."""
        raise NotImplementedError

    def to_canonical(self, xy: Tensor, depth: Tensor, frame: Tensor, parts: Any) -> Tensor:
        """The canonical points [N, 3] of points with given depths [N]. By default, the model's own depths count."""
        return self.anchor(xy, frame, parts).centre

    def from_canonical(self, points: Tensor, frame: Tensor, parts: Any) -> Transported:
        """Where canonical points float32 [N, 3] are in frames."""
        return self.place(Anchor(points[:, None], torch.ones_like(points[:, :1])), frame, parts)

    def transport(self, xy: Tensor, i: Tensor, j: Tensor, parts: Any = None) -> Transported:
        """Carry points from frames i to frames j."""
        parts = self.frame_parameters() if parts is None else parts
        return self.place(self.anchor(xy, i, parts), j, parts)

    def discount(self, visible: np.ndarray, inside: np.ndarray) -> np.ndarray:
        """The factor of the confidence of tracks, which keeps it low outside of the frame."""
        return np.where(inside, 1, np.float32(0.4))
