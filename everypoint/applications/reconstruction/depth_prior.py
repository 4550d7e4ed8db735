"""Depth from the camera's own motion, as a model's prior. What moves gets the nearest known depth, and is masked."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.applications.reconstruction.reconstruct import reconstruct
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.applications.reconstruction import GeometryOptions
from everypoint.config.depth import ParallaxDepth
from everypoint.errors import InputError
from everypoint.supervision.depth.base import DepthBackend


class Parallax(DepthBackend):
    """The depth maps of the stage geometry with its default options."""

    def __init__(self, options: ParallaxDepth, device: Any = "cpu") -> None:
        pass

    def maps(self, frames: np.ndarray, meta: VideoMeta, place: Path | None) -> Iterator[np.ndarray]:
        """Yield the depth of each frame. Raises :class:`InputError` unless the camera moves in some shot."""
        geometry = reconstruct(frames, meta, GeometryOptions.model_validate({}))
        if all(shot.verdict != "moves" for shot in geometry.shots):
            why, cure = "; ".join(map(str, geometry.shots)), "use a depth network, such as depth: {kind: zoedepth}"
            raise InputError(f"{meta.name} has no parallax", why, cure)
        return iter(geometry.depth)

    def describe(self) -> dict[str, Any]:
        return {"kind": "parallax", "unit": "relative"}


BACKEND = Parallax
