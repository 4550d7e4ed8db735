"""Leave out folders of depth images, where data sets and depth models put them, so that they are not tracked."""

from __future__ import annotations

import collections
import os
import re
from collections.abc import Iterator
from pathlib import Path

from everypoint.data.video.paths import image_files, is_image_name
from everypoint.data.video.sources.folders import AS_DEPTH, Found
from everypoint.data.video.sources.image_kinds import DEPTH_WORD, kind_of, may_be_depth
from everypoint.data.video.sources.mask_folders import FRAMES_NAME, LEVELS
from everypoint.data.video.sources.names import Source
from everypoint.errors import InputError

_ONLY_DEPTH = re.compile(rf"{DEPTH_WORD.pattern}([ _-]?(maps?|images?|frames?))?", re.IGNORECASE)

Place = tuple[tuple[str, ...], tuple[str, ...]]  # the parts of a path before and after one of its names


def without_depth(found: Found) -> Found:
    """Remove the folders and TIFF stacks of depth images from the videos, unless nothing else would be left."""
    if all(item.kind == "video" and not is_image_name(item.path.name) for item in found.sources):
        return found
    places: dict[Place, dict[str, Source]] = collections.defaultdict(dict)
    for item in found.sources:
        for place, name in _places(item):
            places[place][name] = item
    frames = {place: _frames_among(named) for place, named in places.items()}
    depth = {
        item.relative
        for item in found.sources
        if item.path.is_dir() or (item.kind == "video" and is_image_name(item.path.name))
        if any(_is_depth(item, name, places[place], frames[place]) for place, name in _places(item))
    }
    if len(depth) == len(found.sources):
        return found
    result = Found([item for item in found.sources if item.relative not in depth], found.left, found.remarks)
    result.skip(AS_DEPTH, *(item.relative for item in found.sources if item.relative in depth))
    return result


def _places(item: Source) -> Iterator[tuple[Place, str]]:
    """Each of the last names in the path of a source, with the rest of the path. Parallel trees share that rest."""
    parts = tuple((os.path.splitext(item.relative)[0] if item.kind == "video" else item.relative).split("/"))
    for index in range(len(parts))[-LEVELS:]:
        yield (parts[:index], parts[index + 1 :]), parts[index]


def _frames_among(named: dict[str, Source]) -> Source | None:
    """The source that is called like a folder of frames, such as ``rgb``."""
    return next((item for name, item in named.items() if FRAMES_NAME.fullmatch(name)), None)


def _is_depth(item: Source, name: str, beside: dict[str, Source], frames: Source | None) -> bool:
    """Whether the path component ``name`` shows that the source ``item`` contains depth.

    ``beside`` contains the sources whose paths differ only in this component. ``frames`` is the one among them that has
    a name like ``rgb``, if there is one.

    A name like ``depth`` always counts, and ``clip_depth`` counts if ``clip`` exists. If ``frames`` exists, any name
    that mentions depth counts. So does a folder of 16-bit or float images beside frames in colour, unless its name
    suggests a camera, such as ``thermal``.
    """
    if word := DEPTH_WORD.search(name):
        return bool(_ONLY_DEPTH.fullmatch(name) or frames or name[: word.start()].rstrip(" _.-") in beside)
    if frames is None or frames is item or not may_be_depth(name) or not (item.path.is_dir() and frames.path.is_dir()):
        return False
    return (_first_kind(item.path), _first_kind(frames.path)) == ("deep", "colour")


def _first_kind(folder: Path) -> str:
    try:
        return kind_of(image_files(folder)[0])
    except (InputError, IndexError):
        return "unknown"
