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
from everypoint.base.track_arrays import batches
from everypoint.config.cost import POINTS_AT_ONCE
from everypoint.config.trackers import ImportedPreset
from everypoint.errors import InputError, ResourceError
from everypoint.geometry import cell_centres, index_to_raster, queries_to_index
from everypoint.motion.imported import read_checkpoint
from everypoint.motion.inference.readout import model_depths
from everypoint.motion.model import VideoModel
from everypoint.motion.windows import WindowedModel, model_at, with_depth
from everypoint.pipeline.jobs.costs import DENSE_PEAK_BYTES
from everypoint.trackers.clip import ClipTracker

POSITIONS_AT_ONCE = 2**22  # of a block of points in all frames; each block loads the temporal windows again

logger = logging.getLogger(__name__)


def dense_tracks(tracker: ClipTracker, model: VideoModel | WindowedModel | Path, frame: int, cell: int) -> Dense:
    """What an unrefined ``tracker`` and its model answer for the centres of a frame's cells of ``cell`` px.

    A path is that of a published or imported checkpoint.
    """
    meta = tracker.meta
    frame, cell = meta.bounds.frame(frame), _checked_cell(cell)
    cells = _cells(meta, cell)
    if (needed := DENSE_PEAK_BYTES * meta.frames * math.prod(cells)) > (free := free_memory()):
        cure = f"set cell to {math.ceil(cell * math.sqrt(needed / max(free, 1)))}, or use fewer frames"
        raise ResourceError(f"the dense tracks of {meta.name} need {amount(needed)}", f"{amount(free)} are free", cure)
    tracker.prepare()  # which explains a missing checkpoint
    if isinstance(model, Path):
        model = read_checkpoint(model, cast(ImportedPreset, tracker.preset), meta.original_size).model.to(
            tracker.device
        )
    queries = _queries(meta, frame, cells)
    shape, grid = (meta.frames, len(queries)), (meta.frames, *cells)
    moved, visible = np.empty((*shape, 2), np.float32), np.empty(shape, bool)
    confidence, depth = np.empty(shape, np.float32), np.empty(shape, np.float32)
    block = max(1, min(POINTS_AT_ONCE, POSITIONS_AT_ONCE // meta.frames))
    for rows in counted(batches(len(queries), block), "dense tracks", "blocks", logger):
        found = with_depth(tracker.track(queries[rows], [""] * len(queries[rows])), model)
        moved[:, rows], visible[:, rows] = found.xy - queries[rows, 1:], found.visible
        confidence[:, rows], depth[:, rows] = found.confidence, found.depth
    size, made = meta.original_size, tracker.made
    dense = Dense.of(frame, size, moved.reshape(*grid, 2), visible.reshape(grid), made, depth.reshape(grid))
    return dense.with_confidence(confidence.reshape(grid))


def dense_depth(model: VideoModel | WindowedModel, meta: VideoMeta, frame: int, cell: int) -> np.ndarray:
    """The depths float32 [H, W] of a frame's tracks in that frame, interpolated between cells of ``cell`` px."""
    cells = _cells(meta, _checked_cell(cell))
    single, t = model_at(model, meta.bounds.frame(frame))
    queries = queries_to_index(_queries(meta, t, cells), meta.original_size, single.frame_size)
    return cv2.resize(model_depths(single, queries, range(t, t + 1)).reshape(cells), meta.original_size[::-1])


def _checked_cell(cell: int) -> int:
    number = as_numbers(cell)
    if number is None or number.size != 1 or not (number.item() >= 1 and number.item().is_integer()):
        raise InputError(f"cell must be a positive whole number of pixels, not {cell!r}")
    return int(number.item())


def _cells(meta: VideoMeta, cell: int) -> tuple[int, int]:
    """The rows and columns of cells of ``cell`` px in an original frame."""
    return max(1, meta.original_height // cell), max(1, meta.original_width // cell)


def _queries(meta: VideoMeta, frame: int, cells: tuple[int, int]) -> np.ndarray:
    """Queries [h * w, 3] at the centres of the cells, in raster pixels of the original frames."""
    return np.insert(index_to_raster(cell_centres(cells, meta.original_size).reshape(-1, 2).numpy()), 0, frame, axis=1)
