"""What every motion model offers: it anchors a pixel once, places it in any frame, and tells whether it is seen."""

from dataclasses import replace
from typing import Any, NamedTuple, override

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
        self.steady = CameraCompensation()

    @property
    def depth_range(self) -> tuple[float, float]:
        """The smallest and the largest depth of a usual surface."""
        return -1.0, 1.0

    def set_camera(self, homographies: np.ndarray) -> None:
        """Compensate the camera's motion, given affine maps [T, 3, 3] of index points into any common plane."""
        self.steady.set(homographies, self.frame_size)

    def set_paths(self, paths: np.ndarray) -> None:
        """After :meth:`set_camera`, also compensate the residual motion [T, K, 2] at K depths."""
        self.steady.paths, self.steady.span = torch.from_numpy(paths), torch.tensor(self.depth_range).double()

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


class CameraCompensation(nn.Module):
    """One affine map per frame, into a common plane of the size of a frame. Until they are set, points stay.

    In that plane, each depth can also have a path of its own. A subject that the camera follows then rests there, as
    the background does.
    """

    maps: Tensor | None  # [2, T, 6]: into the plane and back, the first two rows of each matrix
    paths: Tensor | None  # [T, K, 2]: shifts in the plane at K depths, evenly spaced over ``span``
    span: Tensor | None  # [2]

    def __init__(self) -> None:
        super().__init__()
        for name in ("maps", "paths", "span"):
            self.register_buffer(name, None)

    def set(self, camera: np.ndarray, size: tuple[int, int]) -> None:
        """Use maps [T, 3, 3] of index points into any plane, scaled so that all frames (H, W) together fill one."""
        last = np.maximum(np.subtract(size[::-1], 1), 1)
        corners = np.array([[0, 0, 1], [last[0], 0, 1], [0, last[1], 1], [*last, 1]])
        spread = np.einsum("tab,cb->tca", camera[:, :2], corners).reshape(-1, 2)
        scale = last / np.ptp(spread, axis=0)
        into = np.vstack([np.column_stack([np.diag(scale), -scale * spread.min(0)]), [0, 0, 1]]) @ camera
        self.maps = torch.from_numpy(np.stack([into, np.linalg.inv(into)])[:, :, :2].reshape(2, -1, 6))

    @override
    def forward(self, xy: Tensor, frame: Tensor, back: bool = False, z: Tensor | None = None) -> Tensor:
        """Map index points [N, 2] of frames [N] into the plane, or ``back``. With depths ``z``, apply the paths."""
        if self.maps is None:
            return xy
        shift = None if z is None else self.shift(z, frame)
        x, y = (xy.double() + shift if back and shift is not None else xy.double()).unbind(1)
        a, b, c, d, e, f = self.maps[int(back)].index_select(0, frame).unbind(1)
        mapped = torch.stack([a * x + b * y + c, d * x + e * y + f], 1)
        return (mapped if back or shift is None else mapped - shift).to(xy.dtype)

    def shift(self, z: Tensor, frame: Tensor) -> Tensor | None:
        """How far [..., 2] the points at depths [...] have moved in the plane by frames [...]; None without paths."""
        if self.paths is None or self.span is None:
            return None
        count, (near, far) = self.paths.shape[1], self.span.unbind()
        place = ((z.double() - near) * ((count - 1) / (far - near))).nan_to_num().clamp(0, count - 1)
        low = place.detach().long().clamp(max=count - 2)
        before, after = (self.paths.flatten(0, 1)[frame * count + low + k] for k in (0, 1))
        return before.lerp(after, (place - low)[..., None])

    @override
    def _load_from_state_dict(self, state_dict: dict[str, Any], prefix: str, *args: Any, **options: Any) -> None:
        for name, value in list(self._buffers.items()):
            if value is None and prefix + name in state_dict:
                setattr(self, name, torch.empty_like(state_dict[prefix + name]))
        super()._load_from_state_dict(state_dict, prefix, *args, **options)
