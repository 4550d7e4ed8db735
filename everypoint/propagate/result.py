"""Propagates annotated frames through a video, joins what they give, and writes it."""

from __future__ import annotations

import functools
import io
import itertools
import os
from collections.abc import Iterator, Sequence
from pathlib import Path

import cv2
import numpy as np
from PIL import Image

from everypoint.artifacts import atomic
from everypoint.artifacts.folder import FolderWriter
from everypoint.errors import InputError
from everypoint.exports.formats import check_replaceable
from everypoint.host.progress import Progress
from everypoint.motion.model import VideoModel
from everypoint.motion.windows import WindowedModel
from everypoint.propagate import masks, paint
from everypoint.propagate.annotations import PALETTE, Annotations
from everypoint.propagate.lookups import windows
from everypoint.propagate.warps import resized
from everypoint.tracking.clip import ClipTracker
from everypoint.video.encode import write_mp4

NEIGHBOURS = 2  # annotated frames on either side that compete for a pixel, so that time does not grow with their number
UNSEEN = 2**15  # frames that are added to the distance of one that does not see the pixel


class Propagated(Sequence[np.ndarray]):
    """One image per frame, of the original size: masks uint8 [H, W] with 0 as background, or paint uint8 [H, W, 4]."""

    def __init__(self, clip: ClipTracker, pngs: list[bytes]) -> None:
        self._clip, self._pngs = clip, pngs

    def __len__(self) -> int:
        return len(self._pngs)

    def __getitem__(self, t: int) -> np.ndarray:  # type: ignore[override]
        return _decoded(self._pngs[t])

    def over_frames(self) -> Iterator[np.ndarray]:
        """The frames uint8 [H, W, 3] with the paint on them, or with the objects tinted and outlined."""
        for layer, frame in zip(self, self._clip.original_frames(), strict=True):
            if layer.ndim == 2:
                outline = cv2.morphologyEx(layer, cv2.MORPH_GRADIENT, np.ones((3, 3))) > 0
                colours = np.minimum(2 * PALETTE.astype(int), 255).astype(np.uint8)[layer]
                layer = np.dstack([colours, np.where(outline, 255, 110).astype(np.uint8) * (layer > 0)])
            alpha = layer[..., 3] / np.float32(255)
            yield cv2.blendLinear(np.ascontiguousarray(layer[..., :3]), resized(frame, layer.shape), alpha, 1 - alpha)

    def save(self, folder: str | os.PathLike[str]) -> None:
        """Write a PNG per frame, named by its number in the source, and ``video.mp4``. They replace earlier ones."""
        check_replaceable(Path(folder))
        meta, writer = self._clip.meta, FolderWriter(folder, "propagate")
        writer.items.clear()
        for t, png in enumerate(self._pngs):
            name = f"{meta.start + meta.stride * t:05d}.png"
            writer.add(name, functools.partial(atomic.write_bytes, data=png), resumable=False)
        writer.add("video.mp4", lambda path: write_mp4(path, self.over_frames(), meta.fps / meta.stride))
        writer.publish()


def propagate(clip: ClipTracker, model: VideoModel | WindowedModel | None, given: Annotations) -> Propagated:
    """Each pixel follows the nearest annotated frame that sees it, or else the nearest. Nothing crosses a cut."""
    if not clip.preset.propagates:
        raise InputError(f"the preset {clip.name} cannot propagate", cure="use motion-model or quick")
    times, count, carried = list(given.images), clip.meta.frames, paint.carried if given.paint else masks.carried
    pngs, ranks, ways = [_encoded(np.zeros_like(given.images[times[0]]))] * count, dict[int, bytes](), []
    for k, start in enumerate(times):
        before = [-1, *(cut - 1 for cut in clip.meta.cuts if cut <= start), *times[: max(0, k - NEIGHBOURS + 1)]]
        after = [count, *(cut for cut in clip.meta.cuts if cut > start), *times[k + NEIGHBOURS :]]
        ways += [(start, range(start - 1, max(before), -1)), (start, range(start + 1, min(after)))]
    with Progress(sum(len(way) for _, way in ways), "propagate", unit="frames") as bar:
        for start, way in ways:
            found = carried(given.images[start], clip.frames, windows(clip, model, way))
            for distance, t, (image, seen) in zip(itertools.count(1), way, found):
                rank = (min(distance, UNSEEN - 1) + UNSEEN * ~seen).astype(np.uint16)
                if t in ranks:
                    lost = resized((rank >= _decoded(ranks[t])).astype(np.float32), image.shape) > 0.5
                    image[lost], rank = _decoded(pngs[t])[lost], np.minimum(rank, _decoded(ranks[t])).astype(np.uint16)
                pngs[t], ranks[t] = _encoded(image), _encoded(rank) if len(times) > 1 else b""
                bar.advance(1)
    for t, image in given.images.items():
        pngs[t] = _encoded(image)
    return Propagated(clip, pngs)


def _encoded(array: np.ndarray) -> bytes:
    image, file = Image.fromarray(array * (array[..., 3:] > 0) if array.ndim == 3 else array), io.BytesIO()
    if image.mode == "L":
        image.putpalette(PALETTE.tobytes())
    image.save(file, "PNG", compress_level=3)
    return file.getvalue()


def _decoded(png: bytes) -> np.ndarray:
    return np.array(Image.open(io.BytesIO(png)))
