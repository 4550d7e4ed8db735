"""Read the numbers in a depth file as they are stored: one map [h, w], or a stack [T, h, w] for a whole video."""

import contextlib
import math
import re
import zipfile
import zlib
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.data.video.decoding import tiff
from everypoint.data.video.decoding.image_header import DAMAGED, image_size
from everypoint.data.video.decoding.images import decode_raw
from everypoint.data.video.decoding.pixels import check_pixels
from everypoint.data.video.paths import IMAGE_SUFFIXES, bytes_of, shown
from everypoint.data.video.sources.image_kinds import DEPTH_WORD, GREY_LEVELS
from everypoint.errors import InputError, require, some

ARRAYS = (".npy", ".npz")
NUMBERS = (*ARRAYS, ".exr", ".pfm")  # formats that never hold a mere preview
SUFFIXES = (*NUMBERS, ".pgm", *sorted(IMAGE_SUFFIXES))
AGAIN = "write it again"
_UNREADABLE = *DAMAGED, EOFError, RuntimeError, zipfile.BadZipFile, zlib.error, cv2.error
DISPARITY = re.compile(
    r"(?<![a-z])(?:(?:mono)?disp(?:arity|arities)?(?:map)?s?|inv(?:erse)?[ _-]?depths?)(?![a-z])", re.IGNORECASE
)
NOT_DEPTH = re.compile(  # what depth models and data sets save beside it
    r"(?<![a-z])(?:conf(?:idence)?|uncertainty|masks?|valid|sky|normals?|flow|error|poses?|[ie][nx]trinsics?)(?![a-z])",
    re.IGNORECASE,
)


class Maps(NamedTuple):
    """The maps in one file."""

    length: int
    read: Callable[[int], np.ndarray]  # the numbers [h, w] of one map
    key: str = ""  # the name of their array in the file


@contextlib.contextmanager
def open_maps(path: Path, *, inverse: bool = False) -> Iterator[Maps]:
    """Open a file. A stack is read one map at a time, so it may be larger than memory.

    If the file has both depth and disparity, ``inverse`` chooses. Raises :class:`InputError` if it has neither.
    """
    suffix = path.suffix.lower()
    if suffix == ".npz":
        with _opened_npz(path, inverse=inverse) as maps:
            yield maps
    elif suffix == ".npy":
        yield _of_array(path, atomic.load_npy(path, mmap=True, cure=AGAIN))
    elif tiff.is_stack(path):
        pages, stack = tiff.pages_of(path), tiff.Stack(path)
        yield Maps(len(pages), lambda index: _grey(path, stack.read(pages[index], shown(path.name), as_labels=True)))
    elif suffix in SUFFIXES:
        values = _grey(path, _exr(path) if suffix == ".exr" else _picture(path))
        yield Maps(1, lambda _: values)
    else:
        why = f"depth is read from {', '.join(SUFFIXES)}"
        raise InputError(f"{shown(path)} cannot be used as depth", why, "save one array [T, H, W] with numpy.save")


@contextlib.contextmanager
def _readable(path: Path) -> Iterator[None]:
    try:
        yield
    except _UNREADABLE as error:
        raise InputError(f"{shown(path)} cannot be read", shown(error)[:200], AGAIN) from error


# ---------------------------------------------------------------------------------------------------------- arrays


def _stack_shape(path: Path, shape: tuple[int, ...], dtype: np.dtype) -> tuple[int, ...]:
    """The shape (T, h, w) of an array without its batch and channel axes, or (T, h, w, channels) of pictures."""
    sides = shape if len(shape) == 2 else tuple(side for side in shape if side != 1)
    channels = sides[-1:] if len(sides) > 2 and sides[-1] == 3 else ()
    sides = sides[: len(sides) - len(channels)]
    if len(sides) not in (2, 3) or 0 in sides or dtype.kind not in "fiu":
        why = f"it contains {dtype} {list(shape)}, not numbers [H, W] or [T, H, W]"
        raise InputError(f"{shown(path)} cannot be used as depth", why, "write one number per pixel")
    return (1, *sides)[-3:] + channels


def _of_array(path: Path, array: np.ndarray) -> Maps:
    stack = array.reshape(_stack_shape(path, array.shape, array.dtype))

    def read(index: int) -> np.ndarray:
        values = np.array(stack[index])
        atomic.release(array)
        return _grey(path, values)

    return Maps(len(stack), read)


@contextlib.contextmanager
def _opened_npz(path: Path, *, inverse: bool) -> Iterator[Maps]:
    """Numpy would decompress the whole array, which has gigabytes for a minute of video."""
    with _readable(path), zipfile.ZipFile(path) as archive:
        key = _depth_key(path, [name.removesuffix(".npy") for name in archive.namelist()], inverse=inverse)
        with archive.open(f"{key}.npy") as member:
            first = np.lib.format.read_magic(member)[0] == 1
            header = np.lib.format.read_array_header_1_0 if first else np.lib.format.read_array_header_2_0
            stored, fortran_order, dtype = header(member)
            length, *shape = _stack_shape(path, stored, dtype)
            check_pixels(shown(path.name), *shape[:2])
            start, size = member.tell(), math.prod(shape) * dtype.itemsize

            def read(index: int) -> np.ndarray:
                member.seek(start + index * size)
                return _grey(path, np.frombuffer(member.read(size), dtype).reshape(shape))

            if fortran_order:  # each map is spread over the whole array
                yield _of_array(path, atomic.load_npz(path, [key], cure=AGAIN)[key])._replace(key=key)
            else:
                yield Maps(length, read, key)


def _depth_key(path: Path, keys: Sequence[str], *, inverse: bool) -> str:
    """The only array of a file, or the one that is named like depth."""
    named = [key for key in keys if DEPTH_WORD.search(key) and not NOT_DEPTH.search(key)]
    named = [key for key in named if bool(DISPARITY.search(key)) == inverse] or named
    named = [key for key in named if DEPTH_WORD.fullmatch(key)] or named
    if len(keys) != 1 and len(named) != 1:
        why = f"it contains {shown(some(keys, 8)) or 'nothing'}"
        raise InputError(f"{shown(path)} has no array 'depth'", why, "name the array 'depth'")
    return (named or keys)[0]


# ---------------------------------------------------------------------------------------------------------- images


def _grey(path: Path, pixels: np.ndarray) -> np.ndarray:
    """The one channel [h, w] of an image, which may be repeated as RGB. Alpha is ignored."""
    if pixels.ndim == 2:
        return pixels
    colours = pixels[..., :3]
    if colours.dtype == np.uint8:
        grey = np.ptp(colours, axis=2).max() <= GREY_LEVELS
    else:
        grey = np.array_equal(colours.min(2), colours.max(2), equal_nan=True)
    if not grey:
        why = "it is in colour, which does not contain distances"
        cure = "save the numbers as .npy, or the depth alone in grey (Depth Anything: --pred-only --grayscale)"
        raise InputError(f"{shown(path)} cannot be used as depth", why, cure)
    return colours[..., 0]


def _picture(path: Path) -> np.ndarray:
    """The pixels of an image. Unlike frames, a TIFF, PFM or PGM may have floats or 32 bits."""
    data, name = bytes_of(path), shown(path.name)
    if not data.startswith((b"II", b"MM", b"P")):
        return decode_raw(data, name)
    if size := image_size(data):
        check_pixels(name, *size)
    with _readable(path):
        pixels = cv2.imdecode(np.frombuffer(data, np.uint8), cv2.IMREAD_UNCHANGED)
        if pixels is None:
            raise ValueError("it is damaged or not an image")
    return pixels


def _exr(path: Path) -> np.ndarray:
    """The depth pass of an OpenEXR file, such as Blender's ``ViewLayer.Depth.Z``; else its only or its RGB channels."""
    exr = require("OpenEXR", "depth in .exr files")
    with _readable(path):
        parts = exr.File(str(path), separate_channels=True).parts
        channels = {name: channel.pixels for part in parts for name, channel in part.channels.items()}
        if not channels:
            raise ValueError("it is damaged")
    names = [name for name in channels if name.rpartition(".")[2] != "A"]
    chosen = [name for name in names if name == "Z" or (DEPTH_WORD.search(name) and "Denoising" not in name)] or names
    if len(chosen) != 1 and sorted(name.rpartition(".")[2] for name in chosen) != ["B", "G", "R"]:
        why = f"its channels are {shown(some(sorted(channels), 8))}"
        raise InputError(f"{shown(path)} has no single channel of depth", why, "save the depth pass alone")
    return np.dstack([channels[name] for name in chosen])
