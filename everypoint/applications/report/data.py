"""The data of a report: one :class:`VideoReport` per video, with plain values and paths only."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.runs.fit_log import fit_warnings
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.sources.discover import Entry
from everypoint.evaluate.protocol import is_scored


@dataclass(frozen=True)
class Failure:
    """Why a stage of a video failed: the sentence that it printed, and the path of its log."""

    stage: str
    sentence: str
    log: str = ""


@dataclass(frozen=True)
class StageTime:
    """The cost of finished jobs. ``key`` is their preset or the key of their options, or empty."""

    rule: str
    key: str
    seconds: float
    max_rss_mb: float | None  # None if they were too short for Snakemake to measure it


def summed(stages: Iterable[StageTime]) -> list[StageTime]:
    """One entry per rule and key, with the total time and the largest peak memory."""
    groups: dict[tuple[str, str], list[StageTime]] = {}
    for stage in stages:
        groups.setdefault((stage.rule, stage.key), []).append(stage)
    return [
        StageTime(
            *name,
            sum(stage.seconds for stage in group),
            max((stage.max_rss_mb for stage in group if stage.max_rss_mb is not None), default=None),
        )
        for name, group in groups.items()
    ]


@dataclass(frozen=True)
class PresetReport:
    """The results of one preset on one video.

    Attributes:
        metrics: content of ``metrics.json``; None without ground truth.
        overlay: path of the overlay video.
        trails: path of the trails video.
        filter_stats: content of ``filter.json``.
        train_rows: rows of ``train.jsonl``.
        failure: why this preset did not finish.
        tracks: path of ``tracks.npz``.
        table: path of ``tracks.csv``.
        exports: folders with the tracks in other formats.
        measures: path of ``measures.csv``.
        depth: path of ``pseudo_depth.npy``.
        dense: the folder with dense tracks.
        surfaces: path of ``surfaces.npz``.
        snapshots: paths of the pictures of the pseudo-depth during training, by step.
        propagated: path of the video with the user's mask or paint.
        seconds: elapsed time of all its jobs between the frames and the tracks, shared ones too.
    """

    metrics: Mapping[str, Any] | None = None
    overlay: Path | None = None
    trails: Path | None = None
    filter_stats: Mapping[str, Any] | None = None
    train_rows: Sequence[Mapping[str, Any]] = ()
    failure: Failure | None = None
    tracks: Path | None = None
    table: Path | None = None
    exports: Sequence[Path] = ()
    measures: Path | None = None
    depth: Path | None = None
    propagated: Path | None = None
    seconds: float = 0.0
    snapshots: Mapping[int, Path] = field(default_factory=dict)
    surfaces: Path | None = None
    dense: Path | None = None

    @property
    def scores(self) -> Mapping[str, Mapping[str, Any]]:
        """The scores by query mode; empty without ground truth."""
        return self.metrics["modes"] if self.metrics else {}


@dataclass(frozen=True)
class VideoReport:
    """One video. ``meta`` is None if it could not be read. ``frames`` is ``frames.npy``, or else the source."""

    name: str
    meta: VideoMeta | None = None
    results: Mapping[str, PresetReport] = field(default_factory=dict)
    stages: Sequence[StageTime] = ()
    warnings: Sequence[str] = ()
    failure: Failure | None = None
    frames: Path | Entry | None = None
    objects: Path | None = None  # the video with their masks
    geometry: Path | None = None  # geometry.npz
    annotations: Path | None = None  # annotations.npz, if it has ground truth
    folder: Path | None = None  # of its results

    def scores(self, preset: str, mode: str) -> Mapping[str, Any]:
        """The scores of a preset in a query mode; empty if it was not measured, or no metric has a value."""
        scores = self.results[preset].scores.get(mode, {}) if preset in self.results else {}
        return scores if is_scored(scores) else {}

    @property
    def rendered(self) -> bool:
        """Whether its scores are those of a rendered scene, which is easier than a real one."""
        return any(result.metrics and result.metrics.get("rendered") for result in self.results.values())

    @property
    def failures(self) -> list[tuple[str, Failure]]:
        """(preset, failure) pairs. A failure of the whole video comes first, with an empty preset."""
        own_failure = [("", self.failure)] if self.failure else []
        return own_failure + [(preset, result.failure) for preset, result in self.results.items() if result.failure]

    @property
    def all_warnings(self) -> list[str]:
        """The warnings about the video file and its stages, without duplicates, then about cuts and fits."""
        found = self.meta.warnings if self.meta else []
        cuts = [self.meta.start + self.meta.stride * cut for cut in self.meta.cuts] if self.meta else []
        warnings = [*found, *self.warnings]
        if cuts and not any("cut" in text.lower() for text in warnings):
            warnings.append(f"shot cut at frame {', '.join(map(str, cuts))}: tracks end there")
        for preset, result in self.results.items():
            warnings += [f"{preset}: {sentence}" for sentence in fit_warnings(result.train_rows)]
        return list(dict.fromkeys(warnings))


def presets_of(videos: Sequence[VideoReport]) -> list[str]:
    """All presets, in order of first appearance."""
    return list(dict.fromkeys(preset for video in videos for preset in video.results))


def modes_of(videos: Sequence[VideoReport]) -> list[str]:
    """All measured query modes, in order of first appearance."""
    return list(dict.fromkeys(mode for video in videos for result in video.results.values() for mode in result.scores))


def finite(value: object) -> float | None:
    """The value as a float; None if it is not a finite number."""
    return float(value) if isinstance(value, (int, float)) and math.isfinite(value) else None
