"""PointOdyssey v1.0 to v1.2: its sequences, whole videos for tests, and samples for fine-tuning.

``ROOT/{train,val,test}/SEQ/`` contains ``rgbs/rgb_%05d.jpg``, ``masks/mask_%05d.png`` and ``anno.npz``. The data are
CC BY-NC-SA 4.0.
"""

from __future__ import annotations

import functools
import logging
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.atomic import load_npz, npz_shapes
from everypoint.config.pips_training import ExportOptions
from everypoint.data.video.decoding.images import read_image, to_rgb8
from everypoint.errors import InputError
from everypoint.geometry import inside_index
from everypoint.pipeline.pips_training.clip import Sample, Sequence
from everypoint.pipeline.pips_training.data.pipeline import Drawn, draw, empty_clip, to_clip
from everypoint.pipeline.pips_training.data.sampling import Trajectories, clamp

LEAST_GOOD = 8  # a track of the test set must be good in at least this many frames
LARGEST_STEP = 512.0  # pixels per frame; tracks with a larger step are dropped
TEST_MARGIN = 32.0  # pixels; positions are clamped to this distance outside the frame
MORE = "download the complete data set"

log = logging.getLogger(__name__)


class SequenceFolder(NamedTuple):
    """One sequence."""

    path: Path
    count: int  # frames with an image and annotations

    @property
    def name(self) -> str:
        """The folder's name."""
        return self.path.name

    def rgb(self, t: int) -> np.ndarray:
        """Frame ``t``, uint8 [H, W, 3] RGB."""
        return to_rgb8(read_image(self.path / "rgbs" / f"rgb_{t:05d}.jpg"))

    def mask(self, t: int) -> np.ndarray:
        """The instance mask of frame ``t``, uint8 [H, W] or [H, W, 3]. Zero is fog; 16-bit labels are renumbered."""
        mask = read_image(self.path / "masks" / f"mask_{t:05d}.png")[..., :3]
        if mask.dtype == np.uint16:
            labels, ranks = np.unique(mask, return_inverse=True)
            mask = np.where(mask == 0, 0, ranks.reshape(mask.shape) % 255 + (labels[0] != 0)).astype(np.uint8)
        return np.ascontiguousarray(mask[..., 0] if mask.shape[2] < 3 else mask)

    def annotations(self) -> Trajectories:
        """See :func:`read_annotations`. Those of the last two sequences stay in memory."""
        return _recent_annotations(self.path)


def sequence_folders(root: str | Path, split: str) -> list[SequenceFolder]:
    """The annotated sequences of a split, sorted by name; raises :class:`InputError` if there is none."""
    folder = Path(root) / split
    found = sorted(path.parent for path in folder.glob("*/anno.npz"))
    if not found:
        raise InputError(
            f"{folder} contains no sequence of PointOdyssey",
            "none of its subfolders has an anno.npz",
            f"name the folder that contains train, val and test; {MORE}",
        )
    return [SequenceFolder(path, _frames(path)) for path in found]


def _frames(path: Path) -> int:
    shape = npz_shapes(path / "anno.npz").get("trajs_2d")
    if shape is None or len(shape) != 3 or shape[2] != 2:
        raise InputError(f"{path / 'anno.npz'} cannot be used", "it has no trajs_2d of shape (T, N, 2)", MORE)
    pictures = len(list((path / "rgbs").glob("rgb_*.jpg")))
    if pictures != shape[0]:
        log.warning(
            "%s has %d images but annotations for %d frames; only the first ones are used", path, pictures, shape[0]
        )
    return min(shape[0], pictures)


def read_annotations(path: Path) -> Trajectories:
    """Tracks of one sequence, in any version's layout. Positions may be float16, with steps of half a pixel beyond 512.

    v1.2 stores ``visibs`` and ``valids``; v1.0 and v1.1 store ``visibilities``: 0 hidden or outside, 1 visible, 2
    invalid. Other arrays are never read, because ``trajs_3d`` can be a pickled Python object. Raises
    :class:`InputError` for an unknown layout and :class:`everypoint.errors.ArtifactError` for a damaged file.
    """
    file = Path(path) / "anno.npz"
    arrays = load_npz(file, ("trajs_2d", "visibs", "valids", "visibilities"))
    xy = arrays.get("trajs_2d")
    if "visibs" in arrays and "valids" in arrays:
        seen, known = arrays["visibs"] > 0, arrays["valids"] > 0
    elif "visibilities" in arrays:
        seen, known = arrays["visibilities"] == 1, arrays["visibilities"] < 2
    else:
        names = "visibs and valids (v1.2), nor visibilities (v1.0, v1.1)"
        raise InputError(f"{file} cannot be used", f"it has neither {names}", MORE)
    if xy is None or xy.dtype.kind != "f" or not xy.shape[:2] == seen.shape == known.shape:
        raise InputError(f"{file} cannot be used", "the shapes of its arrays do not match", MORE)
    return Trajectories(xy, seen, known)


_recent_annotations = functools.lru_cache(maxsize=2)(read_annotations)


# ------------------------------------------------------------------------------------------------- whole videos


def full_sequences(root: str | Path, split: str = "test", *, points: int = 256) -> Iterator[Sequence]:
    """Every sequence of a split at full length, as in the published test of PIPs++.

    Positions do not count if they are not finite, outside the frame, or less than a pixel from its border. A track is
    usable if it is good in the first frame and in at least eight frames, and never moves 512 pixels in one step. Of the
    usable tracks, ``points`` are chosen, evenly spaced by number. Positions are clamped to 32 pixels outside the frame.
    A sequence without a usable track is skipped with a warning. Raises :class:`InputError` if there is no sequence or a
    file cannot be used.
    """
    for folder in sequence_folders(root, split):
        size = folder.rgb(0).shape[:2]
        tracks = _test_tracks(read_annotations(folder.path).of(slice(folder.count)), size)
        if not tracks.count:
            log.warning("%s has no usable track, skipping this sequence", folder.path)
            continue
        # If there are fewer tracks, each is used once.
        chosen = np.linspace(0, tracks.count - 1, min(points, tracks.count)).astype(int)
        tracks = tracks.keep(chosen)
        yield Sequence(
            folder.name,
            folder.rgb,
            size,
            clamp(tracks.xy, size, TEST_MARGIN),
            tracks.seen.astype(np.float32),
            tracks.known.astype(np.float32),
        )


def _test_tracks(tracks: Trajectories, size: tuple[int, int]) -> Trajectories:
    inner = inside_index(tracks.xy - 1, size[0] - 2, size[1] - 2)
    tracks = Trajectories(tracks.xy, tracks.seen & inner, tracks.known & inner)
    good = tracks.seen & tracks.known
    steps = np.linalg.norm(np.diff(tracks.xy, axis=0), axis=-1)
    return tracks.keep(good[0] & (good.sum(axis=0) >= LEAST_GOOD) & (steps < LARGEST_STEP).all(axis=0))


# ---------------------------------------------------------------------------------------------------- windows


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

    def drawn(self, index: int, epoch: int = 0) -> Drawn:
        """What window ``index`` gives with the random draws of ``epoch``."""
        window = self.windows[index]
        frames = window.frames(self.options.frames)
        return draw(self.sequences[window.sequence], frames, self.options, (self.seed, index, epoch))

    def sample(self, index: int, epoch: int = 0) -> Sample:
        """The same as a sample; ``ok`` is False if too few tracks are usable."""
        drawn, window = self.drawn(index, epoch), self.windows[index]
        if drawn.frames is None:
            log.debug("%s, window %s: %s", self.sequences[window.sequence].name, window, drawn.text)
            return empty_clip(self.options)
        return to_clip(drawn.frames, drawn.table)
