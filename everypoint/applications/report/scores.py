"""Names, units and formats of the metrics; descriptions of protocols; means of every preset."""

from __future__ import annotations

import itertools
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from statistics import fmean
from typing import Any

from everypoint.applications.report.data import PresetReport, VideoReport, finite, modes_of, presets_of
from everypoint.evaluate import joints
from everypoint.evaluate.protocol import mean_over_videos


@dataclass(frozen=True)
class Metric:
    """A column of scores: how values are shown, and which are better (+1 higher, -1 lower, 0 neither)."""

    key: str
    label: str
    unit: str
    help: str
    factor: float = 1.0
    digits: int = 1
    better: int = 1

    def text(self, value: float | None) -> str:
        """The value as shown in the report; a dash if there is none."""
        value = finite(value)
        return "–" if value is None else f"{value * self.factor:.{self.digits}f}"  # noqa: RUF001


REDETECTION = Metric("aj_rd", "AJ_RD", "%", "TAPNext++: AJ after a point has returned, if any does", 100)
MAIN = (
    Metric(
        "average_jaccard", "AJ", "%", "average Jaccard: position and visibility together, mean of 5 thresholds", 100
    ),
    Metric(
        "average_pts_within_thresh",
        "δ avg (TAP-Vid)",
        "%",
        "visible points within 1, 2, 4, 8, 16 px, mean; all queries",
        100,
    ),
    Metric("occlusion_accuracy", "OA", "%", "frames whose visibility is predicted correctly", 100),
    Metric("temporal_coherence", "TC", "px", "temporal coherence: error of the acceleration", 1, 2, -1),
    Metric("d_avg", "d avg (PIPs++)", "%", "the same as δ avg, but only for the queries of frame 0"),
    Metric("survival_16", "Survival", "%", "PIPs++: share of frames before the error first exceeds 16 px"),
    Metric("median_l2", "Median L2", "px", "PIPs++: median error of a track, mean over tracks", 1, 2, -1),
    REDETECTION,
    Metric("queries", "Queries", "", "query points scored", 1, 0, 0),
)
OF_JOINTS = (
    Metric("pck_t", "PCK-T", "%", "BADJA: visible joints within 0.2 times the root of the animal's area", 100),
    Metric("pck_t_visible", "PCK-T, shown", "%", "the same, if the track also calls them visible", 100),
    Metric("pck_3px", "3 px", "%", "BADJA: visible joints within 3 px", 100),
)
OF_PIPS = (
    Metric("d_avg", "d avg", "%", "labelled positions within 1, 2, 4, 8, 16 px, mean; also occluded ones"),
    *MAIN[5:7],
)
OF_DATASETS = {  # by the query mode of a data set's own protocol
    "pointodyssey": OF_PIPS,
    "crohd": OF_PIPS,
    "dynamic-replica": (
        Metric("accuracy_visible", "δ vis", "%", "CoTracker: visible points within 1, 2, 4, 8, 16 px, mean", 100),
        Metric("accuracy_occluded", "δ occ", "%", "the same for occluded points", 100),
        Metric("accuracy", "δ all", "%", "the same for all points", 100),
        Metric("survival_50", "Survival", "%", "CoTracker: share of frames before the error first exceeds 50 px", 100),
    ),
    "egopoints": (
        Metric("d_avg", "d avg", "%", "labelled positions within 1, 2, 4, 8, 16 px, mean"),
        Metric("accuracy_8_to_24", "d avg*", "%", "the same within 8, 16, 24 px", 100),
        Metric("reidentification", "ReID", "%", "points that were tracked out of view and are found again", 100),
        Metric("in_view_accuracy", "IVA", "%", "points in view whose track is inside the frame", 100),
        Metric("out_of_view_accuracy", "OOVA", "%", "points out of view whose track is outside the frame", 100),
        Metric("visibility_accuracy", "OA (EgoPoints)", "%", "OA including the query frame", 100),
        MAIN[6],
    ),
}
BY_THRESHOLD = tuple(
    Metric(f"{stem}_{threshold}", f"{label} {threshold}", "%", f"{text} {threshold} px", 100)
    for stem, label, text in (("pts_within", "δ", "visible points within"), ("jaccard", "J", "Jaccard at"))
    for threshold in (1, 2, 4, 8, 16)
)


@dataclass(frozen=True)
class Mean:
    """The scores of one preset in one query mode: means over the videos on which it was measured.

    Attributes:
        videos: the names of these videos.
        protocols: one per video.
        values: the mean of each score over the videos that have it. Counts are summed instead.
        counted: how many videos have each score.
        by_time: δ avg by the distance from the query; see :func:`everypoint.evaluate.over_time.accuracy_by_time`.
    """

    videos: Sequence[str]
    protocols: Sequence[Mapping[str, Any]]
    values: Mapping[str, float | None]
    counted: Mapping[str, int]
    by_time: Sequence[float | None] = ()


Means = Mapping[str, Mapping[str, Mean]]  # query mode -> preset


def metrics_of(modes: Collection[str]) -> tuple[Metric, ...]:
    """The columns of a table with these query modes."""
    if own := [metric for mode in modes for metric in OF_DATASETS.get(mode, ())]:
        return *own, *MAIN[:3], *MAIN[-2:]
    if joints.MODE not in modes:
        return MAIN
    return OF_JOINTS if len(modes) == 1 else MAIN + OF_JOINTS


def means_of(videos: Sequence[VideoReport]) -> Means:
    """The means of every measured query mode and preset."""
    means: dict[str, dict[str, Mean]] = {mode: {} for mode in modes_of(videos)}
    for mode, group in means.items():
        for preset in presets_of(videos):
            measured = [video for video in videos if video.scores(preset, mode)]
            if measured:
                metrics = [video.results[preset].metrics for video in measured]
                protocols = [of["protocol"] for of in metrics]
                scores, counted = mean_over_videos(video.scores(preset, mode) for video in measured)
                values = {key: finite(value) for key, value in scores.items()}
                names = [video.name for video in measured]
                group[preset] = Mean(names, protocols, values, counted, _mean_by_time(metrics, mode))
    return {mode: group for mode, group in means.items() if group}


def over_seeds(videos: Sequence[VideoReport], runs: Mapping[str, Sequence[str]]) -> list[VideoReport]:
    """The videos with one result per method, whose scores are the means over the method's finished ``runs``."""

    def merged(results: Sequence[PresetReport]) -> PresetReport:
        metrics = [result.metrics for result in results if result.metrics]
        if not metrics:
            return results[0]
        modes, by_time = {}, {}
        for mode, first in metrics[0]["modes"].items():
            counts = {key: value for key, value in first.items() if key.endswith("queries")}
            modes[mode] = mean_over_videos(of["modes"][mode] for of in metrics)[0] | counts
            by_time[mode] = {"average_pts_within_thresh": _mean_by_time(metrics, mode)}
        return PresetReport({**metrics[0], "modes": modes, "by_time": by_time})

    def by_method(video: VideoReport) -> dict[str, PresetReport]:
        groups = {method: [video.results[run] for run in own if run in video.results] for method, own in runs.items()}
        return {method: merged(results) for method, results in groups.items() if results}

    return [replace(video, results=by_method(video)) for video in videos]


def _mean_by_time(metrics: Iterable[Mapping[str, Any]], mode: str) -> list[float | None]:
    """The mean δ avg of each range of distances from the query, over the videos that have labels there."""
    curves = (of.get("by_time", {}).get(mode, {}).get("average_pts_within_thresh", ()) for of in metrics)
    ranges = ([share for share in shares if finite(share) is not None] for shares in itertools.zip_longest(*curves))
    return [fmean(shares) if shares else None for shares in ranges]


def protocol_short(protocol: Mapping[str, Any], mode: str) -> list[str]:
    """The protocol in a few words for the report: ``strided/5``, ``32 frames``, ``tracked at 854×480``, ..."""
    stride = f"/{protocol['query_stride']}" if mode == "strided" and protocol.get("query_stride") else ""
    parts = [mode + stride]
    if protocol.get("frames"):
        parts.append(f"{protocol['frames']} frames")
    if protocol.get("working_size"):
        parts.append(f"tracked at {_size(protocol['working_size'])}")
    if protocol.get("scored_size"):
        parts.append(f"scored at {_size(protocol['scored_size'])}")
    return parts


def flat_protocol(protocol: Mapping[str, Any]) -> dict[str, str]:
    """Every entry of a protocol as text for ``metrics.csv``: sizes as ``HxW``, lists separated by spaces."""
    flat = {}
    for key, value in sorted(protocol.items()):
        if key == "query_modes":  # has its own column
            continue
        if isinstance(value, (list, tuple)):
            flat[key] = ("x" if key.endswith("size") else " ").join(str(item) for item in value)
        else:
            flat[key] = "" if value is None else str(value)
    return flat


def common_protocol(protocols: Iterable[Mapping[str, Any]]) -> dict[str, Any]:
    """The entries of several protocols, with ``mixed`` where they differ."""
    first, *others = protocols
    return {key: value if all(row.get(key) == value for row in others) else "mixed" for key, value in first.items()}


def _size(size: Sequence[int]) -> str:
    """A size (H, W) as text, width first."""
    return f"{size[1]}×{size[0]}"  # noqa: RUF001
