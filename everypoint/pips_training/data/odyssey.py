"""PointOdyssey v1.0 to v1.2: its sequences, and the samples for an export or for fine-tuning.

``ROOT/{train,val,test}/SEQ/`` contains ``rgbs/rgb_%05d.jpg``, ``masks/mask_%05d.png`` and ``anno.npz``. The data are
CC BY-NC-SA 4.0.
"""

from __future__ import annotations

import functools
import logging
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.atomic import npz_shapes
from everypoint.config.pips_training import ExportOptions
from everypoint.data.video.datasets.base import DOWNLOAD_AGAIN, numbers_of
from everypoint.data.video.datasets.point_odyssey import read_labels
from everypoint.data.video.decoding.images import read_image, to_rgb8
from everypoint.errors import InputError
from everypoint.pips_training.clip import Sample
from everypoint.pips_training.data.pipeline import UnusableWindowError, draw, to_clip
from everypoint.pips_training.data.sampling import Trajectories

log = logging.getLogger(__name__)


class SequenceFolder(NamedTuple):
    """One sequence."""

    path: Path
    count: int  # frames with an image and annotations
    first: int = 0  # the number in the name of the first image

    @property
    def name(self) -> str:
        """The folder's name."""
        return self.path.name

    def rgb(self, t: int) -> np.ndarray:
        """Frame ``t``, uint8 [H, W, 3] RGB."""
        return to_rgb8(self._image(f"rgbs/rgb_{self.first + t:05d}.jpg"))

    def mask(self, t: int) -> np.ndarray:
        """The instance mask of frame ``t``, uint8 [H, W] or [H, W, 3]. Zero is fog; 16-bit labels are renumbered."""
        mask = self._image(f"masks/mask_{self.first + t:05d}.png")[..., :3]
        if mask.dtype == np.uint16:
            labels, ranks = np.unique(mask, return_inverse=True)
            mask = np.where(mask == 0, 0, ranks.reshape(mask.shape) % 255 + (labels[0] != 0)).astype(np.uint8)
        return np.ascontiguousarray(mask[..., 0] if mask.shape[2] < 3 else mask)

    def _image(self, name: str) -> np.ndarray:
        try:
            return read_image(self.path / name)
        except InputError as error:  # all sequences have files of the same names
            raise InputError(f"sequence {self.name}: {error.what}", error.why, error.cure or DOWNLOAD_AGAIN) from error

    def annotations(self) -> Trajectories:
        """See :func:`read_annotations`. Those of the last two sequences stay in memory."""
        return read_annotations(self.path)


def sequence_folders(root: str | Path, split: str) -> list[SequenceFolder]:
    """The annotated sequences of a split, sorted by name; raises :class:`InputError` if there is none."""
    folder = Path(root) / split
    found = sorted(path.parent for path in folder.glob("*/anno.npz"))
    if not found:
        raise InputError(
            f"{folder} contains no sequence of PointOdyssey",
            "none of its subfolders has an anno.npz",
            f"name the folder that contains train, val and test; {DOWNLOAD_AGAIN}",
        )
    return [_sequence(path) for path in found]


def _sequence(path: Path) -> SequenceFolder:
    shape = npz_shapes(path / "anno.npz").get("trajs_2d")
    if shape is None or len(shape) != 3 or shape[2] != 2:
        raise InputError(f"{path / 'anno.npz'} cannot be used", "it has no trajs_2d of shape (T, N, 2)", DOWNLOAD_AGAIN)
    numbers = numbers_of((path / "rgbs").glob("rgb_*.jpg"))
    pictures = len(numbers)
    if pictures != shape[0]:
        log.warning(
            "%s has %d images but annotations for %d frames; only the first ones are used", path, pictures, shape[0]
        )
    is_from_one = numbers == list(range(1, shape[0] + 1))  # as in some copies
    return SequenceFolder(path, min(shape[0], pictures), int(is_from_one))


@functools.lru_cache(maxsize=2)
def read_annotations(path: Path) -> Trajectories:
    """Tracks of one sequence; see :func:`everypoint.data.video.datasets.point_odyssey.read_labels`."""
    labels = read_labels(Path(path) / "anno.npz")
    return Trajectories(labels.xy, labels.visible, labels.valid)


class Window(NamedTuple):
    """One candidate clip: frames of a sequence from ``start`` on, in steps of ``stride``."""

    sequence: int  # index in the list of sequences
    stride: int
    start: int

    def frames(self, count: int) -> np.ndarray:
        """The frame numbers of a clip of ``count`` frames, int64 [count]."""
        return self.start + self.stride * np.arange(count)


def windows(counts: list[int], frames: int, strides: tuple[int, ...], step: int = 2) -> list[Window]:
    """All windows of ``frames`` frames in sequences of ``counts`` frames. They start at every ``step``-th frame."""
    return [
        Window(number, stride, start)
        for number, count in enumerate(counts)
        for stride in strides
        for start in range(0, count - frames * stride + 1, step)
    ]


class OdysseyDataset:
    """One sample per window of ``options.root`` and ``options.split``, for an export or for fine-tuning.

    Raises :class:`InputError` if there is no sequence, or none is long enough.
    """

    def __init__(self, options: ExportOptions, seed: int) -> None:
        self.options, self.seed = options, seed
        self.sequences = sequence_folders(options.root, options.split)
        counts = [sequence.count for sequence in self.sequences]
        self.windows = windows(counts, options.frames, options.strides, options.step)
        if not self.windows:
            raise InputError(
                f"{Path(options.root) / options.split} gives no clip of {options.frames} frames",
                f"its longest sequence has {max(counts)} frames and the strides are {list(options.strides)}",
                "lower frames",
            )

    def __len__(self) -> int:
        return len(self.windows)

    def drawn(self, index: int, epoch: int = 0) -> tuple[list[np.ndarray], np.ndarray]:
        """The result of :func:`draw` for window ``index``, with the random draws of ``epoch``."""
        window = self.windows[index]
        frames = window.frames(self.options.frames)
        return draw(self.sequences[window.sequence], frames, self.options, (self.seed, index, epoch))

    def sample(self, index: int, epoch: int = 0) -> Sample | None:
        """The same as a sample; None if too few tracks are usable."""
        try:
            return to_clip(*self.drawn(index, epoch))
        except UnusableWindowError:
            return None
