"""The motion models in a video's results. They answer clicks and Dense, and show their pseudo-depth."""

import functools
import threading
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.artifacts.stored_dense import Dense
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.base.track_arrays import TracksWithError
from everypoint.data.points.queries_csv import Place, arrays_of
from everypoint.errors import InputError
from everypoint.interfaces.viewer.tracking.board import Board, key_of
from everypoint.trackers.preview import Rank, rated_of

if TYPE_CHECKING:
    from everypoint.applications.segmentation.objects import Objects
    from everypoint.pipeline.clip.clip import Clip
    from everypoint.pipeline.clip.footage import Footage

CELL, RAY_CELL = 2, 8  # px of the working frames per dense track; a ray costs far more than a look-up


class Answering:
    """Answers queries with one motion model, which is loaded on first use. A lock serialises its calls."""

    def __init__(self, footage: Footage, path: Path) -> None:
        self._footage, self._path = footage, path
        self._board, self._lock = Board(footage.meta.frames), threading.Lock()
        self._objects: Objects | None = None  # with which the tracks on the board were made

    @functools.cached_property
    def _clip(self) -> Clip:
        from everypoint.pipeline.clip.clip import Clip  # these take seconds to load, so a page without models does not
        from everypoint.pipeline.clip.models import open_model

        return Clip.of_model(self._footage, open_model(self._path, self._footage.config.device))

    @functools.cached_property
    def _nearness(self) -> Callable[[int], np.ndarray]:
        from everypoint.motion.windows import nearness_of

        return nearness_of(self._clip.model)

    def rows(self, points: Sequence[Sequence[Place]], objects: Objects | None = None) -> list[TracksWithError]:
        """The track [T, 1] of each point through all its places."""
        keys = [key_of(places) for places in points]
        with self._lock:
            if objects is not self._objects:
                self._board, self._objects = Board(self._board.frames), objects
            found = {key: self._board.found(key) for key in keys}
            if new := {key: places for key, places in zip(keys, points, strict=True) if not found[key].changes}:
                queries, corrections = arrays_of(list(new.values()))
                rows = rated_of(self._clip.track(queries, None, corrections, objects=objects))
                for n, key in enumerate(new):
                    found[key].write(0, rows.columns(slice(n, n + 1)), Rank.FINAL)
            return [found[key].rows for key in keys]

    def with_depth(self, tracks: Tracks) -> Tracks:
        """Tracks of this model with their pseudo-depth."""
        from everypoint.motion.windows import with_depth

        with self._lock:
            return with_depth(tracks, self._clip.model)

    def dense(self, frame: int) -> Dense:
        """The dense tracks of a frame by the model alone, in cells that suit a screen. Clicks do not wait for them."""
        from everypoint.motion.windows import model_at
        from everypoint.trackers.clip import DENSE

        meta = self._footage.meta
        if meta.frames > DENSE:
            why = f"it has {meta.frames} frames, and every pixel can be shown in {DENSE}"
            raise InputError(f"{meta.name} is too long", why, "use model.dense in Python")
        with self._lock:
            clip = self._clip
            side = RAY_CELL if model_at(clip.model, 0)[0].has_rays else CELL
        return clip.dense(frame, cell=max(1, round(side * max(meta.original_size) / max(meta.size))))

    def nearness(self, t: int) -> np.ndarray:
        """The pseudo-depth uint8 [h, w] of a frame; 255 is nearest."""
        with self._lock:
            return self._nearness(t)
