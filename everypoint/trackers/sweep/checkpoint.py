"""The progress of sweeps on disk, from which a job that was stopped continues.

A sweep has two files. A journal gets the tracks of the frames since the last save, so the cost is linear in the video's
length. The other file has the points' state, and is replaced afterwards. Records that are ahead of it are dropped.
"""

import hashlib
import io
import logging
from collections.abc import Callable
from pathlib import Path
from time import monotonic
from typing import Any

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.journal import Journal, Record
from everypoint.base.host import progress
from everypoint.base.track_arrays import TracksWithError, beyond_queries
from everypoint.errors import ArtifactError

MIN_INTERVAL_SECONDS, MAX_INTERVAL_SECONDS = 5.0, 30.0  # between saves; it doubles from one to the other

logger = logging.getLogger(__name__)

State = dict[str, Any]  # arrays, or further dictionaries of them


def file_stem(key: str, queries: np.ndarray) -> str:
    """A name for the files of some queries. The ``key`` names all else that their tracks depend on."""
    return hashlib.sha256(key.encode() + np.ascontiguousarray(queries).tobytes()).hexdigest()[:16]


def arrays_of(journal: Journal, record: Record) -> dict[str, np.ndarray]:
    """The arrays that were appended to a journal as the bytes of an npz."""
    with np.load(io.BytesIO(journal.payload(record)), allow_pickle=False) as saved:
        return dict(saved)


class Checkpoints:
    """The checkpoints of one tracker's sweeps, which share a clock. A tracker that ends within seconds writes none.

    Args:
        folder: belongs to one video with one set of options.
        weights: identifies the tracker's weights.
    """

    def __init__(self, folder: Path, weights: str) -> None:
        self._folder, self._weights = folder, weights
        self._opened = self._saved = monotonic()

    def of(self, queries: np.ndarray, frames: range) -> Checkpoint:
        """The checkpoint of the sweep of some queries through these frames."""
        return Checkpoint(self._folder / file_stem(f"{self._weights} {frames}", queries), queries, frames, self)

    def is_due(self, is_end: bool) -> bool:
        """Whether it is time to save. A sweep that ends or pauses saves sooner, since others then use the clock."""
        if is_end:
            return monotonic() - self._opened >= MIN_INTERVAL_SECONDS
        interval = min(max(self._saved - self._opened, MIN_INTERVAL_SECONDS), MAX_INTERVAL_SECONDS)
        return monotonic() - self._saved >= interval

    def note_save(self) -> None:
        """Start the next interval. From now on, a job may go back into the queue at its time limit."""
        self._saved = monotonic()
        progress.saved.set()


class Checkpoint:
    """The two files of the sweep of ``queries`` [N, 3] through some ``frames``."""

    def __init__(self, stem: Path, queries: np.ndarray, frames: range, owner: Checkpoints) -> None:
        self._journal, self._state_path = Journal(stem.with_suffix(".tracks")), stem.with_suffix(".npz")
        self._queries, self._frames, self._owner = queries, frames, owner

    def load(self, out: TracksWithError, restore: Callable[[State], None]) -> int:
        """Write the saved frames into ``out``, pass the state to ``restore``, and return the number of these frames."""
        done = self._saved_frames()
        if 0 < done < len(self._frames):
            done = self._restore(restore)
        self._journal.keep_only([record for record in self._journal.records if record.header["done"] <= done])
        for record in self._journal.records:
            saved = arrays_of(self._journal, record)
            # The positions on the other side of each query belong to the opposite sweep, which may have gone on.
            t, n = np.nonzero(beyond_queries(self._queries, saved["frames"], self._frames.step))
            for name, whole in out._asdict().items():
                whole[saved["frames"][t], n] = saved[name][t, n]
        if done:
            logger.info("continuing after %d of %d frames", done, len(self._frames))
        return done

    def is_due(self, *, is_end: bool) -> bool:
        """See :meth:`Checkpoints.is_due`."""
        return self._owner.is_due(is_end)

    def save(self, out: TracksWithError, done: int, state: Callable[[], State]) -> None:
        """Keep the first ``done`` frames of the tracks, and the state unless the sweep has ended."""
        frames = np.array(self._frames[self._saved_frames() : done])
        tracks = {name: whole[frames] for name, whole in out._asdict().items()}
        self._journal.append({"done": done}, atomic.npz_bytes({"frames": frames, **tracks}))
        if done < len(self._frames):
            atomic.save_npz(self._state_path, **_flattened({"done": np.int64(done), "state": state()}))
        else:
            self._state_path.unlink(missing_ok=True)
        self._owner.note_save()

    def _saved_frames(self) -> int:
        return self._journal.records[-1].header["done"] if self._journal.records else 0

    def _restore(self, restore: Callable[[State], None]) -> int:
        """The number of frames after which the state was saved; 0 if that or their tracks are missing or damaged."""
        try:
            saved = _nested(atomic.load_npz(self._state_path))
        except ArtifactError as error:
            logger.warning("tracking from the first frame: %s", error)
            return 0
        if not any(record.header["done"] == saved["done"] for record in self._journal.records):
            logger.warning("tracking from the first frame: %s is damaged", self._journal.path)
            return 0
        restore(saved["state"])
        return int(saved["done"])


def _flattened(state: State, prefix: str = "") -> dict[str, Any]:
    """The arrays of nested dictionaries by their paths."""
    flat: dict[str, Any] = {}
    for name, value in state.items():
        flat |= _flattened(value, f"{prefix}{name}.") if isinstance(value, dict) else {f"{prefix}{name}": value}
    return flat


def _nested(flat: dict[str, np.ndarray]) -> State:
    """The inverse of :func:`_flattened`, but for empty dictionaries."""
    state: State = {}
    for path, value in flat.items():
        *parents, name = path.split(".")
        level = state
        for parent in parents:
            level = level.setdefault(parent, {})
        level[name] = value
    return state
