"""Read videos from TAP-Vid pickles: a dict (DAVIS, RoboTAP), a list (RGB-Stacking), or shards of either (Kinetics).

These pickles have gigabytes. Only their structure is loaded, and frames are read from the file one at a time.
"""

from __future__ import annotations

import contextlib
import functools
import hashlib
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from everypoint.base.artifacts.external.visibility import known_labels
from everypoint.base.artifacts.pickles import index_arrays_pickle
from everypoint.base.artifacts.stored_arrays import StoredArray, StoredBytes
from everypoint.base.track_arrays import has_position
from everypoint.data.video.cache import of_files, stamp_of
from everypoint.data.video.decoding.image_header import image_size
from everypoint.data.video.paths import shown
from everypoint.errors import InputError

FARTHEST = 2.0  # of a visible point; some data sets have a few just outside the frame
MARGIN, MAX_OUTSIDE_SHARE = 0.1, 0.05  # share of the frame around it, and of the visible points that may lie beyond


class EncodedFrames(Sequence):
    """The encoded images of a video, which are read from the pickle on demand."""

    def __init__(self, stored: Any) -> None:
        self._stored = stored

    def __len__(self) -> int:
        return len(self._stored)

    def __getitem__(self, index: int) -> bytes:
        frame = self._stored[index]
        return frame.read() if isinstance(frame, StoredBytes) else frame


class Item(NamedTuple):
    """One video of a TAP-Vid file with its ground truth."""

    video: Any  # T frames by index: uint8 [H, W, 3], or encoded images (bytes)
    points: np.ndarray  # float32 [N, T, 2], raster (x, y) divided by the frame's (width, height)
    occluded: np.ndarray  # bool [N, T]

    def source_hash(self) -> str:
        """Hex sha256 of the frames and annotations."""
        digest = hashlib.sha256()
        for part in (self.video, self.points, self.occluded):
            if isinstance(part, (np.ndarray, StoredArray)):
                digest.update(f"{part.dtype} {part.shape};".encode())
            for row in part:
                digest.update(np.ascontiguousarray(row) if isinstance(row, np.ndarray) else row)
        return digest.hexdigest()


def pickles_of(dataset: Path) -> list[Path]:
    """The pickle files of a data set in order: one file, or a folder's ``*_of_*.pkl``, or else all its ``*.pkl``."""
    if dataset.is_file():
        return [dataset]
    if not dataset.is_dir():
        raise InputError(f"the data set {shown(dataset)} does not exist", cure="check the path in dataset")
    pickles = sorted(path for path in dataset.glob("*.pkl") if not path.name.startswith("."))
    shards = [path for path in pickles if "_of_" in path.name] or pickles
    if not shards:
        raise InputError(f"the data set folder {shown(dataset)} contains no *.pkl files")
    return shards


def index_of(path: Path, cache_folder: Path | None = None) -> list[str]:
    """The keys of a TAP-Vid pickle: those of a dict in order, or "0", "1", ... for a list.

    Keys and sizes are remembered in ``cache_folder`` until the file changes.
    """
    return list(sizes_of(path, cache_folder))


def sizes_of(path: Path, cache_folder: Path | None = None) -> dict[str, list[int] | None]:
    """[T, H, W] of every video in a TAP-Vid pickle by key, None if damaged; remembered as in :func:`index_of`."""

    def read(file: Path) -> list[tuple[str, list[int] | None]]:  # a list, because JSON files get sorted keys
        return [(key, _size(entry)) for key, entry in entries_of(file).items()]

    path, cache = Path(path).absolute(), cache_folder and cache_folder / "pickles.json"
    return dict(of_files([path], read, list[tuple[str, list[int] | None]], cache)[path])


def frames_content(path: Path, key: str, cache_folder: Path | None = None) -> str:
    """16 hex digits for the frames of one video, whatever its labels are; empty if it cannot be read.

    With a ``cache_folder``, those of all videos are remembered until the file changes.
    """
    with contextlib.suppress(InputError, OSError):  # the job that decodes it explains that
        if cache_folder is None:
            return _frames_digest(entries_of(path).get(key))
        return _frames_digests(Path(path).absolute(), tuple(stamp_of(path)), cache_folder).get(key, "")
    return ""


@functools.lru_cache(maxsize=64)
def _frames_digests(path: Path, _stamp: tuple[int, ...], cache_folder: Path) -> dict[str, str]:
    def read(file: Path) -> dict[str, str]:
        return {key: _frames_digest(entry) for key, entry in entries_of(file).items()}

    return of_files([path], read, dict[str, str], cache_folder / "pickled-frames.json")[path]


def _frames_digest(entry: Any) -> str:
    if (size := _size(entry)) is None:
        return ""
    digest, video = hashlib.sha256(repr(size).encode()), entry["video"]
    for frame in video if _is_frames(video) else EncodedFrames(video):
        digest.update(np.ascontiguousarray(frame) if isinstance(frame, np.ndarray) else frame)
    return digest.hexdigest()[:16]


def _size(entry: Any) -> list[int] | None:
    """[T, H, W] of a stored video; None if it is not a video."""
    video = entry.get("video") if isinstance(entry, dict) else None
    if _is_frames(video):
        return [int(side) for side in video.shape[:3]]
    size = image_size(EncodedFrames(video)[0]) if _is_encoded(video) else None
    return [len(video), *size] if size else None


def load_item(path: Path, key: str) -> Item:
    """Read one video of a TAP-Vid pickle; raises :class:`InputError` if it is malformed."""
    return _load_item(path, key, tuple(stamp_of(path)))


@functools.lru_cache(maxsize=1)  # frames and annotations of an entry are read right after each other
def _load_item(path: Path, key: str, stamp: tuple[int, ...]) -> Item:
    entries = entries_of(path)
    if key not in entries:
        raise InputError(f"{shown(path.name)} has no entry {shown(key)}")
    return _checked(f"entry {shown(key)} of {shown(path.name)}", entries[key])


def entries_of(path: Path) -> dict[str, Any]:
    """The videos of a TAP-Vid pickle by key, unchecked. Large arrays are read by ``numpy.asarray``."""
    data = index_arrays_pickle(path)
    if isinstance(data, dict) and isinstance(data.get("points"), (np.ndarray, StoredArray)):  # a single video
        return {path.stem: data}
    if isinstance(data, dict) and data and all(isinstance(key, str) or isinstance(data[key], dict) for key in data):
        return {key.decode(errors="replace") if isinstance(key, bytes) else str(key): data[key] for key in data}
    if isinstance(data, (list, tuple)) and data:
        return {str(index): entry for index, entry in enumerate(data)}
    raise InputError(f"{shown(path.name)} is not a TAP-Vid file", "it is neither a dict nor a list of videos")


def _is_frames(video: Any) -> bool:
    is_array = isinstance(video, (np.ndarray, StoredArray))
    return is_array and video.dtype == np.uint8 and video.ndim == 4 and video.shape[3] == 3


def _is_encoded(video: Any) -> bool:
    """Whether a video consists of one or more strings of bytes."""
    if isinstance(video, StoredArray):
        return video.dtype.kind == "S" and video.ndim == 1
    is_sequence = isinstance(video, (list, tuple)) or (isinstance(video, np.ndarray) and video.ndim == 1)
    return is_sequence and len(video) > 0 and all(isinstance(frame, (bytes, StoredBytes)) for frame in video)


def _checked(name: str, entry: Any) -> Item:
    if not isinstance(entry, dict) or not {"video", "points", "occluded"} <= entry.keys():
        raise InputError(f"{name} is not a TAP-Vid video", "it needs video, points and occluded")
    video = entry["video"]
    if not _is_frames(video):
        if not _is_encoded(video):
            raise InputError(f"{name} cannot be used", "its video is neither uint8 [T, H, W, 3] nor encoded images")
        video = EncodedFrames(video)
    points, occluded = check_annotations(name, entry["points"], entry["occluded"], entry)
    if points.shape[1] != len(video):
        raise InputError(f"{name} cannot be used", f"it has {len(video)} frames and points for {points.shape[1]}")
    return Item(video, points, occluded)


def check_annotations(
    name: str, points: Any, occluded: Any, arrays: Mapping[Any, Any] | None = None
) -> tuple[np.ndarray, np.ndarray]:
    """Check ground truth and convert it to (float32 [N, T, 2], bool [N, T]); raises :class:`InputError`.

    Where a mask among the file's further ``arrays`` marks a label as invalid, the result has NaN and is not occluded.
    """
    points, occluded = np.asarray(points), np.asarray(occluded)
    if points.ndim != 3 or points.shape[2] != 2 or points.dtype.kind not in "fiu":
        raise InputError(f"{name} cannot be used", f"points are {points.dtype} {points.shape}, not [N, T, 2]")
    if occluded.shape != points.shape[:2] or occluded.dtype.kind not in "biu":
        raise InputError(f"{name} cannot be used", f"occluded is {occluded.dtype} {occluded.shape}, not [N, T]")
    points, occluded = points.astype(np.float32), occluded.astype(bool)
    further = {str(key): value for key, value in (arrays or {}).items() if value is not None}
    if (known := known_labels(name, further, occluded)) is not None:
        points[~known], occluded[~known] = np.nan, False
    visible = points[has_position(points, occluded)]
    if np.isinf(visible).any():
        raise InputError(f"{name} cannot be used", "a visible point is not a finite number")
    if not len(visible) and not occluded.all():
        raise InputError(f"{name} cannot be used", "every visible point is unknown or not a finite number")
    if (largest := visible.max(initial=0.0)) > FARTHEST:
        why = f"visible points go up to {largest:g}, but positions are shares of the frame, from 0 to 1"
        raise InputError(f"{name} cannot be used", why, "divide x by the frame's width and y by its height")
    outside = (np.abs(visible - 0.5) > 0.5 + MARGIN).any(-1)
    if outside.sum() > MAX_OUTSIDE_SHARE * len(outside):
        span = f"they range from {visible.min():.2f} to {largest:.2f}"
        why = f"{outside.mean():.0%} of its visible points lie far outside the frame: {span}, instead of from 0 to 1"
        cure = "convert positions from -1 to 1 by (p + 1) / 2, and mark points outside the frame as occluded"
        raise InputError(f"{name} cannot be used", why, cure)
    return points, occluded
