"""HDF5 files of robots, with one clip per episode and camera.

LIBERO and robomimic store ``data/demo_N/obs/CAMERA``. ALOHA has one file per episode, with
``observations/images/CAMERA`` as pixels or as padded JPEG files. HDF5 can refer to other files by links, virtual data
sets and external storage; none of these is followed.

LIBERO's frames are flipped only on request, so that positions match the user's own loader.
"""

from __future__ import annotations

import contextlib
import json
import math
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, urlencode

import numpy as np

from everypoint.config.sources import ContainerOptions
from everypoint.data.video.paths import natural_key
from everypoint.data.video.sources.archives.base import Member, Pictures, check_block, unreadable
from everypoint.data.video.sources.listing import Listing
from everypoint.errors import InputError, require, shown

SUFFIXES = (".hdf5", ".h5")
BLOCK_BYTES = 16 * 10**6  # of the frames that are read at once
_FLIPPED_AXES = {"vertical": (0,), "both": (0, 1)}
_IMAGE_SIGNATURES = (b"\xff\xd8\xff", b"\x89PNG")


def _h5py() -> Any:
    return require("h5py", "reading HDF5")


@contextlib.contextmanager
def _opened(path: Path) -> Iterator[Any]:
    """Open a file without a lock, which many network file systems lack."""
    try:
        with open(path, "rb") as data, _h5py().File(data, "r") as file:
            yield file
    except (OSError, KeyError, RuntimeError, ValueError) as error:
        raise unreadable(path, error) from error


def _child(group: Any, inner: str) -> Any:
    """The object at a path below a group; None if it is missing, or if the path has a link."""
    h5py = _h5py()
    for name in inner.split("/"):
        if not isinstance(group, h5py.Group) or not isinstance(group.get(name, getlink=True), h5py.HardLink):
            return None
        group = group[name]
    return group


def _is_linked(group: Any, inner: str) -> bool:
    """Whether a path below a group leads through a link."""
    for name in inner.split("/"):
        if not isinstance(group, _h5py().Group) or group.get(name, getlink=True) is None:
            return False
        if (group := _child(group, name)) is None:
            return True
    return False


def _names_in(group: Any) -> list[str]:
    return sorted(group, key=natural_key) if isinstance(group, _h5py().Group) else []


def _is_elsewhere(array: Any) -> bool:
    return array is None or (isinstance(array, _h5py().Dataset) and bool(array.is_virtual or array.external))


def members(path: Path, options: ContainerOptions) -> Iterator[Member]:
    """The clips of a file. A linked episode or camera becomes a clip that fails, so that none is lost silently."""
    changes = {"flip": options.flip, "colours": options.colours}
    query = urlencode({name: value for name, value in changes.items() if value not in (None, "none", "rgb")})
    with _opened(path) as file:
        demos = _names_in(_child(file, "data"))
        task = _attribute(file, "problem_info", "language_instruction")
        episodes = {f"data/{demo}/obs": f"{path.stem}-{demo}" for demo in demos} | {"observations/images": path.stem}
        for inner, stem in episodes.items():
            if _is_linked(file, inner):
                yield Member(stem, "hdf5", path, f"{inner}?", Listing())
            group, number = _child(file, inner), re.search(r"(\d{1,18})\D*$", stem)
            for camera in _names_in(group):
                array = _child(group, camera)
                if _is_elsewhere(array) or _is_video(array):
                    columns = {"episode": number and int(number[1]), "camera": camera, "episode_start": 0}
                    listing = Listing(columns=columns | ({"task": str(task)} if task else {}))
                    yield Member(f"{stem}-{camera}", "hdf5", path, f"{inner}/{camera}?{query}", listing)


def is_upside_down(path: Path) -> bool:
    """Whether a file declares robosuite's convention ``opengl``, in which the bottom row comes first."""
    with _opened(path) as file:
        data = _child(file, "data")
        return data is not None and data.attrs.get("macros_image_convention") in ("opengl", b"opengl")


def _attribute(file: Any, name: str, *keys: str) -> Any:
    """A value in a JSON attribute of the group ``data``; None if there is none."""
    try:
        value = json.loads(_child(file, "data").attrs[name])
        for key in keys:
            value = value[key]
    except (AttributeError, KeyError, TypeError, ValueError):
        return None
    return value


def _is_video(array: Any) -> bool:
    """Whether an array has colour frames or image files, unlike depth, masks and joint angles."""
    if not isinstance(array, _h5py().Dataset) or not array.size:
        return False
    if array.ndim == 4:
        return array.dtype == np.uint8 and (array.shape[3] in (3, 4) or array.shape[1] == 3)
    if array.ndim == 2 and array.dtype == np.uint8:
        return bytes(array[0, :4]).startswith(_IMAGE_SIGNATURES)
    return array.ndim == 1 and array.dtype.kind in "OSV" and bytes(array[0]).startswith(_IMAGE_SIGNATURES)


class _FrameReader:
    """Reads frames in blocks of whole chunks, so that a compressed chunk is unpacked once. It holds no open file."""

    def __init__(self, path: Path, key: str) -> None:
        self._path, (self._inner, _, query) = path, key.rpartition("?")
        self._options, self._name = dict(parse_qsl(query)), f"{shown(self._inner)} in {shown(path.name)}"
        with _opened(path) as file:
            array = self._array(file)
            frame_bytes = 10**6 if array.dtype.kind == "O" else array.dtype.itemsize * math.prod(array.shape[1:])
            chunk_frames = array.chunks[0] if array.chunks and array.dtype.kind != "O" else 1
            check_block(path, "a chunk of its frames", chunk_frames * frame_bytes)
            self._block_frames = chunk_frames * max(1, BLOCK_BYTES // (chunk_frames * frame_bytes))
            self.length, rate = len(array), _attribute(file, "env_args", "env_kwargs", "control_freq")
        self.fps = float(rate) if isinstance(rate, (int, float)) and 0 < rate < math.inf else None
        self._block: tuple[int, Any] = -1, None

    def _array(self, file: Any) -> Any:
        array = _child(file, self._inner)
        if _is_elsewhere(array) or not _is_video(array):
            why = "it is missing, is a link, or is stored in another file"
            raise InputError(f"{self._name} cannot be read", why, "name the file that contains the frames")
        return array

    def _item(self, frame: int) -> Any:
        first, (cached, items) = frame - frame % self._block_frames, self._block
        if cached != first:
            with _opened(self._path) as file:
                items = self._array(file)[first : first + self._block_frames]
            self._block = first, items
        return items[frame - first]

    def stored(self, frame: int) -> bytes:
        return bytes(self._item(frame))

    def decoded(self, frame: int) -> np.ndarray:
        from everypoint.data.video.decoding.images import decode_image, to_rgb8
        from everypoint.data.video.decoding.pixels import check_pixels

        item = self._item(frame)
        if np.ndim(item) == 3:
            image = item if item.shape[2] in (3, 4) else item.transpose(1, 2, 0)
            check_pixels(self._name, *image.shape[:2])
            image = to_rgb8(image)
        else:
            image = decode_image(bytes(item), f"frame {frame} of {self._name}")
        axes = _FLIPPED_AXES.get(self._options.get("flip", ""), ()) + ((2,) if "colours" in self._options else ())
        return np.ascontiguousarray(np.flip(image, axes))


def pictures(path: Path, key: str) -> Pictures:
    """The frames of one episode and camera."""
    reader = _FrameReader(path, key)
    return Pictures(reader.length, reader.stored, reader.decoded, reader.fps)
