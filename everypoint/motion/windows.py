"""The motion model of a long video: one model per temporal window, of which few are in memory at a time."""

import functools
import os
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any, BinaryIO

import numpy as np

from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.base.artifacts.window_models import load_index, read_window
from everypoint.data.video import views
from everypoint.errors import ArtifactError
from everypoint.geometry import queries_to_index, raster_to_index, scale_index, scale_raster
from everypoint.motion.inference.readout import Nearness, model_depths
from everypoint.motion.model import VideoModel, covers
from everypoint.trackers.windows.ranges import Windows

LOADED = 2  # windows that stay in memory


class WindowedModel:
    """The models in an archive of :mod:`everypoint.base.artifacts.window_models`, which ``load`` reads when needed.

    Each window has a canonical space and a scale of depths of its own. It answers for its frames up to the middle of
    those that it shares with a neighbour.
    """

    def __init__(self, path: str | os.PathLike[str], load: Callable[[BinaryIO], VideoModel]) -> None:
        self.path, self._load, self._index = Path(path).absolute(), load, load_index(path)
        self.video, self.features, self.windows = self._index.video, self._index.features, Windows(self._index.windows)
        self.frames, self.frame_size = self.video.frames, self.video.size
        self.window = functools.lru_cache(LOADED)(self._window)
        self.warnings = self._index.warnings
        self._frames: np.ndarray | None = None

    @functools.cached_property
    def inference(self) -> dict[str, Any] | None:
        """The options by which it tracks; unknown in older files."""
        return self._index.inference or self.window(0).inference

    def restore_luma(self, frames: np.ndarray) -> None:
        """Let each window compute its grey frames from these frames of the whole video when it is loaded."""
        if frames is not self._frames:
            self._frames = frames
            self.window.cache_clear()

    def prepare_windows(self, prepare: Callable[[VideoModel], VideoModel]) -> None:
        """Pass each window through a function when it is loaded."""
        load = self._load
        self._load = lambda file: prepare(load(file))
        self.window.cache_clear()

    def _window(self, number: int) -> VideoModel:
        model = self._load(read_window(self.path, self._index, number))
        if not covers(model.frames, model.frame_size, (len(self.windows[number]), *self.frame_size)):
            raise ArtifactError(f"{self.path} is damaged", "a window has other frames", "delete it and run again")
        if self._frames is not None:
            model.restore_luma(views.window(self._frames, self.windows[number]))
        return model

    def at(self, frame: int) -> tuple[VideoModel, int]:
        """The model that answers for a frame, and the frame's number in its window."""
        number = int(self.windows.at(frame))
        return self.window(number), frame - self.windows[number].start

    def depths(self, queries: np.ndarray, tracks: np.ndarray, visible: np.ndarray) -> np.ndarray:
        """The depths float32 [T, N] along tracks [T, N, 2] of queries [N, 3]; NaN in windows that never show them."""
        found = np.full(visible.shape, np.nan, np.float32)
        for number, window in enumerate(self.windows):
            seen, own = visible[window.start : window.stop], self.windows.own(number)
            if not len(rows := np.flatnonzero(seen.any(0))):
                continue
            away = np.abs(np.array(window)[:, None] - queries[rows, 0])
            t = np.where(seen[:, rows], away, np.inf).argmin(0)
            model = self.window(number)
            xy = scale_index(tracks[window.start + t, rows], self.frame_size, model.frame_size)
            frames = range(own.start - window.start, own.stop - window.start)
            found[own.start : own.stop, rows] = model_depths(model, np.column_stack([t, xy]), frames)
        return found


def model_at(model: VideoModel | WindowedModel, frame: int) -> tuple[VideoModel, int]:
    """The single model that answers for a frame, and the frame's number in it."""
    return model.at(frame) if isinstance(model, WindowedModel) else (model, frame)


def with_depth[Found: Tracks](tracks: Found, model: VideoModel | WindowedModel) -> Found:
    """Tracks in the original frames, with the model's depths along them."""
    sizes = tracks.frame_size, model.frame_size
    queries = queries_to_index(tracks.queries, *sizes)
    if isinstance(model, VideoModel):
        return replace(tracks, depth=model_depths(model, queries))
    xy = raster_to_index(scale_raster(tracks.xy, *sizes))
    return replace(tracks, depth=model.depths(queries, xy, tracks.visible))


def nearness_of(model: VideoModel | WindowedModel) -> Callable[[int], np.ndarray]:
    """The function that gives the pseudo-depth picture of a frame; see :class:`Nearness`."""
    pictures = functools.lru_cache(1)(Nearness)

    def picture(frame: int) -> np.ndarray:
        single, t = model_at(model, frame)
        return pictures(single)(t)

    return picture
