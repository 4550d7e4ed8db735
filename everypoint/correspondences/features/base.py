"""The interface of feature back-ends.

A back-end is the module that an option class of :mod:`everypoint.config.features` names as its ``implementation``. It
binds ``BACKEND`` to a class with the methods ``describe`` and ``features`` of :class:`FeatureBackend`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import numpy as np
import torch

from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.numerics.reproducible import full_precision
from everypoint.config.cost import Size
from everypoint.data.assets.pretrained import Pretrained


class FeatureBackend(Pretrained):
    """Describes the appearance around every point of a frame by a vector."""

    def describe(self) -> dict[str, Any]:
        """Everything that the features depend on besides the frames, as JSON-like values."""
        return {"kind": self._options.kind, "weights": sha256_of(self.weights)}

    @torch.inference_mode()
    def features(
        self,
        frames: np.ndarray,
        step: Callable[[], None] | None = None,
        allocate: Callable[[tuple[int, ...], Any], np.ndarray] = np.empty,
    ) -> np.ndarray:
        """Feature maps float16 [T, h, w, C] of frames uint8 [T, H, W, 3] RGB. ``step`` is called after each frame.

        Vectors have length 1. The cells of a map tile the frame, as :func:`everypoint.geometry.sample_resized` expects.
        ``allocate(shape, dtype)`` creates the result, in memory or in a file.
        """
        h, w, _ = self._options.map_size(Size(*frames.shape[:3]))
        with full_precision():
            for t, found in enumerate(self.maps(frames, h, w)):
                if t == 0:
                    maps = allocate((len(frames), *found.shape), np.float16)
                maps[t] = found
                if step is not None:
                    step()
        return maps

    def maps(self, frames: np.ndarray, h: int, w: int) -> Iterator[np.ndarray]:
        """The map [h, w, C] of each frame."""
        raise NotImplementedError
