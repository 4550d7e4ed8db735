"""The data set that users hold: the clips of a run, read one at a time."""

from __future__ import annotations

import collections
import functools
import json
import operator
import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
from numpy.typing import ArrayLike

from everypoint.base.artifacts.runs.run_options import load_run_options
from everypoint.base.artifacts.stored_tracks import Tracks as StoredTracks
from everypoint.data.video.sources.names import safe_name
from everypoint.dataset import sources
from everypoint.dataset.assignment import Assignment
from everypoint.dataset.clip_tables import read_tables
from everypoint.dataset.completeness import with_missing_clips, with_present_sources
from everypoint.dataset.layout import DONE, Layout, is_dataset, presets_in
from everypoint.dataset.stage_tables import read_columns, stages_in
from everypoint.dataset.superseded import without_superseded
from everypoint.dataset.track_files import read_tracks
from everypoint.dataset.video_folders import VideoFolders, tracked_presets
from everypoint.errors import InputError, nearest, shown
from everypoint.results import Tracks

if TYPE_CHECKING:
    from everypoint.dataset.batches import Batch

NEEDED = ["name", "source", "shard", "part", "frames", "points", "height", "width", "fps", "meta"]
NEEDED += ["content", "options", "version", "member", "listed"]


class UnknownClipError(InputError, LookupError):
    """A data set has no tracks under this name."""


@dataclass(frozen=True)
class ShardFiles(Layout):
    """The Parquet files of one preset, read as :class:`VideoFolders` reads the results of a run without shards."""

    def rows(self) -> pa.Table:
        """One row per clip, also for those whose shards are missing."""
        recorded = Assignment.load(self.results).clips
        rows = with_present_sources(without_superseded(self, read_tables(self)), recorded, self.results)
        return with_missing_clips(self, rows, recorded)

    def read(self, row: Mapping[str, Any]) -> StoredTracks:
        """The tracks of a clip."""
        return read_tracks(self.tracks(row["shard"], row["part"]), row)

    def frames(self, row: Mapping[str, Any], tracks: StoredTracks) -> np.ndarray:
        """The frames of a clip, decoded from its source."""
        return sources.frames_of(sources.entry_of_row(row), tracks)

    def cameras(self, row: Mapping[str, Any]) -> dict[str, np.ndarray] | None:
        """The cameras of a clip; None if it has none."""
        return read_columns(self, "geometry", row) if "geometry" in stages_in(row["version"]) else None


class Dataset:
    """The tracked clips of one preset. ``dataset[0]`` and ``dataset["name"]`` read the :class:`Tracks` of one.

    It holds no open file, so the workers of a torch ``DataLoader`` can share it. :func:`open_dataset` makes one.

    Attributes:
        table: a ``pyarrow.Table`` with one row per clip, in their order; docs/datasets.md explains the columns.
        failures: the rows of the clips that have no tracks, each with its ``cause``.
        preset: the name of the preset.
    """

    def __init__(
        self, files: ShardFiles | VideoFolders, table: pa.Table, failures: pa.Table, *, frames: bool = False
    ) -> None:
        self.table, self.failures, self.preset = table, failures, files.preset
        self._files, self._with_frames = files, frames
        self._indices: dict[tuple[str, ...], dict[tuple[Any, ...], list[int]]] = {}  # of find, by its columns

    def __len__(self) -> int:
        return self.table.num_rows

    def __repr__(self) -> str:
        return f"Dataset(clips={len(self)}, failures={self.failures.num_rows}, preset={self.preset!r})"

    def __iter__(self) -> Iterator[Tracks]:
        return (self[number] for number in range(len(self)))

    def __contains__(self, name: object) -> bool:
        return isinstance(name, str) and (name in self._numbers or safe_name(name) in self._numbers)

    def __getitem__(self, key: int | str) -> Tracks:
        number = self.index(key) if isinstance(key, str) else operator.index(key)
        if not -len(self) <= number < len(self):
            raise IndexError(f"there is no clip {number}: the data set has {len(self)}")
        row = {column: self.table[column][number].as_py() for column in NEEDED}
        tracks = self._files.read(row)
        frames = self._files.frames(row, tracks) if self._with_frames else None
        columns = {"columns": json.loads(row["listed"])} if row["listed"] else {}
        fields: dict[str, Any] = vars(tracks) | {"frames": frames, "meta": tracks.meta | columns}
        return Tracks(**fields)

    @functools.cached_property
    def _numbers(self) -> dict[str, int]:
        return {name: number for number, name in enumerate(self.names)}

    @property
    def names(self) -> list[str]:
        """The names of the clips, in their order."""
        return self.table["name"].to_pylist()

    def index(self, name: str) -> int:
        """The number of a clip. For a clip that has failed, the error gives the cause."""
        if name in self:
            return self._numbers[name if name in self._numbers else safe_name(name)]
        failed = self.failures.filter(pc.field("name") == safe_name(name))
        if failed.num_rows:
            raise UnknownClipError(f"{shown(name)} has no tracks", failed["cause"][0].as_py())
        similar = nearest(name, self._numbers)
        cure = similar if len(similar) < 200 else "the column name of its table lists them"
        raise UnknownClipError(f"the data set has no clip {shown(name)!r}", cure=cure)

    def find(self, **columns: Any) -> Tracks:
        """The tracks of the one clip with these values in ``table``, such as ``find(episode=3, camera="cam_high")``."""
        names = tuple(columns)
        if unknown := [name for name in names if name not in self.table.column_names]:
            raise InputError(
                f"the clips have no column {unknown[0]}", cure=nearest(unknown[0], self.table.column_names)
            )
        if names not in self._indices:
            index = collections.defaultdict(list)
            for number, values in enumerate(zip(*(self.table[name].to_pylist() for name in names), strict=True)):
                index[values].append(number)
            self._indices[names] = index
        # The samples of a torch data set have their numbers as tensors, whose hash is not that of their value.
        key = tuple(value.item() if hasattr(value, "item") else value for value in columns.values())
        numbers = self._indices[names].get(key, [])
        if len(numbers) != 1:
            cure = "name a further column, such as camera or source" if numbers else "see its table and its failures"
            raise UnknownClipError(f"the data set has {len(numbers)} clips with {shown(columns)}", cure=cure)
        return self[numbers[0]]

    def cameras(self, name: str) -> dict[str, np.ndarray]:
        """The cameras of a clip that was tracked with geometry, with one item per frame; see docs/datasets.md.

        Among them are ``camera_to_world`` [T, 4, 4] and ``intrinsics`` [T, 3, 3].
        """
        cameras = self._files.cameras(self.table.slice(self.index(name), 1).to_pylist()[0])
        if cameras is None:
            raise InputError(f"{shown(name)} has no cameras", cure="run again with --geometry")
        return cameras

    def filter(self, condition: pc.Expression | ArrayLike) -> Dataset:
        """The clips whose rows of ``table`` meet a condition.

        Args:
            condition: an expression such as ``pyarrow.compute.field("confidence") > 0.8``, or one bool per clip.
        """
        if not isinstance(condition, pc.Expression):
            condition = np.asarray(condition)
            if condition.dtype != bool or condition.shape != (len(self),):
                why = f"it is {condition.dtype} {list(condition.shape)}"
                raise InputError("this condition cannot filter the clips", why, f"pass bool [{len(self)}]")
        return Dataset(self._files, self.table.filter(condition), self.failures, frames=self._with_frames)

    def select(self, names: Sequence[str]) -> Dataset:
        """The clips with these names, in this order: a split, for example."""
        numbers = pa.array([self.index(name) for name in names], pa.int64())
        return Dataset(self._files, self.table.take(numbers), self.failures, frames=self._with_frames)

    @staticmethod
    def collate(clips: Sequence[Tracks]) -> Batch:
        """A batch of tensors, padded to the most frames T and points N: the ``collate_fn`` of a ``DataLoader``.

        It is a dict with ``xy`` [B, T, N, 2], ``visible``, ``confidence`` and ``valid`` [B, T, N], ``queries``
        [B, N, 3], ``frame_size`` [B, 2] and the list ``name``. Padding is zero, and ``valid`` is False there. Clips
        with frames add ``frames`` uint8 [B, T, H, W, 3] and their ``working_size`` [B, 2].
        """
        from everypoint.dataset.batches import collate

        return collate(clips)


def open_dataset(results: str | os.PathLike[str], preset: str | None = None, *, frames: bool = False) -> Dataset:
    """Open the results of a run, with or without shards; see docs/datasets.md. Missing clips count as failures.

    Args:
        results: the folder of results.
        preset: needed only if the run had several. A further seed is named as its folders are: ``NAME-seed1``.
        frames: also decode each clip from its source, into ``Tracks.frames``. That takes much longer than its tracks.

    Raises :class:`everypoint.errors.EverypointError` if there is no such data set.
    """
    folder = Path(results).expanduser().absolute()
    files = (ShardFiles if is_dataset(folder) else VideoFolders)(folder, _chosen_preset(folder, preset))
    rows: Any = files.rows()
    done = pc.equal(rows["status"], DONE)
    return Dataset(files, rows.filter(done), rows.filter(pc.invert(done)), frames=frames)


def _chosen_preset(folder: Path, preset: str | None) -> str:
    if not folder.is_dir():
        raise InputError(f"{shown(folder)} is not a data set", "there is no such folder", "name the results of a run")
    known = presets_in(folder) if is_dataset(folder) else tracked_presets(folder)
    if not known:
        raise InputError(f"{shown(folder)} has no finished tracks", cure="wait for the run, or start it again")
    if preset is not None:
        if preset not in known:
            raise InputError(f"{shown(folder)} has no tracks of {preset!r}", cure=nearest(preset, known))
        return preset
    latest = known if len(known) == 1 else [name for name in known if name in load_run_options(folder).methods]
    if len(latest) != 1:
        raise InputError(f"{shown(folder)} has the tracks of {' and '.join(known)}", cure="name one of these presets")
    return latest[0]
