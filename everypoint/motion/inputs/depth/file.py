"""Depth from the user's own files: a folder with one file per frame.

A file is a .npy, a .npz (with the array ``depth`` or a single array) or a 16-bit grey .png in steps of ``depth.unit``
metres. OmniTrackFast's ``raw_depth/depth/NNNNN.npz`` works too. Colour and 8-bit images are refused, because depth
cannot be recovered from them.
"""

from __future__ import annotations

import hashlib
import logging
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from everypoint.artifacts import atomic
from everypoint.artifacts.folder import sha256_of
from everypoint.artifacts.video import VideoMeta
from everypoint.config import depth as options_of
from everypoint.errors import ConfigError, InputError
from everypoint.geometry import nearest_cells
from everypoint.motion.inputs.depth.base import DepthBackend
from everypoint.video.images import read_image
from everypoint.video.paths import image_files, listed, natural_key, shown
from everypoint.video.sidecars import used_frames

if TYPE_CHECKING:
    import torch

logger = logging.getLogger(__name__)

SUFFIXES = (".npy", ".npz", ".png")
OWN = Path("raw_depth") / "depth"  # where OmniTrackFast writes it


class FileDepth(DepthBackend):
    """The files of ``depth.folder``, in natural order of their names."""

    def __init__(self, options: options_of.DepthFiles, device: torch.device | str = "cpu") -> None:
        self._options = options
        self._digest = hashlib.sha256()

    def maps(self, frames: np.ndarray, meta: VideoMeta, place: Path | None) -> Iterator[np.ndarray]:
        """Yield the depth of each frame; see :class:`everypoint.motion.inputs.depth.base.DepthBackend`.

        All files must have the same size (h, w). Maps larger than the frame are reduced to its size by taking the
        nearest cells, because the mean of two depths may lie in empty space.

        Raises:
            ConfigError: no folder is set.
            InputError: a folder or file cannot be used, or the number of files is not that of the frames.
        """
        folder, images = self._folder(meta, place)
        paths = depth_files(folder, meta, next((count for count in map(_images, images) if count), None))
        size: tuple[int, ...] = ()
        for path in paths:
            values = self._depth_of(path)
            size = size or values.shape
            if values.shape != size:
                (h, w), (first_h, first_w) = values.shape, size
                what = f"{shown(path)} is {w}x{h}, but {paths[0].name} is {first_w}x{first_h}"
                raise InputError(what, cure="the depth of all frames must have the same size")
            self._digest.update(f"{path.name} {sha256_of(path)}\n".encode("utf-8", "surrogateescape"))
            rows, columns = (nearest_cells(n, min(n, N)) for n, N in zip(size, meta.size, strict=True))
            yield values[rows[:, None], columns]

    def describe(self) -> dict[str, Any]:
        own = {"unit_16_bit": self._options.unit, "inverse": self._options.inverse}
        return {"kind": "file", "unit": "metre", "files": self._digest.hexdigest(), **own}

    def _folder(self, meta: VideoMeta, place: Path | None) -> tuple[Path, list[Path]]:
        """The existing folder with this video's depth, and folders that may contain the images of the source.

        If the option names a folder, ``place`` is its actual path; it may also be a whole folder of OmniTrackFast.
        """
        if self._options.folder is not None:
            named = place or Path(self._options.folder.replace("{video}", meta.name)).expanduser()
            folder = named / OWN if (named / OWN).is_dir() else named
            images = [named / "color"]
        elif place is not None:
            folder, images = place / OWN, [place / "color", place]
        else:
            why = f"{meta.name} has no folder of its own that could contain {OWN}"
            raise ConfigError("depth.kind file needs a folder", why, "set depth.folder")
        if not folder.is_dir():
            cure = "set depth.folder ({video} stands for the video's name)"
            raise InputError(f"the depth folder {shown(folder)} of {meta.name} does not exist", cure=cure)
        return folder, images

    def _depth_of(self, path: Path) -> np.ndarray:
        """The depth in a file, floats [h, w]."""
        values = _picture(path) * self._options.unit if path.suffix.lower() == ".png" else _array(path)
        if not self._options.inverse:
            return values
        with np.errstate(divide="ignore", over="ignore"):  # disparity 0 becomes infinite, which means unknown
            return 1 / values


def depth_files(folder: Path, meta: VideoMeta, source_frames: int | None = None) -> list[Path]:
    """The depth file of every working frame.

    The folder contains one file per working frame, or one per frame of the source, of which the needed ones are used.
    ``source_frames`` is the number of frames in the source, if known.

    Raises :class:`InputError` if there are no files, several kinds, or a different number.
    """
    names = [item.name for item in listed(folder) if not item.name.startswith(".")]
    names = sorted((name for name in names if Path(name).suffix.lower() in SUFFIXES), key=natural_key)
    kinds = sorted({Path(name).suffix.lower() for name in names})
    if len(kinds) != 1:
        why = f"it has files of the kinds {', '.join(kinds)}" if kinds else f"it has no {', '.join(SUFFIXES)}"
        raise InputError(f"{shown(folder)} cannot be used as depth", why, "use one file per frame, all of one kind")
    paths = [folder / name for name in names]
    if len(paths) == meta.frames:
        return paths
    used = used_frames(meta)
    if len(paths) > used[-1] and source_frames in (None, len(paths)):
        logger.info("%s: frames %d to %d of %d depth files are in use", meta.name, used[0], used[-1], len(paths))
        return [paths[frame] for frame in used]
    whole = f"{source_frames}" if source_frames else f"more than {used[-1]}"
    raise InputError(
        f"{shown(folder)} contains {len(paths)} depth files",
        f"{meta.name} has {meta.frames} frames in use, and its source has {whole}",
        "use one file per frame in use, or one per frame of the source",
    )


def _images(folder: Path) -> int:
    """The number of images in a folder."""
    return len(image_files(folder)) if folder.is_dir() else 0


def _picture(path: Path) -> np.ndarray:
    """The values of a 16-bit grey image, float64 [h, w]."""
    image = read_image(path)
    kind = " and ".join(
        word for word, wrong in (("in colour", image.shape[2] != 1), ("in 8 bits", image.dtype != np.uint16)) if wrong
    )
    if kind:
        why = f"it is an image {kind}, which does not contain distances"
        raise InputError(f"{shown(path)} cannot be used as depth", why, "save depth as .npy, .npz or 16-bit grey .png")
    return image[..., 0].astype(np.float64)


def _array(path: Path) -> np.ndarray:
    """The values of a .npy or .npz, float32 or float64 [h, w]."""
    loaded = (atomic.load_npz if path.suffix.lower() == ".npz" else atomic.load_npy)(path, cure="write it again")
    if isinstance(loaded, dict):
        if "depth" not in loaded and len(loaded) != 1:
            names = ", ".join(loaded) or "nothing"
            raise InputError(f"{shown(path)} has no array 'depth'", f"it contains {names}", "name the array 'depth'")
        loaded = loaded["depth"] if "depth" in loaded else next(iter(loaded.values()))
    values = loaded.reshape([n for n in loaded.shape if n != 1]) if loaded.ndim > 2 else loaded
    if values.ndim != 2 or values.size == 0 or values.dtype.kind not in "fiu":
        why = f"it contains {loaded.dtype} {list(loaded.shape)}, not numbers [H, W]"
        raise InputError(f"{shown(path)} cannot be used as depth", why, "write one number per pixel")
    return values if values.dtype == np.float32 else values.astype(np.float64)


BACKEND = FileDepth
