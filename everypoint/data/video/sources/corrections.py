"""The sources whose order or times earlier releases have misread. Only their results are computed again."""

from __future__ import annotations

import re
from pathlib import Path

import numpy as np

from everypoint.data.video.decoding import tiff
from everypoint.data.video.paths import TIFF_SUFFIXES, image_files, is_image_name, names_in, places_of
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.timing.exif import exif_clock
from everypoint.data.video.timing.photos import in_time
from everypoint.errors import InputError

MAX_JITTER = 0.25  # share of the usual interval by which others may differ in an even recording


def order_mark(entry: Entry) -> str:
    """A marker that invalidates stored results if their frames were misordered or mixed channels; else empty."""
    try:
        if entry.kind == "images":
            files = [] if _is_plainly_counted(entry.path) else image_files(entry.path)
            is_misread = in_time(files, entry.clock).files != files
        else:
            is_stack = entry.kind == "video" and entry.path.suffix.lower() in TIFF_SUFFIXES
            is_misread = is_stack and tiff.differs_from_plain_order(entry.path)
    except (InputError, OSError):  # its job explains that
        return ""
    return "in the order of recording" if is_misread else ""


def had_wrong_intervals(entry: Entry | None) -> bool:
    """Whether the numbers of photos suggest other intervals than their clock does, whatever the unit of time."""
    try:
        if entry is None or entry.kind != "images" or _is_plainly_counted(entry.path):
            return False
        photos = in_time(image_files(entry.path), entry.clock)
    except (InputError, OSError):
        return False
    if photos.times is None:
        return False
    ratios = np.diff(photos.times) / np.diff(places_of([file.stem for file in photos.files])[0])
    return bool(np.abs(ratios / np.median(ratios) - 1).max() > MAX_JITTER)


def _is_plainly_counted(folder: Path) -> bool:
    """Whether a folder has consecutive numbers and no EXIF. That is quick to tell for the many clips of a data set."""
    names = sorted(filter(is_image_name, names_in(folder)), key=lambda name: (len(name), name))
    if not names:
        return False
    first, last = (re.split("([0-9]{1,18})", name) for name in (names[0], names[-1]))
    differing = [pair for pair in zip(first, last, strict=False) if pair[0] != pair[1]]
    if len(differing) != 1 or not all(part.isdecimal() for part in differing[0]):
        return False
    return int(differing[0][1]) - int(differing[0][0]) == len(names) - 1 and exif_clock([folder / names[0]]) is None
