"""Read the masks of a video by frame, from an image, a folder, an array of all frames, or a video."""

import logging
from collections.abc import Callable
from pathlib import Path

import numpy as np

from everypoint.config.sections import FramesOptions
from everypoint.data.video.frame_names import FrameNames
from everypoint.data.video.masks import MAX_CHANNELS, Stored, foreground, load_array
from everypoint.data.video.paths import ARRAY_SUFFIXES, VIDEO_SUFFIXES, shown
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.mask_files import mask_sets, object_pattern
from everypoint.errors import InputError, some

MaskReader = Callable[[int], np.ndarray | None]  # from a frame of the source to its mask; None if it has none

VIDEO_CACHE_MB = 200.0  # a longer video of masks is decoded on demand

logger = logging.getLogger(__name__)


def open_masks(path: Path, names: FrameNames, size: tuple[int, int]) -> MaskReader:
    """The reader of the masks at a path, which gives bool arrays of ``size`` (H, W). All objects count together.

    Raises :class:`InputError` for a folder without masks, and for an array or a video of another length.
    """
    if path.is_dir():
        return _of_folder(path, names, size)
    if path.suffix.lower() in VIDEO_SUFFIXES:
        return _of_video(path, names, size)
    if path.suffix.lower() in ARRAY_SUFFIXES and _is_stack(array := load_array(path)) and len(array) > 1:
        _check_count(path, len(array), names)
        return lambda t: _union(array[t], size) if t < len(array) else None
    single = _of_file(path, size)
    return lambda _: single


def _of_folder(folder: Path, names: FrameNames, size: tuple[int, int]) -> MaskReader:
    if not (sets := mask_sets(folder)):
        raise InputError(f"the folder {shown(folder.name)} has no masks", cure="save one image or .npy file per frame")
    has_own_folders = sets[0][0].parent != folder
    object_number = None if has_own_folders else object_pattern([file for files in sets for file in files])
    by_frame, strays = zip(*(names.of_files(files, object_number) for files in sets), strict=True)
    if others := [file.name for files in strays for file in files]:
        logger.warning("skipped masks that name no frame: %s", shown(some(others, 3)))

    def read(t: int) -> np.ndarray | None:
        masks = [_of_file(files[t], size) for files in by_frame if t in files]
        return np.asarray(np.any(masks, axis=0)) if masks else None

    return read


def _of_video(path: Path, names: FrameNames, size: tuple[int, int]) -> MaskReader:
    from everypoint.data.video.lazy import open_video

    options = FramesOptions.model_validate({"max_side": None, "on_cut": "ignore"})
    frames, _ = open_video(Entry(path.stem, "video", path), options, VIDEO_CACHE_MB)
    _check_count(path, len(frames), names)

    def read(t: int) -> np.ndarray | None:
        if t >= len(frames):
            return None
        return foreground(Stored(f"frame {t} of {shown(path.name)}", frames[t], lossy=True), size)

    return read


def _check_count(path: Path, count: int, names: FrameNames) -> None:
    """Masks without names count the frames of the whole source, so another number of them would be shifted."""
    if count < names.count or (count > names.count > 0 and names.has_source):
        what = f"{shown(path.name)} has {count} masks for {names.count} frames"
        cure = "save one per frame of the whole video, or a folder of masks that are named like their frames"
        raise InputError(what, cure=cure)


def _of_file(path: Path, size: tuple[int, int]) -> np.ndarray:
    return _union(load_array(path), size) if path.suffix.lower() in ARRAY_SUFFIXES else foreground(path, size)


def _union(array: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """The mask in an array of one frame, which may have one layer per object."""
    if not _is_stack(array):
        return foreground(array, size)
    masks = [_union(layer, size) for layer in array]
    return np.asarray(np.any(masks, axis=0)) if masks else np.zeros(size, bool)


def _is_stack(array: np.ndarray) -> bool:
    """Whether the first axis counts images."""
    return array.ndim > 3 or (array.ndim == 3 and array.shape[2] > MAX_CHANNELS)
