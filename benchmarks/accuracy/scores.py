"""The scores of one clip's tracks. Each public function returns some columns of a suite's CSV file.

Shares are in %, and NaN if no label counts. Columns that count positions are pooled over clips by the tables.
"""

import functools
from collections.abc import Callable
from dataclasses import dataclass

import numpy as np

from benchmarks.accuracy.clips import Labels
from everypoint.data.video.sources.badja import Joints
from everypoint.evaluate.joints import joint_scores
from everypoint.evaluate.over_time import redetection_metrics
from everypoint.evaluate.tapvid import SCORED_SIZE, evaluation_mask, tapvid_metrics
from everypoint.geometry import length, scale_raster
from everypoint.trackers.confidence.regression import RIGHT_SHARE

RESTING_PX, NEAR_PX, FOUND_PX = 2, 4, 8  # at 256x256
ABSENT_FRAMES = 30
CONFIDENCE_BINS = (0, 50, 70, 90)  # their lower bounds, in %
SURE = 0.9
FOLLOWED_PX, MISLEADING_PX, EXACT_PX = 12, 30, 3
PASSING_PERCENT = 90
FLIES_WALK_FROM, FLIES_NEAR_PX = 1000, 6
BODY_PARTS = {"head": ("head", "thorax", "eye"), "abdomen": ("abdomen", "wing"), "legs": ("leg",)}

Scores = dict[str, float]


@dataclass(frozen=True)
class Comparison:
    """Tracks beside their labels. Arrays are [T, N], or [T, N, 2] in raster pixels."""

    labels: Labels
    xy: np.ndarray
    visible: np.ndarray
    confidence: np.ndarray

    @functools.cached_property
    def labelled(self) -> np.ndarray:
        """Where a point is truly visible."""
        return ~self.labels.occluded & np.isfinite(self.labels.xy).all(-1)

    @functools.cached_property
    def scored(self) -> np.ndarray:
        """The known labels that the query mode counts."""
        counted = evaluation_mask(self.labels.queries[:, 0], len(self.xy), self.labels.mode).T
        return counted & (self.labelled | self.labels.occluded)

    @functools.cached_property
    def error(self) -> np.ndarray:
        """The distance from the label in px of the clip; NaN without one."""
        return length(self.xy - self.labels.xy)

    @functools.cached_property
    def scaled_error(self) -> np.ndarray:
        """The same in px of 256x256."""
        return length(self.scaled(self.xy - self.labels.xy))

    def scaled(self, xy: np.ndarray) -> np.ndarray:
        """Positions or offsets in px of 256x256."""
        return scale_raster(xy, self.labels.size, SCORED_SIZE)

    def tapvid_arrays(self, columns: np.ndarray | slice = np.s_[:]) -> tuple[np.ndarray, ...]:
        """The true positions and occlusion of some queries, and then the predicted ones, as TAP-Vid takes them."""
        truth, xy = (self.scaled(of[:, columns]).swapaxes(0, 1) for of in (self.labels.xy, self.xy))
        return truth, self.labels.occluded[:, columns].T, xy, ~self.visible[:, columns].T

    def metrics(self, columns: np.ndarray | slice = np.s_[:]) -> dict[str, np.ndarray]:
        """TAP-Vid's metrics of some queries."""
        return tapvid_metrics(self.labels.queries[columns], *self.tapvid_arrays(columns), self.labels.mode)


def _percent(hits: np.ndarray, among: np.ndarray) -> float:
    return 100 * float(hits[among].mean()) if among.any() else np.nan


def tapvid(found: Comparison) -> Scores:
    """Average Jaccard, the mean share of positions within the thresholds, and occlusion accuracy."""
    names = {"aj": "average_jaccard", "delta": "average_pts_within_thresh", "oa": "occlusion_accuracy"}
    metrics = found.metrics()
    return {column: 100 * float(metrics[name]) for column, name in names.items()}


def motion(found: Comparison) -> Scores:
    """AJ of the points that move, and of those that stay within 2 px of their query."""
    has_moved = length(found.scaled(found.labels.xy - found.labels.queries[:, 1:])) > RESTING_PX
    moves = (has_moved & found.labelled).any(0)
    groups = {"aj_moving": moves, "aj_resting": ~moves}
    return {name: 100 * float(found.metrics(columns)["average_jaccard"]) for name, columns in groups.items()}


def occlusions(found: Comparison) -> Scores:
    """The shares of the visible labels within 4 px, before and after a point's first occlusion."""
    count = found.labels.occluded.cumsum(0)
    is_after = count != count[found.labels.queries[:, 0].astype(int), np.arange(count.shape[1])]
    is_near, counted = found.scaled_error < NEAR_PX, found.scored & found.labelled
    return {"before": _percent(is_near, counted & ~is_after), "after": _percent(is_near, counted & is_after)}


def returns(found: Comparison) -> Scores:
    """AJ_RD, the share of labels that are found after an absence, and that of occluded ones called visible."""
    times = np.arange(len(found.xy))[:, None]
    last_seen = np.maximum.accumulate(np.where(found.labelled | (times <= found.labels.queries[:, 0]), times, 0))
    has_returned = np.maximum.accumulate(times - last_seen) >= ABSENT_FRAMES
    is_found = found.labelled & (found.scaled_error < FOUND_PX)
    is_sure = found.scored & (found.confidence >= SURE)
    return {
        "aj_rd": 100 * redetection_metrics(found.labels.queries[:, 0], *found.tapvid_arrays()).get("aj_rd", np.nan),
        "found_again": _percent(is_found & found.visible, found.scored & found.labelled & has_returned),
        "absent_shown": _percent(found.visible, found.scored & found.labels.occluded),
        "sure": int(is_sure.sum()),
        "sure_found": int((is_sure & is_found).sum()),
    }


def confidence(found: Comparison) -> Scores:
    """In each bin of confidence, the positions that are called visible, and those of them that are right."""
    is_right = found.labelled & (found.error < RIGHT_SHARE * max(found.labels.size))
    shown = found.scored & found.visible & np.isfinite(found.confidence)
    bins, scores = np.digitize(100 * found.confidence, CONFIDENCE_BINS[1:]), {}
    for number, lowest in enumerate(CONFIDENCE_BINS):
        members = shown & (bins == number)
        scores |= {f"shown_{lowest}": int(members.sum()), f"right_{lowest}": int((members & is_right).sum())}
    return dict(scores)


def joints(found: Comparison) -> Scores:
    """PCK-T by the protocol of PIPs, and the share of labels that are also called visible."""
    labels, sides = found.labels, found.labels.size[::-1]
    scores = joint_scores(
        Joints(labels.xy / sides, found.labelled, np.asarray(labels.area)), found.xy / sides, found.visible
    )
    return {name: 100 * scores[name] for name in ("pck_t", "pck_t_visible")}


def things(found: Comparison) -> Scores:
    """Scores for small objects: the shares called visible within 12 px, and more than 30 px off.

    It also counts the positions with a confidence of at least 0.9, and those of them that lie on another object.
    """
    counted, is_sure = found.scored & found.labelled, found.scored & (found.confidence >= SURE)
    nearest = np.nan_to_num(length(found.xy[:, :, None] - found.labels.xy[:, None]), nan=np.inf).min(2)
    return {
        "followed": _percent(found.visible & (found.error < FOLLOWED_PX), counted),
        "misleading": _percent(found.visible & (found.error > MISLEADING_PX), found.scored & np.isfinite(found.error)),
        "sure": int(is_sure.sum()),
        "sure_on_another": int((is_sure & (nearest < FOLLOWED_PX) & (found.error > nearest + EXACT_PX)).sum()),
    }


def exact(found: Comparison) -> Scores:
    """The share of all positions that are visible and within 3 px, and whether that passes."""
    share = _percent(found.visible & (found.error < EXACT_PX), found.labelled)
    return {"exact": share, "passed": int(share >= PASSING_PERCENT)}


def body_parts(found: Comparison) -> Scores:
    """The shares within 6 px for each group of the flies' body parts, while they walk."""
    counted = found.scored & found.labelled & (np.arange(len(found.xy)) >= FLIES_WALK_FROM)[:, None]
    names, scores = np.asarray(found.labels.names), {}
    for group, words in BODY_PARTS.items():
        columns = np.array([any(word in name for word in words) for name in names])
        scores[group] = _percent(found.error < FLIES_NEAR_PX, counted & columns)
    return scores


SCORES: dict[str, Callable[[Comparison], Scores]] = {
    score.__name__: score
    for score in (tapvid, motion, occlusions, returns, confidence, joints, things, exact, body_parts)
}
