"""Read a results folder into :class:`VideoReport` objects.

Missing files become failures, and damaged ones warnings on their video, so that the report can always be written.
"""

from __future__ import annotations

import contextlib
import logging
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from everypoint.applications.report.data import Failure, PresetReport, StageTime, VideoReport, finite, summed
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.fit_log import load_rows, snapshot_path
from everypoint.base.artifacts.runs.notes import notes_of
from everypoint.base.artifacts.runs.result import Result, record_path
from everypoint.base.artifacts.video import load_meta
from everypoint.data.video.paths import natural_key
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import ArtifactError

SHARED = ("shots", "frames", "scan", "queries")  # logs of the stages that every preset of a video needs
# The rules whose time is no part of a method's.
UNTIMED = ("publish", "pseudo_depth", "surfaces", "dense", "propagate", "overlay", "measure", "evaluate", "export")
WITH_SUFFIX = ("flow", "features_part", "window", "export")  # rules whose logs end with a shard or a format

logger = logging.getLogger(__name__)


def collect(
    results: Path,
    made: Mapping[str, Sequence[Result]],
    presets: Mapping[str, Any],
    sources: Mapping[str, Entry] | None = None,
) -> list[VideoReport]:
    """All that is there of each video, and why the rest is not.

    Args:
        results: the folder with one folder per video.
        made: video -> the files that this run makes of it, in the order of the report. Others, which an earlier
            configuration left behind, are not shown.
        presets: see :meth:`everypoint.pipeline.plan.plan.Plan.report_presets`.
        sources: of the videos whose frames are not stored.
    """
    return [_video(results / name, files, presets, (sources or {}).get(name)) for name, files in made.items()]


def _video(folder: Path, made: Sequence[Result], presets: Mapping[str, Any], source: Entry | None) -> VideoReport:
    logs, damaged = folder / "logs", list[str]()
    frames = source or (path if (path := folder / "frames" / "frames.npy").is_file() else None)
    objects = folder / "objects" / "masks" / "video.mp4" if any(of.stage == "objects" for of in made) else None
    geometry = next((Path(of) for of in made if of.stage == "geometry"), None)
    shared = (*SHARED, *["objects"] * bool(objects), *["geometry"] * bool(geometry))
    if failure := _failure(logs, shared):  # all other files are those of an earlier run
        return VideoReport(folder.name, warnings=notes_of(folder), failure=failure, frames=frames)
    results = {
        preset: _preset(logs, parts["logs"], [of for of in made if of.name in ("", preset, parts["matches"])], damaged)
        for preset, parts in presets.items()
        if any(of.name == preset for of in made)
    }
    meta = _read(folder / "frames" / "video.json", damaged, lambda path: load_meta(path.parent))
    for warning in damaged:
        logger.warning("%s: %s", folder.name, warning)
    jobs = dict.fromkeys([*shared, *(log for parts in presets.values() for log in parts["logs"])])
    stages, warnings = summed(_times(logs, jobs)), damaged + notes_of(folder)
    truth = folder / "queries" / "annotations.npz" if any(of.stage == "evaluate" for of in made) else None
    return VideoReport(
        folder.name,
        meta,
        results,
        stages,
        warnings,
        frames=frames,
        objects=objects,
        geometry=geometry,
        annotations=truth,
        folder=folder,
    )


def _preset(logs: Path, jobs: Iterable[str], made: Sequence[Result], warnings: list[str]) -> PresetReport:
    """The results of a preset, or only its failure if one of its jobs failed or one of its files is missing."""
    if failure := _failure(logs, jobs):
        return PresetReport(failure=failure)
    if missing := next((item for item in made if item.stage != "pseudo_depth" and not Path(item).exists()), None):
        why = f"{missing.inside} was not made; the log of its stage explains why."
        return PresetReport(failure=Failure(missing.stage, why, str(logs)))
    files = {Path(item).name: Path(item) for item in made}
    metrics = _read(files.get("metrics.json"), warnings)
    rows = _read(files.get("train.jsonl"), warnings, load_rows) or ()
    pictures = {
        row["step"]: snapshot_path(files["train.jsonl"].parent, row["step"]) for row in rows if "snapshot" in row
    }
    return PresetReport(
        metrics=metrics if metrics and metrics["modes"] else None,  # there are no modes without ground truth
        overlay=files.get("overlay.mp4"),
        trails=files.get("trails.mp4"),
        filter_stats=_read(files.get("filter.json"), warnings),
        train_rows=rows,
        snapshots={step: path for step, path in pictures.items() if path.is_file()},
        tracks=files.get("tracks.npz"),
        table=files.get("tracks.csv"),
        exports=sorted({Path(item) for item in made if item.stage == "export"}),
        propagated=next((Path(item, "video.mp4") for item in made if item.stage == "propagate"), None),
        dense=next((Path(item) for item in made if item.stage == "dense"), None),
        surfaces=files.get("surfaces.npz"),
        measures=files.get("measures.csv"),
        depth=depth if (depth := files.get("pseudo_depth.npy")) and depth.exists() else None,  # older results have none
        seconds=sum(stage.seconds for stage in _times(logs, jobs) if stage.rule not in UNTIMED),
    )


def _read(path: Path | None, warnings: list[str], load: Callable[[Path], Any] = atomic.read_json) -> Any:
    """The content of a file; None if there is none or, with a warning, if it is damaged."""
    try:
        return load(path) if path and path.is_file() else None
    except ArtifactError as error:
        warnings.append(str(error))
        return None


def _failure(logs: Path, jobs: Iterable[str]) -> Failure | None:
    """The first of these jobs that failed when it was last tried."""
    for job in shard_logs(logs, jobs):
        path = record_path(logs / f"{job}.log")
        if path.exists():
            try:
                record = atomic.read_json(path)
            except ArtifactError as error:
                return Failure(job.partition(".")[0], str(error), str(path))
            return Failure(record["rule"], record["sentence"], record["log"])
    return None


def _times(logs: Path, jobs: Iterable[str]) -> Iterator[StageTime]:
    """The cost of each job whose benchmark is there and undamaged. Shards of one stage have one key."""
    for job in shard_logs(logs, jobs):
        rule, _, key = job.partition(".")
        with contextlib.suppress(ArtifactError):
            measured = atomic.read_json(logs / f"{job}.jsonl")
            key = key.rsplit(".", 1)[0] if rule in WITH_SUFFIX else key
            yield StageTime(rule, key, measured["s"], finite(measured["max_rss"]))


def shard_logs(folder: Path, logs: Iterable[str]) -> Iterator[str]:
    """Names of logs; those of all shards in place of ``flow.KEY.*``, of the newest cut where there were several."""
    for log in logs:
        if not log.endswith(".*"):
            yield log
            continue
        cuts: dict[int, list[Path]] = {}
        for path in folder.glob(f"{log[:-1]}*of*.log"):
            if shard := re.fullmatch(r"\d+of(\d+)", path.stem.removeprefix(log[:-1])):  # a variant may have dots
                cuts.setdefault(int(shard[1]), []).append(path)
        if cuts:
            newest = max(cuts.values(), key=lambda paths: max(path.stat().st_mtime for path in paths))
            yield from sorted((path.stem for path in newest), key=natural_key)
