"""Depth from the user's own files: one per frame, or one for the whole video. See docs/depth.md.

``pairing`` finds the map of each frame, ``formats`` reads it, and ``scaling`` turns its numbers into depth.
"""

import contextlib
import hashlib
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.depth import DepthFiles
from everypoint.data.video.decoding.pixels import size_text
from everypoint.data.video.frame_names import FrameNames
from everypoint.data.video.masks import has_shape
from everypoint.data.video.paths import image_files, shown
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.folders import depth_among_frames
from everypoint.data.video.sources.user_files import OWN_DEPTH
from everypoint.errors import ConfigError, InputError
from everypoint.geometry import nearest_cells
from everypoint.supervision.depth.base import DepthBackend
from everypoint.supervision.depth.formats import open_maps
from everypoint.supervision.depth.naming import check_names
from everypoint.supervision.depth.pairing import depth_series, files_of_frames, maps_of_frames
from everypoint.supervision.depth.scaling import DepthScale

if TYPE_CHECKING:
    import torch

OWN = Path(OWN_DEPTH)
SAMPLES = 5  # maps that tell the scale of all
SAME_SHAPE = 0.05  # relative difference of aspect ratios; networks round the sides of their input to 14 to 32 pixels

Read = Callable[[int], tuple[Path, np.ndarray]]  # the file and the stored values [h, w] of a frame in use


class FileDepth(DepthBackend):
    """The files of ``depth.folder``.

    Set ``source`` to the video, so that the files are checked against the names and the number of all its frames.
    For a temporal window, set ``whole`` to the description of its video, which the files are paired with.
    """

    source: Entry | None = None
    whole: VideoMeta | None = None

    def __init__(self, options: DepthFiles, device: torch.device | str = "cpu") -> None:
        self._options = options
        self._digest = hashlib.sha256()
        self._metric = True

    def maps(self, frames: np.ndarray, meta: VideoMeta, place: Path | None) -> Iterator[np.ndarray]:
        """Yield the depth of each frame; see :class:`everypoint.supervision.depth.base.DepthBackend`.

        All maps must have the same size and the shape of the frames. Maps larger than the frame are reduced to its size
        by taking the nearest cells, because the mean of two depths may lie in empty space.

        Raises:
            ConfigError: no folder is set.
            InputError: a folder or file cannot be used, or does not fit the frames.
        """
        own, meta = meta, self.whole or meta
        start = (own.start - meta.start) // meta.stride
        with self._opened(self._path(meta, place), meta) as (files, read):
            first_file, first = read(0)
            _check_shape(first_file, first, meta)
            rows, columns = (nearest_cells(n, min(n, N)) for n, N in zip(first.shape, meta.size, strict=True))

            def reduced(t: int) -> np.ndarray:
                file, values = read(t)
                _check_alike(file, values, first_file, first)
                return values[rows[:, None], columns]

            samples = np.unique(np.linspace(0, meta.frames - 1, SAMPLES).round().astype(int)).tolist()
            scale = DepthScale(self._options, [reduced(t) for t in samples], shown(first_file))
            self._metric = scale.metric
            for t in range(start, start + own.frames):
                yield scale.depth(reduced(t))
        for file in files[start : start + own.frames] if len(files) > 1 else files:
            self._digest.update(f"{file.name} {sha256_of(file)}\n".encode("utf-8", "surrogateescape"))

    def describe(self) -> dict[str, Any]:
        own = {"unit_16_bit": self._options.unit, "inverse": self._options.inverse, "bright": self._options.bright}
        unit = "metre" if self._metric else "relative"
        return {"kind": "file", "unit": unit, "files": self._digest.hexdigest(), **own}

    def _path(self, meta: VideoMeta, place: Path | None) -> Path:
        """The existing folder or file with this video's depth.

        If the option names one, ``place`` is its actual path; it may also be a whole folder of OmniTrackFast.
        """
        if self._options.folder is not None:
            named = place or Path(self._options.folder.replace("{video}", meta.name)).expanduser()
            path = named / OWN if (named / OWN).is_dir() else named
        elif place is not None:
            path = place if not (place / OWN).is_dir() and depth_among_frames(place) else place / OWN
        else:
            why = f"{meta.name} has no folder of its own that could contain {OWN}"
            raise ConfigError("depth.kind file needs a folder", why, "set depth.folder")
        if not path.is_dir() and not path.is_file():
            cure = "set depth.folder to a folder or a file ({video} stands for the video's name)"
            raise InputError(f"the depth {shown(path)} of {meta.name} does not exist", cure=cure)
        return path

    @contextlib.contextmanager
    def _opened(self, path: Path, meta: VideoMeta) -> Iterator[tuple[list[Path], Read]]:
        """The files that are in use, and the function that reads from them."""
        names, inverse = FrameNames(self.source), self._options.inverse
        pattern, files = re.sub(f"^{re.escape(meta.name)}", "*", path.name), [path]
        if path.is_dir():
            images = image_files(self.source.path) if self.source and self.source.kind == "images" else []
            own = {path / image.name for image in images} if images and images[0].parent.samefile(path) else set()
            pattern, files = depth_series(path, meta, names, own, inverse=inverse)
        with open_maps(files[0], inverse=inverse) as maps:
            is_read_as_depth = not inverse and maps.read(0).dtype != np.uint8
            check_names(files[0], maps.key, pattern, meta.name, is_read_as_depth=is_read_as_depth)
            if len(files) == 1 and (maps.length > 1 or path.is_file()):
                indices = maps_of_frames(shown(files[0]), maps.length, meta, names)
                yield files, lambda t: (files[0], maps.read(indices[t]))
                return
        paired = files_of_frames(files, meta, names)
        yield paired, lambda t: (paired[t], _only_map(paired[t], inverse=inverse))


def _only_map(file: Path, *, inverse: bool) -> np.ndarray:
    with open_maps(file, inverse=inverse) as maps:
        if maps.length != 1:
            why = f"it contains {maps.length} maps, and other files of its kind lie beside it"
            raise InputError(f"{shown(file)} is not the depth of one frame", why, "set depth.folder to one such file")
        return maps.read(0)


def _check_shape(file: Path, values: np.ndarray, meta: VideoMeta) -> None:
    """Raise :class:`InputError` unless a map has the aspect ratio of the original or of the working frames."""

    def fits(size: tuple[int, ...]) -> bool:
        return any(has_shape(size, own, meta.pixel_aspect, SAME_SHAPE) for own in (meta.original_size, meta.size))

    if not fits(values.shape):
        what = f"{shown(file)} is {size_text(values.shape)}, but the frames are {size_text(meta.original_size)}"
        if fits(values.shape[::-1]):
            raise InputError(what, "it is rotated or transposed", "save depth upright, as a player shows the frames")
        raise InputError(what, "their shapes differ", "align the depth with the whole frame, and resize it to that")


def _check_alike(file: Path, values: np.ndarray, first_file: Path, first: np.ndarray) -> None:
    """Raise :class:`InputError` if a map differs from the first in its size, or in a type that has another unit."""
    if values.shape != first.shape:
        what = f"{shown(file)} is {size_text(values.shape)}, but {shown(first_file.name)} is {size_text(first.shape)}"
        raise InputError(what, cure="the depth of all frames must have the same size")
    if len({(one.dtype.kind == "f", one.dtype == np.uint8) for one in (values, first)}) > 1:
        what = f"{shown(file)} has {values.dtype}, but {shown(first_file.name)} has {first.dtype}"
        raise InputError(what, cure="save the depth of all frames in the same way")


BACKEND = FileDepth
