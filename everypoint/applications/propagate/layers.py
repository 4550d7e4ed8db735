"""Paint in layers, as the viewer saves it: a folder ``NAME.paint`` with images, and a list of where each is placed.

``NAME.propagate/`` cannot hold layers: its painted frames compete for each pixel, and do not record where an image was
placed.
"""

import json
from pathlib import Path
from typing import Annotated, Any, Literal

import cv2
import numpy as np
from pydantic import Field, NonNegativeInt

from everypoint.config.base import Options
from everypoint.config.reading.text import decoded
from everypoint.data.video.decoding.images import decode_raw
from everypoint.data.video.masks import read_stored
from everypoint.data.video.paths import bytes_of, shown
from everypoint.data.video.sources.beside import LAYERS
from everypoint.errors import InputError

MAX_LAYERS = 100  # each is carried by itself

Position = Annotated[float, Field(gt=-1e6, lt=1e6)]


class Layer(Options):
    """An image between four corners of one frame. Unset options are those in force."""

    name: str = Field(min_length=1, max_length=200)
    image: str = Field(pattern=r"^[^/\\:]+$")  # a file in the same folder
    frame: NonNegativeInt  # of the source
    corners: list[tuple[Position, Position]] = Field(min_length=4, max_length=4)
    warp: Literal["auto", "planar", "free"] | None = None
    shading: bool | None = None

    @property
    def changes(self) -> dict[str, Any]:
        """The options of the section ``paint`` that this layer overrides."""
        return self.model_dump(include={"warp", "shading"}, exclude_none=True)


class Listing(Options):
    """The content of the list. Later layers cover earlier ones."""

    layers: list[Layer] = Field(max_length=MAX_LAYERS)


def read_layers(folder: Path) -> list[Layer]:
    """Read the layers of a folder ``NAME.paint``; raises :class:`EverypointError` if its list is malformed."""
    from everypoint.config.reading.checking import checked

    name = shown(f"{folder.name}/{LAYERS}")
    try:
        value = json.loads(decoded(bytes_of(folder / LAYERS), name, InputError)[0])
    except (ValueError, RecursionError) as error:
        raise InputError(f"{name} is not valid JSON", str(error)) from error
    layers = checked(Listing, value, name).layers
    if len({layer.name for layer in layers}) < len(layers):
        raise InputError(f"{name} has two layers of the same name", cure="rename one")
    return layers


def rgba_of(data: bytes, name: str) -> np.ndarray:
    """An image file as uint8 [h, w, 4]; raises :class:`InputError` if it is none."""
    pixels = decode_raw(data, shown(name), is_drawing=True)
    if pixels.ndim == 2:
        pixels = cv2.cvtColor(pixels, cv2.COLOR_GRAY2RGBA)
    elif pixels.shape[2] == 3:
        pixels = cv2.cvtColor(pixels, cv2.COLOR_RGB2RGBA)
    return read_stored(pixels).pixels


def check_corners(corners: np.ndarray, size: tuple[int, int], name: str = "the image") -> None:
    """Raises :class:`InputError` unless corners float32 [4, 2] enclose some of a frame of ``size`` (H, W)."""
    if not cv2.isContourConvex(corners) or cv2.contourArea(corners) < 1:
        raise InputError(f"{name} is folded", cure="drag its corners apart")
    if (corners.max(0) <= 0).any() or (corners.min(0) >= size[::-1]).any():
        raise _outside(name)


def placed(image: np.ndarray, corners: np.ndarray, size: tuple[int, int], name: str = "the image") -> np.ndarray:
    """A layer of ``size`` (H, W) with an RGBA image between raster corners [4, 2], clockwise from its upper left."""
    from everypoint.correspondences.flow.warps import resized  # the viewer's page must not wait for numba

    check_corners(corners, size, name)
    width, height = np.linalg.norm(corners - np.roll(corners, -1, 0), axis=1).reshape(2, 2).max(0).round().astype(int)
    height, width = np.clip((height, width), 1, image.shape[:2])
    image = resized(cv2.cvtColor(image, cv2.COLOR_RGBA2mRGBA), (height, width))
    own = np.array([(0, 0), (width, 0), (width, height), (0, height)], np.float32)
    layer = cv2.warpPerspective(image, cv2.getPerspectiveTransform(own - 0.5, corners - 0.5), size[::-1])
    if not layer[..., 3].any():
        raise _outside(name)
    return cv2.cvtColor(layer, cv2.COLOR_mRGBA2RGBA)


def rendered(layer: Layer, data: bytes, size: tuple[int, int]) -> np.ndarray:
    """Decode a layer's image file ``data``, and warp it to its corners in an RGBA image of ``size`` (H, W)."""
    corners = np.array(layer.corners, np.float32)
    return placed(rgba_of(data, layer.image), corners, size, f"the paint {shown(layer.name)!r}")


def _outside(name: str) -> InputError:
    return InputError(f"nothing of {name} is in the frame", cure="drag it there")
