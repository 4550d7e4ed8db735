"""The file of long tracks. Each track covers a window of the video, so that memory grows linearly with the frames."""

import os
import zlib
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.video import VideoMeta
from everypoint.errors import ArtifactError

SCHEMA_VERSION = 1
TRACK_MASKS = "tracks{}"  # in masks.npz of the stage filter: where the tracks of each source have passed it
Labels = Callable[[range], np.ndarray]  # the label images uint8 [n, h, w] of the objects in some frames


def labels_from(labels: Labels | None, first: int) -> Labels | None:
    """Wrap a function of label images so that its frame 0 is the frame ``first``."""
    return labels and (lambda frames: labels(range(first + frames.start, first + frames.stop)))


def labels_key(labels: Labels | None, meta: VideoMeta) -> list[int]:
    """A checksum of each frame's label image, for a cache key; empty without objects."""
    return [zlib.crc32(labels(range(t, t + 1)).data) for t in range(meta.frames)] if labels else []


@dataclass(frozen=True)
class LongTracks:
    """N tracks of L frames each, in a video of ``frames`` frames of ``size`` (H, W).

    Attributes:
        xy: float32 [N, L, 2], index points. Those of occluded points are guesses.
        visible: bool [N, L].
        first: int64 [N], the frame in which each window begins.
        appearance: int8 [T, h, w, C], see :mod:`everypoint.correspondences.features.compact`. C is 0 without features.
        taught: int8 [T, h, w, C], features that these tracks have taught; None without features, and in older files.
        labels, owners: label images uint8 [T, h, w] of objects, and the label [N] of each track. Files have none.
        key_times, key_edges, key_cells: DINOv2's key frames, see :mod:`.features.key_frames`. Their numbers
            int64 [K], the ends int32 [K, 2, n] of their columns and rows, and their cells int8 [K, m, C]; padded with
            zeros. None if no points were searched.
        luma: uint8 [T, h, w], small grey frames that tell the two sides of an edge apart; None in older files.
        tracked_times: int64 [K], the frames in which flows were chained, if not all. Files of models have none.
    """

    xy: np.ndarray
    visible: np.ndarray
    first: np.ndarray
    appearance: np.ndarray
    size: tuple[int, int]
    taught: np.ndarray | None = None
    labels: np.ndarray | None = None
    owners: np.ndarray | None = None
    key_times: np.ndarray | None = None
    key_edges: np.ndarray | None = None
    key_cells: np.ndarray | None = None
    luma: np.ndarray | None = None
    tracked_times: np.ndarray | None = None

    @property
    def frames(self) -> int:
        """Frames of the video."""
        return len(self.appearance)

    @property
    def tracked_frames(self) -> int:
        """Frames in which flows were chained. The work of a fit follows their number."""
        return self.frames if self.tracked_times is None else len(self.tracked_times)

    @property
    def span(self) -> int:
        """Frames of one track."""
        return self.xy.shape[1]

    def shown(self, *frames: int) -> tuple[np.ndarray, ...]:
        """The indices [n] of the tracks that are visible in all these frames, and their points [n, 2] in each."""
        rows = np.flatnonzero((self.first <= min(frames)) & (self.first > max(frames) - self.span))
        for t in frames:
            rows = rows[self.visible[rows, t - self.first[rows]]]
        return rows, *(self.xy[rows, t - self.first[rows]] for t in frames)

    def cells_at(self, image: np.ndarray, xy: np.ndarray) -> np.ndarray:
        """The values [n] at index points [n, 2] of an image whose cells tile the frame."""
        cells = ((xy[:, ::-1] + 0.5) * np.divide(image.shape, self.size)).astype(int)
        return image[*cells.clip(0, np.subtract(image.shape, 1)).T]

    def by_object(self, t: int, points: np.ndarray) -> Iterator[tuple[np.ndarray, np.ndarray, np.ndarray]]:
        """For each object: which points [n, 2] of a frame lie on it, and its tracks there as from :meth:`shown`.

        Without objects, or without tracks on one, all tracks serve.
        """
        rows, xy = self.shown(t)
        if self.labels is None or self.owners is None:
            yield np.ones(len(points), bool), rows, xy
            return
        labels = self.cells_at(self.labels[t], points)
        for label in np.unique(labels):
            own = self.owners[rows] == label
            yield (labels == label, rows[own], xy[own]) if own.any() else (labels == label, rows, xy)


def joined(parts: Sequence[LongTracks]) -> LongTracks:
    """Several sets of tracks of one video and one span as one."""
    xy, visible, first = (np.concatenate(of) for of in zip(*((p.xy, p.visible, p.first) for p in parts), strict=True))
    return LongTracks(xy, visible, first, parts[0].appearance, parts[0].size)


def save_long_tracks(path: str | os.PathLike[str], tracks: LongTracks) -> None:
    """Write the tracks."""
    arrays: dict[str, Any] = {name: np.asarray(value) for name, value in vars(tracks).items() if value is not None}
    atomic.save_npz(path, schema_version=np.array(SCHEMA_VERSION), **arrays)


def load_long_tracks(path: str | os.PathLike[str]) -> LongTracks:
    """Read tracks; raises :class:`ArtifactError` if the file is missing, damaged or of another kind."""
    arrays = atomic.load_npz(path)
    try:
        if arrays.pop("schema_version") != SCHEMA_VERSION:
            raise ValueError("a newer everypoint has written it")
        height, width = arrays.pop("size").tolist()
        return checked(LongTracks(size=(height, width), **arrays), len(arrays["appearance"]))
    except (KeyError, TypeError, ValueError) as error:
        raise ArtifactError(f"{path} does not contain long tracks", str(error), "delete it and run again") from error


def checked(tracks: LongTracks, frames: int) -> LongTracks:
    """Validate the types and shapes of loaded tracks, since compiled loops check no index. Raises ValueError."""
    arrays = tracks.xy, tracks.visible, tracks.first, tracks.appearance
    kinds = [(array.dtype, array.ndim) for array in arrays]
    if kinds != [(np.float32, 3), (np.bool_, 2), (np.int64, 1), (np.int8, 4)] or not all(tracks.appearance.shape[:3]):
        raise ValueError("its arrays are of other types")
    taught = tracks.appearance if tracks.taught is None else tracks.taught
    if (taught.dtype, taught.ndim, taught.shape[:3]) != (np.int8, 4, tracks.appearance.shape[:3]):
        raise ValueError("its features do not fit each other")
    luma = tracks.luma
    if luma is not None and ((luma.dtype, luma.shape[:-2]) != (np.uint8, (frames,)) or not luma.size):
        raise ValueError("its grey frames do not fit the video")
    shape = len(tracks.first), tracks.span
    if (tracks.xy.shape, tracks.visible.shape, tracks.frames) != ((*shape, 2), shape, frames):
        raise ValueError("its arrays do not fit each other")
    if not (np.isfinite(tracks.xy).all() and ((tracks.first >= 0) & (tracks.first <= frames - tracks.span)).all()):
        raise ValueError("its tracks lie outside the video")
    if tracks.key_times is not None and not _are_key_frames_valid(tracks.key_times, tracks.key_edges, tracks.key_cells):
        raise ValueError("its key frames do not fit each other")
    return tracks


def _are_key_frames_valid(times: np.ndarray, edges: np.ndarray | None, cells: np.ndarray | None) -> bool:
    if edges is None or cells is None or (times.dtype, times.ndim, edges.ndim, cells.ndim) != (np.int64, 1, 3, 3):
        return False
    counts = (edges > 0).sum(2).prod(1)
    shapes = edges.shape[:2] == (len(times), 2) and len(cells) == len(times)
    return bool(shapes and (np.diff(times) > 0).all() and ((counts > 0) & (counts <= cells.shape[1])).all())
