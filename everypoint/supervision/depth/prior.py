"""The depth stage: write depth maps of all frames and a mask of the reliable cells."""

from __future__ import annotations

import logging
import os
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.host.progress import Progress, counted
from everypoint.config.depth import DepthFiles, DepthMethod
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import ArtifactError, InputError

if TYPE_CHECKING:
    import torch

logger = logging.getLogger(__name__)

SMALLEST, LARGEST = (float(limit) for limit in (np.finfo(np.float16).tiny, np.finfo(np.float16).max))


def mask_path(path: str | os.PathLike[str]) -> Path:
    """Path of the mask for a depth file: ``depth.mask.npy`` for ``depth.npy``."""
    path = Path(path)
    return path.with_name(f"{path.stem}.mask.npy")


def compute_depth(
    frames: np.ndarray,
    meta: VideoMeta,
    options: DepthMethod,
    out_path: str | os.PathLike[str],
    device: torch.device | str = "cpu",
    place: Path | None = None,
    source: Entry | None = None,
    whole: VideoMeta | None = None,
) -> None:
    """Write the depth of frames uint8 [T, H, W, 3] to ``out_path``, float16 [T, h, w].

    Two more files appear beside it: a mask bool [T, h, w] of the reliable cells (:func:`mask_path`), and a ``.json``
    with the settings, the unit and the hashes of both files. All stored depths are finite and positive. Unknown ones,
    and those outside the normal range of float16 (6.1e-5 to 65504), are masked and replaced by the nearest known depth
    in the same frame, or in the nearest frame.

    Args:
        frames: the working frames.
        meta: describes which frames of the source these are.
        options: options of the back-end and of the mask.
        out_path: path of ``depth.npy``.
        device: device for a network.
        place: the user's folder for this video, if there is one.
        source: the video, whose frames the user's files are paired with.
        whole: describes all frames in use, if these are a temporal window.

    Raises:
        EverypointError: a folder, weights or a package is missing, or no depth is known at all.
    """
    backend = options.open(device)
    if isinstance(options, DepthFiles):
        backend.source, backend.whole = source, whole
    out_path, frame_size = Path(out_path), frames.shape[1:3]
    with atomic.mapped_npy(out_path) as allocate, atomic.mapped_npy(mask_path(out_path)) as allocate_mask:
        with Progress(len(frames), f"{options.kind} depth", unit="frames", logger=logger) as progress:
            for t, values in enumerate(backend.maps(frames, meta, place)):
                if t == 0:
                    depth = allocate((len(frames), *values.shape), np.float16)
                    mask = allocate_mask(depth.shape, np.bool_)
                with np.errstate(over="ignore"):  # values too large for float16 become infinite, which means unknown
                    depth[t] = values
                progress.advance()
        backend.finish(depth)
        known = fill(depth, mask, meta.name)
        if options.has_outliers:
            _remove_outliers(depth, mask, frame_size)
        kept = float(mask.mean())
    logger.info("%s: %.1f %% of the depth is known, %.1f %% is kept", meta.name, 100 * known, 100 * kept)
    made_by = backend.describe()
    about = {"made_by": made_by, "unit": made_by.get("unit"), "shape": depth.shape, "frame_size": frame_size}
    hashes = {"sha256": sha256_of(out_path), "mask_sha256": sha256_of(mask_path(out_path))}
    atomic.write_json(out_path.with_suffix(".json"), about | {"kept": kept} | hashes)


def fill(depth: np.ndarray, valid: np.ndarray, name: str = "the video") -> float:
    """Replace unknown values in ``depth`` float16 [T, h, w] by the nearest known ones, in place.

    Also sets ``valid`` bool [T, h, w] to where depth was known, and returns the known share. Raises :class:`InputError`
    if nothing is known.
    """
    from scipy.ndimage import distance_transform_edt

    for t, values in enumerate(depth):
        valid[t] = (values >= SMALLEST) & (values <= LARGEST)  # False for NaN
        if valid[t].any() and not valid[t].all():
            rows, columns = distance_transform_edt(~valid[t], return_distances=False, return_indices=True)
            depth[t] = values[rows, columns]
    empty = ~valid.any(axis=(1, 2))
    some = np.flatnonzero(~empty)
    if len(some) == 0:
        why = f"every value is zero, negative, not finite, or outside {SMALLEST:.1g} to {LARGEST:.5g}"
        raise InputError(f"{name} has no depth", why, "check depth.folder, depth.unit, depth.inverse and depth.value")
    for t in np.flatnonzero(empty):
        depth[t] = depth[some[np.abs(some - t).argmin()]]
    return float(valid.mean())


def _remove_outliers(depth: np.ndarray, mask: np.ndarray, frame_size: tuple[int, int]) -> None:
    """Remove outliers from ``mask`` bool [T, h, w], which marks where depth is known."""
    import torch

    from everypoint.supervision.depth.outliers import outlier_mask

    for t in counted(range(len(depth)), "depth outliers", "frames", logger):
        mask[t] = outlier_mask(depth[t], mask[t], frame_size, workers=torch.get_num_threads())


def load_depth(path: str | os.PathLike[str]) -> tuple[np.ndarray, np.ndarray]:
    """Depth float16 [T, h, w] and its mask bool [T, h, w], memory-mapped.

    Raises :class:`ArtifactError` if a file is missing, damaged, or does not match its description.
    """
    path = Path(path)
    depth, mask = (atomic.load_npy(file, mmap=True) for file in (path, mask_path(path)))
    description = atomic.read_json(path.with_suffix(".json"))
    right = depth.ndim == 3 and depth.dtype == np.float16 and mask.dtype == np.bool_ and mask.shape == depth.shape
    hashes = (description.get("sha256"), description.get("mask_sha256"))
    if not right or hashes != (sha256_of(path), sha256_of(mask_path(path))):
        raise ArtifactError(f"{path} is damaged", "it does not match its description", "delete it and run again")
    return depth, mask
