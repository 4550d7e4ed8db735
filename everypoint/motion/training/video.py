"""The video as losses and sampling rules see it."""

from collections.abc import Mapping
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.numerics.bilinear import tensor_corners
from everypoint.base.numerics.transfers import upload
from everypoint.errors import ArtifactError, ConfigError, InputError, shown
from everypoint.geometry import raster_to_index, scale_tensor
from everypoint.motion.layers.grids import bilinear_rows

COLOURS, FEATURES, DEPTH, RELIABLE = "colours", "features", "depth", "reliable depth"
ARRAY = "array "  # precedes the name of a user's array among the maps


class TrainingVideo:
    """Reads maps of the video bilinearly, with gradients to the positions. A loss has it as ``batch.video``.

    Positions ``xy`` [..., 2] are raster pixels of the original frames, and the frames ``t`` broadcast against them.
    Each map covers the whole frame, whatever its resolution. Positions and frames are clamped to the video.

    Attributes:
        name: that of the whole video, also in one of its shots or temporal windows.
        source_frames: int [T], the number that each frame has in the source.
    """

    def __init__(self, name: str, meta: VideoMeta, maps: Mapping[str, np.ndarray], device: torch.device) -> None:
        self.name = name
        self.source_frames = meta.start + meta.stride * torch.arange(meta.frames, device=device)
        self._size, self._maps, self._device = meta.original_size, maps, device
        self._uploaded: dict[str, Tensor] = {}

    def colours(self, xy: Tensor, t: Tensor | int) -> Tensor:
        """RGB [..., 3] from 0 to 1, of the frames at their working size."""
        return self._read(COLOURS, xy, t) / 255

    def features(self, xy: Tensor, t: Tensor | int) -> Tensor:
        """The features [..., C] of the option ``features``. Declare them with ``@Training(features=True)``."""
        return self._read(FEATURES, xy, t, "features=True")

    def depth(self, xy: Tensor, t: Tensor | int) -> Tensor:
        """The prior [...] of the option ``depth``, which is positive. Declare it with ``@Training(depth=True)``."""
        return self._read(DEPTH, xy, t, "depth=True")

    def depth_mask(self, xy: Tensor, t: Tensor | int) -> Tensor:
        """1 [...] where that prior is reliable, and 0 where it was unknown or an outlier."""
        return self._read(RELIABLE, xy, t, "depth=True")

    def array(self, name: str, xy: Tensor, t: Tensor | int) -> Tensor:
        """The values [...] or [..., C] of ``VIDEO.NAME.npy``. Declare it with ``@Training(arrays=[NAME])``."""
        return self._read(ARRAY + name, xy, t, f"arrays=[{name!r}]")

    def _read(self, name: str, xy: Tensor, t: Tensor | int, declaration: str = "") -> Tensor:
        if name not in self._maps:
            raise ConfigError(f"it has not declared the {name}", cure=f"decorate it with @Training({declaration})")
        if name not in self._uploaded:
            self._uploaded[name] = upload(np.array(self._maps[name], order="C"), self._device)
        frames, h, w, *channels = self._uploaded[name].shape
        t = t if isinstance(t, Tensor) else torch.full((), t, device=xy.device)
        in_cells = raster_to_index(scale_tensor(xy.float(), self._size, (h, w)))
        x, y, frame = torch.broadcast_tensors(*in_cells.unbind(-1), t.long().clamp(0, frames - 1))
        cells, across, down = tensor_corners(x, y, h, w)
        values = bilinear_rows(self._uploaded[name].view(frames * h * w, -1), frame * (h * w) + cells, down, across)
        return values if channels else values[..., 0]


def read_array(path: Path, meta: VideoMeta) -> np.ndarray:
    """The maps of the frames in use, from a user's array [T, h, w] or [T, h, w, C] with all frames of the source."""
    cure = "save an array [frames, height, width] or [frames, height, width, channels] there with numpy.save"
    try:
        array = atomic.load_npy(path, mmap=True)
    except ArtifactError as error:
        raise InputError(error.what, error.why, cure) from error
    if array.ndim not in (3, 4) or array.dtype.kind not in "biuf" or not array.size:
        raise InputError(f"{shown(path)} contains {array.dtype} of the shape {list(array.shape)}", cure=cure)
    used = array[meta.start :: meta.stride][: meta.frames]
    if len(used) < meta.frames:
        why = f"{meta.name} uses the source's frames up to {meta.start + meta.stride * (meta.frames - 1)}"
        raise InputError(f"{shown(path)} has only {len(array)} frames", why, "save one map per frame of the source")
    if not all(np.isfinite(frame).all() for frame in used):
        cure = "replace them by 0, and add a channel that masks them"
        raise InputError(f"{shown(path)} contains NaN or infinite values", "they would spread to all weights", cure)
    return used if used.dtype in (np.bool_, np.uint8, np.float16, np.float32) else used.astype(np.float32)
