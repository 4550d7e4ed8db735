"""Dense inference: the tracks and depth of every pixel of a frame, from a model without refinement."""

import logging
import math
from pathlib import Path
from typing import cast

import cv2
import numpy as np

from everypoint.base.artifacts.memory import free_memory
from everypoint.base.artifacts.stored_dense import Dense
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.host.progress import amount, counted
from everypoint.base.numerics.bounds import as_numbers
from everypoint.base.track_arrays import rows_of
from everypoint.config.cost import POINTS_AT_ONCE
from everypoint.config.trackers import ImportedPreset
from everypoint.errors import InputError, ResourceError
from everypoint.geometry import cell_centres, index_to_raster
from everypoint.motion.imported import read_checkpoint
from everypoint.motion.inference.readout import depths_at
from everypoint.motion.model import VideoModel
from everypoint.motion.windows import WindowedModel, model_at, with_depth
from everypoint.pipeline.clip.mask_arguments import cells_in_mask
from everypoint.pipeline.jobs.costs import DENSE_PEAK_BYTES
from everypoint.trackers.clip import ClipTracker

POSITIONS_AT_ONCE = 2**22  # of a block of points in all frames; each block loads the temporal windows again

logger = logging.getLogger(__name__)


def dense_tracks(
    tracker: ClipTracker, model: VideoModel | WindowedModel | Path, frame: int, cell: int, mask: np.ndarray | None
) -> Dense:
    """What an unrefined ``tracker`` and its model answer for the centres of a frame's cells of ``cell`` px.

    A path is that of a published or imported checkpoint. With a ``mask``, only its cells and their neighbours are
    tracked, between which its pixels are interpolated.
    """
    meta = tracker.meta
    cells = cells_of(meta, cell)
    if (needed := DENSE_PEAK_BYTES * meta.frames * math.prod(cells)) > (free := free_memory()):
        cure = f"set cell to {math.ceil(int(cell) * math.sqrt(needed / max(free, 1)))}, or use fewer frames"
        raise ResourceError(f"the dense tracks of {meta.name} need {amount(needed)}", f"{amount(free)} are free", cure)
    tracker.prepare()  # which explains a missing checkpoint
    if isinstance(model, Path):
        model = read_checkpoint(model, cast(ImportedPreset, tracker.preset), meta.original_size).model.to(
            tracker.device
        )
    queries = _queries(meta, frame, cells)
    shape, grid = (meta.frames, len(queries)), (meta.frames, *cells)
    moved, visible = np.zeros((*shape, 2), np.float32), np.zeros(shape, bool)
    confidence, depth = np.zeros(shape, np.float32), np.full(shape, np.nan, np.float32)
    block = max(1, min(POINTS_AT_ONCE, POSITIONS_AT_ONCE // meta.frames))
    wanted = np.ones(cells, bool) if mask is None else cells_in_mask(mask, cells)
    wanted = cv2.dilate(wanted.view(np.uint8), np.ones((3, 3), np.uint8)).ravel()
    for rows in counted(rows_of(wanted, block), "dense tracks", "blocks", logger):
        found = with_depth(tracker.track(queries[rows], [""] * len(queries[rows])), model)
        moved[:, rows], visible[:, rows] = found.xy - queries[rows, 1:], found.visible
        confidence[:, rows], depth[:, rows] = found.confidence, found.depth
    size, made = meta.original_size, tracker.made
    dense = Dense.of(frame, size, moved.reshape(*grid, 2), visible.reshape(grid), made, depth.reshape(grid))
    return dense.with_confidence(confidence.reshape(grid))


def dense_depth(model: VideoModel | WindowedModel, meta: VideoMeta, frame: int, cell: int) -> np.ndarray:
    """The pseudo-depths float32 [H, W] of a frame, interpolated between cells of ``cell`` px."""
    single, t = model_at(model, meta.bounds.frame(frame))
    xy = cell_centres(cells_of(meta, cell), single.frame_size).numpy()
    return cv2.resize(depths_at(single, xy, np.array(t)), meta.original_size[::-1])


def cells_of(meta: VideoMeta, cell: int) -> tuple[int, int]:
    """The rows and columns of cells of ``cell`` px in an original frame. Validates ``cell``."""
    number = as_numbers(cell)
    if number is None or number.size != 1 or not (number.item() >= 1 and number.item().is_integer()):
        raise InputError(f"cell must be a positive whole number of pixels, not {cell!r}")
    side = int(number.item())
    return max(1, meta.original_height // side), max(1, meta.original_width // side)


def _queries(meta: VideoMeta, frame: int, cells: tuple[int, int]) -> np.ndarray:
    """Queries [h * w, 3] at the centres of the cells, in raster pixels of the original frames."""
    return np.insert(index_to_raster(cell_centres(cells, meta.original_size).reshape(-1, 2).numpy()), 0, frame, axis=1)
