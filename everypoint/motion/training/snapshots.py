"""Snapshots of a model in training: its scores against the video's annotations, and a picture of its pseudo-depth.

They only observe. Nothing that they compute reaches the optimiser, the sampler or the choice of the saved state.
"""

import shutil
from pathlib import Path

import cv2
import numpy as np

from everypoint import geometry
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.fit_log import SCORES, SNAPSHOTS, snapshot_path
from everypoint.evaluate.sampling import sample_queries
from everypoint.evaluate.tapvid import SCORED_SIZE, tapvid_metrics
from everypoint.motion.inference.confidence import ConfidenceEstimator
from everypoint.motion.inference.readout import depth_map, model_tracks
from everypoint.motion.model import VideoModel
from everypoint.motion.training.pictures import SIDE, depth_picture

Annotations = tuple[np.ndarray, np.ndarray]  # points [N, T, 2] as shares of the frame's (W, H), and occluded [N, T]


class Snapshots:
    """Takes the snapshots of one fit.

    Args:
        folder: of the fit, in which ``train.jsonl`` is.
        every: steps between two snapshots.
        annotations: of the frames that are fitted. Without them, a snapshot is only a picture.
    """

    def __init__(self, folder: Path, every: int, annotations: Annotations | None = None) -> None:
        self._folder, self._every, self._annotations = folder, every, annotations

    def is_due(self, step: int) -> bool:
        """Whether a snapshot follows this step, which counts from 1."""
        return step % self._every == 0

    def take(self, model: VideoModel, step: int) -> dict[str, float]:
        """Write the picture of the middle frame's pseudo-depth, and return the values for the row of the log."""
        depth = depth_map(model, model.frames // 2, geometry.small_size(model.frame_size, SIDE))
        picture = cv2.cvtColor(depth_picture(depth), cv2.COLOR_RGB2BGR)
        atomic.write_bytes(snapshot_path(self._folder, step), cv2.imencode(".png", picture)[1].tobytes())
        return {"snapshot": True} | (model_scores(model, self._annotations) if self._annotations else {})


def remove_snapshots(folder: Path) -> None:
    """Delete the pictures of an earlier fit in this folder."""
    shutil.rmtree(folder / SNAPSHOTS, ignore_errors=True)


def model_scores(model: VideoModel, annotations: Annotations) -> dict[str, float]:
    """TAP-Vid's scores of the model's own tracks, without refinement, in query mode strided; empty without queries."""
    points, occluded = annotations
    sampled = sample_queries(geometry.scale_raster(points.astype(np.float64), (1, 1), SCORED_SIZE), occluded, "strided")
    if not len(sampled.ids):
        return {}
    start = geometry.scale_raster(sampled.query_points[:, [2, 1]], SCORED_SIZE, model.frame_size)
    queries = np.column_stack([sampled.frames, geometry.raster_to_index(start)]).astype(np.float32)
    tracks = model.long_tracks if model.calibrated else None
    found = model_tracks(model, queries) if tracks is None else ConfidenceEstimator(model, tracks).track(queries)
    xy = geometry.scale_raster(geometry.index_to_raster(found.tracks.swapaxes(0, 1)), model.frame_size, SCORED_SIZE)
    truth = sampled.query_points, sampled.gt_tracks, sampled.gt_occluded
    scores = tapvid_metrics(*truth, xy, ~found.visible.T, "strided")
    return {name: float(scores[name]) for name in SCORES}
