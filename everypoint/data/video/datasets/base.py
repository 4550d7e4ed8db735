"""The interface of a data set's reader, and the labels that it returns."""

import logging
import re
from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple, Self

import numpy as np

from everypoint.data.video.paths import image_files
from everypoint.errors import InputError, shown, some

TRACKS = 256  # per clip, in the protocols of the rendered data sets
DOWNLOAD_AGAIN = "download the complete data set"

logger = logging.getLogger(__name__)


@dataclass(frozen=True)
class Labels:
    """N tracks in T frames. A label that is neither ``visible`` nor ``occluded`` is unknown.

    Attributes:
        xy: float [T, N, 2], pixels of the stored frames.
        visible: bool [T, N].
        occluded: bool [T, N], behind something or outside the frame.
        valid: bool [T, N], whether the data set's metrics count the position. They may count that of an occluded point.
    """

    xy: np.ndarray
    visible: np.ndarray
    occluded: np.ndarray
    valid: np.ndarray

    @property
    def count(self) -> int:
        """N."""
        return self.xy.shape[1]

    def in_frames(self, frames: slice) -> Self:
        """A view of some frames."""
        return type(self)(**{name: array[frames] for name, array in vars(self).items()})

    def of_tracks(self, tracks: np.ndarray | slice) -> Self:
        """Some tracks, by a mask bool [N] or by their numbers."""
        return type(self)(**{name: array[:, tracks] for name, array in vars(self).items()})

    def padded(self, frames: int) -> Self:
        """These labels, and unknown ones after them up to a length of ``frames``."""
        widths = [(0, frames - len(self.xy)), (0, 0), (0, 0)]
        return type(self)(**{name: np.pad(array, widths[: array.ndim]) for name, array in vars(self).items()})

    def finite(self) -> Self:
        """A copy in float32. A position that is not finite becomes 0, and is neither visible nor valid."""
        xy = self.xy.astype(np.float32)
        good = np.isfinite(xy).all(axis=-1)
        xy[~good] = 0
        return replace(self, xy=xy, visible=self.visible & good, valid=self.valid & good)

    def annotations(self, size: tuple[int, int]) -> tuple[np.ndarray, np.ndarray]:
        """Points [N, T, 2], divided by the (W, H) of ``size``, and occluded [N, T]. Unknown positions are NaN."""
        points = np.where((self.valid & (self.visible | self.occluded))[..., None], self.xy / size[::-1], np.nan)
        return np.ascontiguousarray(points.swapaxes(0, 1), np.float32), np.ascontiguousarray(self.occluded.T)


class Published(NamedTuple):
    """The scores of a method on a whole data set, by the keys and in the units of ``metrics.json``."""

    method: str
    scores: Mapping[str, float]
    source: str


class Reader(ABC):
    """A data set whose sequences are folders, each with a folder of frames and with labels.

    Attributes:
        name: in results.
        title: in messages.
        splits: where the sequences may lie in the data set's folder; the first one that has any is read.
        has_groups: whether the sequences may also lie one level deeper, in several folders.
        frames: the folder of a sequence's images.
        first_image: the number in the name of the first one.
        label_names: the possible names of a sequence's labels; ``{}`` stands for the name of its folder.
        labels_type: the class of what it reads.
        size: (H, W) at which the protocol tracks.
        min_frames: of a clip in which a track can meet the protocol's conditions.
        pixel_centre: the coordinate of the first pixel's centre in the labels.
        protocol: sentences for the report.
        has_own_metrics: whether all tracks are queried in the first frame, for metrics of this data set.
            Otherwise queries and metrics are TAP-Vid's.
        published: scores by this protocol.
        published_on: the clips that these cover.
    """

    name: str
    title: str
    splits: tuple[str, ...] = (".",)
    has_groups = False
    frames: str
    first_image = 0
    label_names: tuple[str, ...]
    labels_type: type[Labels] = Labels
    size: tuple[int, int]
    min_frames = 1
    pixel_centre = 0.0
    protocol: str
    has_own_metrics = True
    published: tuple[Published, ...] = ()
    published_on = ""

    @abstractmethod
    def read(self, path: Path, size: tuple[int, int]) -> Labels:
        """All labels of a sequence whose frames have ``size``; raises an ``EverypointError`` if they are damaged."""

    @abstractmethod
    def select(self, labels: Labels, size: tuple[int, int]) -> Labels:
        """The tracks of a clip that the protocol scores, with finite positions; there may be none."""

    def clips(self, sequence: Path) -> Mapping[str, range | None]:
        """The clips of a sequence by name, with their frames; None stands for all."""
        return {sequence.name: None}

    def megabytes(self, path: Path) -> float:
        """The memory that reading these labels takes, at most."""
        return 6 * path.stat().st_size / 1e6

    def labels_of(self, sequence: Path) -> Path | None:
        """The labels of a sequence; None if it has none."""
        paths = (sequence / name.format(sequence.name) for name in self.label_names)
        return next((path for path in paths if path.exists()), None)

    def image_numbers(self, path: Path, count: int) -> Sequence[int]:
        """The numbers of the images to which the ``count`` labelled frames in ``path`` belong."""
        return range(self.first_image, self.first_image + count)

    def scored(self, path: Path, images: Path, frames: range, size: tuple[int, int]) -> Labels:
        """The labels that are scored in some frames of a sequence, in raster pixels. Its ``images`` must fit them.

        If no track meets the protocol's conditions there are none, since published means omit such a clip. Only a
        clip that is too short for the conditions, as in a trial, gets the tracks that are visible in its first frame.
        """
        labels = self.read(path, size)
        check_numbering(images, self.image_numbers(path, len(labels.xy)), frames[-1] + 1)
        labels = labels.in_frames(slice(frames.start, frames.stop, frames.step))
        if not len(labels.xy):
            raise InputError(f"{shown(path)} has no labels from frame {frames.start} on", cure=DOWNLOAD_AGAIN)
        chosen = self.select(labels, size)
        if not chosen.count and len(frames) < self.min_frames:
            first = labels.in_frames(slice(1)).finite()
            chosen = labels.of_tracks(evenly(np.flatnonzero(first.visible & first.valid))).finite()
            logger.warning("the clip is too short for %s's protocol; all tracks visible at first count", self.title)
        if not chosen.count:
            logger.warning("%s is not scored, as no track meets the conditions of %s", shown(path), self.title)
        if len(chosen.xy) < len(frames):
            logger.warning("the last %d frames have no labels, and are not scored", len(frames) - len(chosen.xy))
        return replace(chosen, xy=chosen.xy + np.float32(0.5 - self.pixel_centre)).padded(len(frames))


def numbers_of(files: Iterable[Path]) -> list[int]:
    """The numbers at the ends of these files' names, in ascending order."""
    return sorted(int(digits[0]) for file in files if (digits := re.search(r"[0-9]+$", file.stem)))


def check_numbering(folder: Path, labelled: Sequence[int], used: int) -> None:
    """Raise :class:`InputError` unless the first ``used`` images have the numbers of the ``labelled`` frames.

    Images are read in their order, so a gap would shift all later labels. A copy may count in another way if it has
    exactly one image per labelled frame.
    """
    numbers = numbers_of(image_files(folder))
    if not numbers or (len(numbers) == len(labelled) and len(set(np.diff(numbers))) <= 1):
        return
    for found, wanted in zip(numbers[:used], labelled, strict=False):
        if found > wanted:
            missing = some(sorted(set(labelled).difference(numbers)), 5)
            raise InputError(f"{shown(folder)} lacks images: {missing}", "the labels would not fit", DOWNLOAD_AGAIN)
        if found < wanted:
            why = f"it has {len(numbers)} images for {len(labelled)} labelled frames, and image {found} has no labels"
            raise InputError(f"{shown(folder)} does not fit its labels", why, "renumber or remove such images")


def evenly(numbers: np.ndarray, count: int = TRACKS) -> np.ndarray:
    """At most ``count`` of these numbers, evenly spaced."""
    return numbers[np.linspace(0, len(numbers) - 1, min(count, len(numbers))).astype(int)]


def check_shapes(path: Path, arrays: Mapping[str, np.ndarray], xy: str, *masks: str) -> None:
    """Raise :class:`InputError` unless a file has positions [A, B, 2] and masks [A, B] under these names."""
    what = f"{shown(path)} cannot be used"
    if missing := [name for name in (xy, *masks) if name not in arrays]:
        raise InputError(what, f"it has no array {missing[0]}", DOWNLOAD_AGAIN)
    shapes = {name: arrays[name].shape for name in (xy, *masks)}
    if shapes[xy][2:] != (2,) or any(shapes[name] != shapes[xy][:2] for name in masks):
        raise InputError(what, f"the shapes of its arrays do not match: {shapes}", DOWNLOAD_AGAIN)
    if other := [name for name in shapes if arrays[name].dtype.kind not in "biuf"]:
        raise InputError(what, f"its array {other[0]} does not contain numbers", DOWNLOAD_AGAIN)
