"""Folders that OmniMotion's or OmniTrackFast's preprocessing has left, converted to what the workflow reads.

::

    SEQ/color/<image>                          the frames
    SEQ/mask/                                  optional: DAVIS masks of the foreground
    SEQ/raft_exhaustive/<image>_<image>.npy    [H, W, 2], flow in pixels
    SEQ/raft_masks/<image>_<image>.png         0/255 [H, W, 3]: cycle-consistent; occluded but reliable; always 0
    SEQ/full_mask/<image>_<image>.png          0/255 [H, W]: either class, cut by the depth mask (OmniTrackFast)
    SEQ/match/match*.npz                       match [M, 7]: frame, x, y, frame, x, y, similarity (OmniTrackFast)
    SEQ/raw_depth/depth/<image>.npz            depth in metres (OmniTrackFast)

``<image>`` is the name of an image with or without its suffix.
"""

from __future__ import annotations

import itertools
import logging
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.matches import CYCLE, OCCLUDED, Matches, MatchRows, save_matches, to_fixed
from everypoint.base.host import system
from everypoint.base.host.progress import Progress
from everypoint.config.matches import MatchOptions
from everypoint.correspondences.filter.reservoir import count_weights, draw, integer_weights, rows_per_pair, shuffled
from everypoint.correspondences.filter.rows import PairRows, grouped, join_tables, long_range_rows, table_of
from everypoint.data.video.decoding.images import read_image
from everypoint.data.video.paths import bytes_of, image_files, natural_key, shown
from everypoint.data.video.sources.user_files import OWN_DEPTH
from everypoint.errors import InputError
from everypoint.geometry import inside_index, pixel_grid, raster_to_index

logger = logging.getLogger(__name__)

DEPTH = OWN_DEPTH
AGAIN = "copy or compute it again"


class _Pair(NamedTuple):
    """The files of an ordered pair of frames."""

    flow: Path
    classes: Path | None  # of raft_masks
    kept: Path | None  # of full_mask


def convert(folder: Path, output: Path) -> Path:
    """Write ``output/NAME`` with the frames, masks and depth, and ``output/NAME.tracks.npz`` with the matches.

    NAME is the folder's own name. Returns ``output/NAME``.

    Raises :class:`InputError` for a folder that lacks frames or matches, a damaged file, or an output that exists.
    """
    video = output / folder.resolve().name
    if video.exists():
        raise InputError(f"{shown(video)} exists already", cure="remove it or choose another output folder")
    if not (folder / "color").is_dir() or not image_files(folder / "color"):
        raise InputError(f"{shown(folder)} has no images in color", cure="name the folder that contains color")
    matches = read_matches(folder)
    for part in ("color", "mask", DEPTH):
        for path in sorted((folder / part).glob("[!.]*.*")):
            if path.is_file() and not system.is_litter(path.name):
                atomic.write_bytes(video / part / path.name, bytes_of(path))
    save_matches(video.with_name(f"{video.name}.tracks.npz"), matches)
    return video


def read_matches(folder: Path, options: MatchOptions | None = None) -> Matches:
    """All matches of a preprocessed folder, in pixels of its images: those of the flows and the long-range ones.

    Args:
        folder: SEQ.
        options: ``per_pair`` and ``budget_mb`` of the draw from the flows; None for the defaults.
    """
    images = image_files(folder / "color")
    names = [image.name for image in images]
    height, width = read_image(images[0]).shape[:2]
    pairs, rows = _pairs(folder, names), _long_range(folder, names)
    if not pairs and not len(rows):
        pair = shown(f"{names[0]}_{names[-1]}")
        raise InputError(
            f"{shown(folder)} contains no matches",
            f"there is no flow like raft_exhaustive/{pair}.npy with a mask like raft_masks/{pair}.png, or in "
            "full_mask, and no file in match",
            "finish the preprocessing, or run everypoint on the images alone",
        )
    options = options or MatchOptions()
    dense = _dense(pairs, (height, width), len(names), options)
    if pairs and not len(dense):
        what, why = (
            f"the flows of {shown(folder)} give no matches",
            "their masks select no pixel that stays in the frame",
        )
        if not len(rows):
            raise InputError(what, why, "check that the masks mark the reliable pixels, and that flows are in pixels")
        logger.warning("%s: %s", what, why)
    long_range = table_of(rows, (height, width), len(names), options.per_pair, seed=0)
    return join_tables([dense, long_range], (height, width), len(names))


# ----------------------------------------------------------------------------------------------------------- flows


def _pairs(folder: Path, names: Sequence[str]) -> dict[tuple[int, int], _Pair]:
    """The files of each pair of frames that has a flow and a mask."""
    flows = _pair_files(folder / "raft_exhaustive", names, ".npy")
    classes, kept = (_pair_files(folder / part, names, ".png") for part in ("raft_masks", "full_mask"))
    found = {pair: _Pair(flow, classes.get(pair), kept.get(pair)) for pair, flow in flows.items()}
    masked = {pair: files for pair, files in found.items() if files.classes or files.kept}
    if len(masked) < len(found):
        logger.warning("%d of %d flows have no mask and are left out", len(found) - len(masked), len(found))
    return masked


def _pair_files(folder: Path, names: Sequence[str], suffix: str) -> dict[tuple[int, int], Path]:
    """The files of ordered pairs of images in a folder, named after the images' names or stems."""
    there = {path.name: path for path in folder.glob(f"*{suffix}")}
    found = {}
    for spelled in ([Path(name).stem for name in names], names):
        for i, j in itertools.permutations(range(len(names)), 2):
            path = there.get(f"{spelled[i]}_{spelled[j]}{suffix}")
            if path is not None:
                found[i, j] = path
    return dict(sorted(found.items()))


def _dense(pairs: dict[tuple[int, int], _Pair], size: tuple[int, int], frames: int, options: MatchOptions) -> Matches:
    """The table of the flows: of each pair an even draw from the pixels of its mask whose target lies inside."""
    limit = rows_per_pair(options, len(pairs))
    pixels = pixel_grid(*size).reshape(-1, 2).numpy()
    rows, found = {}, {}
    with Progress(len(pairs), "matches", unit="pairs", logger=logger) as progress:
        for i, group in itertools.groupby(pairs, key=lambda pair: pair[0]):
            others = [j for _, j in group]
            classes = np.stack([_classes(pairs[i, j], size) for j in others])
            counts = np.count_nonzero(classes, axis=0)
            for j, kind in zip(others, classes, strict=True):
                landing = pixels + _flow(pairs[i, j].flow, size)
                valid = np.flatnonzero((kind > 0) & inside_index(landing, *size))
                weights = integer_weights(count_weights(counts[valid]))
                chosen = valid[draw(weights, shuffled(len(valid), 0), limit, 0, (i, j)).numpy()]
                ends = (to_fixed(xy[chosen], size) for xy in (pixels, landing))
                rows[i, j] = [PairRows(*ends, kind[chosen], np.ones(len(chosen), np.float16))]
                found[i, j] = len(valid)
                progress.advance()
    return grouped(rows, found, size, frames)


def _flow(path: Path, size: tuple[int, int]) -> np.ndarray:
    """The flow float32 [H * W, 2] of a pair."""
    return _checked(path, _array(path), (*size, 2)).astype(np.float32).reshape(-1, 2)


def _classes(files: _Pair, size: tuple[int, int]) -> np.ndarray:
    """Flags uint8 [H * W] of the pixels of a pair: CYCLE, OCCLUDED or 0. A mask of one channel is CYCLE."""
    masks = [None if path is None else _mask(path, size) for path in (files.classes, files.kept)]
    flags = np.full(size[0] * size[1], CYCLE, np.uint8)
    if masks[0] is not None:
        cycle, occluded, grey = masks[0].T  # the third channel is set only where a grey mask was saved as RGB
        flags = np.where(cycle, CYCLE, np.where(occluded & ~grey, OCCLUDED, 0)).astype(np.uint8)
    return flags if masks[1] is None else flags * masks[1].any(axis=1)


def _mask(path: Path, size: tuple[int, int]) -> np.ndarray:
    """The channels bool [H * W, 3] of a mask, whose marked pixels may have any value, such as 1 or 255."""
    image = read_image(path)
    marked = image[..., :3] > image[..., :3].max() // 2
    mask = _checked(path, np.broadcast_to(marked, (*marked.shape[:2], 3)), (*size, 3)).reshape(-1, 3)
    saved_as_bgr = mask[:, 2].any() and not mask[:, 0].any()  # by OpenCV; the third channel is never used alone
    return mask[:, ::-1] if saved_as_bgr else mask


# ------------------------------------------------------------------------------------------------------ long range


def _long_range(folder: Path, names: Sequence[str]) -> MatchRows:
    """The rows of ``match``, each once. Their frames count the images in plain order of their names."""
    order = np.array([names.index(name) for name in sorted(names)])
    tables = [np.empty((0, 7))]
    for path in sorted((folder / "match").glob("match*.npz"), key=lambda path: natural_key(path.name)):
        table = _array(path, "match")
        if table.size:
            tables.append(_checked(path, table, (len(table), 7)).astype(np.float64))
    table = np.concatenate(tables)
    table = table[np.isfinite(table).all(axis=1)]
    table = np.unique(np.where(table[:, :1] > table[:, 3:4], table[:, [3, 4, 5, 0, 1, 2, 6]], table), axis=0)
    if len(table) and not np.isin(table[:, [0, 3]], np.arange(len(names))).all():
        raise InputError(f"{shown(folder / 'match')} does not fit the images", "it names other frames", AGAIN)
    i, j = order[table[:, [0, 3]].astype(np.int64)].T
    return long_range_rows(i, j, raster_to_index(table[:, 1:3]), raster_to_index(table[:, 4:6]), table[:, 6])


# ----------------------------------------------------------------------------------------------------------- files


def _array(path: Path, key: str | None = None) -> np.ndarray:
    """The numbers of a .npy, or of one array of a .npz."""
    loaded = atomic.load_npy(path, cure=AGAIN) if key is None else atomic.load_npz(path, [key], cure=AGAIN).get(key)
    if loaded is None or loaded.dtype.kind not in "fiu":
        raise InputError(f"{shown(path)} cannot be used", f"it contains no numbers {key or ''}".rstrip(), AGAIN)
    return loaded


def _checked(path: Path, array: np.ndarray, shape: tuple[int, ...]) -> np.ndarray:
    """The array; raises :class:`InputError` when it has another shape."""
    if array.shape != shape:
        raise InputError(f"{shown(path)} does not fit the images", f"its shape is {array.shape}, not {shape}", AGAIN)
    return array
