"""What the readers of marks share: their file and its video, and the detections that they return."""

import functools
import logging
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path, PureWindowsPath
from typing import NamedTuple

import numpy as np

from everypoint.data.marks.mark import Mark
from everypoint.data.marks.shapes import checked_text, polygons_of
from everypoint.data.points.labels import Source
from everypoint.data.points.ownership import own_video
from everypoint.data.points.query_rows import text_in
from everypoint.data.video.frame_names import FrameNames
from everypoint.data.video.paths import natural_key, shown
from everypoint.data.video.sources.names import likeness_of
from everypoint.errors import InputError

MAX_MARKS = 1_000_000
MAX_NORMALISED = 1.5  # the largest position that counts as a share of the frame; a box may reach beyond the frame
_NO_VIDEO_NAME = re.compile(  # folders that annotation tools and data sets use for any video
    r"(\.*|(jpeg)?images?|imgs?|frames?|colou?r|rgb|data(set)?|default|train|val(id)?|test)[0-9]*", re.IGNORECASE
)
_ROBOFLOW = re.compile(r"_[a-z]{3,4}\.rf\.\w+(?=\.\w+$)")  # what its exports append to an image's name

log = logging.getLogger(__name__)


class Detection(NamedTuple):
    """A mark as a file has it. Its ``object`` is empty if the file gives it no identity."""

    mark: Mark
    category: str = ""
    score: float = 1.0
    cells: Sequence[str] = ()  # its row, in a table


@dataclass(frozen=True)
class MarkSource(Source):
    """A file or a folder of marks, and the video that it is read for."""

    @property
    def size(self) -> np.ndarray:
        """The width and height of the video; raises :class:`InputError` if the file is read without one."""
        if not self.meta.frames:
            raise InputError(f"{self.name} cannot be read without its video")
        return np.array(self.meta.original_size[::-1], float)

    @functools.cached_property
    def frame_names(self) -> FrameNames:
        """The names of the video's frames."""
        return FrameNames(self.entry, self.meta.start + self.meta.stride * self.meta.frames)

    def own_among(self, videos: Iterable[str]) -> str:
        """Choose this video among those that the file names. A single one of another name causes only a warning.

        Raises :class:`InputError` if there are several, and none of them or more than one fits.
        """
        names = list(dict.fromkeys(videos))
        if len(names) == 1:
            last = PureWindowsPath(names[0]).name
            above = any(likeness_of(last, folder) for folder in self.video.parents[:2])
            if above or _NO_VIDEO_NAME.fullmatch(last):
                return names[0]
        return own_video(self, names, renamed=True) if names else ""

    def frames_of(self, images: Sequence[str]) -> dict[str, int]:
        """The frame of each image, by the rules for masks. Images in the folders of other videos are left out."""
        folders = {image: folder_of(image) for image in images}
        own = self.own_among(folders.values())
        paths = {image: PureWindowsPath(image) for image in images if folders[image] == own}
        files = {image: Path(_ROBOFLOW.sub("", path.name)) for image, path in paths.items()}
        distinct = sorted(set(files.values()), key=lambda file: natural_key(file.name))
        if len(distinct) == 1 and not self.frame_names.names_one(distinct[0]):
            log.warning("%s names no frame, so it marks frame %d", shown(distinct[0].name), self.meta.start)
            return dict.fromkeys(files, self.meta.start)
        try:
            found, others = self.frame_names.of_files(distinct)
        except InputError as error:
            raise InputError(f"{self.name} cannot be used", error.what, "keep only this video's images") from None
        if others:
            why = f"{shown(others[0].name)[:80]!r} names no frame of {self.meta.name}"
            raise InputError(f"{self.name} cannot be used", why, f"the first is called {shown(self.frame_names[0])}")
        if min(found, default=0) == 1 and not (self.entry and self.entry.kind == "images"):
            log.warning("%s: %s is taken as the second frame; names count from 0", self.name, shown(found[1].name))
        frames = {file: t for t, file in found.items()}
        return {image: frames[file] for image, file in files.items()}

    def scale_of(self, width: float | None, height: float | None) -> np.ndarray:
        """The factors on x and y for an image that was labelled at another size than the video's."""
        if not (width and height):
            return np.ones(2)
        across, down = self.size
        if (across - down) * (width - height) < 0:
            why = f"its images have {width:g}x{height:g} pixels, but the frames {across:g}x{down:g}"
            raise InputError(
                f"{self.name} does not fit {self.meta.name}", why, "label the frames as a player shows them"
            )
        return self.size / (width, height)

    def check_count(self, count: int) -> None:
        """Raise :class:`InputError` for more marks than the limit."""
        if count > MAX_MARKS:
            raise InputError(f"{self.name} is too large", f"it may have up to {MAX_MARKS:,} marks", "remove some")


def folder_of(image: str) -> str:
    """The folder that names the video of an image, whose path was written on any system; ``.`` if there is none."""
    return re.sub(r"/(img1|color|images)$", "", PureWindowsPath(image).parent.as_posix())


def name_in(value: object) -> str:
    """An identity or a category as text. Trackers write -1 for none, and pandas turns 7 into 7.0.

    >>> [name_in(value) for value in ("7.0", "7,00", "7.000e+00", 7, "7.5", -1.0, None, "NaN", " dog")]
    ['7', '7', '7', '7', '7.5', '', '', '', 'dog']
    """
    text = text_in(str(value))
    if re.fullmatch(r"-?\d+[.,]0+|-?\d\.\d+[eE]\+0\d", text):
        text = f"{float(text.replace(',', '.')):.15g}"
    return "" if text in ("-1", "None", "nan", "NaN", "NA", "<NA>") else text


def boxed(name: str, t: int, corners: np.ndarray, segmentation: object = None) -> Mark:
    """The mark of the box around points [n, 2]; raises ValueError if one is not finite."""
    if not np.isfinite(corners).all():
        raise ValueError("a position is not a number")
    left, top = corners.min(0).round(3).tolist()
    right, bottom = corners.max(0).round(3).tolist()
    return Mark(
        name, t, left, top, x2=right, y2=bottom, segmentation=checked_text(segmentation) if segmentation else ""
    )


def outlined(name: str, t: int, polygons: object, scale: np.ndarray) -> Mark:
    """The mark of polygons, whose x and y are multiplied by ``scale``."""
    scaled = [polygon * scale for polygon in polygons_of(polygons)]
    return boxed(name, t, np.concatenate(scaled), [polygon for polygon in scaled if len(polygon) > 2])
