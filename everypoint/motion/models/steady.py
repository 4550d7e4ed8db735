"""Takes the camera's motion out of a video, so that a bijection has to learn only the rest."""

from __future__ import annotations

from typing import Any

import numpy as np
import torch
from torch import Tensor, nn


class Steady(nn.Module):
    """One affine map per frame, into a common plane of the size of a frame. Until they are set, points stay."""

    maps: Tensor | None  # [2, T, 6]: into the plane and back, the first two rows of each matrix

    def __init__(self) -> None:
        super().__init__()
        self.register_buffer("maps", None)

    def set(self, camera: np.ndarray, size: tuple[int, int]) -> None:
        """Use maps [T, 3, 3] of index points into any plane, scaled so that all frames (H, W) together fill one."""
        last = np.maximum(np.subtract(size[::-1], 1), 1)
        corners = np.array([[0, 0, 1], [last[0], 0, 1], [0, last[1], 1], [*last, 1]])
        spread = np.einsum("tab,cb->tca", camera[:, :2], corners).reshape(-1, 2)
        scale = last / np.ptp(spread, axis=0)
        into = np.vstack([np.column_stack([np.diag(scale), -scale * spread.min(0)]), [0, 0, 1]]) @ camera
        self.maps = torch.from_numpy(np.stack([into, np.linalg.inv(into)])[:, :, :2].reshape(2, -1, 6))

    def forward(self, xy: Tensor, frame: Tensor, back: bool = False) -> Tensor:
        """Index points [N, 2] of frames [N] in the plane, or the other way."""
        if self.maps is None:
            return xy
        (a, b, c, d, e, f), (x, y) = self.maps[int(back)].index_select(0, frame).unbind(1), xy.double().unbind(1)
        return torch.stack([a * x + b * y + c, d * x + e * y + f], 1).to(xy.dtype)

    def _load_from_state_dict(self, state_dict: dict[str, Any], prefix: str, *args: Any, **options: Any) -> None:
        if self.maps is None and f"{prefix}maps" in state_dict:
            self.maps = torch.empty_like(state_dict[f"{prefix}maps"])
        super()._load_from_state_dict(state_dict, prefix, *args, **options)
