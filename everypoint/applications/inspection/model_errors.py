"""How far a fitted model is from the correspondences of one pair of frames."""

from typing import NamedTuple

import numpy as np
import torch

from everypoint.applications.inspection.outcomes import MatchedPoints
from everypoint.geometry import length, raster_to_index, scale_raster, tracks_to_original
from everypoint.motion.inference.missed import DRIFT, NOISE
from everypoint.motion.inference.readout import points_at_once, query
from everypoint.motion.model import VideoModel
from everypoint.motion.training.camera import distances_from_camera

WORK_BYTES = 2**24  # of one hidden layer for all points of a picture. With OmniMotion's rays, that is 256 points
MIN_POINTS, MAX_POINTS = 128, 4096


class ModelErrors(NamedTuple):
    """A model's answers for N of the correspondences of a pair, in raster pixels of the original frames."""

    xy_i: np.ndarray  # [N, 2]
    xy_j: np.ndarray  # [N, 2], where the correspondences end
    predicted: np.ndarray  # [N, 2], where the model puts them
    moving: np.ndarray  # bool [N], whether they move against the camera
    moving_share: float  # of all correspondences of the pair, among which the N favour the moving ones

    @property
    def error(self) -> np.ndarray:
        """The distances [N] between both; infinite where the model gives no position."""
        return np.nan_to_num(length(self.predicted - self.xy_j), nan=np.inf, posinf=np.inf)


def point_budget(model: VideoModel) -> int:
    """The number of points that a model can map in about a second on a CPU."""
    return int(np.clip(WORK_BYTES // model.point_bytes, MIN_POINTS, MAX_POINTS))


def model_errors(
    model: VideoModel, points: MatchedPoints, frames: tuple[int, int], size: tuple[int, int], count: int
) -> ModelErrors:
    """Map up to ``count`` of a pair's points between two of the model's ``frames``. ``size`` is the original (H, W)."""
    xy_i, xy_j = (raster_to_index(scale_raster(xy, size, model.frame_size)) for xy in (points.xy_i, points.xy_j))
    still_px = NOISE + DRIFT * max(model.frame_size) * abs(frames[0] - frames[1])  # as for the log of a fit
    moving = distances_from_camera(xy_i.astype(np.float64), xy_j.astype(np.float64)) > still_px
    rows = _sample(moving, count)
    predicted = tracks_to_original(_mapped(model, xy_i[rows], *frames), model.frame_size, size)
    return ModelErrors(points.xy_i[rows], points.xy_j[rows], predicted, moving[rows], float(moving.mean()))


def _sample(moving: np.ndarray, count: int) -> np.ndarray:
    """The indices of up to ``count`` random points. Half of them move if so many do, since a subject may be small."""
    order = np.random.default_rng(0).permutation(len(moving))
    favoured = order[moving[order]][: count // 2]
    still = order[~moving[order]][: count - len(favoured)]
    return np.concatenate([still, order[moving[order]][: count - len(still)]])


@query
def _mapped(model: VideoModel, xy: np.ndarray, i: int, j: int) -> np.ndarray:
    """Where a model on the CPU puts index points [N, 2] of frame i in frame j, without any refinement."""
    parts, found = model.frame_parameters(), []
    for some in torch.from_numpy(xy.astype(np.float32)).split(points_at_once(model, torch.device("cpu"))):
        source, target = (torch.full((len(some),), frame) for frame in (i, j))
        found.append(model.transport(some, source, target, parts).xy.float())
    return torch.cat(found).numpy()
