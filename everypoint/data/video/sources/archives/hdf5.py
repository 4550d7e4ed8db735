"""HDF5 files of robots, with one clip per episode and camera.

LIBERO and robomimic store ``data/demo_N/obs/CAMERA``. ALOHA has one file per episode, with
``observations/images/CAMERA`` as pixels or as padded JPEG files. HDF5 can refer to other files by links, virtual data
sets and external storage; none of these is followed.

LIBERO's frames are flipped only on request, so that positions match the user's own loader. So are red and blue
exchanged: other recorders have copied the layout of Mobile ALOHA, and may store either order.
"""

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
from everypoint.data.video.sources.notices import Notice
from everypoint.errors import InputError, require, shown

SUFFIXES = (".hdf5", ".h5")
BLOCK_BYTES = 16 * 10**6  # of the frames that are read at once
ALOHA_CAMERAS = "observations/images"
ALOHA_FPS = 50.0  # its recorder stores no rate, but always the attribute sim
MIN_IMAGE_SIDE = 8  # smaller arrays are poses or lists of points
_UPSIDE_DOWN = "The frames of these files are upside down; set containers.flip to vertical, or to none"
_EXCHANGED = "Mobile ALOHA exchanges red and blue in compressed files; set containers.colours to bgr, or to rgb"
_DATE = re.compile(r"(?<!\d)20\d\d([-_.]?)[01]\d\1[0-3]\d(?:[-_T ]?[0-2]\d([-_.:]?)[0-5]\d\2[0-5]\d)?(?!\d)")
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


def members(path: Path, options: ContainerOptions) -> Iterator[Member | Notice]:
    """The cameras of a file's episodes, and notices of the rest. A link becomes a clip that fails."""
    changes = {"flip": options.flip, "colours": options.colours}
    query = urlencode({name: value for name, value in changes.items() if value not in (None, "none", "rgb")})
    with _opened(path) as file:
        data = _child(file, "data")
        if options.flip is None and data is not None and _is_upside_down(data):
            yield Notice(_UPSIDE_DOWN, path.name)
        if "colours" not in options.model_fields_set and "compress" in file.attrs and np.all(file.attrs["compress"]):
            yield Notice(_EXCHANGED, path.name)
        task = None if data is None else _attribute(file, "problem_info", "language_instruction")
        for demo in (*_names_in(data), ""):
            inner, stem = (f"data/{demo}/obs", f"{path.stem}-{demo}") if demo else (ALOHA_CAMERAS, path.stem)
            group, number = _child(file, inner), episode_number(demo or path.stem)
            cameras = dict(_cameras(group, has_states=bool(demo)))
            if group is None and _is_linked(file, inner):
                yield Member(stem, "hdf5", path, f"{inner}?", Listing())
            elif demo and not cameras:
                yield Notice("Left out, because these episodes have no camera in obs", stem)
            episode = demo or (stem if number is None else f"episode_{number}")
            for camera, unusable in cameras.items():
                columns = {"episode": number, "camera": camera, "episode_start": 0}
                listing = Listing(columns=columns | ({"task": str(task)} if task else {}), label=f"{episode}-{camera}")
                yield Member(f"{stem}-{camera}", "hdf5", path, f"{inner}/{camera}?{query}", listing, unusable=unusable)


def episode_number(name: str) -> int | None:
    """The number after the word episode or demo in a name, else its last number that is not part of a date.

    >>> [episode_number(name) for name in ("episode_3_take2", "episode_20260312_4", "5_2026-03-12_15-30-00", "best")]
    [3, 4, 5, None]
    """
    name = _DATE.sub("", name)
    after_word = re.findall(r"(?:episode|(?<![a-z])(?:ep|demo|traj|trajectory))[-_ ]*(\d{1,18})", name.lower())
    numbers = after_word or re.findall(r"\d{1,18}", name)
    return int(numbers[-1]) if numbers else None


def _cameras(group: Any, *, has_states: bool) -> Iterator[tuple[str, str]]:
    """Each camera of a group with the reason why it is unusable, if it is. ``has_states``: not all are cameras."""
    for name in _names_in(group):
        array = _child(group, name)
        if _is_elsewhere(array) or _is_video(array):
            yield name, ""
        elif not isinstance(array, _h5py().Dataset):
            yield name, "it is a group, not an array of frames"
        elif not array.size:
            yield name, "its array is empty"
        elif not (has_states and _is_state(array)):
            yield name, f"its frames are {array.dtype} {list(array.shape[1:])}, not uint8 [H, W, 3], JPEG or PNG"


def _is_state(array: Any) -> bool:
    """Whether an array has a few numbers per step, such as joint angles, rather than pixels or an image file."""
    if array.dtype.kind not in "biuf" or array.ndim > 3:
        return False
    if array.ndim == 3:
        return bool(min(array.shape[1:]) < MIN_IMAGE_SIDE)
    return bool(array.dtype != np.uint8 or math.prod(array.shape[1:]) < MIN_IMAGE_SIDE**2)


def _is_upside_down(data: Any) -> bool:
    """Whether the group ``data`` declares robosuite's convention ``opengl``, in which the bottom row comes first."""
    return data.attrs.get("macros_image_convention") in ("opengl", b"opengl")


def _rate(file: Any) -> float | None:
    """The frames per second that a file declares, else those of ALOHA for a file of its recorder."""
    rates = _attribute(file, "env_args", "env_kwargs", "control_freq"), *map(file.attrs.get, ("fps", "frame_rate"))
    valid = (float(rate) for rate in rates if isinstance(rate, (int, float, np.number)) and 0 < rate < math.inf)
    return next(valid, ALOHA_FPS if "sim" in file.attrs else None)


def _steps(file: Any, camera: str) -> int | None:
    """The length of the episode of the camera at this path: the number of its actions, else ``num_samples``."""
    episode = file if camera.startswith(ALOHA_CAMERAS) else _child(file, camera.rsplit("/", 2)[0])
    for actions in (_child(episode, name) for name in ("actions", "action")):
        if isinstance(actions, _h5py().Dataset) and not _is_elsewhere(actions) and actions.ndim:
            return len(actions)
    declared = episode.attrs.get("num_samples")
    return int(declared) if isinstance(declared, np.integer) else None


def _attribute(file: Any, name: str, *keys: str) -> Any:
    """A value in a JSON attribute of the group ``data``; None if there is none."""
    try:
        value = json.loads(_child(file, "data").attrs[name])
        for key in keys:
            value = value[key]
    except AttributeError, KeyError, TypeError, ValueError:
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
            self.length, self.fps, self.steps = len(array), _rate(file), _steps(file, self._inner)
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
    return Pictures(reader.length, reader.stored, reader.decoded, reader.fps, reader.steps)
