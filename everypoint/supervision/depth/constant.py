"""The same depth everywhere: a plane that faces the camera, for scenes of unknown depth."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from everypoint.base.artifacts.video import VideoMeta
from everypoint.config import depth as options_of
from everypoint.supervision.depth.base import DepthBackend

if TYPE_CHECKING:
    import torch


class ConstantDepth(DepthBackend):
    """``depth.value`` metres in every frame. The maps have a single cell, which covers the frame."""

    def __init__(self, options: options_of.ConstantDepth, device: torch.device | str = "cpu") -> None:
        self._value = options.value

    def maps(self, frames: np.ndarray, meta: VideoMeta, place: Path | None) -> Iterator[np.ndarray]:
        return itertools.repeat(np.full((1, 1), self._value), len(frames))

    def describe(self) -> dict[str, Any]:
        return {"kind": "constant", "unit": "metre", "value": self._value}


BACKEND = ConstantDepth
