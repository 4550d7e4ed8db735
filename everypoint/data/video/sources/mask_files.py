"""List the files of a folder of masks: images or arrays, perhaps among the frames, perhaps one set per object."""

import collections
import re
from pathlib import Path

from everypoint.data.video.paths import ARRAY_SUFFIXES, image_files, in_order, is_image_name, masks_in, names_in
from everypoint.data.video.sources.mask_rule import marks_the_subject

# In this order, since the number after "mask" counts frames if another one counts objects.
_OBJECT_NUMBERS = [re.compile(rf"(?i){word}[_-]?[0-9]+") for word in ("obj(?:ect)?", "id", "mask")]
_OBJECT_OF_A_FRAME = re.compile(r"(?i).*(?<![0-9])0[0-9]{2,}[_.-]?(?:obj|object|id|mask)[_-]?[0-9]")  # 00004_mask_2


def mask_sets(folder: Path) -> list[list[Path]]:
    """The masks in a folder, in order. There are several lists if each object has its own files or its own folder."""
    if files := _own_files(folder):
        return _by_object(files)
    return list(filter(None, map(_own_files, object_folders(folder))))


def object_folders(folder: Path) -> list[Path]:
    """The sub-folders of a folder of masks that has no images of its own."""
    names = sorted(name for name in names_in(folder) if not name.startswith("."))
    return [] if any(map(is_image_name, names)) else [folder / name for name in names if (folder / name).is_dir()]


def object_pattern(files: list[Path]) -> re.Pattern[str] | None:
    """What finds the number of the object in the names of these masks; None if they do not tell objects apart.

    A number that no two files share counts frames, unless it is one digit after the padded number of a frame.
    """
    can_be_unique = all(_OBJECT_OF_A_FRAME.fullmatch(file.stem) for file in files)
    for pattern in _OBJECT_NUMBERS:
        numbers = {tuple(pattern.findall(file.stem)) for file in files}
        if len(numbers) > 1 and (len(numbers) < len(files) or can_be_unique):
            return pattern
    return None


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
    if (pattern := object_pattern(files)) is None:
        return [files]
    objects = collections.defaultdict(list)
    for file in files:
        objects[tuple(pattern.findall(file.stem))].append(file)
    return list(objects.values())
