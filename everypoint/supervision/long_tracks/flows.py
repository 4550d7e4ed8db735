"""The flows from which long tracks are chained, one temporal window after another."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.flows import FlowStore
from everypoint.config.flow import POWERS, FlowMethod
from everypoint.correspondences.filter.checked import FlowMasks
from everypoint.correspondences.flow.live import LiveFlows
from everypoint.correspondences.flow.loaded import LoadedFlows
from everypoint.correspondences.flow.pairs import plan_pairs
from everypoint.geometry import scale_index


class FilteredFlows(NamedTuple):
    """Stored flows, such as RAFT's, with the masks that the stage filter has made for them."""

    store: FlowStore
    masks: FlowMasks


class FilteredWindow:
    """Filtered flows within a ``window``, whose frames count from 0 and are enlarged to ``size`` (H, W)."""

    def __init__(self, flows: FilteredFlows, window: range, size: tuple[int, int]) -> None:
        self.size = size
        self._flows, self._masks, self._first = LoadedFlows(flows.store, window, POWERS), flows.masks, window.start
        self._factors = np.divide(size, flows.store.size)[::-1].astype(np.float32)

    def has(self, i: int, j: int) -> bool:
        """Whether there is a flow i -> j."""
        return self._flows.has(i, j)

    def sample(self, i: int | np.ndarray, j: int | np.ndarray, xy: np.ndarray) -> np.ndarray:
        """The flows i -> j at index points [N, 2]."""
        return np.asarray(self._flows.sample(i, j, self._in_stored_pixels(xy)) * self._factors)

    def passed(self, i: np.ndarray, j: np.ndarray, xy: np.ndarray) -> np.ndarray:
        """Whether the flows i -> j at index points [N, 2] have passed the filter, bool [N]."""
        return self._masks.passed(i + self._first, j + self._first, self._in_stored_pixels(xy))

    def _in_stored_pixels(self, xy: np.ndarray) -> np.ndarray:
        return xy if self.size == self._flows.size else scale_index(xy, self.size, self._flows.size)


def flows_by_window(
    flow: FlowMethod | FilteredFlows, frames: np.ndarray, windows: Sequence[range], threads: int
) -> Iterator[LiveFlows | FilteredWindow]:
    """The flows of each window of ``frames`` uint8 [T, H, W, 3]. Those of a cheap method are computed here."""
    if isinstance(flow, FilteredFlows):
        flow.store.check_all(threads)
        yield from (FilteredWindow(flow, window, (frames.shape[1], frames.shape[2])) for window in windows)
        return
    before = None
    for k, window in enumerate(windows):
        flows = LiveFlows(frames[window.start : window.stop], flow, plan_pairs(len(window), flow.gaps))
        if before is not None:  # neighbouring windows overlap
            flows.adopt(before, window.start - windows[k - 1].start)
        before = flows
        flows.prepare(threads)
        yield flows
