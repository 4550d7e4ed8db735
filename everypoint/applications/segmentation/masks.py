"""The masks of a video's objects, and their label images, mattes, cut-outs and measures."""

import functools
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from everypoint.applications.segmentation.matting import cut_out, matte_of
from everypoint.applications.segmentation.measures import measures_of
from everypoint.applications.segmentation.views import unpacked
from everypoint.base.artifacts.times import STATED, stated_times, time_base
from everypoint.base.artifacts.video import VideoMeta
from everypoint.correspondences.flow.warps import resized
from everypoint.data.video.lazy import LazyFrames
from everypoint.data.video.masks import label_type
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError, nearest


@dataclass(frozen=True, repr=False)
class ObjectMasks(Sequence[np.ndarray]):
    """The part of ``Objects`` that its files are written from."""

    meta: VideoMeta
    names: Mapping[int, str]
    packed: Mapping[int, Sequence[bytes]]
    source: Entry | np.ndarray | None = None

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

    def mask(self, name: str | int, t: int) -> np.ndarray:
        """Where one object is, bool [H, W], also where another overlaps it."""
        return self._logits(name, t, self.meta.original_size) > 0

    def matte(self, name: str | int, t: int) -> np.ndarray:
        """One object's alpha matte uint8 [H, W] in frame t. It differs from the mask only along its edge."""
        return self._matte(name, t, self._frames[t])

    def mattes(self, t: int, frame: np.ndarray) -> dict[int, np.ndarray]:
        """The alpha mattes of all objects by number, for an image of frame t at any size."""
        return {number: self._matte(number, t, frame) for number in self.names}

    def cutout(self, t: int, frame: np.ndarray | None = None) -> np.ndarray:
        """All objects as uint8 [H, W, 4] with straight alpha. ``frame``: an image of frame t at another size."""
        frame = self._frames[t] if frame is None else frame
        joined = unpacked(b"", self.meta.size)  # separate mattes would leave a seam where two objects touch
        for number in self.names:
            joined = np.maximum(joined, unpacked(self.packed[number][t], self.meta.size))
        return cut_out(matte_of(resized(joined, frame.shape[:2]), frame), frame)

    def table(self) -> list[dict[str, Any]]:
        """One row per object and frame: its area, centre, box and orientation in pixels and degrees; NaN if absent."""
        recorded, fps = self.meta.for_tracks, self.meta.fps / self.meta.stride
        times, base = stated_times(recorded, fps, len(self)).tolist(), time_base(recorded, fps)
        return [
            {"object": name, "number": number, "t": t, "time_s": time}
            | measures_of(self.mask(number, t), self.meta.pixel_aspect)
            | {"frame": self.meta.start + self.meta.stride * t}
            | ({} if base == STATED else {"time_base": base})
            for number, name in self.names.items()
            for t, time in enumerate(times)
        ]

    @functools.cached_property
    def _frames(self) -> Any:
        """The frames in use, with their own size and exact colours."""
        meta = self.meta
        if self.source is None:
            raise InputError("these objects come without their video", cure="segment it again")
        if not isinstance(self.source, Entry):
            return self.source
        return LazyFrames(self.source, replace(meta, height=meta.original_height, width=meta.original_width))

    def _number(self, name: str | int) -> int:
        number = next((number for number, own in self.names.items() if name in (number, own)), None)
        if number is None:
            raise InputError(f"there is no object {name!r}", cure=nearest(str(name), self.names.values()))
        return number

    def _logits(self, name: str | int, t: int, size: tuple[int, int]) -> np.ndarray:
        return resized(unpacked(self.packed[self._number(name)][t], self.meta.size), size)

    def _matte(self, name: str | int, t: int, frame: np.ndarray) -> np.ndarray:
        return matte_of(self._logits(name, t, frame.shape[:2]), frame)
