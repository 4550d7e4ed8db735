"""Refuses maps whose array, file or folder is named after another quantity than depth."""

import os
import re
from pathlib import Path

from everypoint.data.video.paths import shown
from everypoint.data.video.sources.image_kinds import DEPTH_WORD
from everypoint.errors import InputError
from everypoint.supervision.depth.formats import DISPARITY, NOT_DEPTH

LEVELS = 3  # of folders whose names count, as in unidepth_disp/480p/VIDEO
# Folders that are named after a network which predicts disparities, as those of Shape of Motion are.
OF_DISPARITY_NETWORK = re.compile(
    r"(aligned_)?((video[_-])?depth[_-]?anything([_-]?v[12])?|midas)(_colmap|_lidar)?", re.IGNORECASE
)


def check_names(file: Path, key: str, pattern: str, video: str, *, is_read_as_depth: bool) -> None:
    """Raise :class:`InputError` if the maps in a file are neither depth nor disparity, or are misread disparities.

    Args:
        file: the first file of the series.
        key: the name of its array, if it has one.
        pattern: what the names of the series share.
        video: the video's name, which tells nothing about a folder's content.
        is_read_as_depth: whether large values will count as far.
    """
    what = f"{shown(file)} cannot be used as depth"
    if other := NOT_DEPTH.search(key if DEPTH_WORD.search(key) else f"{key} {pattern}"):
        raise InputError(what, f"it is called {other[0]!r}", "rename it if it contains depth")
    if not is_read_as_depth:
        return
    folder, cure = _folder_naming_the_quantity(file, video), "set depth.inverse, or rename it if it is depth"
    if disparity := DISPARITY.search(f"{key} {pattern} {folder}"):
        raise InputError(what, f"it is called {disparity[0]!r}", cure)
    if OF_DISPARITY_NETWORK.fullmatch(folder) and not DEPTH_WORD.search(f"{key} {pattern}"):
        raise InputError(what, f"a folder {folder!r} usually contains disparities", cure)


def _folder_naming_the_quantity(file: Path, video: str) -> str:
    """The name of the innermost folder that mentions depth or disparity; empty if none does."""
    names = [folder.name for folder in Path(os.path.abspath(file)).parents[:LEVELS] if folder.name != video]
    words = DEPTH_WORD.search, DISPARITY.search, OF_DISPARITY_NETWORK.fullmatch
    return next((name for name in names if any(matches(name) for matches in words)), "")
