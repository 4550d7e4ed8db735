"""``quick`` as a source of long tracks and matches.

Its tracks start in several rounds, each where the earlier ones have left few visible tracks. So places that a pan
uncovers, and limbs on which tracks get lost, get as many as those that stay in view. All rounds share the flows, the
features and the support points of their frames.
"""

import logging
from collections.abc import Iterator
from typing import Any, override

import cv2
import numpy as np

from everypoint.base.host.progress import Progress
from everypoint.config.presets import load_preset
from everypoint.config.tracking.long_tracks import SPAN_FRAMES
from everypoint.geometry import index_to_raster, raster_to_index, small_size
from everypoint.supervision.sources.base import SparseVideo, TrackerSource
from everypoint.supervision.subject import find_subject
from everypoint.trackers.clip import ClipTracker
from everypoint.trackers.track_inputs import TrackInputs
from everypoint.trackers.trained.point_tracks import PointTracks
from everypoint.trackers.windows.ranges import sliding_windows

ROUND_OFFSETS = 0, 2, 1, 3  # each round starts tracks in every fourth frame, since quick has a cost per such frame
CELLS = 32  # along the longer side of the grid in which visible tracks are counted
MAX_SUBJECT_DENSITY = 8.0  # times that of the rest; a larger subject gets half of the tracks
SURPLUS = 0.25  # a round fills the cells up to the median density plus this share of the mean

logger = logging.getLogger(__name__)


class Coverage:
    """Counts the visible tracks in the cells of all frames, and draws queries where there are few.

    Args:
        subject: its masks bool [T, h, w]. Its cells want more tracks than the others.
        size: (H, W) of the frames.
    """

    def __init__(self, subject: np.ndarray, size: tuple[int, int]) -> None:
        cells = small_size(subject.shape[1:], CELLS)[::-1]
        masks = (mask.astype(np.float32) for mask in subject)
        subject_share = np.stack([cv2.resize(mask, cells, interpolation=cv2.INTER_AREA) for mask in masks])
        mean_share = subject_share.mean()
        subject_weight = np.clip((1 - mean_share) / max(mean_share, 1e-6), 1, MAX_SUBJECT_DENSITY)
        self._wanted = 1 + (subject_weight - 1) * subject_share.astype(np.float64)  # [T, rows, columns]
        self._counts = np.zeros_like(self._wanted)
        self._last_pixel = np.subtract(size[::-1], 1)
        self._cells_per_px = np.divide(cells, size[::-1])

    def add(self, xy: np.ndarray, visible: np.ndarray) -> None:
        """Count tracks of index points [T, N, 2] where they are ``visible``."""
        cells = index_to_raster(xy[visible].clip(0, self._last_pixel)) * self._cells_per_px
        column, row = cells.astype(int).T
        np.add.at(self._counts, (np.nonzero(visible)[0], row, column), 1)

    def queries(self, frames: range, count: int, random: np.random.Generator) -> np.ndarray:
        """Queries float32 [count, 3] (t, x, y index) in some frames, drawn by how many tracks each cell lacks."""
        wanted = self._wanted[frames]
        density = self._counts[frames] / wanted
        target = np.median(density) + SURPLUS * density.mean() + 1e-3  # positive even while all cells are empty
        lacking = wanted * (target - density).clip(0)
        drawn = np.sort(random.choice(lacking.size, count, p=lacking.ravel() / lacking.sum()))
        number, row, column = np.unravel_index(drawn, lacking.shape)
        xy = raster_to_index((np.column_stack([column, row]) + random.random((count, 2))) / self._cells_per_px)
        return np.column_stack([np.take(frames, number), xy.clip(0, self._last_pixel)]).astype(np.float32)


class QuickSource(TrackerSource):
    """A position counts where ``quick`` calls it visible. Each track covers one temporal window."""

    @override
    def describe(self) -> dict[str, Any]:
        return {"source": "quick", "per_pair": self._per_pair, **self._options.depends()}

    @override
    def _groups(self, video: SparseVideo, seed: int) -> Iterator[tuple[PointTracks, np.ndarray]]:
        frames, meta, random = video.frames, video.meta, np.random.default_rng(seed)
        preset = load_preset("quick").model_copy(update={"features": self._options.features, "semantic": None})
        video_tracker = ClipTracker(TrackInputs(frames), meta, preset, "quick", device=self._device)
        coverage = Coverage(find_subject(frames, meta.cuts).masks, meta.size)
        windows = sliding_windows(len(frames), SPAN_FRAMES)
        per_frame = self._options.tracks_in(meta.size) / len(windows[0])
        with Progress(len(windows) * len(ROUND_OFFSETS), "quick", unit="rounds", logger=logger) as progress:
            for number, window in enumerate(windows):
                tracker = video_tracker.excerpt(window, keep=len(window))
                for offset in ROUND_OFFSETS:
                    with progress.item():
                        if not (query_frames := windows.own(number)[offset :: len(ROUND_OFFSETS)]):
                            continue
                        count = max(1, round(per_frame * len(query_frames)))
                        queries = coverage.queries(query_frames, count, random)
                        tracks = _tracked(tracker, queries, window, len(frames))
                    visible = tracks.visibility > 0
                    coverage.add(tracks.xy, visible)
                    yield tracks, visible.astype(np.uint8)


def _tracked(tracker: ClipTracker, queries: np.ndarray, window: range, frames: int) -> PointTracks:
    """The tracks of queries [N, 3] in a video of so many ``frames``. Outside the tracker's window, they are hidden."""
    found = tracker.within(queries - np.array([window.start, 0, 0], np.float32), range(len(window)))
    outside = (window.start, frames - window.stop), (0, 0)
    xy = np.pad(found.tracks.astype(np.float32), (*outside, (0, 0)), mode="edge")
    return PointTracks(xy, *(np.pad(of.astype(np.float32), outside) for of in (found.visible, found.confidence)))


SOURCE = QuickSource
