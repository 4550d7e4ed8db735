"""A folder of a DeepLabCut project's ``labeled-data``: whose images it holds, and which of its labels we wrote."""

import contextlib
import json
import logging
from collections.abc import Iterable
from pathlib import Path

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.data.points.images import shows
from everypoint.data.video.decoding.images import decode_image
from everypoint.data.video.decoding.pixels import Margins
from everypoint.data.video.paths import bytes_of
from everypoint.data.video.reader import Reader
from everypoint.data.video.sources.content import content_of
from everypoint.errors import ArtifactError, InputError, some

RECORD = ".everypoint.json"
UNCHANGED = 1e-3  # px by which saving in another program may round a label

log = logging.getLogger(__name__)

Row = dict[tuple[str, ...], float]  # the labels of one image, by column


class Folder:
    """The folder ``path`` as a place for labels of a video.

    Attributes:
        images: the extracted images, by frame of the source.
        others: the frames in use whose image is cropped or shows something else.
        corners: where our frame starts (x, y) in the images that lack the container's crop, by frame of the source.
        written: our labels as we last wrote them, by image.
    """

    def __init__(self, path: Path, frames: Reader, content: str) -> None:
        self.path, self._content, self._video = path, content, ""
        self.images = {int(image.stem[3:]): image for image in path.glob("img*.png") if image.stem[3:].isdecimal()}
        self.written: dict[str, Row] = {}
        with contextlib.suppress(
            ArtifactError, LookupError, TypeError, ValueError, AttributeError
        ):  # all are a person's
            record = atomic.read_json(path / RECORD)
            self.written, self._video = {name: _row(row) for name, row in record["labels"].items()}, record["video"]
        self.others: set[int] = set()
        self.corners: dict[int, tuple[int, int]] = {}
        self._alike: dict[int, bool] = {}
        crop, (height, width) = Margins(*frames.meta.crop), frames.meta.size
        for t in range(len(frames)):
            if (number := frames.meta.start + t * frames.meta.stride) in self.images:
                image = decode_image(bytes_of(self.images[number]), self.images[number].name)
                if image.shape[:2] == crop.around((height, width)):
                    self.corners[number] = crop.left, crop.top
                    image = image[crop.top : crop.top + height, crop.left : crop.left + width]
                if image.shape == frames[t].shape:
                    self._alike[number] = shows(image, frames[t])
                self.others |= set() if self._alike.get(number) else {number}

    def is_of_the_video(self, listed: Iterable[Path]) -> bool:
        """Whether it holds nothing of another video. ``listed`` are the project's videos of its name."""
        known = [self._video] if self._video else [content_of([video]) for video in listed if video.exists()]
        if known and self._content not in known:
            return False
        different = [self.images[number].name for number, alike in self._alike.items() if not alike]
        if different and not known and 2 * len(different) >= len(self._alike):
            return False
        if different:
            log.warning("%s does not show the tracked frame, and gets no labels", some(different, 3))
        return True

    def replace(self, image: str, row: Row, new: dict[tuple[str, ...], Row]) -> Row:
        """An image's labels with new ones, by body part. Parts that a person has placed, moved or deleted stay."""
        row, written = dict(row), self.written.setdefault(image, {})
        for part, values in new.items():
            columns = [(*part, axis) for axis in "xy"]
            now, then = ([of.get(column, np.nan) for column in columns] for of in (row, written))
            if np.allclose(now, then, rtol=0, atol=UNCHANGED, equal_nan=True):
                for of in (row, written):
                    for column in columns:
                        of.pop(column, None)
                    of |= values
        return row

    def save(self) -> None:
        """Record what :meth:`replace` has written."""
        labels = {
            name: {json.dumps(column): value for column, value in row.items()} for name, row in self.written.items()
        }
        atomic.write_json(self.path / RECORD, {"video": self._content, "labels": labels})


def folder_for(root: Path, video: Path, frames: Reader, listed: Iterable[Path]) -> Folder:
    """The folder of the video's name or, if that is another video's, one of its own. The project has ``listed``."""
    content, listed = content_of([video]), list(listed)
    own = f"{video.stem}-{video.absolute().parent.name}", f"{video.stem}-{content[:8]}"
    for name in (video.stem, *own):
        folder = Folder(root / name, frames, content)
        if folder.is_of_the_video(other for other in listed if other.stem == name):
            if name != video.stem:
                log.warning(
                    "the project has another video called %s, so these labels are in %s", video.stem, folder.path
                )
            return folder
    raise InputError(
        f"{video} cannot be labelled", f"{root / video.stem} is of another video of the same name", "rename it"
    )


def _row(stored: dict[str, float]) -> Row:
    return {tuple(json.loads(column)): float(value) for column, value in stored.items()}
