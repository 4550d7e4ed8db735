"""List the files of a folder of masks: images or arrays, perhaps among the frames, perhaps one set per object."""

import collections
import re
from pathlib import Path

from everypoint.data.video.paths import ARRAY_SUFFIXES, image_files, in_order, is_image_name, masks_in, names_in
from everypoint.data.video.sources.mask_rule import marks_the_subject

_OBJECT_NUMBER = re.compile(r"(?:mask|obj|object|id)[_-]?([0-9]+)", re.IGNORECASE)


def mask_sets(folder: Path) -> list[list[Path]]:
    """The masks in a folder, in order. There are several lists if each object has its own files or its own folder."""
    if files := _own_files(folder):
        return _by_object(files)
    return list(filter(None, map(_own_files, object_folders(folder))))


def object_folders(folder: Path) -> list[Path]:
    """The sub-folders of a folder of masks that has no images of its own."""
    names = sorted(name for name in names_in(folder) if not name.startswith("."))
    return [] if any(map(is_image_name, names)) else [folder / name for name in names if (folder / name).is_dir()]


def subject_pattern(masks: dict[str, list[str]]) -> str | None:
    """Which of the masks among some frames mark the subject: ``dynamic_mask`` rather than ``enlarged_dynamic_mask``."""
    return min(filter(marks_the_subject, sorted(masks)), key=len, default=None)


def _own_files(folder: Path) -> list[Path]:
    if among := masks_in(folder):
        return [folder / name for name in in_order(among[subject_pattern(among) or min(among)])]
    arrays = [name for name in names_in(folder) if name.lower().endswith(ARRAY_SUFFIXES) and name[0] != "."]
    return image_files(folder) or [folder / name for name in in_order(arrays)]


def _by_object(files: list[Path]) -> list[list[Path]]:
    """Split files such as ``00004_mask_2.png`` by the number of their object."""
    objects = collections.defaultdict(list)
    for file in files:
        number = _OBJECT_NUMBER.search(file.stem)
        objects[number and number[1]].append(file)
    return list(objects.values()) if len(objects) < len(files) else [files]
