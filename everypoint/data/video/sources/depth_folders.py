"""Leave out folders of depth images, where data sets and depth models put them, so that they are not tracked."""

import collections
import re

from everypoint.data.video.paths import is_image_name
from everypoint.data.video.sources.folders import AS_DEPTH, Found
from everypoint.data.video.sources.image_kinds import DEPTH_WORD
from everypoint.data.video.sources.mask_folders import FRAMES_NAME, Place, parts_of, places_of

_ONLY_DEPTH = re.compile(rf"{DEPTH_WORD.pattern}([ _-]?(maps?|images?|frames?))?", re.IGNORECASE)


def without_depth(found: Found) -> Found:
    """Remove the folders and TIFF stacks of depth images from the videos, unless nothing else would be left."""
    if all(item.kind == "video" and not is_image_name(item.path.name) for item in found.sources):
        return found
    places: dict[Place, set[str]] = collections.defaultdict(set)
    for item in found.sources:
        for place, name in places_of(parts_of(item)):
            places[place].add(name)
    has_frames = {place: any(map(FRAMES_NAME.fullmatch, names)) for place, names in places.items()}
    depth = {
        item.relative
        for item in found.sources
        if item.path.is_dir() or (item.kind == "video" and is_image_name(item.path.name))
        for place, name in places_of(parts_of(item))
        if _is_depth(name, places[place], has_frames=has_frames[place])
    }
    if len(depth) == len(found.sources):
        return found
    result = Found([item for item in found.sources if item.relative not in depth], found.left, found.remarks)
    result.skip(AS_DEPTH, *(item.relative for item in found.sources if item.relative in depth))
    return result


def _is_depth(name: str, beside: set[str], *, has_frames: bool) -> bool:
    """Whether a component of a path stands for depth. Paths that differ only in it have the names ``beside``.

    A name like ``depth`` always counts, and ``clip_depth`` counts if ``clip`` exists. If ``has_frames``, one of the
    others is called like ``rgb``, and any name that mentions depth counts.
    """
    word = DEPTH_WORD.search(name)
    return bool(word and (_ONLY_DEPTH.fullmatch(name) or has_frames or name[: word.start()].rstrip(" _.-") in beside))
