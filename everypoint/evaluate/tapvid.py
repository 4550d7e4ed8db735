"""TAP-Vid's metrics and OmniMotion's temporal coherence, for one video.

Positions are raster (x, y) in a frame of 256x256 pixels. Tracks are [N, T, 2] and occlusion [N, T], for N queries. The
definitions are those of Doersch et al., "TAP-Vid: A Benchmark for Tracking Any Point in a Video" (2022), with its
evaluation code since August 2023, and of Wang et al., "Tracking Everything Everywhere All at Once" (2023).

**Missing values.** A ratio is nan if its denominator is zero, for example if no frame is scored. An average over
thresholds is nan if any of its values is. Means over videos leave nan out and report how many videos that concerns
(:func:`everypoint.evaluate.protocol.mean_over_videos`). A predicted position that is not finite always counts as wrong.
A label that is nan without being occluded is unknown, and no score counts it.
"""

from __future__ import annotations

from typing import Literal

import numpy as np

from everypoint.base.track_arrays import has_position

QueryMode = Literal["first", "strided"]

THRESHOLDS = (1, 2, 4, 8, 16)  # pixels at 256x256
SCORED_SIZE = (256, 256)  # (H, W) to which all positions are scaled


def evaluation_mask(query_frames: np.ndarray, frames: int, query_mode: QueryMode) -> np.ndarray:
    """Which frames are scored for each query, bool [N, T].

    ``first`` scores all frames after the query, ``strided`` all frames except the query's.
    """
    times = np.arange(frames)
    return times > query_frames[:, None] if query_mode == "first" else times != query_frames[:, None]


def tapvid_metrics(
    query_points: np.ndarray,
    gt_tracks: np.ndarray,
    gt_occluded: np.ndarray,
    pred_tracks: np.ndarray,
    pred_occluded: np.ndarray,
    query_mode: QueryMode,
    axis: int | None = None,
) -> dict[str, np.ndarray]:
    """TAP-Vid's metrics of one video, as fractions.

    Args:
        query_points: [N, 3], (t, y, x) as in TAP-Vid. Only t is used.
        gt_tracks: [N, T, 2], pixels at 256x256. Positions of occluded points are ignored and may be nan.
        gt_occluded: bool [N, T].
        pred_tracks: [N, T, 2], pixels at 256x256.
        pred_occluded: bool [N, T].
        query_mode: determines the scored frames; see :func:`evaluation_mask`.
        axis: 0 for metrics of each frame, [T], or 1 for metrics of each query, [N]. By default they are scalars.

    Returns:
        ``occlusion_accuracy``; ``pts_within_x`` and ``jaccard_x`` for distances below x = 1, 2, 4, 8, 16 pixels; and
        their means ``average_pts_within_thresh`` and ``average_jaccard``. The module explains when they are nan.
    """
    scored = evaluation_mask(query_points[:, 0], gt_occluded.shape[1], query_mode)  # [N, T]
    visible, claimed = has_position(gt_tracks, gt_occluded), ~pred_occluded
    scored &= visible | gt_occluded
    squared = _squared_distance(gt_tracks, pred_tracks)

    def count(mask: np.ndarray) -> np.ndarray:
        return np.sum(scored & mask, axis=axis)

    scores = {"occlusion_accuracy": _ratio(count(visible == claimed), count(np.ones_like(visible)))}
    for threshold in THRESHOLDS:
        within = squared < threshold**2
        scores[f"pts_within_{threshold}"] = _ratio(count(visible & within), count(visible))
        true_positives = count(visible & within & claimed)
        # A visible point that is predicted visible but far away counts twice: as missed and as a false positive.
        false_positives = count(claimed & ~(visible & within))
        scores[f"jaccard_{threshold}"] = _ratio(true_positives, count(visible) + false_positives)
    for average, each in (("average_jaccard", "jaccard"), ("average_pts_within_thresh", "pts_within")):
        scores[average] = np.mean([scores[f"{each}_{threshold}"] for threshold in THRESHOLDS], axis=0)
    return scores


def median_errors(
    query_points: np.ndarray,
    gt_tracks: np.ndarray,
    gt_occluded: np.ndarray,
    pred_tracks: np.ndarray,
    query_mode: QueryMode,
) -> np.ndarray:
    """Median distance in each frame, [T], in pixels at 256x256; arguments as in :func:`tapvid_metrics`.

    It covers the scored points that are truly visible, whether or not they are predicted visible, and is nan if there
    are none. Positions that are not finite count as infinitely far.
    """
    frames = gt_occluded.shape[1]
    shown = evaluation_mask(query_points[:, 0], frames, query_mode) & has_position(gt_tracks, gt_occluded)  # [N, T]
    distance = np.sqrt(_squared_distance(gt_tracks, pred_tracks))  # [N, T]
    return np.array([np.median(distance[shown[:, t], t]) if shown[:, t].any() else np.nan for t in range(frames)])


def _ratio(numerator: np.ndarray, denominator: np.ndarray) -> np.ndarray:
    """The quotient, or nan if the denominator is zero."""
    with np.errstate(invalid="ignore", divide="ignore"):
        return np.true_divide(numerator, denominator)


def _squared_distance(gt_tracks: np.ndarray, pred_tracks: np.ndarray) -> np.ndarray:
    """Squared distances [N, T]; infinite if a position is not finite."""
    with np.errstate(invalid="ignore", over="ignore"):
        squared = np.sum(np.square(pred_tracks - gt_tracks), axis=-1)
    return np.where(np.isnan(squared), np.inf, squared)


def temporal_coherence(
    gt_tracks: np.ndarray,
    gt_occluded: np.ndarray,
    pred_tracks: np.ndarray,
    pred_occluded: np.ndarray | None = None,
) -> float:
    """Mean difference between predicted and true acceleration, in pixels at 256x256; lower is better.

    It uses all triples of consecutive frames in which the point is truly visible, including the query frame, and with
    ``pred_occluded`` also predicted visible. Triples with a predicted position that is not finite are left out. The
    result is nan if no triple remains. Shapes are as in :func:`tapvid_metrics`.
    """
    shown = has_position(gt_tracks, gt_occluded) & np.isfinite(pred_tracks).all(axis=-1)
    if pred_occluded is not None:
        shown &= ~pred_occluded
    triples = shown[:, :-2] & shown[:, 1:-1] & shown[:, 2:]  # [N, T - 2]
    if not triples.any():
        return float("nan")
    with np.errstate(invalid="ignore"):
        difference = _acceleration(pred_tracks) - _acceleration(gt_tracks)  # [N, T - 2, 2]
    return float(np.mean(np.linalg.norm(difference[triples], axis=-1)))


def _acceleration(tracks: np.ndarray) -> np.ndarray:
    return tracks[:, 2:] - 2 * tracks[:, 1:-1] + tracks[:, :-2]
