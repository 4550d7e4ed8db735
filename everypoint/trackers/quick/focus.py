"""Flows and features only where and when a point needs them.

If the camera stands still and only a small region of the frames changes, that region is tracked as a video of its own,
at a higher resolution. Template alignment (``draft``) is enough for the points outside it. In each step of a long
video, it also gives all points a ``head_start``. A thing that is too faint to shape the region is tracked in the whole
frames.

The region depends on the frames alone, and each point's way on its own query. So no track depends on the other points.
"""

import functools
import gc
from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple, cast

import cv2
import numpy as np

from everypoint.base.artifacts.long_tracks import Labels
from everypoint.base.track_arrays import TracksWithError
from everypoint.geometry import index_to_raster
from everypoint.trackers.alignment.full_resolution import at_full_resolution, unless_moved
from everypoint.trackers.blocks import open_and_follow
from everypoint.trackers.flight.launch import changes_in_middle
from everypoint.trackers.quick.head_start import CERTAIN, certain_draft, head_start
from everypoint.trackers.quick.past import ONLY_STEP, Past, StepFollow
from everypoint.trackers.quick.video import Placement
from everypoint.trackers.track_inputs import TrackInputs

CELL_PX = 4  # side of the squares in which colours are averaged, which removes most of the noise
CHANGE_LEVELS = 10  # by which the colour of such a cell must vary over time to count as changing
STILL_EDGES = 16  # between cells that do not change, from which the camera is known to stand still
NOISE_FACTOR, NOISE_LEVELS = 2, 2  # times the median variation of all cells, and levels more, that noise does not reach
FAINT_SHARE, AROUND_CELLS = 0.5, 5  # of the contrast in a square of so many cells, by which a moving thing changes them
MARGIN_PX = 64.0  # of the working frame, around what changes
EDGE_PX = 12.0  # from the edge of a region, within which a point may have left it
SMALL = 0.5  # share of the frame that a region may cover
SHARP = 0.3  # share of the working frame's pixels up to which a region is read at a higher resolution
RESTING_ERROR_PX = 1.0  # of a point that has too little texture to be aligned, where nothing changes

# The tracker of all frames, given its key frames in a region, their share of the whole frame, and where they lie.
Open = Callable[[TrackInputs, float, Placement], StepFollow]


class Region(NamedTuple):
    """A rectangle of the working frame, in raster coordinates (x, y)."""

    first: np.ndarray
    last: np.ndarray

    def grown(self, margin: float, sides: np.ndarray) -> Region:
        """The region with a margin, within a frame with the ``sides`` (W, H). An empty one stays empty."""
        if (self.last <= self.first).any():
            return self
        return Region(np.maximum(self.first - margin, 0), np.minimum(self.last + margin, sides))

    def share(self, sides: np.ndarray) -> float:
        """Its share of the area of a frame with the ``sides`` (W, H)."""
        return float(np.prod((self.last - self.first) / sides))

    def contains(self, xy: np.ndarray) -> np.ndarray:
        """Whether index points [..., 2] lie in it, bool [...]."""
        xy = index_to_raster(xy)
        return np.asarray(((xy >= self.first) & (xy <= self.last) & (self.first < self.last)).all(-1))


class Changes(NamedTuple):
    """Where the frames of a still camera change."""

    region: Region  # the bounding box of all that changes clearly; empty if nothing does
    faint: np.ndarray  # bool [h, w], the cells near a change that is above the noise, and large for their contrast

    def inside_and_resting(self, xy: np.ndarray, past: Past, sides: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Which index points [N, 2] of a frame with the ``sides`` (W, H) the region's tracker follows, and which rest.

        The region counts with half of its margin, so that a point has surroundings. A lost point may return in it.
        An occluded point that the flows still follow cannot rest, since it may be visible again.
        """
        is_occluded, is_lost = ~past.starts.decided.visible, ~past.starts.is_anchored
        inside = self.region.grown(MARGIN_PX / 2, sides).contains(xy)
        if self.region.share(sides) > 0:
            inside |= is_occluded & is_lost
        cells = np.array(self.faint.shape[::-1])
        x, y = (index_to_raster(xy) * cells / sides).astype(int).clip(0, cells - 1).T
        return inside, ~inside & ~self.faint[y, x] & (is_lost | ~is_occluded)


def changes_in(frames: np.ndarray) -> Changes | None:
    """What changes in frames uint8 [T, H, W, 3].

    Returns None if the region with its margin is too large to save time, or if nothing shows that the camera is still.
    """
    sides = np.array(frames.shape[2:0:-1])
    cells = np.maximum(sides // CELL_PX, 1)
    lowest = np.full((*cells[::-1], 3), 255, np.uint8)
    highest = np.zeros_like(lowest)
    region = Region(np.zeros(2), np.zeros(2))
    for frame in frames:
        small = cv2.resize(frame, cells, interpolation=cv2.INTER_AREA)
        lowest, highest = np.minimum(lowest, small), np.maximum(highest, small)
        variation = (highest - lowest).max(-1)
        x, y, width, height = cv2.boundingRect((variation > CHANGE_LEVELS).astype(np.uint8))
        region = Region(sides / cells * (x, y), sides / cells * (x + width, y + height))
        if region.grown(MARGIN_PX, sides).share(sides) > SMALL:
            return None
    still = highest.astype(float)
    still[y : y + height, x : x + width] = np.nan
    edges = sum((np.abs(np.diff(still, axis=axis)) > 2 * CHANGE_LEVELS).any(-1).sum() for axis in (0, 1))
    if edges < STILL_EDGES:
        return None
    around = np.ones((AROUND_CELLS, AROUND_CELLS), np.uint8)
    contrast = (cv2.dilate(highest, around) - cv2.erode(lowest, around)).max(-1)
    faint = variation > np.maximum(NOISE_FACTOR * np.median(variation) + NOISE_LEVELS, FAINT_SHARE * contrast)
    return Changes(region, cv2.dilate(faint.astype(np.uint8), around) > 0)


class Focused:
    """A tracker of successive frames that opens the tracker of a region, or of the whole frames, when a point needs it.

    Args:
        inputs: the frames and their originals.
        open_region: opens the tracker of a region.
        whole: opens that of the whole frames.
        key_times: the frames that are cut to the region, if not all.
    """

    def __init__(
        self,
        inputs: TrackInputs,
        open_region: Open,
        whole: Callable[[], StepFollow],
        key_times: np.ndarray | None = None,
    ) -> None:
        self._keys = inputs if key_times is None else inputs.of_times(key_times)
        self._inputs, self._open_region, self._open_whole = inputs, open_region, whole
        self._sides = np.array(inputs.frames.shape[2:0:-1])
        self._key_times = np.arange(len(inputs.frames)) if key_times is None else key_times

    def __call__(self, queries: np.ndarray, past: Past) -> TracksWithError:
        """Follow points from their starts [N, 3] (t, x, y index); see :meth:`StepTracker.track`."""
        if past.step == ONLY_STEP:
            return self._tracked(queries, past, np.ones(len(queries), bool))
        ahead = head_start(self._inputs, self._key_times, queries, past, lambda: self._changes is not None)
        found = self._tracked(ahead.queries, ahead.past, ~ahead.is_finished)
        ahead.write_into(found)
        return found

    def _tracked(self, queries: np.ndarray, past: Past, wanted: np.ndarray) -> TracksWithError:
        """The tracks of the ``wanted`` points, bool [N], each by the cheapest tracker that can follow it."""
        found, size = TracksWithError.empty(len(self._inputs.frames), queries), self._inputs.frames.shape[1:3]
        pending = wanted.copy()

        def follow(chosen: np.ndarray, open_tracker: Callable[[], StepFollow]) -> None:
            found.put(chosen, open_and_follow(open_tracker, size, queries[chosen], past.part(chosen)))

        if wanted.any() and (changes := self._changes) is not None:
            inside, resting = (wanted & of for of in changes.inside_and_resting(queries[:, 1:], past, self._sides))
            _rest(found, resting, past)
            pending[resting] = False
            pending[self._align(found, queries, np.flatnonzero(wanted & ~inside & past.starts.is_new))] = False
            if inside.any():
                follow(inside, lambda: self._in_region)
                core = changes.region.grown(MARGIN_PX - EDGE_PX, self._sides)
                reaches_edge = (found.visible & ~core.contains(found.tracks)).any(0)
                pending[inside] = reaches_edge[inside]
        if pending.any():
            past.memory.discard(past.starts.rows[pending])  # what the region's tracker has noted of them
            follow(pending, lambda: self._in_whole_frames)
        return found

    def prepare(self) -> None:
        """Open now the tracker that most moving points need."""
        if self._changes is None:
            _ = self._in_whole_frames
        elif self._changes.region.share(self._sides):
            _ = self._in_region

    @functools.cached_property
    def _changes(self) -> Changes | None:
        return changes_in(self._inputs.frames)

    def _align(self, found: TracksWithError, queries: np.ndarray, rows: np.ndarray) -> np.ndarray:
        """Write the tracks of those ``rows`` of which template alignment is certain in all frames, and return them."""
        drafted = certain_draft(self._inputs.frames).track(queries[rows])
        certain = (drafted.visible & (drafted.confidence >= CERTAIN)).all(0)
        if certain.any():  # a template hardly notices a tiny thing leave
            frames, xy = self._inputs.frames, drafted.tracks[:, certain]
            certain[certain] = ~changes_in_middle(frames, queries[rows[certain]], xy).any(0)
        if len(rows := rows[certain]):
            found.put(rows, at_full_resolution(drafted.columns(certain), queries[rows], None, self._inputs))
        return rows

    @functools.cached_property
    def _in_whole_frames(self) -> StepFollow:
        return self._open_whole()

    @functools.cached_property
    def _in_region(self) -> StepFollow:
        region = cast(Changes, self._changes).region.grown(MARGIN_PX, self._sides)
        share = region.share(self._sides)
        gc.collect()  # loading compiled loops leaves cycles, which hold the flows of the step before
        cut = None
        with unless_moved():
            cut = _cut(self._keys, region, share)
        inputs, placement = cut or _cut(replace(self._keys, originals=None), region, share)
        return self._open_region(inputs, share, placement)


def _rest(found: TracksWithError, resting: np.ndarray, past: Past) -> None:
    """Write the ratings of points around which nothing changes. None is better than at its start."""
    decided = past.part(resting).starts.decided
    found.visible[:, resting], found.confidence[:, resting] = decided.visible, decided.confidence.clip(max=CERTAIN)
    found.error[:, resting] = np.fmax(decided.error, RESTING_ERROR_PX)
    past.memory.hold(past.starts.rows[resting])


def _cut(inputs: TrackInputs, region: Region, share: float) -> tuple[TrackInputs, Placement]:
    """The frames of a region, and where they lie in the working frame."""
    frames, originals = inputs.frames, inputs.originals
    images, scale = iter(frames), np.ones(2)
    if originals is not None:
        scale = np.divide(inputs.original_size or frames.shape[1:3], frames.shape[1:3])[::-1]
        images = originals(range(len(frames)))
    first, last = np.rint(region.first * scale).astype(int), np.rint(region.last * scale).astype(int)
    box, sides = np.s_[first[1] : last[1], first[0] : last[0]], last - first
    size = np.rint(sides * min(1.0, max(1.0, (SHARP / share) ** 0.5) / scale.max())).astype(int)
    cut = np.stack([cv2.resize(image[box], size, interpolation=cv2.INTER_AREA) for image in images])
    labels = inputs.labels and _labels_in(inputs.labels, region, np.array(frames.shape[2:0:-1]))
    placement = Placement(sides / size / scale, first / scale, is_region=True)
    return replace(inputs, frames=cut, originals=None, labels=labels), placement


def _labels_in(labels: Labels, region: Region, sides: np.ndarray) -> Labels:
    """The label images of a region of frames with the ``sides`` (W, H). They have a resolution of their own."""

    def cut(frames: range) -> np.ndarray:
        images = labels(frames)
        scale = images.shape[:0:-1] / sides
        first = np.floor(region.first * scale).astype(int)
        last = np.ceil(region.last * scale).astype(int)
        return images[:, first[1] : last[1], first[0] : last[0]]

    return cut
