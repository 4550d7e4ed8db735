"""Dense inverse search flow, which needs no weights: OpenCV's, or ours for the quality ``lean``.

Source: Kroeger et al., Fast Optical Flow using Dense Inverse Search, ECCV 2016.
"""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING

import cv2
import numpy as np
from cachetools import FIFOCache

from everypoint.config.flow import Dis
from everypoint.correspondences.flow.coarse import CoarseFlow, added, enlarge, pack, scaled
from everypoint.correspondences.flow.compiled_dis import CompiledDis, coarsest_level
from everypoint.geometry import inside_index

if TYPE_CHECKING:
    import torch

_PRESETS = {
    "ultrafast": cv2.DISOPTICAL_FLOW_PRESET_ULTRAFAST,
    "fast": cv2.DISOPTICAL_FLOW_PRESET_FAST,
    "lean": cv2.DISOPTICAL_FLOW_PRESET_MEDIUM,
    "medium": cv2.DISOPTICAL_FLOW_PRESET_MEDIUM,
}
Read = Callable[[int, int], CoarseFlow]  # of a source and a target
Greys = dict[tuple[int, ...], FIFOCache]  # size -> frame -> its luma; the grids of a session share them
SMALLEST_SIDE = 32  # below this the coarsest level of the search holds no patch; frames are enlarged to it
GREYS_HELD = 100  # frames: more than the longest gap of a usual plan, both ways
SMOOTHNESS, SMOOTHNESS_NEAR = 20.0, 10.0  # OpenCV's alpha: its default, and ours for neighbouring frames
LEAN = 4, 2  # px between patches, and rounds of smoothing; medium has 3 and 5
POLISH = 6, 1  # the same where `lean` polishes the flow between neighbouring frames at full resolution
FAST_PAN = 0.09  # of the longer side; a search from rest misses a larger common motion
PAN_SIDE, LEAST_PEAK = 128, 0.15  # px of the images whose phase correlation finds it, and the peak that counts
COMPARED = 15  # cells along a side of the square in which the better of two flows is chosen


@contextlib.contextmanager
def _one_thread() -> Iterator[None]:
    """OpenCV on one thread. DIS propagates matches within stripes of the frame, which it hands out to threads.

    No dependence on their number was seen (OpenCV 5, one to four threads), but none is promised either.
    """
    before = cv2.getNumThreads()
    cv2.setNumThreads(1)
    try:
        yield
    finally:
        cv2.setNumThreads(before)


class _Grid:
    """A search and the size of the images that it gets, some level of a pyramid of the frames."""

    def __init__(
        self, quality: str, sides: Sequence[int], greys: Greys, *, full: bool = False, near: bool = False
    ) -> None:
        self.search = cv2.DISOpticalFlow_create(_PRESETS[quality])
        level = 0 if full else _finest_level(self.search, sides)
        self.size = tuple(side >> level for side in sides)
        self.search.setFinestScale(0)  # the images are that small already
        self.search.setVariationalRefinementAlpha(alpha := SMOOTHNESS_NEAR if near else SMOOTHNESS)
        if quality == "lean":
            self.search = CompiledDis(*(POLISH if full else LEAN), alpha)
        self._greys = greys.setdefault(self.size, FIFOCache(GREYS_HELD))
        self._again = functools.partial(_Grid, quality, sides, greys, full=full, near=near)

    def grey(self, frames: np.ndarray, index: int) -> np.ndarray:
        """The luma of a frame of [T, H, W, 3], uint8 [h, w]."""
        if index not in self._greys:
            grey = cv2.cvtColor(np.ascontiguousarray(frames[index]), cv2.COLOR_RGB2GRAY)
            way = cv2.INTER_AREA if self.size[0] < grey.shape[0] else cv2.INTER_LINEAR
            self._greys[index] = cv2.resize(grey, self.size[::-1], interpolation=way)
        return self._greys[index]

    def flow(self, frames: np.ndarray, source: int, target: int, start: np.ndarray | None = None) -> np.ndarray:
        """The flow float32 [h, w, 2] in cells of this grid."""
        first, second = self.grey(frames, source), self.grey(frames, target)
        pan = _fast_pan(first, second) if start is None else None
        flow = self.search.calc(first, second, start)
        if pan is None:
            return flow
        # The start from rest finds a subject that the camera follows, and the start from the pan its background.
        if isinstance(self.search, CompiledDis):
            panned = self.search.calc(first, second, pan[None, None] / np.float32(self.size[::-1]))
        else:  # OpenCV's search remembers its start
            panned = self._again().search.calc(first, second, np.tile(pan, (*self.size, 1)))
        return np.where((_misfit(first, second, flow) < _misfit(first, second, panned))[..., None], flow, panned)


def _misfit(first: np.ndarray, second: np.ndarray, flow: np.ndarray) -> np.ndarray:
    """The mean difference [h, w] of two grey images along a flow, around each pixel.

    A pixel that the flow carries out of the frame counts with the mean of the others.
    """
    places = flow + np.indices(first.shape, np.float32)[::-1].transpose(1, 2, 0)
    apart = cv2.absdiff(first, cv2.remap(second, places, None, cv2.INTER_LINEAR)).astype(np.float32)
    inside = inside_index(places, *first.shape)
    apart[~inside] = apart[inside].mean() if inside.any() else 0
    return cv2.blur(apart, (COMPARED, COMPARED))


def _fast_pan(first: np.ndarray, second: np.ndarray) -> np.ndarray | None:
    """The shift float32 [2] in px that two grey images have in common, if it is too large for a search from rest."""
    small = [max(8, round(side * min(1, PAN_SIDE / max(first.shape)))) for side in first.shape[::-1]]
    images = [cv2.resize(of, small, interpolation=cv2.INTER_AREA).astype(np.float32) for of in (first, second)]
    shift, peak = cv2.phaseCorrelate(*(of - of.mean() for of in images), cv2.createHanningWindow(small, cv2.CV_32F))
    pan = (np.divide(first.shape[::-1], small) * shift).astype(np.float32)
    return pan if peak > LEAST_PEAK and np.linalg.norm(pan) > FAST_PAN * max(first.shape) else None


class DisSession:
    """Flows of one video, computed on the grid of the search's finest level: a quarter of the pixels, or less.

    With quality ``medium`` neighbouring frames are searched at full resolution and with less smoothing, at four times
    the cost: all longer tracks are made of their flows. On the development clips this wins up to 5 AJ (horsejump-high).
    With ``lean`` they are searched like the others, and only polished at full resolution.
    """

    def __init__(self, frames: np.ndarray, options: Dis) -> None:
        self._frames, self._size, self._options = frames, tuple(frames.shape[1:3]), options
        sides, quality = [max(side, SMALLEST_SIDE) for side in self._size], options.quality
        grid = functools.partial(_Grid, quality, sides, {})
        self._grid = grid()
        self._started = grid()  # a search remembers the last start that it was given, also where a call gives it none
        self._near = grid(full=True, near=True) if options.is_fine else self._grid
        self._rough = grid(near=True) if quality == "lean" else None

    def grid(self, gap: int) -> tuple[int, int]:
        """Size (h, w) of the flows over ``gap`` frames, as :meth:`coarse` returns them."""
        return (self._near if gap == 1 else self._grid).size

    def flows(self, source: int, targets: Sequence[int]) -> np.ndarray:
        """Flows float32 [n, H, W, 2] in pixels; see :class:`everypoint.correspondences.flow.base.FlowSession`."""
        result = np.empty((len(targets), *self._size, 2), np.float32)
        with _one_thread():
            for row, target in enumerate(targets):
                result[row] = enlarge(self.coarse(source, target), self._size)
        return result

    def coarse(self, source: int, target: int, read: Read | None = None) -> CoarseFlow:
        """The flow on the grid of its search. The caller sets OpenCV to one thread.

        ``read`` returns shorter flows of this session that are known already; without it they are computed again.
        """
        gap, start = abs(source - target), None
        grid = self._near if gap == 1 else self._grid
        if self._options.is_composed(gap):
            grid, middle, read = self._started, (source + target) // 2, read or self.coarse
            start = added(read(source, middle), read(middle, target), grid.size, self._size)
        elif gap == 1 and self._rough:
            start = self._rough.flow(self._frames, source, target)
        return pack(scaled(grid.flow(self._frames, source, target, start), self._size))


def _finest_level(search: cv2.DISOpticalFlow, sides: Sequence[int]) -> int:
    """The finest level that OpenCV searches in images of these sides; level n has 1/2^n of the pixels per side.

    Small images have no coarser level than the preset's finest one. OpenCV searches those at full size.
    """
    return search.getFinestScale() if coarsest_level(sides) >= search.getFinestScale() else 0


class DisBackend:
    """DIS between luma images; always on the CPU, one thread, so that equal input gives equal bits."""

    def __init__(self, options: Dis, device: torch.device | str = "cpu") -> None:
        self._options = options

    def open(self, frames: np.ndarray) -> DisSession:
        return DisSession(frames, self._options)


BACKEND = DisBackend
