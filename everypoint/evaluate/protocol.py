"""Score the tracks of a video against its annotations, and describe the protocol.

The protocol is part of the result: query mode, stride, number of frames, and the size at which the method worked.
Scores always refer to 256x256 pixels, whatever the size of the video.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import numpy as np

from everypoint import geometry
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.base.track_arrays import has_position
from everypoint.errors import InputError
from everypoint.evaluate.over_time import accuracy_by_time, redetection_metrics
from everypoint.evaluate.sampling import SampledQueries, sample_queries
from everypoint.evaluate.survival import pips_metrics
from everypoint.evaluate.tapvid import (
    SCORED_SIZE,
    THRESHOLDS,
    QueryMode,
    median_errors,
    tapvid_metrics,
    temporal_coherence,
)

TRACK_THESE_QUERIES = "track with the queries of these annotations and this query mode and stride"
COUNTS = ("queries", "pips_queries")  # among the scores of a video
QUERY_TOLERANCE = 0.05  # largest distance between the query of a track and the annotated one, in pixels at 256x256


def queries_from_annotations(
    points: np.ndarray,
    occluded: np.ndarray,
    modes: Sequence[QueryMode],
    stride: int,
    original_size: tuple[int, int],
) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Make queries from annotations, for all modes together.

    Args:
        points: [N, T, 2], raster (x, y) divided by (W, H), over the tracked frames.
        occluded: bool [N, T].
        modes: any of ``first``, ``strided``.
        stride: frames between queries in mode ``strided``.
        original_size: (H, W) of the frames that the queries refer to.

    Returns:
        queries float32 [M, 3], (t, x, y) in raster pixels of ``original_size``; ids str [M], ``first-<track>`` or
        ``strided-<track>-<t>``, which :func:`evaluate_tracks` needs; sets str [M], ``tapvid-<mode>``.
    """
    height, width = original_size
    parts = []
    for mode in modes:
        sampled = sample_queries(points, occluded, mode, stride)
        t, y, x = sampled.query_points.T
        queries = np.column_stack([t, x * width, y * height]).astype(np.float32)
        parts.append((queries, sampled.ids, np.full(len(queries), f"tapvid-{mode}")))
    queries, ids, sets = (np.concatenate(column) for column in zip(*parts, strict=True))
    return queries, ids, sets


def evaluate_tracks(
    tracks: Tracks,
    points: np.ndarray,
    occluded: np.ndarray,
    modes: Sequence[QueryMode] = ("strided",),
    stride: int = 5,
    *,
    working_size: tuple[int, int] | None = None,
) -> dict[str, Any]:
    """All metrics for the tracks of one video.

    Args:
        tracks: the tracks. Only those that belong to a query of :func:`queries_from_annotations` are scored.
        points: [N, T, 2], raster (x, y) divided by (W, H), over the same frames as the tracks; may be nan where
            occluded or unknown.
        occluded: bool [N, T].
        modes: query modes, scored separately.
        stride: frames between queries in mode ``strided``.
        working_size: (H, W) of the frames that the method saw, for the protocol only.

    Returns:
        ``protocol`` (the conditions of the measurement), ``modes`` (mode -> the scores of
        :func:`results_of`), ``per_frame`` (mode -> curves ``average_jaccard`` and ``error_median``, lists over frames)
        and ``by_time`` (mode -> see :func:`everypoint.evaluate.over_time.accuracy_by_time`).

    Raises:
        InputError: the number of frames differs, or a query has no track or one made for another point.
    """
    if occluded.ndim != 2 or occluded.shape[1] != len(tracks.xy) or points.shape != (*occluded.shape, 2):
        raise InputError(
            "tracks and annotations do not match",
            f"tracks [T, N, 2] are {tracks.xy.shape}, annotated points [N, T, 2] {points.shape}, "
            f"occluded {occluded.shape}",
            "use annotations of the frames that were tracked",
        )
    results: dict[str, Any] = {"modes": {}, "per_frame": {}, "by_time": {}}
    for mode in modes:
        sampled = sample_queries(points, occluded, mode, stride)
        for key, value in results_of(tracks, find_rows(tracks, sampled), sampled, mode).items():
            results[key][mode] = value
    protocol = protocol_of(tracks, modes, len(occluded)) | {
        "query_stride": stride,
        "thresholds": list(THRESHOLDS),
        "pips_tracks": "queried at frame 0, valid where visible in truth",
    }
    return {"protocol": protocol | ({"working_size": list(working_size)} if working_size else {})} | results


def protocol_of(tracks: Tracks, modes: Sequence[str], annotated_tracks: int) -> dict[str, Any]:
    """The entries that the protocols of all benchmarks have."""
    return {
        "query_modes": list(modes),
        "frames": len(tracks.xy),
        "annotated_tracks": annotated_tracks,
        "original_size": list(tracks.frame_size),
        "working_size": list(tracks.meta.get("working_size") or ()) or None,
        "scored_size": list(SCORED_SIZE),
    }


def results_of(tracks: Tracks, rows: np.ndarray, sampled: SampledQueries, mode: QueryMode) -> dict[str, Any]:
    """The items ``modes``, ``per_frame`` and ``by_time`` of :func:`evaluate_tracks` for one query mode.

    Positions are scaled to 256x256. A point predicted without a position counts as predicted occluded.

    TAP-Vid's scores and AJ_RD are fractions. ``temporal_coherence`` and ``temporal_coherence_predvis`` are in pixels.
    PIPs++'s d_1 .. d_16, d_avg and survival_16 are in percent and median_l2 in pixels. As in PIPs++'s own test, these
    use only queries at frame 0 and frames in which the point is truly visible, and ignore predicted visibility.
    ``queries`` and ``pips_queries`` are the numbers of queries.

    Args:
        tracks: the tracks.
        rows: int [M], the track of each query.
        sampled: M queries with ground truth, divided by (W, H).
        mode: the query mode, which determines the scored frames.
    """
    gt, pred = _scale(sampled.gt_tracks, (1, 1)), _scale(tracks.xy[:, rows].swapaxes(0, 1), tracks.frame_size)
    hidden = ~tracks.visible[:, rows].T | ~np.isfinite(pred).all(axis=-1)
    query, arrays, from_start = sampled.query_points, (gt, sampled.gt_occluded, pred, hidden), sampled.frames == 0

    scores = {name: float(value) for name, value in tapvid_metrics(query, *arrays, mode).items()}
    scores["temporal_coherence"] = temporal_coherence(gt, sampled.gt_occluded, pred)
    scores["temporal_coherence_predvis"] = temporal_coherence(*arrays)
    scores |= pips_metrics(*(of[from_start].swapaxes(0, 1) for of in (pred, gt, has_position(gt, sampled.gt_occluded))))
    scores |= {"queries": len(rows), "pips_queries": int(from_start.sum())}
    scores |= redetection_metrics(sampled.frames, *arrays)
    curves = {
        "average_jaccard": tapvid_metrics(query, *arrays, mode, axis=0)["average_jaccard"].tolist(),
        "error_median": median_errors(query, gt, sampled.gt_occluded, pred, mode).tolist(),
    }
    return {"modes": scores, "per_frame": curves, "by_time": accuracy_by_time(sampled.frames, *arrays, mode)}


def _scale(points: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Scale raster points [..., 2] of a frame of ``size`` (H, W) to 256x256, float64."""
    return geometry.scale_raster(np.asarray(points, np.float64), size, SCORED_SIZE)


def find_rows(tracks: Tracks, sampled: SampledQueries) -> np.ndarray:
    """The track of every query, int64 [M]: by its id if the tracks have a benchmark's ids, else by its query.

    Raises :class:`InputError` if a track is missing or was made for another point.
    """
    row_of = {str(name): row for row, name in enumerate(tracks.query_ids)}
    if not any(name.startswith(("first-", "strided-")) for name in row_of):
        return rows_by_query(tracks.queries, tracks.frame_size, sampled)
    if missing := [str(name) for name in sampled.ids if str(name) not in row_of]:
        what = f"{len(missing)} of {len(sampled.ids)} queries have no track, for example {missing[0]!r}"
        raise InputError(what, cure=TRACK_THESE_QUERIES)
    rows = np.array([row_of[str(name)] for name in sampled.ids], dtype=np.int64)
    _check_queries(_scaled_queries(tracks.queries[rows], tracks.frame_size), sampled)
    return rows


def rows_by_query(queries: np.ndarray, size: tuple[int, int], sampled: SampledQueries) -> np.ndarray:
    """For each annotated query, the nearest one in its frame among ``queries`` (t, x, y) of a ``size``, int64 [M].

    Raises :class:`InputError` if there is none within 0.05 pixels at 256x256.
    """
    queries, wanted = _scaled_queries(queries, size), _annotated_queries(sampled)
    rows = np.zeros(len(wanted), np.int64)
    for m, query in enumerate(wanted):
        candidates = np.flatnonzero(queries[:, 0] == query[0])
        if not len(candidates):
            what = f"no track has its query at frame {int(query[0])}, which {str(sampled.ids[m])!r} needs"
            raise InputError(what, cure=TRACK_THESE_QUERIES)
        rows[m] = candidates[np.argmin(np.abs(queries[candidates, 1:] - query[1:]).max(axis=1))]
    _check_queries(queries[rows], sampled)
    return rows


def _check_queries(queries: np.ndarray, sampled: SampledQueries) -> None:
    """Raise :class:`InputError` unless ``queries`` [M, 3] at 256x256 are the annotated ones."""
    wanted = _annotated_queries(sampled)
    off = np.abs(queries - wanted)
    for n in np.flatnonzero((off[:, 0] > 0) | ~(off[:, 1:].max(axis=1, initial=0) <= QUERY_TOLERANCE))[:1]:
        raise InputError(
            f"the track for {str(sampled.ids[n])!r} was made for query (t, x, y) = {_triple(queries[n])} at 256x256",
            f"in the annotations it is {_triple(wanted[n])}",
            "use the annotations that the tracks were made from",
        )


def _scaled_queries(queries: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Queries (t, x, y) in frames of ``size``, scaled to 256x256, float64 [N, 3]."""
    return np.column_stack([queries[:, 0], _scale(queries[:, 1:], size)])


def _annotated_queries(sampled: SampledQueries) -> np.ndarray:
    return _scaled_queries(sampled.query_points[:, [0, 2, 1]], (1, 1))


def _triple(query: np.ndarray) -> str:
    return f"({query[0]:g}, {query[1]:.2f}, {query[2]:.2f})"


def protocol_line(protocol: dict[str, Any], mode: QueryMode) -> str:
    """The protocol of one mode in words, such as ``query strided (every 5 frames), 32 frames, ...``."""
    every = f" (every {protocol['query_stride']} frames)" if mode == "strided" else ""
    parts = [f"protocol of {mode}" if mode == protocol.get("dataset") else f"query {mode}{every}"]
    parts.append(f"{protocol['frames']} frames")
    if protocol.get("working_size"):
        parts.append("tracked at {}x{}".format(*protocol["working_size"]))
    parts.append("scored at {}x{}".format(*protocol["scored_size"]))
    return ", ".join(parts)


def is_scored(scores: Mapping[str, Any]) -> bool:
    """Whether a video has a value of any metric. It has none if no label follows a query."""
    return any(value is not None and np.isfinite(value) for name, value in scores.items() if name not in COUNTS)


def why_unscored(mode: str, scores: Mapping[str, Any]) -> str:
    """The sentence about a video that has no score in a query mode."""
    why = "no frame is labelled besides those of the queries" if scores.get("queries") else "no label gives a query"
    cure = "; the query mode first uses any frame" if mode == "strided" and not scores.get("queries") else ""
    return f"no score in query mode {mode}, because {why}{cure}"


def coverage(counted: Mapping[str, int], videos: int) -> str:
    """The sentence about the metrics, by their names, that fewer than all ``videos`` have; empty if there are none.

    >>> coverage({"AJ": 3, "TC": 2, "AJ_RD": 0}, 3)
    'Of the 3 videos, TC covers 2.'
    """
    partial = [f"{name} covers {count}" for name, count in counted.items() if 0 < count < videos]
    return f"Of the {videos} videos, {', '.join(partial)}." if partial else ""


def mean_over_videos(scores: Iterable[dict[str, float]]) -> tuple[dict[str, float], dict[str, int]]:
    """The mean of each score over videos, as in the benchmark, and the number of videos that have the score.

    Videos where a score is no finite number are left out. ``queries`` and ``pips_queries`` are summed.
    """
    rows = list(scores)
    means, counted = {}, {}
    for name in dict.fromkeys(name for row in rows for name in row):
        values = np.array([np.nan if row.get(name) is None else row[name] for row in rows], np.float64)
        kept = values[np.isfinite(values)]
        counted[name] = len(kept)
        if name in COUNTS:
            means[name] = int(kept.sum())
        else:
            means[name] = float(kept.mean()) if len(kept) else float("nan")
    return means, counted
