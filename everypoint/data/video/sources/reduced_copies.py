"""Leave out the smaller copies of a folder of images that nerfstudio, LLFF and data sets store beside it."""

import collections
import re
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.data.video.decoding.image_header import DAMAGED
from everypoint.data.video.paths import image_files
from everypoint.data.video.sources.folders import Found
from everypoint.data.video.sources.names import Source
from everypoint.errors import InputError

# A scale in a path: images_4, images_512x288, rgb/2x or JPEGImages/480p.
_SCALE = re.compile(r"_([2-8]|16|\d+x\d+)(?=/|$)|(?<![^/])(\d+[xp]|Full-Resolution)(?=/|$)")
_REDUCED = "they are reduced copies of other images; to track such a copy, pass its folder"
THUMBNAIL_SIZE = 8, 8
MAX_DIFFERENCE = 0.2  # between the thumbnails of a picture and its copy, in standard deviations of the picture's


class _Sample(NamedTuple):
    """The number of images in a folder, their width, and thumbnails [2, h, w] of the first and the last one."""

    frames: int
    width: int
    ends: np.ndarray

    def is_reduced_from(self, other: _Sample) -> bool:
        """Whether it has the same pictures at a smaller size."""
        is_alike = np.abs(self.ends - other.ends).mean() <= MAX_DIFFERENCE * other.ends.std()
        return self.frames == other.frames and self.width < other.width and bool(is_alike)


def without_reduced_copies(found: Found) -> Found:
    """Remove the copies from the videos. One with its own points or masks stays.

    Only folders whose paths differ in a scale are opened, so that thousands of others cost nothing.
    """
    groups: dict[str, list[Source]] = collections.defaultdict(list)
    for item in found.sources:
        if item.kind == "images":
            groups[_SCALE.sub("", item.relative)].append(item)
    copies = dict.fromkeys(name for group in groups.values() if len(group) > 1 for name in _copies_among(group))
    result = Found([item for item in found.sources if item.relative not in copies], found.left, found.remarks)
    result.skip(_REDUCED, *copies)
    return result


def _copies_among(group: list[Source]) -> list[str]:
    samples = [(item, sample) for item in group if (sample := _sample_of(item.path))]
    return [
        item.relative
        for item, sample in samples
        if not item.sidecars and any(sample.is_reduced_from(other) for _, other in samples)
    ]


def _sample_of(folder: Path) -> _Sample | None:
    """None if the folder cannot be read, which its own job will explain."""
    from PIL import Image

    try:
        files, ends = image_files(folder), []
        for file in (files[0], files[-1]):
            with Image.open(file) as image:
                width = image.width
                ends.append(image.convert("F").resize(THUMBNAIL_SIZE, Image.Resampling.BOX))
    except (*DAMAGED, InputError, Image.DecompressionBombError):
        return None
    return _Sample(len(files), width, np.array(ends))
