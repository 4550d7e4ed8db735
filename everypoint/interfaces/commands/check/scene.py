"""A rendered scene with exact matches and long tracks, on which checks and benchmarks run."""

import dataclasses
import functools

import numpy as np

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.artifacts.matches import CYCLE, LONG_RANGE, OCCLUDED, Matches, MatchRows
from everypoint.base.artifacts.video import VideoMeta
from everypoint.correspondences.filter.rows import table_of
from everypoint.data.scenes.presets import preset as scene_preset
from everypoint.data.scenes.render import render
from everypoint.data.scenes.truth import flow, ground_truth
from everypoint.geometry import raster_to_index


def frames_and_matches(frames: int, size: tuple[int, int], per_pair: int = 512) -> tuple[np.ndarray, Matches]:
    """A rendered scene uint8 [T, H, W, 3] and exact matches of all its pairs, hidden points included."""
    scene, random = scene_preset("parallax", size, frames), np.random.default_rng(0)
    parts = []
    for i in range(frames):
        for j in range(i + 1, frames):
            moved, occluded = flow(scene, i, j)
            ys, xs = (random.integers(0, side, per_pair) for side in size)
            here, hidden = np.stack([xs, ys], -1).astype(np.float32), occluded[ys, xs]
            there = here + moved[ys, xs]
            known = np.isfinite(there).all(-1)
            flags = np.where(hidden, OCCLUDED, CYCLE).astype(np.uint8)[known]
            i_, j_ = (np.full(int(known.sum()), frame, np.int32) for frame in (i, j))
            parts.append(MatchRows(i_, j_, here[known], there[known], np.ones(len(i_), np.float32), flags))
    return render(scene), table_of(MatchRows.join(parts), size, frames, per_pair, 0)


def long_tracks(frames: int, size: tuple[int, int], per_frame: int = 250) -> LongTracks:
    """Exact long tracks of the same scene."""
    points = np.random.default_rng(0).uniform(0, size[::-1], (frames * per_frame, 2))
    queries = np.column_stack([np.arange(frames).repeat(per_frame), points])
    tracks, visible = ground_truth(scene_preset("parallax", size, frames), queries)
    xy = np.nan_to_num(raster_to_index(tracks.swapaxes(0, 1))).astype(np.float32, order="C")
    return LongTracks(xy, visible.T.copy(), np.zeros(len(xy), np.int64), np.zeros((frames, 1, 1, 0), np.int8), size)


def with_long_range(matches: Matches, gap: int = 10) -> Matches:
    """The table with a third of the rows of distant pairs marked as long-range matches."""
    distant = np.abs(np.diff(matches.pairs, axis=1))[:, 0][matches.rows_pair] >= gap
    marked = distant & (np.arange(len(matches)) % 3 == 0)
    return dataclasses.replace(matches, flags=np.where(marked, LONG_RANGE, matches.flags).astype(np.uint8))


class TinyScene:
    """The inputs of all checks. Each is computed when it is first needed."""

    def __init__(self, frames: int = 8, side: int = 128) -> None:
        self.meta = VideoMeta("scene", "scene", "0" * 64, 10.0, frames, side, side, side, side)
        places = np.linspace(0.2 * side, 0.8 * side, 3)
        self.queries = np.array([(0, x, y) for y in places for x in places], np.float32)  # (t, x, y index)

    @functools.cached_property
    def _frames_and_matches(self) -> tuple[np.ndarray, Matches]:
        return frames_and_matches(self.meta.frames, self.meta.size)

    @property
    def frames(self) -> np.ndarray:
        """The video, uint8 [T, H, W, 3]."""
        return self._frames_and_matches[0]

    @functools.cached_property
    def matches(self) -> Matches:
        """Exact matches of all pairs, of which some are marked as long-range matches."""
        return with_long_range(self._frames_and_matches[1], gap=self.meta.frames // 2)

    @functools.cached_property
    def long_tracks(self) -> LongTracks:
        """Exact long tracks."""
        return long_tracks(self.meta.frames, self.meta.size)
