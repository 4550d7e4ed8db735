"""A video's objects as users get them: their masks, what these mean for tracks, and their files."""

import os
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from everypoint.applications.segmentation.files import export_objects, save_objects
from everypoint.applications.segmentation.masks import ObjectMasks
from everypoint.applications.segmentation.occluded import with_object
from everypoint.applications.segmentation.views import unpacked
from everypoint.base.artifacts.object_files import TABLE, is_our_table
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.base.artifacts.users_files import writing
from everypoint.errors import InputError

CELL_PX = 4  # of the labels for motion models


@dataclass(frozen=True, repr=False)
class Objects(ObjectMasks):
    """One label image int [H, W] per frame, of the original size: each object's number, and 0 for the background.

    Attributes:
        meta: describes the video.
        names: of the objects, by number. Methods take either.
        packed: by number, the compressed mask of each frame.
        source: the video, or its frames in use at their own size, for mattes and files.
    """

    def __repr__(self) -> str:
        return f"Objects({dict(self.names)}, frames={len(self)})"

    def coarse(self, frames: range) -> np.ndarray:
        """The label images uint8 [n, h, w] that motion models use, with the objects numbered from 1."""
        height, width = (max(2, round(side / CELL_PX)) for side in self.meta.size)
        numbers = sorted([0, *self.names])
        return np.array([np.searchsorted(numbers, self.labels(t, (height, width))) for t in frames], np.uint8)

    def select(self, names: str | int | Iterable[str | int]) -> Objects:
        """Only these objects, which keep their numbers."""
        numbers = sorted(map(self._number, [names] if isinstance(names, (str, int)) else names))
        return replace(self, names={k: self.names[k] for k in numbers}, packed={k: self.packed[k] for k in numbers})

    def label[Found: Tracks](self, tracks: Found) -> Found:
        """The same tracks with ``objects``: the name of the object on which each query lies, or an empty one."""
        t, numbers = tracks.queries[:, 0].astype(int), np.zeros(len(tracks.queries), int)
        cells = tracks.queries[:, :0:-1] * np.divide(self.meta.size, self.meta.original_size)
        y, x = cells.astype(int).clip(0, np.subtract(self.meta.size, 1)).T
        for frame in np.unique(t):
            numbers[t == frame] = self.labels(frame)[y[t == frame], x[t == frame]]
        return replace(tracks, objects=np.array([self.names.get(number, "") for number in numbers], np.str_))

    def hold[Found: Tracks](self, tracks: Found) -> Found:
        """Label tracks as :meth:`label` does, and move occluded points that stray back to their object."""
        tracks, scale = self.label(tracks), np.tile(np.divide(self.meta.original_size, self.meta.size)[::-1], 2)
        xy = tracks.xy.copy()
        for number, name in self.names.items():
            if (own := (tracks.objects == name) & ~tracks.visible.all(0)).any():
                masks = ((unpacked(of, self.meta.size) > 0).view(np.uint8) for of in self.packed[number])
                rows = np.array([(*cv2.boundingRect(mask), cv2.countNonZero(mask)) for mask in masks])
                xy[:, own] = with_object(xy[:, own], tracks.visible[:, own], scale * rows[:, :4], rows[:, 4])
        return replace(tracks, xy=xy)

    def save(
        self,
        folder: str | os.PathLike[str],
        *,
        cutouts: bool = True,
        videos: Sequence[str] = (),
        overwrite: bool = False,
    ) -> None:
        """Write ``masks/``, ``boxes/`` and ``objects.csv``, and with ``cutouts`` ``matte-NUMBER/`` and ``cutout/``.

        ``videos`` adds the cut-out as "prores" or "webm". What an earlier call wrote of other objects is deleted.
        ``overwrite`` applies to ``objects.csv``, as in :meth:`export`. A folder with a file of yours is always refused.
        """
        videos = [videos] if isinstance(videos, str) else videos
        with writing((folder := Path(folder).expanduser()) / TABLE, overwrite=overwrite):
            save_objects(self, folder, self._each_frame, cutouts, videos)

    def export(
        self,
        path: str | os.PathLike[str],
        format: str | None = None,
        *,
        progress: Callable[[float], Any] | None = None,
        overwrite: bool = False,
    ) -> None:
        """Write one result.

        Args:
            path: a file or a folder, which appears when it is complete.
            format: "masks", "mattes" or "cutout" for PNG images in a folder. "prores", "webm", "table", "mot" and
                "coco" follow from the suffixes .mov, .webm, .csv, .txt and .json.
            progress: gets the finished share before each frame. An exception in it stops the export.
            overwrite: replace a file that is not an earlier export, and keep a copy of it.
        """
        with writing(path := Path(path).expanduser(), overwrite=overwrite):
            export_objects(self, path, format, self._each_frame(progress))

    def _each_frame(self, progress: Callable[[float], Any] | None = None) -> Iterator[np.ndarray]:
        for t in range(len(self)):
            if progress:
                progress(t / len(self))
            yield self._frames[t]


def save_as_results(objects: Objects, folder: Path, *, cutouts: bool, videos: Sequence[str]) -> None:
    """Write the files of :meth:`Objects.save` for a stage, which leaves no hidden record among its results."""
    if (folder / TABLE).exists() and not is_our_table(folder / TABLE):
        why = "it is not a table of measures as everypoint writes it"
        raise InputError(f"{folder / TABLE} would be overwritten", why, "move it, or choose another folder")
    save_objects(objects, folder, objects._each_frame, cutouts, videos)
