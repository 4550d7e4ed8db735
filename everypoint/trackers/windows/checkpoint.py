"""The unfinished tracks of a long video or of many points, from which a job that was stopped continues."""

from __future__ import annotations

import logging
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.journal import Journal
from everypoint.base.host import progress
from everypoint.base.track_arrays import TracksWithError
from everypoint.trackers.sweep.checkpoint import arrays_of, file_stem

logger = logging.getLogger(__name__)


class Checkpoints(NamedTuple):
    """One file per set of queries in a ``folder``. The ``key`` names all else that the tracks depend on."""

    folder: Path
    key: str
    points_per_step: int  # of one window, after which their tracks are saved

    def of(self, queries: np.ndarray, frames: range) -> Checkpoint:
        """The checkpoint of some queries on their way through some frames."""
        stem = file_stem(f"{self.key} {self.points_per_step} {frames}", queries)
        return Checkpoint(Journal(self.folder / f"{stem}.windows"))


class Checkpoint(NamedTuple):
    """A journal with one record per step. Each has only what its step has written, so the cost is linear."""

    journal: Journal

    def load(self, out: TracksWithError) -> int:
        """Write the saved steps into ``out``, and return their number. Those from a damaged one on are lost."""
        for record in self.journal.records:
            at = slice(*record.header["frames"]), slice(*record.header["points"])
            saved = arrays_of(self.journal, record)
            for name, whole in out._asdict().items():
                whole[at] = saved[name]
        if done := len(self.journal.records):
            logger.info("continuing after step %d", done)
        return done

    def save(self, tracks: TracksWithError, frames: range, points: slice) -> None:
        """Add a step, which has written the tracks of some points in some frames."""
        header = {"frames": [frames.start, frames.stop], "points": [points.start, points.stop]}
        arrays = {name: whole[frames.start : frames.stop, points] for name, whole in tracks._asdict().items()}
        self.journal.append(header, atomic.npz_bytes(arrays))
        progress.saved.set()  # from now on, the job may go back into the queue at its time limit
