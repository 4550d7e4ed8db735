"""One step along a flow, with its forward-backward error."""

from typing import Protocol

import numpy as np

from everypoint.geometry import length


class Flows(Protocol):
    """Flows between frames of ``size`` (H, W), stored or computed on demand; see :class:`FlowStore`."""

    size: tuple[int, int]

    def has(self, i: int, j: int, /) -> bool:
        """Whether there is a flow i -> j."""

    def sample(self, i: int | np.ndarray, j: int | np.ndarray, xy: np.ndarray, /) -> np.ndarray:
        """The flows i -> j at index points [N, 2]."""


def step(store: Flows, i: int | np.ndarray, j: int | np.ndarray, xy: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Carry index points [N, 2] from frames i to j -> (points [N, 2], forward-backward error [N] in pixels).

    The frames are the same for all points or int [N].
    """
    there = xy + store.sample(i, j, xy)
    back = there + store.sample(j, i, there)
    error = length(back - xy)
    if (lost := ~np.isfinite(error)).any():
        error[lost] = np.inf
        there = np.where(np.isfinite(there).all(-1, keepdims=True), there, xy)
    return there.astype(np.float32, copy=False), error.astype(np.float32, copy=False)
