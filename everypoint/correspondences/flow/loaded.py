"""Stored flows of some frames in memory, where points of many pairs of frames are read in one call."""

from collections.abc import Sequence

import numpy as np

from everypoint.base.artifacts.flows import NOT_REPRESENTABLE, SCALE, FlowStore
from everypoint.config.cost import HELD_MB
from everypoint.correspondences.flow.coarse import CoarseFlow
from everypoint.correspondences.flow.flow_cache import FlowCache
from everypoint.correspondences.flow.pairs import plan_pairs


class LoadedFlows:
    """The flows of a store within a ``window``, whose frames are counted from 0.

    Those over ``gaps`` frames are loaded, as far as they fit into memory. The others are read from their files, and so
    are flows with vectors that could not be stored.
    """

    def __init__(self, store: FlowStore, window: range, gaps: Sequence[int]) -> None:
        self.size = store.size
        self._store = store
        self._first = window.start
        plan = plan_pairs(len(window), tuple(gaps))
        pairs = [(i, j) for i, targets in plan.items() for j in targets if self.has(i, j)]
        pairs.sort(key=lambda pair: abs(pair[0] - pair[1]))
        del pairs[int(1e6 * HELD_MB / (4 * self.size[0] * self.size[1])) :]
        self._numbers = np.full((len(window), len(window)), -1)
        self._held = FlowCache(self.size, np.array([self.size] * len(pairs)), HELD_MB)
        for number, (i, j) in enumerate(pairs):
            steps = store.encoded(i + self._first, j + self._first)
            if steps.min() > NOT_REPRESENTABLE:
                self._held.put(number, CoarseFlow(steps, 1 / SCALE))
                self._numbers[i, j] = number

    def has(self, i: int, j: int) -> bool:
        """Whether there is a flow i -> j."""
        return self._store.has(i + self._first, j + self._first)

    def sample(self, i: int | np.ndarray, j: int | np.ndarray, xy: np.ndarray) -> np.ndarray:
        """See :meth:`FlowStore.sample`."""
        numbers = np.broadcast_to(self._numbers[i, j], len(xy))
        if (loaded := numbers >= 0).all():
            return self._held.sample(numbers, xy)
        found = np.empty((len(xy), 2), np.float32)
        found[loaded] = self._held.sample(numbers[loaded], xy[loaded])
        source, target = (np.broadcast_to(t, len(xy))[~loaded] + self._first for t in (i, j))
        found[~loaded] = self._store.sample(source, target, xy[~loaded])
        return found
