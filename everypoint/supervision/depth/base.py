"""The interface of depth priors.

A depth prior is the module that an option class of :mod:`everypoint.config.depth` names as its ``implementation``. It
binds ``BACKEND`` to a subclass of :class:`DepthBackend`.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

import numpy as np

from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.depth import DepthMethod

if TYPE_CHECKING:
    import torch


class DepthBackend(Protocol):
    """A source of depth: the distance of each visible point along the camera's axis."""

    def __init__(self, options: DepthMethod, device: torch.device | str) -> None: ...

    def maps(self, frames: np.ndarray, meta: VideoMeta, place: Path | None) -> Iterator[np.ndarray]:
        """Yield the depth [h, w] of each frame of uint8 [T, H, W, 3] RGB, all of one size.

        The cells of a map tile the frame, as :func:`everypoint.geometry.sample_resized` expects. Unknown depth is not
        finite or not positive. ``place`` is the user's folder for the video, if there is one.
        """
        ...

    def finish(self, depth: np.ndarray) -> None:
        """Change the stored maps float16 [T, h, w] in place, for priors that need all of them to know their scale."""

    def describe(self) -> dict[str, Any]:
        """Everything that the depth depends on besides the frames, as JSON-like values. Call it last.

        ``unit`` is ``metre``, or ``relative`` if depths are comparable within the video but have no known scale.
        """
        ...
