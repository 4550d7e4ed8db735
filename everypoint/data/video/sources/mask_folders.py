"""Give folders of masks to their videos, where data sets put them, so that they are not tracked as videos."""

import functools
import os
import re
from collections.abc import Callable, Iterator
from pathlib import Path

from everypoint.data.video.paths import image_files, natural_key, shown
from everypoint.data.video.sources.folders import Found
from everypoint.data.video.sources.names import Source
from everypoint.errors import InputError, some

LEVELS = 3  # from JPEGImages/480p/bear up to the folder that also contains Annotations
FRAMES_NAME = re.compile(r"(video|colou?r|image|img|frame|rgb|jpegimage)s?", re.IGNORECASE)
_MASKS = re.compile(r"masks?|annotations(_unsupervised)?", re.IGNORECASE)
_OF_NAME = re.compile(r"(.+)[_-]mask(s|rcnn)?(_\d+)?", re.IGNORECASE)
_UNUSED = "they look like masks, but fit no video; the masks of clip.mp4 belong in a folder clip.mask"


def with_masks(found: Found) -> Found:
    """Attach folders of masks to their videos, and remove these folders from the list of videos."""
    listed = functools.cache(_masks_in)
    has_masks = functools.cache(functools.partial(_may_have_masks, listed=listed))
    if all(item.kind == "video" and not has_masks(os.path.dirname(item.path)) for item in found.sources):
        return found  # in a tenth of the time, which matters for 100,000 clips
    masks = [[folder for folder in _candidates(item, listed) if _fits(folder, item)] for item in found.sources]
    taken = {folder for folders in masks for folder in folders}
    result, used, unused = Found([], found.left, found.remarks), list[str](), list[Source]()
    for item, own in zip(found.sources, masks, strict=True):
        path = Path(os.path.abspath(item.path))
        if item.kind == "images" and {path, path.parent if path.is_file() else path} & taken:
            used.append(item.relative)
        elif item.kind == "images" and any(map(_MASKS.fullmatch, item.relative.split("/")[-LEVELS:])):
            unused.append(item)
        else:
            result.sources.append(item._replace(sidecars={"mask": own[0]} | item.sidecars) if own else item)
    if not result.sources:  # then the user means them
        return found
    result.skip(_UNUSED, *(item.relative for item in unused))
    if used:
        result.remarks.insert(0, f"taken as masks, not as videos: {shown(some(used, 3))}")
    return result


def _may_have_masks(folder: str, listed: Callable[[Path], dict[str, list[Path]]]) -> bool:
    """Whether anything is named like masks in a folder of videos, or in those just above it."""
    path = Path(os.path.abspath(folder))
    return any(map(listed, (path, *path.parents)[:LEVELS]))


def _masks_in(folder: Path) -> dict[str, list[Path]]:
    """A folder's entries that are named like masks, by their video's name in lower case; "" for ``masks``."""
    found: dict[str, list[Path]] = {}
    try:
        names = [name for name in os.listdir(folder) if _MASKS.fullmatch(name) or _OF_NAME.fullmatch(name)]
    except OSError:
        return found
    for name in sorted(names, key=natural_key):
        match = _OF_NAME.fullmatch(name)
        found.setdefault(match[1].lower() if match else "", []).append(folder / name)
    return found


def _candidates(item: Source, listed: Callable[[Path], dict[str, list[Path]]]) -> Iterator[Path]:
    """Where the masks of a video may be, the best first: ``clip_masks``, ``masks/clip``, or a parallel tree."""
    path = Path(os.path.abspath(item.path))
    if item.kind == "video":
        path = path.with_suffix("")
    elif not path.is_dir():  # one of several series
        return
    yield from listed(path.parent).get(path.name.lower(), [])
    yield from (folder / path.name for folder in listed(path.parent).get("", []))
    for above in (path, *path.parents)[:LEVELS]:
        if FRAMES_NAME.fullmatch(above.name):
            yield from (folder / path.relative_to(above) for folder in listed(above.parent).get("", []))


def _fits(folder: Path, item: Source) -> bool:
    """Whether a folder has images, and for a folder of frames, whether they have their names or their number."""
    try:
        masks = {file.stem for file in image_files(folder)} if os.path.isdir(folder) else set()
        if not masks or item.kind == "video":
            return bool(masks)
        frames = {file.stem for file in image_files(item.path)}
    except InputError:
        return False
    return masks <= frames or len(masks) == len(frames)
