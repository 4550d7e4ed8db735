"""How well tracks last: re-detection after an absence, and accuracy by the time since the query.

AJ_RD is that of TAPNext++ (``tapnet/tapnextpp/metrics/aj_rd.py`` in google-deepmind/tapnet). Arrays are as in
:mod:`everypoint.evaluate.tapvid`: tracks [N, T, 2] in pixels at 256x256, and occlusion bool [N, T].
"""

import numpy as np

from everypoint.base.track_arrays import has_position
from everypoint.evaluate.tapvid import THRESHOLDS, QueryMode, evaluation_mask
from everypoint.geometry import length

MIN_ABSENCE_FRAMES = (1, 4, 16, 64, 256)


def redetection_metrics(
    query_frames: np.ndarray,
    gt_tracks: np.ndarray,
    gt_occluded: np.ndarray,
    pred_tracks: np.ndarray,
    pred_occluded: np.ndarray,
) -> dict[str, float]:
    """AJ_RD of one video, as a fraction; empty if no point returns.

    A return is a visible label after occluded ones. It counts if its absence is the longest of that track so far, and
    scores the Jaccard from there to the last frame, averaged over the thresholds.

    Only frames from the query on are read, so a point's first appearance is no return. Unknown labels are skipped:
    they neither lengthen nor end an absence. With queries in frame 0 and all labels known, this is the authors' score.

    Args:
        query_frames: int [N].
        gt_tracks: true positions. One that is nan without being occluded is unknown.
        gt_occluded: true occlusion.
        pred_tracks: predicted positions. One that is not finite is wrong.
        pred_occluded: predicted occlusion.

    Returns:
        ``aj_rd_D``, the mean over the returns after at least D = 1, 4, 16, 64 and 256 frames, for each D that has any;
        and ``aj_rd``, the mean of these.
    """
    counted = np.arange(gt_occluded.shape[1]) >= np.asarray(query_frames)[:, None]
    visible, occluded = has_position(gt_tracks, gt_occluded) & counted, gt_occluded & counted
    track, frame, absence = _returns(visible, occluded)
    if not len(track):
        return {}

    def until_the_end(mask: np.ndarray) -> np.ndarray:
        return np.cumsum(mask[:, ::-1], axis=1, dtype=np.int32)[track, -1 - frame]

    claimed, distance = ~pred_occluded & (visible | occluded), _distance(gt_tracks, pred_tracks)
    both = until_the_end(visible) + until_the_end(claimed)
    hits = [until_the_end(visible & claimed & (distance <= threshold)) for threshold in THRESHOLDS]
    jaccard = np.mean([count / (both - count) for count in hits], axis=0)
    groups = {f"aj_rd_{least}": jaccard[absence >= least] for least in MIN_ABSENCE_FRAMES}
    scores = {name: float(group.mean()) for name, group in groups.items() if len(group)}
    return {"aj_rd": float(np.mean(list(scores.values())))} | scores


def _returns(visible: np.ndarray, occluded: np.ndarray) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """The track, frame and preceding absence of each return that counts."""
    occluded_so_far = np.cumsum(occluded, axis=1, dtype=np.int32)
    at_last_visible = np.maximum.accumulate(np.where(visible, occluded_so_far, 0), axis=1)
    absence = np.diff(at_last_visible, axis=1, prepend=0)  # 0 except at returns
    is_longest = np.diff(np.maximum.accumulate(absence, axis=1), axis=1, prepend=0) > 0
    track, frame = np.nonzero(is_longest)
    return track, frame, absence[track, frame]


def accuracy_by_time(
    query_frames: np.ndarray,
    gt_tracks: np.ndarray,
    gt_occluded: np.ndarray,
    pred_tracks: np.ndarray,
    pred_occluded: np.ndarray,
    query_mode: QueryMode,
) -> dict[str, list[float]]:
    """TAP-Vid's ``average_jaccard`` and ``average_pts_within_thresh`` by the distance in frames from the query.

    Item k covers the distances above 2 ** (k - 1) and up to 2 ** k: 1, 2, 3 to 4, 5 to 8, ... It is nan without labels.
    """
    frames = gt_occluded.shape[1]
    bin_of = np.ceil(np.log2(np.arange(frames).clip(min=1))).astype(np.uint8)
    bins = bin_of[np.abs(np.arange(frames) - np.asarray(query_frames, np.int64)[:, None])]
    scored = evaluation_mask(query_frames, frames, query_mode)
    visible = has_position(gt_tracks, gt_occluded) & scored
    claimed, distance = ~pred_occluded & (visible | (gt_occluded & scored)), _distance(gt_tracks, pred_tracks)

    def count(mask: np.ndarray) -> np.ndarray:
        return np.bincount(bins[mask], minlength=bin_of[-1] + 1)

    within = np.array([count(visible & (distance < threshold)) for threshold in THRESHOLDS])
    hits = np.array([count(visible & claimed & (distance < threshold)) for threshold in THRESHOLDS])
    with np.errstate(invalid="ignore"):
        jaccard, share = hits / (count(visible) + count(claimed) - hits), within / count(visible)
    return {"average_jaccard": jaccard.mean(0).tolist(), "average_pts_within_thresh": share.mean(0).tolist()}


def _distance(gt_tracks: np.ndarray, pred_tracks: np.ndarray) -> np.ndarray:
    """Distances [N, T]. Where a position is not finite they are nan or infinite, and so below no threshold."""
    with np.errstate(invalid="ignore", over="ignore"):
        return length(pred_tracks - gt_tracks)
