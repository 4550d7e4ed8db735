"""The metrics of PointOdyssey, CroHD, Dynamic Replica and EgoPoints, as their evaluation code computes them.

All tracks are queried in the first frame. A share without any label is nan here, where that code gives 0.
The readers in :mod:`everypoint.data.video.datasets` name their sources.
"""

from collections.abc import Callable, Sequence
from typing import Any

import numpy as np

from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.data.video.datasets.base import Labels, Reader
from everypoint.data.video.datasets.ego_points import EgoLabels, EgoPoints
from everypoint.errors import InputError
from everypoint.evaluate.protocol import find_rows, protocol_of, results_of
from everypoint.evaluate.sampling import SampledQueries
from everypoint.evaluate.survival import pips_metrics
from everypoint.evaluate.tapvid import SCORED_SIZE, THRESHOLDS
from everypoint.geometry import length, raster_to_index, scale_raster

Size = tuple[int, int]
REPLICA_SURVIVAL_PX = 50
EGO_THRESHOLDS_PX = (8, 16, 24)


def dataset_queries(labels: Labels, size: Size) -> SampledQueries:
    """One query per track in the first frame, divided by (W, H). One outside the frame moves to its border."""
    first = np.clip(labels.xy[0].astype(np.float64) / size[::-1], 0, 1)
    ids = np.array([f"first-{number}" for number in range(labels.count)])
    return SampledQueries(np.insert(first[:, ::-1], 0, 0, axis=1), *labels.annotations(size), ids)


def evaluate_dataset(tracks: Tracks, reader: Reader, labels: Labels, size: Size) -> dict[str, Any]:
    """As :func:`everypoint.evaluate.protocol.evaluate_tracks`, with the data set's name in place of a query mode.

    ``labels`` are in raster pixels of frames of ``size``. The scores also have TAP-Vid's metrics and AJ_RD, of the
    tracks that are visible at their query.
    """
    if len(tracks.xy) != len(labels.xy):
        why = f"they have {len(tracks.xy)} and {len(labels.xy)} frames"
        raise InputError("tracks and labels do not match", why, "track all frames of the clip")
    sampled, seen = dataset_queries(labels, size), labels.visible[0]
    rows = find_rows(tracks, sampled)
    of_seen = SampledQueries(*(array[seen] for array in vars(sampled).values()))
    results = results_of(tracks, rows[seen], of_seen, "first")
    xy = scale_raster(tracks.xy[:, rows].astype(np.float64), tracks.frame_size, size)
    results["modes"] |= METRICS[reader.name](labels, xy, tracks.visible[:, rows], size) | {"queries": len(rows)}
    protocol = protocol_of(tracks, [reader.name], labels.count) | {"dataset": reader.name, "original_size": list(size)}
    return {"protocol": protocol} | {key: {reader.name: value} for key, value in results.items()}


def _of_pips(labels: Labels, xy: np.ndarray, visible: np.ndarray, size: Size) -> dict[str, float]:
    return pips_metrics(xy, labels.xy, labels.valid, size)


def _of_replica(labels: Labels, xy: np.ndarray, visible: np.ndarray, size: Size) -> dict[str, float]:
    """CoTracker's metrics. It scales distances by 255 / (W - 1), and counts the frames after the first visible one."""
    distance = _distance(xy, labels.xy, 255 / np.subtract(size[::-1], 1))
    counted = labels.valid & (np.arange(len(xy))[:, None] > labels.visible.argmax(axis=0))
    is_lost = np.logical_or.accumulate((distance > REPLICA_SURVIVAL_PX) & labels.visible)
    return {
        "accuracy_visible": _within(distance, THRESHOLDS, counted & labels.visible),
        "accuracy_occluded": _within(distance, THRESHOLDS, counted & labels.occluded),
        "accuracy": _within(distance, THRESHOLDS, counted),
        "survival_50": float(1 - is_lost.mean()) if (counted & labels.visible).any() else np.nan,
    }


def _of_ego(labels: EgoLabels, xy: np.ndarray, visible: np.ndarray, size: Size) -> dict[str, float]:
    """Whether a point is in view is judged by its predicted position. Re-identification is in pixels at 384x512."""
    sides, later = np.array(size[::-1]), np.arange(len(xy))[:, None] > 0
    index = raster_to_index(xy)
    in_view = np.asarray(((index >= 0) & (index <= sides)).all(axis=-1))
    valid, left = labels.valid & later, labels.outside & later
    distance = _distance(xy, labels.xy, EgoPoints.size[::-1] / sides)
    rated = labels.has_visibility & labels.has_visibility[1:].any()  # the query frame alone measures nothing
    distance[~_after_the_last(left & ~in_view)] = np.inf  # a tracker must have noticed that the point was gone
    return _of_pips(labels, xy, visible, size) | {
        "accuracy_8_to_24": _within(_distance(xy, labels.xy, SCORED_SIZE / sides), EGO_THRESHOLDS_PX, valid),
        "reidentification": _within(distance, EGO_THRESHOLDS_PX, valid & _after_the_last(left)),
        "in_view_accuracy": _share(in_view, valid | (labels.covered & later)),
        "out_of_view_accuracy": _share(~in_view, left),
        "visibility_accuracy": _share(visible == labels.visible, rated),
    }


def _after_the_last(events: np.ndarray) -> np.ndarray:
    """The frames after each track's last event, bool [T, N]; none if it has no event."""
    return events.any(axis=0) & ~np.logical_or.accumulate(events[::-1])[::-1]


def _distance(xy: np.ndarray, true_xy: np.ndarray, scale: np.ndarray) -> np.ndarray:
    """Distances [T, N] with a factor per axis; infinite without a prediction."""
    return np.nan_to_num(length((xy - true_xy) * scale), nan=np.inf)


def _within(distance: np.ndarray, thresholds: Sequence[int], counted: np.ndarray) -> float:
    return float(np.mean([_share(distance < threshold, counted) for threshold in thresholds]))


def _share(right: np.ndarray, counted: np.ndarray) -> float:
    return float(right[counted].mean()) if counted.any() else np.nan


METRICS: dict[str, Callable[[Any, np.ndarray, np.ndarray, Size], dict[str, float]]] = {
    "pointodyssey": _of_pips,
    "crohd": _of_pips,
    "dynamic-replica": _of_replica,
    "egopoints": _of_ego,
}
