"""The tables of the report as plain rows: means, videos by preset, scores of one video, time and memory."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from pathlib import PurePath
from typing import Any

from everypoint.applications.report.data import PresetReport, VideoReport, finite
from everypoint.applications.report.scores import MAIN, Mean, Means, Metric, common_protocol, metrics_of, protocol_short
from everypoint.base.host.progress import duration
from everypoint.errors import shown, some
from everypoint.evaluate.protocol import coverage


def score_rows(means: Means, metrics: Sequence[Metric] = MAIN) -> list[dict[str, Any]]:
    """One row per query mode and preset. The best value of a column is marked within each mode."""
    rows = []
    for mode, group in means.items():
        best = {metric: _best(metric, group.values()) for metric in metrics}
        for preset, mean in group.items():
            cells = []
            for metric in metrics:
                value = mean.values.get(metric.key)
                text, missing = metric.text(value), len(mean.videos) - mean.counted.get(metric.key, 0)
                cells.append({"text": text, "value": value, "missing": missing, "best": text == best[metric]})
            row = {"preset": preset, "mode": mode, "videos": len(mean.videos), "cells": cells}
            rows.append(row | {"protocol": shared_protocol(mean.protocols, mode)})
    return rows


def _best(metric: Metric, means: Iterable[Mean]) -> str | None:
    """The best value as it is shown; None if there is nothing to compare."""
    shown = [metric.text(mean.values[metric.key]) for mean in means if mean.values.get(metric.key) is not None]
    return max(shown, key=lambda text: metric.better * float(text)) if len(shown) > 1 and metric.better else None


def shared_protocol(protocols: Sequence[Mapping[str, Any]], mode: str) -> list[str]:
    """What the protocols of several videos share, in a few words, and what differs."""
    found = common_protocol(protocols)
    common = {key: value for key, value in found.items() if value != "mixed"}
    named = ("frames", "working_size", "query_stride", "scored_size")
    mixed = ", ".join(key.replace("_", " ") for key in named if found.get(key) == "mixed")
    return protocol_short(common, mode) + ([f"mixed: {mixed}"] if mixed else [])


def mean_notes(means: Means) -> list[str]:
    """Notes for comparing means: missing values, and presets measured on different videos."""
    notes = []
    for mode, group in means.items():
        for preset, mean in group.items():
            counted = {metric.label: mean.counted.get(metric.key, 0) for metric in metrics_of([mode])}
            if partial := coverage(counted, len(mean.videos)):
                notes.append(f"{preset} ({mode}): {partial}")
        if len({frozenset(mean.videos) for mean in group.values()}) > 1:
            counts = ", ".join(f"{preset} {len(mean.videos)}" for preset, mean in group.items())
            notes.append(f"Presets were measured on different videos ({counts}), so compare them video by video.")
    return list(dict.fromkeys(notes))


def choices(means: Means) -> list[tuple[Metric, str]]:
    """What the video-by-preset table can show: each main metric in each query mode."""
    return [(metric, mode) for mode in means for metric in metrics_of([mode])]


def mean_cells(presets: Sequence[str], means: Means) -> list[list[tuple[str, float | None]]]:
    """The first row of the video-by-preset table: one (text, value) per preset and choice."""
    return [
        _values({mode: group[preset].values for mode, group in means.items() if preset in group}, means)
        for preset in presets
    ]


def video_cells(video: VideoReport, presets: Iterable[str], means: Means) -> list[dict[str, Any]]:
    """A video's row of the video-by-preset table. Cells without scores have a state that explains why."""
    cells = []
    for preset in presets:
        result = video.results.get(preset, PresetReport())
        state = ""
        if not result.scores:
            failed = video.failure or result.failure
            state = "failed" if failed else "–" if preset in video.results else ""  # noqa: RUF001
        cells.append({"values": _values(result.scores, means), "state": state})
    return cells


def _values(scores: Mapping[str, Mapping[str, Any]], means: Means) -> list[tuple[str, float | None]]:
    """(text, value) for each of the :func:`choices`, from scores by query mode."""
    shown = [(metric, scores.get(mode, {}).get(metric.key)) for metric, mode in choices(means)]
    return [(metric.text(value), finite(value)) for metric, value in shown]


def time_text(seconds: float) -> str:
    """Seconds as readable text."""
    return f"{seconds:.1f} s" if seconds < 99.95 else duration(seconds)


def memory(megabytes: float | None) -> str:
    """Megabytes as readable text."""
    if megabytes is None:
        return "–"  # noqa: RUF001
    return f"{megabytes / 1024:.1f} GB" if megabytes >= 1024 else f"{megabytes:.0f} MB"


def headline(video: VideoReport) -> str:
    """Size, number of frames and frame rate of a video in one line."""
    meta = video.meta
    kind = " · rendered scene" if video.rendered else ""
    return f"{meta.width}×{meta.height} · {meta.frames} frames · {meta.fps:.4g} fps{kind}" if meta else ""  # noqa: RUF001


def video_facts(video: VideoReport) -> list[tuple[str, str]]:
    """Where the frames of a video come from, as (label, text)."""
    meta = video.meta
    if not meta:
        return []
    source = PurePath(meta.source)
    name = f"{source.parent.name}/color" if source.name == "color" else source.name  # OmniMotion's layout
    rows = [("Source", shown(some(meta.files, 5)) if meta.files else name)]
    if meta.original_size != meta.size:
        rows.append(("Original size", f"{meta.original_width}×{meta.original_height}"))  # noqa: RUF001
    last = meta.start + (meta.frames - 1) * meta.stride
    every = f", in steps of {meta.stride}" if meta.stride > 1 else ""
    return [*rows, ("Frames used", f"{meta.start} to {last}{every}")]


def status(video: VideoReport) -> str:
    """``failed`` (no results), ``partly failed``, ``warning`` or ``ok``."""
    if video.failure:
        return "failed"
    if video.failures:
        return "partly failed"
    return "warning" if video.all_warnings else "ok"


def _accuracy_tile(
    videos: Sequence[VideoReport], means: Means, runs: Mapping[str, Sequence[str]]
) -> tuple[str, str, str] | None:
    """The Average Jaccard of the best preset in the first query mode, and what it was measured on."""
    mode, group = next(iter(means.items()))
    jaccards = {preset: mean.values.get("average_jaccard") for preset, mean in group.items()}
    known = {preset: value for preset, value in jaccards.items() if value is not None}
    if not known:
        return None
    best = max(known, key=known.__getitem__)
    scored = group[best].videos
    label = "accuracy (average Jaccard)"
    if rendered := sum(video.rendered for video in videos if video.name in scored):
        label += ", partly" if rendered < len(scored) else ""
        label += " on rendered scenes" if rendered > 1 else " on a rendered scene"
    where = f"on “{scored[0]}”" if len(scored) == 1 else f"mean of {len(scored)} videos with ground truth"
    if (count := group[best].counted.get("average_jaccard", len(scored))) < len(scored):
        where = f"mean of {count} of the {len(scored)} videos with ground truth"
    if len(runs[best]) > 1:
        where += f", mean of {len(runs[best])} seeds"
    preset = f"highest: preset “{best}”" if len(known) > 1 else f"preset “{best}”"
    queries = {"strided": "queries every few frames", "first": "queries where points appear"}.get(mode, mode)
    return f"{100 * known[best]:.1f} %", label, f"{where}; {preset}, {queries}"


def facts(
    videos: Sequence[VideoReport], presets: Sequence[str], means: Means, runs: Mapping[str, Sequence[str]]
) -> list[tuple[str, str, str]]:
    """The tiles at the top of the page: (number, label, remark). ``means`` are over each preset's ``runs``."""
    failed = sum(bool(video.failures) for video in videos)
    warned = sum(status(video) == "warning" for video in videos)
    remark = ", ".join(text for n, text in ((failed, f"{failed} failed"), (warned, f"{warned} with warnings")) if n)
    tiles = [(str(len(videos)), "video" if len(videos) == 1 else "videos", remark)]
    tiles.append((str(len(presets)), "preset" if len(presets) == 1 else "presets", ", ".join(presets)))
    if means and (tile := _accuracy_tile(videos, means, runs)):
        tiles.append(tile)
    seconds = sum(stage.seconds for video in videos for stage in video.stages)
    if seconds:
        peak = max((stage.max_rss_mb or 0.0 for video in videos for stage in video.stages), default=0.0)
        tiles.append((time_text(seconds), "of computing time", f"peak memory {memory(peak)}" if peak else ""))
    return tiles
