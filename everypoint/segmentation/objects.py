"""The masks of a video's objects, and what people make of them: label images, mattes, cut-outs, a table, a grid."""

from __future__ import annotations

import functools
import math
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, TypeVar

import cv2
import numpy as np

from everypoint.artifacts import atomic
from everypoint.artifacts.folder import FolderWriter
from everypoint.artifacts.stored_tracks import Tracks, csv_cell
from everypoint.artifacts.video import VideoMeta
from everypoint.errors import InputError, nearest
from everypoint.exports.formats import check_replaceable
from everypoint.exports.layers import save_layers
from everypoint.flow.warps import along_edges, resized
from everypoint.segmentation.occluded import with_object
from everypoint.segmentation.views import unpacked
from everypoint.video.discover import Entry
from everypoint.video.frame_names import FrameNames
from everypoint.video.lazy import LazyFrames
from everypoint.video.masks import encoded, label_type

MEASURES = ("area", "x", "y", "left", "top", "right", "bottom", "angle")
CELL_PX = 4  # of the labels for motion models
SOFT = 3.0  # logits at which a matte reaches 0 and 1

Found = TypeVar("Found", bound=Tracks)


@dataclass(frozen=True, repr=False)
class Objects(Sequence[np.ndarray]):
    """One label image int [H, W] per frame, of the original size: each object's number, and 0 for the background.

    Attributes:
        meta: describes the video.
        names: of the objects, by number. Methods take either.
        packed: by number, the compressed mask of each frame.
        source: the video, for mattes and files.
    """

    meta: VideoMeta
    names: Mapping[int, str]
    packed: Mapping[int, Sequence[bytes]]
    source: Entry | np.ndarray | None = None

    def __repr__(self) -> str:
        return f"Objects({dict(self.names)}, frames={len(self)})"

    def __len__(self) -> int:
        return self.meta.frames

    def __getitem__(self, t: int) -> np.ndarray:  # type: ignore[override]
        return self.labels(range(len(self))[t], self.meta.original_size)

    def labels(self, t: int, size: tuple[int, int] | None = None) -> np.ndarray:
        """The label image at any size, by default the working size. The surer object wins, else the later one."""
        size = size or self.meta.size
        labels, best = np.zeros(size, label_type(max(self.names, default=0))), np.full(size, 1e-6, np.float32)
        for number in (number for number in self.names if self.packed[number][t]):
            logits = self._logits(number, t, size)
            labels[logits >= best], best = number, np.maximum(best, logits)
        return labels

    def coarse(self, frames: range) -> np.ndarray:
        """The label images uint8 [n, h, w] that motion models use, with the objects numbered from 1."""
        height, width = (max(2, round(side / CELL_PX)) for side in self.meta.size)
        numbers = sorted([0, *self.names])
        return np.array([np.searchsorted(numbers, self.labels(t, (height, width))) for t in frames], np.uint8)

    def mask(self, name: str | int, t: int) -> np.ndarray:
        """Where one object is, bool [H, W], also where another overlaps it."""
        return self._logits(name, t, self.meta.original_size) > 0

    def matte(self, name: str | int, t: int) -> np.ndarray:
        """Its opacity uint8 [H, W], with soft edges that follow those of the frame."""
        return self._matte(name, t, self._frames[t])

    def mattes(self, t: int, frame: np.ndarray) -> dict[int, np.ndarray]:
        """Those of all objects by number, for an image of frame t at any size."""
        return {number: self._matte(number, t, frame) for number in self.names}

    def table(self) -> list[dict[str, Any]]:
        """One row per object and frame: its area, centre, box and orientation in pixels and degrees; NaN if absent."""
        times = self.meta.uneven_times or [t * self.meta.stride / self.meta.fps for t in range(len(self))]
        return [
            {"object": name, "number": number, "t": t, "time_s": time} | _measures(self.mask(number, t))
            for number, name in self.names.items()
            for t, time in enumerate(times)
        ]

    def label(self, tracks: Found) -> Found:
        """The same tracks with ``objects``: the name of the object on which each query lies, or an empty one."""
        t, numbers = tracks.queries[:, 0].astype(int), np.zeros(len(tracks.queries), int)
        cells = tracks.queries[:, :0:-1] * np.divide(self.meta.size, self.meta.original_size)
        y, x = cells.astype(int).clip(0, np.subtract(self.meta.size, 1)).T
        for frame in np.unique(t):
            numbers[t == frame] = self.labels(frame)[y[t == frame], x[t == frame]]
        return replace(tracks, objects=np.array([self.names.get(number, "") for number in numbers], np.str_))

    def hold(self, tracks: Found) -> Found:
        """The tracks of :meth:`label`, whose occluded points stay with their objects."""
        tracks, scale = self.label(tracks), np.tile(np.divide(self.meta.original_size, self.meta.size)[::-1], 2)
        xy = tracks.xy.copy()
        for number, name in self.names.items():
            if (own := (tracks.objects == name) & ~tracks.visible.all(0)).any():
                masks = ((unpacked(of, self.meta.size) > 0).view(np.uint8) for of in self.packed[number])
                rows = np.array([(*cv2.boundingRect(mask), cv2.countNonZero(mask)) for mask in masks])
                xy[:, own] = with_object(xy[:, own], tracks.visible[:, own], scale * rows[:, :4], rows[:, 4])
        return replace(tracks, xy=xy)

    def save(self, folder: str | os.PathLike[str], *, cutouts: bool = True) -> None:
        """Write ``masks/`` and ``objects.csv``, and with ``cutouts`` also ``matte-NUMBER/`` and ``cutout/``."""
        folder, entry = Path(folder), self.source if isinstance(self.source, Entry) else None
        save_layers(folder / "masks", self, self._each_frame(), self.meta, entry)
        lines = [",".join(["object", "number", "t", "time_s", *MEASURES])]
        for name, *values in map(dict.values, self.table()):
            lines.append(",".join([csv_cell(name), *("" if math.isnan(of) else f"{round(of, 4)}" for of in values)]))
        atomic.write_text(folder / "objects.csv", "\n".join(lines) + "\n")
        if cutouts:
            self._save_cutouts(folder, FrameNames(entry))

    def _save_cutouts(self, folder: Path, names: FrameNames) -> None:
        folders = [folder / name for name in ("cutout", *(f"matte-{number}" for number in self.names))]
        for path in folders:
            check_replaceable(path)
        writers = [FolderWriter(path, "cutouts") for path in folders]
        for t, frame in enumerate(self._each_frame()):
            mattes = self.mattes(t, frame).values()
            alpha = sum(mattes, np.zeros(frame.shape[:2], np.uint16)).clip(max=255).astype(np.uint8)
            files = [encoded(np.dstack([frame, alpha]))[0], *(cv2.imencode(".png", of)[1].tobytes() for of in mattes)]
            for writer, data in zip(writers, files, strict=True):
                write: Callable[[Path], None] = functools.partial(atomic.write_bytes, data=data)
                writer.add(names[self.meta.start + self.meta.stride * t] + ".png", write, resumable=False)
        for writer in writers:
            writer.publish()

    @functools.cached_property
    def _frames(self) -> Any:
        """The frames in use, with their own size and exact colours."""
        meta = self.meta
        if self.source is None:
            raise InputError("these objects come without their video", cure="segment it again")
        if isinstance(self.source, np.ndarray):
            return self.source[meta.start :: meta.stride]
        return LazyFrames(self.source, replace(meta, height=meta.original_height, width=meta.original_width))

    def _each_frame(self) -> Iterator[np.ndarray]:
        return (self._frames[t] for t in range(len(self)))

    def _logits(self, name: str | int, t: int, size: tuple[int, int]) -> np.ndarray:
        number = next((number for number, own in self.names.items() if name in (number, own)), None)
        if number is None:
            raise InputError(f"there is no object {name!r}", cure=nearest(str(name), self.names.values()))
        return resized(unpacked(self.packed[number][t], self.meta.size), size)

    def _matte(self, name: str | int, t: int, frame: np.ndarray) -> np.ndarray:
        alpha = (0.5 + self._logits(name, t, frame.shape[:2]) / (2 * SOFT)).clip(0, 1)
        return (255 * (1.2 * along_edges(alpha[..., None], frame)[..., 0] - 0.1).clip(0, 1)).round().astype(np.uint8)


def _measures(mask: np.ndarray) -> dict[str, float]:
    """The :data:`MEASURES`. The angle is that of the longest axis, -90 to 90 degrees, from x towards y."""
    of, (left, top, width, height) = cv2.moments(mask.view(np.uint8), True), cv2.boundingRect(mask.view(np.uint8))
    if not (area := int(of["m00"])):
        return dict.fromkeys(MEASURES, math.nan) | {"area": 0}
    centre, angle = (
        (of["m10"] / area + 0.5, of["m01"] / area + 0.5),
        math.atan2(2 * of["mu11"], of["mu20"] - of["mu02"]),
    )
    return dict(
        zip(MEASURES, (area, *centre, left, top, left + width, top + height, math.degrees(angle) / 2), strict=True)
    )
