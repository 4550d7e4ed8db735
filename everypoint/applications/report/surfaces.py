"""Query a motion model for its pseudo-depth and its canonical space, which the figures of an experiment show."""

import numpy as np
import torch

from everypoint.base.artifacts.surfaces import Surfaces, spread_frames
from everypoint.geometry import cell_centres
from everypoint.motion.inference.readout import Nearness, points_at_once, query
from everypoint.motion.model import VideoModel
from everypoint.motion.windows import WindowedModel, model_at, nearness_of

CANONICAL_FRAMES = 5


def surfaces_of(model: VideoModel | WindowedModel, depth_frames: int) -> Surfaces:
    """The pseudo-depth in so many frames, and the canonical points of some frames.

    Each temporal window of a long video has its own canonical space. This takes that of the middle frame.
    """
    shown, middle = spread_frames(model.frames, depth_frames), model.frames // 2
    single, in_window = model_at(model, middle)
    frames, first = spread_frames(single.frames, CANONICAL_FRAMES), middle - in_window
    own = Nearness(single)
    layers = np.stack([own(frame) for frame in frames.tolist()])
    points = np.stack([_canonical_points(single, frame, own.depths(frame)) for frame in frames.tolist()])
    nearness = own if single is model else nearness_of(model)
    depths = np.stack([nearness(frame) for frame in shown.tolist()])
    return Surfaces(shown, depths, first + frames, points, layers)


@query
def _canonical_points(model: VideoModel, frame: int, depth_map: np.ndarray) -> np.ndarray:
    """The canonical points float32 [h, w, 3] of a frame's surface, whose cells have the depths [h, w]."""
    device, parts = next(model.parameters()).device, model.frame_parameters()
    height, width = depth_map.shape
    cells = cell_centres((height, width), model.frame_size).reshape(-1, 2).to(device)
    depths = torch.from_numpy(depth_map).flatten().to(device)
    limit = points_at_once(model, device)
    points = [
        model.to_canonical(xy, depth, torch.full((len(xy),), frame, device=device), parts)
        for xy, depth in zip(cells.split(limit), depths.split(limit), strict=True)
    ]
    return torch.cat(points).reshape(height, width, 3).float().cpu().numpy()
