"""Compensates the camera's motion, which a small model would take too long to learn."""

from typing import Any, override

import numpy as np
import torch
from torch import Tensor, nn

from everypoint.motion.model import VideoModel


class SteadyModel(VideoModel):
    """A model whose frames can follow the camera. Subclasses pass their points through ``steady``."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self.steady = CameraCompensation()

    def set_camera(self, affines: np.ndarray) -> None:
        """Compensate the camera's motion, given affine maps [T, 3, 3] of index points into any common plane."""
        self.steady.set(affines, self.frame_size)

    def set_paths(self, paths: np.ndarray) -> None:
        """After :meth:`set_camera`, also compensate the residual motion [T, K, 2] at K depths."""
        self.steady.paths, self.steady.span = torch.from_numpy(paths), torch.tensor(self.depth_range).double()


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
