"""Flows and features only where and when the points need them.

Template alignment (``draft``) follows the points first, which takes next to no time. In the windows of a long video,
those of which it is certain in every frame are done. If the others stay in a small part of the frame, only that region
is tracked, at the video's own resolution as far as that takes less time than the whole working frame.
"""

from __future__ import annotations

import functools
import gc
from collections.abc import Callable, Generator, Sequence
from dataclasses import replace
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.alignment.full_resolution import at_full_resolution, unless_moved
from everypoint.alignment.texture import surfaces_of
from everypoint.config.draft import DraftOptions
from everypoint.geometry import index_to_raster, raster_to_index
from everypoint.track_arrays import Follow, TracksWithError
from everypoint.tracking import draft
from everypoint.tracking.base import TrackInputs
from everypoint.windows.tracker import open_and_follow

CERTAIN = 0.9  # confidence of template alignment
MARGIN = 64.0  # px of the working frame around the points
EDGE = 12.0  # px from the edge of a region within which a point may have left it
SMALL = 0.5  # share of the frame that a region may cover
SHARP = 0.3  # share of the working frame's pixels up to which a region is read at a higher resolution
MOST_POINTS = 256  # more take longer to draft than a region saves

Open = Callable[[TrackInputs, float], Follow]  # the tracker of some frames, given their share of the whole frame


class Region(NamedTuple):
    """A rectangle of the working frame, in raster coordinates (x, y)."""

    first: np.ndarray
    last: np.ndarray

    @classmethod
    def around(cls, xy: np.ndarray, margin: float, sides: np.ndarray) -> Region:
        """The region around index points [..., 2] in a frame with the ``sides`` (W, H)."""
        xy = index_to_raster(xy.reshape(-1, 2)).clip(0, sides)
        return cls(np.maximum(xy.min(0) - margin, 0), np.minimum(xy.max(0) + margin, sides))

    def share(self, sides: np.ndarray) -> float:
        """Of the frame's area."""
        return float(np.prod((self.last - self.first) / sides))

    def left_by(self, xy: np.ndarray, sides: np.ndarray) -> np.ndarray:
        """Which tracks [T, N, 2] come near an edge beyond which the frame goes on, bool [N]."""
        xy = index_to_raster(xy)
        near = ((xy < self.first + EDGE) & (self.first > 0)) | ((xy > self.last - EDGE) & (self.last < sides))
        return near.any((0, 2))


class Focused:
    """A tracker of successive frames that computes little for few points.

    Calls cut out regions until these have cost as much as the whole frames would. From then on the whole frames serve
    all calls.

    Args:
        inputs: the frames and their originals.
        open_region: opens the tracker of a region.
        whole: opens that of the whole frames.
        skip: whether template alignment alone may finish a point.
    """

    def __init__(self, inputs: TrackInputs, open_region: Open, whole: Callable[[], Follow], skip: bool) -> None:
        self._inputs, self._open_region, self._open_whole, self._skip = inputs, open_region, whole, skip
        self._sides, self._spent = np.array(inputs.frames.shape[2:0:-1]), 0.0

    @functools.cached_property
    def whole(self) -> Follow:
        """The tracker of the whole frames."""
        self._spent = 1.0
        return self._open_whole()

    def __call__(self, queries: np.ndarray) -> TracksWithError:
        """Follow queries [N, 3] (t, x, y index)."""
        if len(queries) and not self._skip and not self._suits(queries):
            return self._within(None, queries)
        found = draft.open_tracker(DraftOptions(memory_mb=32), self._inputs)(queries)
        certain = (found.visible & (found.confidence >= CERTAIN)).all(0) & self._skip
        if certain.any():
            found.put(certain, at_full_resolution(found.columns(certain), queries[certain], None, self._inputs))
        rows, margin = np.flatnonzero(~certain), MARGIN
        while len(rows):
            region = self._region(found.tracks[:, rows], margin)
            found.put(rows, self._within(region, queries[rows]))
            rows = rows[region.left_by(found.tracks[:, rows], self._sides)] if region else rows[:0]
            margin *= 2
        return found

    def _suits(self, queries: np.ndarray) -> bool:
        """Whether a region may do. Textureless points take their motion from all over the frame."""
        small = self._region(queries[None, :, 1:], MARGIN) is not None
        return small and not surfaces_of(self._inputs.frames, queries).plain.any()

    def _region(self, xy: np.ndarray, margin: float) -> Region | None:
        """The region of tracks [T, n, 2]; None if the whole frames are better."""
        region = Region.around(xy, margin, self._sides)
        small = region.share(self._sides) <= min(SMALL, 1 - self._spent)
        return region if small and xy.shape[1] <= MOST_POINTS else None

    def _within(self, region: Region | None, queries: np.ndarray) -> TracksWithError:
        """Follow queries in the whole frames, or in a region as in a video of its own."""
        if region is None:
            return open_and_follow(lambda: self.whole, queries, self._inputs.frames.shape[1:3])
        share = region.share(self._sides)
        self._spent += share
        gc.collect()  # loading compiled loops leaves cycles, which hold the flows of the region before
        cut = None
        with unless_moved():
            cut = _cut(self._inputs, region, share)
        inputs, per_pixel, corner = cut or _cut(replace(self._inputs, originals=None), region, share)
        asked = queries.copy()
        asked[:, 1:] = raster_to_index((index_to_raster(queries[:, 1:]) - corner) / per_pixel)
        found = open_and_follow(lambda: self._open_region(inputs, share), asked, inputs.frames.shape[1:3])
        xy = raster_to_index(index_to_raster(found.tracks) * per_pixel + corner)
        return found._replace(tracks=xy, error=found.error * per_pixel.max())


def _cut(inputs: TrackInputs, region: Region, share: float) -> tuple[TrackInputs, np.ndarray, np.ndarray]:
    """The frames of a region, the size (x, y) of their pixels in the working frame, and where they begin there."""
    frames, originals = inputs.frames, inputs.originals
    images, scale = iter(frames), np.ones(2)
    if originals is not None:
        scale = np.divide(inputs.original_size or frames.shape[1:3], frames.shape[1:3])[::-1]
        images = originals(range(len(frames)))
    first, last = np.rint(region.first * scale).astype(int), np.rint(region.last * scale).astype(int)
    box, sides = np.s_[first[1] : last[1], first[0] : last[0]], last - first
    size = np.rint(sides * min(1.0, max(1.0, (SHARP / share) ** 0.5) / scale.max())).astype(int)

    def own(numbers: Sequence[int]) -> Generator[np.ndarray, None, None]:
        yield from (np.ascontiguousarray(image[box]) for image in originals(numbers))  # type: ignore[misc]

    cut = np.stack([cv2.resize(image[box], size, interpolation=cv2.INTER_AREA) for image in images])
    shrunk = originals is not None and (sides > 1.1 * size).any()
    return replace(inputs, frames=cut, originals=own if shrunk else None), sides / size / scale, first / scale
