"""Propagates annotated frames through a video, and joins what they give."""

import functools
import os
from collections.abc import Iterator, Sequence
from typing import Protocol

import numpy as np
from PIL import Image

from everypoint.applications.exports.layers import over_frame, save_layers
from everypoint.applications.propagate.annotations import Annotations
from everypoint.applications.propagate.lookups import windows
from everypoint.applications.propagate.masks import propagate_mask
from everypoint.applications.propagate.paint import Paint
from everypoint.applications.segmentation.objects import Objects
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.host.progress import Progress, tell
from everypoint.config.sections import PaintOptions
from everypoint.correspondences.flow.warps import resized
from everypoint.data.video.masks import decoded, encoded
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from everypoint.motion.model import VideoModel
from everypoint.motion.windows import WindowedModel
from everypoint.trackers.clip import ClipTracker

NEIGHBOURS = 2  # painted frames on either side that compete for a pixel, so that time does not grow with their number
UNSEEN = 2**15  # frames that are added to the distance of one that does not see the pixel


class Shown(Protocol):
    """The video over which images are shown."""

    @property
    def meta(self) -> VideoMeta:
        """Describes it."""

    def original_frames(self) -> Iterator[np.ndarray]:
        """Its frames one by one."""


class Propagated(Sequence[np.ndarray]):
    """One image per frame, of the original size: masks int [H, W] with 0 as background, or paint uint8 [H, W, 4]."""

    def __init__(self, clip: Shown, files: list[bytes], palette: np.ndarray, entry: Entry | None) -> None:
        self._clip, self._files, self._palette, self._entry = clip, files, palette, entry

    def __len__(self) -> int:
        return len(self._files)

    def __getitem__(self, t: int) -> np.ndarray:  # type: ignore[override]
        return decoded(self._files[t])

    def file(self, t: int) -> bytes:
        """The image of a frame as a file; that of paint is a PNG."""
        return self._files[t]

    def under(self, upper: Propagated) -> Propagated:
        """This paint, covered by other paint of the same video."""
        pairs = zip(map(Image.fromarray, self), map(Image.fromarray, upper), strict=True)
        files = []
        for below, above in pairs:
            files.append(encoded(np.array(Image.alpha_composite(below, above)))[0])
            tell(len(files), len(self))
        return Propagated(self._clip, files, self._palette, self._entry)

    def over_frames(self) -> Iterator[np.ndarray]:
        """The frames uint8 [H, W, 3] with the paint on them, or with the objects tinted and outlined."""
        return map(over_frame, self, self._clip.original_frames())

    def save(self, folder: str | os.PathLike[str]) -> None:
        """Write an image per frame, named like the frame, and ``video.mp4``. They replace earlier ones."""
        save_layers(folder, self, self._clip.original_frames(), self._clip.meta, self._entry, self._palette)


def propagate(
    clip: ClipTracker,
    model: VideoModel | WindowedModel | None,
    given: Annotations,
    entry: Entry | None = None,
    options: PaintOptions | None = None,
    objects: Objects | None = None,
    shown: Shown | None = None,
) -> Propagated:
    """Propagate masks or paint. Each pixel follows the nearest annotated frame that sees it, within its shot.

    An object that a mask leaves out goes on through its frame, unless that mask is empty. Images of frames that the
    clip does not have are ignored. ``options`` and ``objects`` concern paint. The result is saved with the frames
    of ``shown``, by default the tracker's.
    """
    if not clip.preset.propagates:
        raise InputError(f"the preset {clip.name} cannot propagate", cure="use motion-model or quick")
    images = {t: image for t, image in given.images.items() if 0 <= t < clip.meta.frames}
    joined = _Joined(clip.meta.frames, np.zeros_like(next(iter(given.images.values()))), images)
    ways = _ways(sorted(images), clip.meta, NEIGHBOURS if given.paint else 1)
    arrived, tracker = dict[tuple[int, int], np.ndarray](), clip.with_labels(objects.coarse) if objects else clip

    @functools.lru_cache(1)
    def paint(start: int) -> Paint:
        after, before = (way.stop for way in ways if way.start - way.step == start)
        return Paint(images[start], tracker, start, range(before + 1, after), options or PaintOptions(), objects)

    def carry(image: np.ndarray, way: range) -> Iterator[tuple[np.ndarray, np.ndarray]]:
        if given.paint:
            return paint(way.start - way.step).layers(way, windows(clip, model, way), competes=len(images) > 1)
        return propagate_mask(image, clip.frames, windows(clip, model, way))

    with Progress(sum(map(len, ways)), "propagate", unit="frames") as bar:
        for way in sorted(filter(None, ways), key=lambda way: way.start - way.step) if given.paint else ways:
            start = way.start - way.step
            first = arrived.pop((start, way.step), images[start])
            ids = None if given.paint or not first.any() else np.unique(first)
            onto = ids is not None and way.stop in images and _same_shot(start, way.stop, clip.meta)
            if onto and images[way.stop].any() and not np.isin(first, np.union1d([0], images[way.stop])).all():
                way = range(way.start, way.stop + way.step, way.step)
            for t, (image, seen) in zip(way, carry(first, way), strict=False):
                if t not in images:
                    joined.add(t, image, (min(abs(t - start), UNSEEN - 1) + UNSEEN * ~seen).astype(np.uint16), ids)
                elif not given.paint:
                    arrived[t, way.step] = completed(images[t], image)
                    joined.files[t] = encoded(completed(decoded(joined.files[t]), image))[0]
                bar.advance(int(bar.done < bar.total))
    return Propagated(shown or clip, joined.files, given.palette, entry)


def _ways(times: list[int], meta: VideoMeta, reach: int) -> list[range]:
    """The ranges from each annotated frame to the ``reach``-th next one or a cut: all forwards, then backwards."""
    forwards, backwards = [], []
    for k, start in enumerate(times):
        after = [meta.frames, *(cut for cut in meta.cuts if cut > start), *times[k + reach : k + reach + 1]]
        before = [-1, *(cut - 1 for cut in meta.cuts if cut <= start), *([times[k - reach]] if k >= reach else [])]
        forwards.append(range(start + 1, min(after)))
        backwards.append(range(start - 1, max(before), -1))
    return forwards + backwards[::-1]


def _same_shot(a: int, b: int, meta: VideoMeta) -> bool:
    return not any(min(a, b) < cut <= max(a, b) for cut in meta.cuts)


def completed(mask: np.ndarray, other: np.ndarray) -> np.ndarray:
    """Fill a mask's background with those objects of ``other`` that the mask lacks."""
    return np.where((mask == 0) & ~np.isin(other, mask), other, mask)


class _Joined:
    """The best image so far of every frame, compressed."""

    def __init__(self, count: int, empty: np.ndarray, given: dict[int, np.ndarray]) -> None:
        self.files, self._several = [encoded(empty)[0]] * count, len(given) > 1
        for t, image in given.items():
            self.files[t] = encoded(image)[0]
        self._rivals: dict[int, tuple[bytes, np.ndarray | None]] = {}  # the ranks and ids of these files

    def add(self, t: int, image: np.ndarray, rank: np.ndarray, ids: np.ndarray | None) -> None:
        """Pixels of lower rank win. A mask that was carried with certain ``ids`` cannot erase other objects."""
        if t in self._rivals:
            old, old_rank, old_ids = decoded(self.files[t]), decoded(self._rivals[t][0]), self._rivals[t][1]
            lost = resized((rank >= old_rank).astype(np.float32), image.shape) > 0.5
            if ids is not None:
                lost |= (image == 0) & ~np.isin(old, ids)
            if old_ids is not None:
                lost &= (old > 0) | np.isin(image, old_ids)
            image[lost], rank = old[lost], np.minimum(rank, old_rank).astype(np.uint16)
        self.files[t] = encoded(image)[0]
        if self._several:
            self._rivals[t] = encoded(rank)[0], ids
