"""What ``everypoint.Stream`` needs of a tracker that answers each frame from the past alone."""

from typing import NamedTuple, Protocol

import numpy as np


class Estimates(NamedTuple):
    """Where N points are in one frame, in its index coordinates."""

    xy: np.ndarray  # float32 [N, 2]
    visible: np.ndarray  # bool [N]
    confidence: np.ndarray  # float32 [N], 0..1
    error: np.ndarray  # float32 [N], px that each is expected to be off; NaN where that is unknown


class CausalTracker(Protocol):
    """Follows points through frames that arrive one at a time. Its caller validates all arguments.

    The ``implementation`` of a causal preset has a function ``open_causal(preset, device, history)`` that
    returns one. ``history`` is the number of frames before the newest in which points may still start.
    """

    def step(self, frame: np.ndarray) -> None:
        """Move all points into the next frame, uint8 [H, W, 3] RGB. Another size shows the same view, rescaled."""

    def add(self, xy: np.ndarray, ago: int = 0) -> None:
        """Append points that were at ``xy`` [N, 2] so many frames ago, in index coordinates of the newest frame."""

    def keep(self, kept: np.ndarray) -> None:
        """End all points but those for which ``kept`` [N] is true."""

    def estimates(self) -> Estimates:
        """The points in the newest frame, in the order in which they were added."""
