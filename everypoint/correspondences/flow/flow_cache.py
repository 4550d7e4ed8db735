"""Memory for the flows of one video, from which points of many pairs of frames are read at once."""

from __future__ import annotations

from collections.abc import Mapping

import numpy as np

from everypoint.base.numerics.lookups import flows_at, per_point
from everypoint.correspondences.flow.coarse import CoarseFlow
from everypoint.errors import ArtifactError

PASSING = 0.25  # share of the memory for flows that do not stay


class FlowCache:
    """Numbered flows, side by side in one array.

    Trackers read all flows several times, in the same order. So the first ones stay. If the memory is too small for
    all, the others pass through the rest of it: each replaces the oldest there.

    Args:
        size: (H, W) of the frames.
        grids: int [P, 2], (h, w) of each flow.
        megabytes: of memory, which is taken as it fills.
    """

    def __init__(self, size: tuple[int, int], grids: np.ndarray, megabytes: float) -> None:
        self._sides = np.asarray(grids, np.int64).reshape(-1, 2)[:, ::-1].copy()  # (w, h)
        self._scale = (self._sides / size[::-1]).astype(np.float32)
        self._lengths = self._sides.prod(axis=1)  # all sizes and places count vectors
        ends, total = self._lengths.cumsum(), int(self._lengths.sum())
        capacity = min(int(1e6 * megabytes / 4), total)
        fitting = int(np.searchsorted(ends, (1 - PASSING) * capacity, side="right"))
        self.staying = len(ends) if total == capacity else fitting  # so many stay, from the first on
        self._first = ends - self._lengths  # where each flow begins
        self._begin = self._next = int(self._lengths[: self.staying].sum())  # of the ring for passing flows
        self._nodes = np.empty(max(capacity, self._begin + self._lengths.max(initial=0)), np.int32)  # (x, y) as int16
        self._held, self._unit = np.zeros(len(ends), bool), np.ones(len(ends), np.float32)

    def has(self, number: int | np.ndarray) -> np.ndarray:
        """Whether flows are held."""
        return self._held[number]

    def arrays(self) -> dict[str, np.ndarray]:
        """The flows that stay, and which of them are held."""
        return {
            "nodes": self._nodes[: self._begin],
            "held": self._held[: self.staying],
            "unit": self._unit[: self.staying],
        }

    def restore(self, arrays: Mapping[str, np.ndarray]) -> None:
        """Take over :meth:`arrays` of flows of the same sizes; raises :class:`ArtifactError` if they do not fit."""
        mine = self.arrays()
        if any(name not in arrays or arrays[name].shape != array.shape for name, array in mine.items()):
            raise ArtifactError("the kept flows are of another video")
        for name, array in mine.items():
            array[:] = arrays[name]

    def flow(self, number: int) -> CoarseFlow:
        """A flow that is held. It stays as it is when another one takes its place."""
        (w, h), first = self._sides[number], self._first[number]
        steps = self._nodes[first : first + w * h].view(np.int16).reshape(h, w, 2)
        return CoarseFlow(steps if number < self.staying else steps.copy(), float(self._unit[number]))

    def put(self, number: int, flow: CoarseFlow) -> None:
        """Hold a flow."""
        length = self._lengths[number]
        if number >= self.staying:
            self._first[number] = self._free_in_ring(length)
        self._nodes[self._first[number] :][:length] = np.ascontiguousarray(flow.steps).view(np.int32).ravel()
        self._unit[number] = flow.unit
        self._held[number] = True  # last, since other threads may then read it

    def _free_in_ring(self, length: int) -> int:
        """Where the next passing flow of so many vectors begins; what it replaces is dropped."""
        if self._next + length > len(self._nodes):
            self._next = self._begin
        begin, self._next = self._next, self._next + length
        self._held[(self._first < self._next) & (self._first + self._lengths > begin)] = False
        return begin

    def sample(self, number: int | np.ndarray, xy: np.ndarray) -> np.ndarray:
        """Bilinear flow float32 [N, 2] in pixels at index points [N, 2], edges extended.

        Args:
            number: of flows that are held, one or int [N].
            xy: points of the frame. NaN counts as 0.
        """
        found, layout = np.empty((len(xy), 2), np.float32), (self._first, self._sides, self._scale, self._unit)
        nodes = self._nodes.view(np.int16).reshape(-1, 2)
        flows_at(nodes, layout, *per_point(number, xy), found)
        return found
