"""The motion models in a video's results. They answer clicks and Dense, and show their pseudo-depth."""

from __future__ import annotations

import functools
import threading
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

import cv2
import numpy as np

from everypoint.artifacts.stored_dense import Dense
from everypoint.errors import InputError
from everypoint.live import Rank, rated_of
from everypoint.points.queries_csv import Place, arrays_of
from everypoint.report.colours import depth_colours
from everypoint.track_arrays import TracksWithError
from everypoint.tracking.base import TrackInputs
from everypoint.video.frame_cache import FrameCache
from everypoint.viewer.board import Board, key_of
from everypoint.viewer.videos import Video

if TYPE_CHECKING:
    from everypoint.api import Clip


def models_of(video: Video) -> dict[str, Path]:
    """The model files of a video, by preset."""
    return (
        {path.parent.name: path for path in sorted(video.results.glob("optimize/*/model.pt"))} if video.results else {}
    )


def clip_of(video: Video, frames: FrameCache, path: Path) -> Clip:
    """A video with the model in a file."""
    from everypoint.api import Clip  # these take seconds to load, so a page without models does not
    from everypoint.jobs.device import torch_device
    from everypoint.motion.files import load_model
    from everypoint.plan.in_process import preset_of

    model, meta, images = load_model(path, torch_device("auto")), frames.meta, cast(Any, frames)
    if (model.frames, model.frame_size) != (meta.frames, meta.size):
        raise InputError(f"{path.parent.name} was fitted to other frames", cure="run the workflow again")
    stored = TrackInputs(images, model=model)
    return Clip(images, meta, preset_of(model)[1], path.parent.name, source=video.entry, stored=stored)


class Answering:
    """One model, which is loaded when it is first needed. Clicks and depth maps wait for each other."""

    def __init__(self, video: Video, frames: FrameCache, path: Path) -> None:
        self._video, self._frames, self._path = video, frames, path
        self._board, self._lock = Board(len(frames)), threading.Lock()

    @functools.cached_property
    def _clip(self) -> Clip:
        return clip_of(self._video, self._frames, self._path)

    @functools.cached_property
    def _nearness(self) -> Callable[[int], np.ndarray]:
        from everypoint.motion.windows import nearness_of

        return nearness_of(self._clip.model)

    def rows(self, points: Sequence[Sequence[Place]]) -> list[TracksWithError]:
        """The track [T, 1] of each point through all its places."""
        keys = [key_of(places) for places in points]
        with self._lock:
            found = {key: self._board.found(key) for key in keys}
            if new := {key: places for key, places in zip(keys, points, strict=True) if not found[key].changes}:
                queries, corrections = arrays_of(list(new.values()))
                rows = rated_of(self._clip.track(queries, None, corrections))
                for n, key in enumerate(new):
                    found[key].write(0, rows.columns(slice(n, n + 1)), Rank.FINAL)
            return [found[key].rows for key in keys]

    def dense(self, frame: int) -> Dense:
        """The tracks of every pixel of a frame, by the model alone. Clicks do not wait for them."""
        from everypoint.fitted import Model
        from everypoint.tracking.clip import DENSE

        if len(self._frames) > DENSE:
            why = f"it has {len(self._frames)} frames, and every pixel can be shown in {DENSE}"
            raise InputError(f"{self._video.name} is too long", why, "use model.dense in Python")
        with self._lock:
            model = Model(self._clip)
        return model.dense(frame)

    def depth_png(self, t: int) -> bytes:
        """The pseudo-depth of a frame as colours."""
        with self._lock:
            return cv2.imencode(".png", depth_colours(self._nearness(t))[..., ::-1])[1].tobytes()
