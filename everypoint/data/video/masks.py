"""Read masks as people save them, as one id per object and 0 for the background; and encode such labels.

Label images keep their stored numbers, whatever their look-up table shows. Pictures of masks have colours instead,
which soft edges or lossy compression may have blurred.
"""

import contextlib
import io
import logging
import os
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import ArrayLike
from PIL import Image

from everypoint.base.artifacts import atomic
from everypoint.base.numerics.conversion import to_numpy
from everypoint.data.video.decoding import tiff
from everypoint.data.video.decoding.image_header import DAMAGED, orientation
from everypoint.data.video.decoding.images import decode_raw
from everypoint.data.video.decoding.pixels import size_text, turned
from everypoint.data.video.mask_colours import PALETTE, WHITE, is_blended, packed, plain_colours
from everypoint.data.video.paths import ARRAY_SUFFIXES, bytes_of, shown
from everypoint.errors import InputError
from everypoint.geometry import resize_nearest

Picture = str | os.PathLike[str] | np.ndarray
BLACK_AND_WHITE = np.array([[0, 0, 0], [255, 255, 255]], np.uint8)  # as a palette: save in grey, like DAVIS 2016
VOID = 255  # in DAVIS and Pascal VOC, the label of pixels that nobody has decided
DARK = 32  # grey levels below this cannot be seen, so they are numbers
FAINT = 25  # of 255; lower opacities are noise
MAX_CHANNELS = 4
LARGEST_ID = 2**31 - 1
SAME_SHAPE = 0.01  # relative difference of two aspect ratios that rounding explains

log = logging.getLogger(__name__)


class Stored(NamedTuple):
    """An image with the values that its file stores."""

    name: str  # in messages
    pixels: np.ndarray  # numbers [H, W], or colours uint8 [H, W, 3 or 4]
    palette: np.ndarray | None = None  # uint8 [n, 3], if the numbers are its indices
    lossy: bool = False

    @property
    def transparent(self) -> bool:
        """Whether any pixel is not opaque."""
        return self.pixels.shape[2:] == (4,) and bool(self.pixels[..., 3].min() < 255)


class Masks(NamedTuple):
    """Masks in which an object has the same id everywhere."""

    labels: dict[int, np.ndarray]  # [H, W] of :func:`label_type`, by frame
    palette: np.ndarray  # with which :func:`encoded` saves results like the given files


def read_masks(pictures: Mapping[int, Picture | Stored], size: tuple[int, int], aspect: float = 1.0) -> Masks:
    """Masks by frame, scaled to the ``size`` (H, W) of a video whose pixels have this ``aspect``.

    Raises :class:`InputError` for an image that is no mask, or has another shape than the video.
    """
    keys, palettes, colours = {}, [], list[np.ndarray]()
    for frame, picture in pictures.items():
        image = picture if isinstance(picture, Stored) else read_stored(picture)
        check_shape(image, size, aspect)
        keys[frame] = _scaled(_keys(image, colours), size)
        palettes.append(image.palette if image.palette is not None else None if image.pixels.ndim == 2 else PALETTE)
    used = np.unique(np.concatenate([np.zeros(1, np.int32), *map(np.unique, keys.values())]))
    ids, unnumbered = used.copy(), int((used < 0).sum())
    ids[:unnumbered] = np.setdiff1d(np.arange(1, len(used)), used)[:unnumbered][::-1]
    ids, palette = ids.astype(label_type(ids.max())), palettes[0] if palettes else None
    if used.tolist() == [-WHITE, 0] and palette is None:
        palette = BLACK_AND_WHITE
    elif palette is None or unnumbered or len(palette) <= ids.max():
        palette = PALETTE
    return Masks({frame: ids[np.searchsorted(used, keys.pop(frame))] for frame in list(keys)}, palette)


def foreground(picture: Picture | Stored | ArrayLike, size: tuple[int, int] | None = None) -> np.ndarray:
    """Where a mask has any object, bool [H, W]. It is stretched to ``size``, whatever its shape."""
    found = _keys(picture if isinstance(picture, Stored) else read_stored(picture), []) != 0
    return resize_nearest(found, size) if size else found


def label_type(largest: int) -> type[np.integer]:
    """The smallest type for ids up to this one. 8 bits cannot hold 255, which would be read as void."""
    return np.uint8 if largest < VOID else np.uint16 if largest < 2**16 else np.int32


def encoded(layer: np.ndarray, palette: np.ndarray = PALETTE) -> tuple[bytes, str]:
    """The content and the suffix of a file with labels [H, W] of :func:`label_type`, or with paint uint8 [H, W, 4].

    Labels of 8 bits become a PNG with a palette, those of 16 bits a grey PNG, and those of 32 bits a TIFF.
    """
    image, file = Image.fromarray(layer * (layer[..., 3:] > 0) if layer.ndim == 3 else layer), io.BytesIO()
    if image.mode == "I":
        image.save(file, "TIFF", compression="tiff_adobe_deflate")
        return file.getvalue(), ".tif"
    if image.mode == "L" and palette is BLACK_AND_WHITE and layer.max() <= 1:
        image = Image.fromarray(255 * layer)
    elif image.mode == "L":
        image.putpalette((palette if layer.max() < len(palette) else PALETTE).tobytes())
    image.save(file, "PNG", compress_level=3)
    return file.getvalue(), ".png"


def decoded(data: bytes) -> np.ndarray:
    """The array in a file of :func:`encoded`."""
    return np.array(Image.open(io.BytesIO(data)))


def read_stored(picture: Picture | ArrayLike) -> Stored:
    """An image file or an array; raises :class:`InputError` if it is no image."""
    path = Path(picture) if isinstance(picture, (str, os.PathLike)) else None
    if path and path.suffix.lower() not in ARRAY_SUFFIXES:
        image = _read_file(path)
    else:
        array = load_array(path) if path else to_numpy(picture)
        has_channel_first = array.ndim == 3 and len(array) == 1 and array.shape[2] > MAX_CHANNELS
        image = Stored(shown(path.name) if path else "the array", array[0] if has_channel_first else array)
    pixels = image.pixels[..., 0] if image.pixels.shape[2:] == (1,) else image.pixels
    if (
        pixels.dtype.kind not in "buif"
        or pixels.ndim < 2
        or pixels.shape[2:] not in ((), (3,), (4,))
        or not pixels.size
    ):
        cure = "pass int [H, W] or uint8 [H, W, 4]"
        raise InputError(f"{image.name} is {pixels.dtype} {list(pixels.shape)}", cure=cure)
    if pixels.ndim == 3 and pixels.dtype != np.uint8:
        if pixels.shape[2] == 3 and (pixels == pixels[..., :1]).all():
            return image._replace(pixels=pixels[..., 0])
        top = pixels.max()
        scale = 1 / 257 if top > 255 else 255 if top <= 1 and pixels.dtype.kind in "bf" else 1
        pixels = np.nan_to_num(pixels * np.float32(scale)).round().clip(0, 255).astype(np.uint8)
    return image._replace(pixels=pixels)


def load_array(path: Path) -> np.ndarray:
    """The masks in an ``.npy`` file, or in an ``.npz`` file that has one array or one that is named like masks."""
    cure = "save the masks with numpy.save"
    if path.suffix.lower() == ".npy":
        return atomic.load_npy(path, mmap=True, cure=cure)
    arrays = atomic.load_npz(path, cure=cure)
    names = [name for name in arrays if len(arrays) == 1 or "mask" in name.lower()]
    if len(names) != 1:
        raise InputError(f"{shown(path.name)} has the arrays {shown(', '.join(arrays))}", cure=cure)
    return arrays[names[0]]


def check_shape(image: Stored, size: tuple[int, int], aspect: float) -> None:
    """Warn if an image must be scaled to ``size``; raises :class:`InputError` if it has neither shape of the video."""
    height, width = image.pixels.shape[:2]
    if (height, width) == size:
        return
    sizes = f"{image.name} has {size_text((height, width))} pixels, and the video {size_text(size)}"
    if not has_shape((height, width), size, aspect):
        raise InputError(sizes, "their shapes differ", "draw on a whole frame")
    log.warning("%s; it is scaled", sizes)


def has_shape(own: tuple[int, ...], size: tuple[int, int], aspect: float, tolerance: float = SAME_SHAPE) -> bool:
    """Whether an image of size ``own`` (H, W) has the aspect ratio of a video, as it is stored or as it is shown."""
    widths = (own[0] * size[1] * pixel / size[0] for pixel in (1.0, aspect))
    return any(abs(own[1] - right) <= max(1.0, tolerance * right) for right in widths)


def _read_file(path: Path) -> Stored:
    data, name = bytes_of(path), shown(path.name)
    if tiff.is_stack(path):
        log.warning("only the first page of %s is used; save the masks of several frames in a folder", name)
    pixels = (
        tiff.first_page(data, name, as_labels=True, is_drawing=True) if tiff.is_tiff(data) else decode_raw(data, name)
    )
    if pixels.dtype == bool:
        pixels = pixels * np.uint8(255)
    image = Stored(name, pixels, lossy=data[:2] == b"\xff\xd8" or (data[8:12] == b"WEBP" and b"VP8L" not in data))
    with contextlib.suppress(*DAMAGED), Image.open(io.BytesIO(data)) as file:
        if file.mode == "P" and not image.transparent:
            indices = turned(np.array(file), 1 if file.format == "TIFF" else orientation(data))
            palette = np.array(file.getpalette(), np.uint8).reshape(-1, 3)
            if _are_ids(indices, palette):
                return Stored(name, indices, palette)
    return image


def _are_ids(indices: np.ndarray, palette: np.ndarray) -> bool:
    """Whether a palette image's indices are object ids, rather than a compressed picture's arbitrary order."""
    counts = np.bincount(indices.ravel())
    used = np.flatnonzero(counts)
    if np.array_equal(palette[used], PALETTE[used]) or (palette[used] == 255 - used[:, None]).all():
        return True
    background_first = not palette[0].any() or (counts.argmax() == 0 and palette[used].any(1).all())
    return bool(background_first) and not is_blended(packed(palette)[indices])


def _keys(image: Stored, colours: list[np.ndarray]) -> np.ndarray:
    """Per pixel, int32 [H, W]: 0, an id, or the negative of a packed colour that has no id yet.

    ``colours`` collects those of blurred pictures, so that the next one has the same keys.
    """
    pixels, opaque = image.pixels, None
    if image.transparent:
        alpha = np.ascontiguousarray(pixels[..., 3])
        even = alpha[(cv2.morphologyEx(alpha, cv2.MORPH_GRADIENT, np.ones((3, 3))) == 0) & (alpha >= FAINT)]
        opaque = alpha > (even.min() if len(even) else alpha.max()) // 2
        pixels = pixels[..., :3] * opaque[..., None]
        if not pixels.any():  # a black brush
            return np.where(opaque, -WHITE, 0).astype(np.int32)
    if pixels.ndim == 3 and (pixels[..., :3] == pixels[..., :1]).all() and not np.isin(pixels[..., 0], (0, 128)).all():
        pixels = pixels[..., 0]  # but 128 alone is a colour of DAVIS
    if pixels.ndim == 2:
        if pixels.dtype == np.uint16 and pixels.max() == 2**16 - 1 and _is_picture(pixels):
            pixels = (pixels >> 8).astype(np.uint8)
        if pixels.dtype != np.uint8 or image.palette is not None or not (image.lossy or is_blended(pixels)):
            return _numbers(pixels, image)
        pixels = np.dstack([pixels] * 3)
    found = plain_colours(np.ascontiguousarray(pixels[..., :3]), colours, opaque, lossy=image.lossy)
    if found is None:
        cure = "save a mask in plain colours on black, or draw on a transparent layer"
        raise InputError(
            f"{image.name} is neither paint nor a mask", "it has no transparency, and too many colours", cure
        )
    of_davis = dict(zip(packed(PALETTE).tolist(), [*range(VOID), 0], strict=True))
    used = np.unique(found)
    return np.array([of_davis.get(colour, -colour) for colour in used.tolist()], np.int32)[np.searchsorted(used, found)]


def _is_picture(numbers: np.ndarray) -> bool:
    """Whether 16 bits hold black and white, perhaps with soft edges."""
    return bool(np.isin(numbers, (0, 2**16 - 1)).all()) or is_blended(numbers)


def _numbers(numbers: np.ndarray, image: Stored) -> np.ndarray:
    """The :func:`_keys` of a label image or of probabilities. Negative labels mark what is to be ignored."""
    if numbers.dtype.kind == "f":
        numbers = np.nan_to_num(numbers, posinf=0)
        numbers = numbers if (numbers == numbers.round()).all() else numbers > _threshold(numbers)
    if int(numbers.max()) > LARGEST_ID:
        raise InputError(f"{image.name} has the id {int(numbers.max())}", f"ids can go up to {LARGEST_ID}")
    keys = np.maximum(numbers, 0).astype(np.int32)
    if numbers.dtype == np.uint8 and (last := keys == VOID).any() and not (keys == VOID - 1).any():
        of_voc = image.palette is not None and (image.palette[VOID] == PALETTE[VOID]).all()
        keys[last] = 0 if of_voc or ((keys > 0) & (keys < DARK)).any() else -WHITE
    return keys


def _threshold(scores: np.ndarray) -> float:
    """The value above which a pixel of a soft mask belongs to the subject."""
    lowest, highest = float(scores.min()), float(scores.max())
    if lowest < -max(1, highest / 4):  # logits; interpolation overshoots by less
        return 0.0
    if lowest > 0 and highest < 0.5:  # probabilities of a frame without the subject
        return 0.5
    return (max(0, lowest) + max(0, highest)) / 2 if lowest < 0.5 else highest / 2


def _scaled(keys: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Resize a label image by nearest neighbour, without losing objects that fall between the new pixels."""
    if keys.shape == size:
        return keys
    found = resize_nearest(keys, size)
    y, x = np.nonzero(~np.isin(keys, found) & (keys != 0))
    found[y * size[0] // keys.shape[0], x * size[1] // keys.shape[1]] = keys[y, x]
    return found
