"""What a canonical field shows: rendered frames, and its surfaces as a coloured point cloud."""

from typing import cast

import cv2
import numpy as np
import torch

from everypoint.base.artifacts.video import VideoMeta
from everypoint.errors import InputError
from everypoint.geometry import cell_centres
from everypoint.motion.colours import colour_weights
from everypoint.motion.inference.readout import depth_map, points_at_once, query
from everypoint.motion.model import VideoModel
from everypoint.motion.omnimotion.method import OmniMotionModel
from everypoint.motion.windows import WindowedModel, model_at
from everypoint.pipeline.clip.dense import cells_of

CLOUD_FRAMES = 16  # evenly spaced ones, whose pixels give the points of a cloud


def rendered(model: VideoModel | WindowedModel, meta: VideoMeta, frame: int, cell: int) -> np.ndarray:
    """A frame uint8 [H, W, 3] as the field renders it, interpolated between cells of ``cell`` px."""
    single, t = model_at(model, meta.bounds.frame(frame))
    _check_colours(single)
    return _as_bytes(cv2.resize(depth_map(single, t, cells_of(meta, cell), colour=True), meta.original_size[::-1]))


def canonical_cloud(model: VideoModel, meta: VideoMeta, cell: int) -> tuple[np.ndarray, np.ndarray]:
    """The canonical points float32 [N, 3] of the cells of some frames, and the field's colours uint8 [N, 3] there."""
    _check_colours(model)
    frames = np.unique(np.linspace(0, model.frames - 1, CLOUD_FRAMES).round().astype(int)).tolist()
    cloud = np.concatenate([_surface(model, t, cells_of(meta, cell)) for t in frames])
    return cloud[:, :3], _as_bytes(cloud[:, 3:])


@query
def _surface(model: VideoModel, frame: int, cells: tuple[int, int]) -> np.ndarray:
    """Rows [h * w, 6] of a canonical point and its colour."""
    device, parts, rows = next(model.parameters()).device, model.frame_parameters(), []
    for xy in cell_centres(cells, model.frame_size).reshape(-1, 2).to(device).split(points_at_once(model, device)):
        points = model.anchor(xy, torch.full((len(xy),), frame, device=device), parts).centre.float()
        rows.append(torch.cat([points, cast(OmniMotionModel, model).field(points)[0]], -1))
    return torch.cat(rows).cpu().numpy()


def _check_colours(model: VideoModel) -> None:
    if not isinstance(model, OmniMotionModel):
        raise InputError("this model has no canonical field", cure="fit omnimotion or omnimotion-fast")
    if not colour_weights(model):
        cure = "fit it with model.field.keep_colours, or save it with colours=True"
        raise InputError("this model has no colours", "it was read from a file without them", cure)


def _as_bytes(colours: np.ndarray) -> np.ndarray:
    return np.asarray((255 * colours.clip(0, 1)).round(), np.uint8)
