"""Dense inference: the tracks and depth of every pixel of a frame, from a model without refinement."""

import numpy as np
import torch

from everypoint.base.artifacts.stored_dense import Dense
from everypoint.base.artifacts.stored_tracks import describe
from everypoint.base.artifacts.video import VideoMeta
from everypoint.errors import InputError
from everypoint.geometry import cell_centres
from everypoint.motion.inference.readout import depth_map
from everypoint.motion.model import VideoModel
from everypoint.motion.windows import WindowedModel, model_at
from everypoint.trackers.base import track
from everypoint.trackers.clip import ClipTracker
from everypoint.trackers.dense import CELL
from everypoint.trackers.track_inputs import TrackInputs

RAY_CELL = 8  # px per cell of dense tracks and depth maps where each costs a whole ray


def dense_tracks(tracker: ClipTracker, model: VideoModel | WindowedModel, frame: int, seed: int) -> Dense:
    """The tracks of a frame's pixels in cells of a few px, by the model alone. ``seed`` is only recorded with them."""
    meta = tracker.meta
    cells = _cells(model, meta, frame, CELL)
    queries = np.insert(cell_centres(cells, meta.size).reshape(-1, 2).numpy(), 0, frame, axis=1)
    found = track(tracker.preset, queries, TrackInputs(tracker.frames, model=model, model_alone=True))
    places = tracker.to_original(found.tracks).reshape(-1, *cells, 2)
    made = describe(meta, tracker.name, tracker.preset, seed)
    dense = Dense.of(frame, meta.original_size, places - places[frame], found.visible.reshape(-1, *cells), made)
    return dense.with_confidence(found.confidence.reshape(-1, *cells))


def dense_depth(model: VideoModel | WindowedModel, meta: VideoMeta, frame: int) -> np.ndarray:
    """The pseudo-depth float32 [H, W] of every pixel of an original frame."""
    size = _cells(model, meta, frame, 1)
    single, t = model_at(model, frame)
    cells = torch.from_numpy(depth_map(single, t, meta.size if single.guide else size))[None, None]
    return torch.nn.functional.interpolate(cells, meta.original_size, mode="bilinear")[0, 0].numpy()


def _cells(model: VideoModel | WindowedModel, meta: VideoMeta, frame: int, side: int) -> tuple[int, int]:
    """Rows and columns of cells of ``side`` px, or larger ones for rays. The frame must exist."""
    if not isinstance(frame, (int, np.integer)) or not 0 <= frame < meta.frames:
        raise InputError(f"{meta.name} has no frame {frame}", f"it has {meta.frames} frames")
    side = RAY_CELL if model_at(model, frame)[0].has_rays else side
    return max(1, meta.height // side), max(1, meta.width // side)
