"""Read the ground truth for ``everypoint evaluate`` and ``everypoint queries``."""

from __future__ import annotations

import zipfile
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from everypoint.data.assets.datasets import dataset_path
from everypoint.data.assets.registry import registry
from everypoint.data.video.annotations import load_annotations
from everypoint.data.video.datasets.base import Labels, Reader
from everypoint.data.video.datasets.registry import dataset_clips, reader_of, scored_labels
from everypoint.data.video.sizes import source_sizes
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.tapvid import check_annotations, entries_of, pickles_of
from everypoint.errors import InputError

SUFFIX = ".annotations.npz"


class DatasetClip(NamedTuple):
    """The labels of a clip of one of the field's data sets, in raster pixels of frames of ``size`` (H, W)."""

    reader: Reader
    labels: Labels
    size: tuple[int, int]


@dataclass(frozen=True)
class GroundTruth:
    """Annotated tracks of one video: points [N, T, 2], raster (x, y) divided by (W, H), and occluded bool [N, T]."""

    name: str
    points: np.ndarray
    occluded: np.ndarray
    clip: DatasetClip | None = None
    entry: Entry | None = None  # of a clip
    number: int = 0  # its position among all videos of the ground truth

    def in_frames(self, frames: range) -> GroundTruth:
        """The ground truth of a run on some frames of the video; unchanged if it does not cover these.

        A data set's protocol chooses its tracks in these frames.
        """
        if self.entry:
            return _of_clip(self.entry, frames)
        if frames[-1] >= self.points.shape[1]:
            return self
        return replace(self, points=self.points[:, frames], occluded=self.occluded[:, frames])


def load_ground_truth(path: Path, video: str | None = None) -> list[GroundTruth]:
    """Read a ``NAME.annotations.npz`` or a TAP-Vid pickle, a folder of either, or a data set by its name or folder.

    ``video`` selects one video by name. Videos in a list are named ``0``, ``1``, ..., and in a folder ``FILE-000``, ...
    as in a run. Raises :class:`InputError` for any other file or an unknown video.
    """
    if not path.exists() and str(path) in registry():
        path = dataset_path(path)
    if not path.exists():
        raise InputError(f"{path} does not exist", cure="use a TAP-Vid pickle or NAME.annotations.npz")
    names, truths = [], []
    for file, name, entry in _entries(path):
        names.append(name)
        if video in (None, name):
            truths.append(replace(_ground_truth(file, name, entry), number=len(names) - 1))
    if not truths:
        raise InputError(f"{path} has no video {video!r}", f"it has {len(names)}: {', '.join(sorted(names)[:8])}")
    if not (truths := [truth for truth in truths if not truth.clip or truth.clip.labels.count]):
        raise InputError(f"{path} has no track that its protocol can score")
    return truths


def _entries(path: Path) -> Iterator[tuple[Path, str, Any]]:
    """The file and name of each video, and its entry in a pickle, its clip or its file. Pickles load one by one."""
    if clips := dataset_clips(path):
        yield from ((path, clip.name, clip) for clip in clips)
        return
    if path.suffix.lower() == ".csv" and path.is_file():
        raise InputError(
            f"{path} is a table, which cannot be used as ground truth",
            "the CSV of TAP-Vid-Kinetics needs the size and length of each clip",
            "convert it with `everypoint assets kinetics CLIPS OUTPUT`, and use the folder OUTPUT",
        )
    for file in (sorted(path.glob(f"[!.]*{SUFFIX}")) or pickles_of(path)) if path.is_dir() else [path]:
        if zipfile.is_zipfile(file) or file.suffix.lower() == ".npz":
            yield file, file.stem.removesuffix(".annotations"), file
            continue
        entries = entries_of(file)
        numbered = path.is_dir() and list(entries) == [str(number) for number in range(len(entries))]
        for key in list(entries):
            yield file, f"{file.stem}-{int(key):03d}" if numbered else key, entries.pop(key)


def _of_clip(entry: Entry, frames: range | None = None) -> GroundTruth:
    """The ground truth of a data set's clip in some frames of its sequence; by default in all of the clip's."""
    reader, size = reader_of(entry), source_sizes([entry])[entry.name]
    if reader is None or size is None:
        raise InputError(f"{entry.path} has no image that can be read", "the labels need the size of the frames")
    frames, sides = (
        frames or range(entry.listing.start or 0, entry.listing.end or size.frames),
        (size.height, size.width),
    )
    labels = scored_labels(reader, entry, frames, sides)
    return GroundTruth(entry.name, *labels.annotations(sides), DatasetClip(reader, labels, sides), entry)


def _ground_truth(path: Path, name: str, entry: Any) -> GroundTruth:
    if isinstance(entry, Entry):
        return _of_clip(entry)
    if isinstance(entry, Path):
        return GroundTruth(name, *load_annotations(entry))
    if not isinstance(entry, dict) or "points" not in entry or "occluded" not in entry:
        raise InputError(f"{path}: {name!r} has no points and occluded", cure="use a TAP-Vid pickle or annotations")
    return GroundTruth(name, *check_annotations(f"{name!r} of {path}", entry["points"], entry["occluded"], entry))
