"""Finds the shards that a run must compute. It opens no video and writes nothing."""

from __future__ import annotations

import collections
import logging
import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.artifacts.journal import read_records
from everypoint.config.trackers import ModelPreset
from everypoint.config.user import Config
from everypoint.config.variants import Run, depth_folders, runs_of
from everypoint.dataset.clip_tables import listed_columns, read_tables
from everypoint.dataset.layout import DONE, Layout, presets_in
from everypoint.errors import ConfigError, InputError, some
from everypoint.plan.preset_jobs import recipe_of
from everypoint.plan.selection import Chosen, select, source_text
from everypoint.plan.shards.assignment import Assignment
from everypoint.plan.shards.tasks import Policy, Task, TaskMaker, source_bytes
from everypoint.video.discover import Entry, without_priors

COMPARED = ("name", "status", "source", "source_bytes", "shard", "part", "stamp", "options", "version", "listed")
Rows = Sequence[Mapping[str, Any]]  # of all tables of a preset

logger = logging.getLogger(__name__)


class Pending(NamedTuple):
    """An outdated shard: all its clips, and those of them that are new or may have changed."""

    tasks: list[Task]
    outdated: list[Task]


@dataclass(frozen=True)
class ShardPlan:
    """What a run with shards has to do.

    Attributes:
        config: of the run.
        results: the folder of results.
        assignment: of all clips.
        totals: the number of clips of each preset.
        policies: by preset.
        pending: the outdated shards, by preset and number.
        stages: of the presets with outdated clips, each with its key.
    """

    config: Config
    results: Path
    assignment: Assignment
    totals: dict[str, int]
    policies: dict[str, Policy]
    pending: dict[tuple[str, int], Pending]
    stages: set[tuple[str, str]]


def plan_shards(config: Config, source: str) -> ShardPlan:
    """The plan of a configuration with shards. ``source`` names its file in messages."""
    runs, results = runs_of(config, source), Path(os.path.normpath(os.path.expanduser(config.results)))
    _check_options(config, runs, source)
    layouts = {name: Layout(results, name) for name in (*runs, *presets_in(results))}
    rows = {name: read_tables(layout, COMPARED).to_pylist() for name, layout in layouts.items()}
    stored = Assignment.load(results)
    recorded = {row["name"]: (row["shard"], row["source"]) for table in rows.values() for row in table}
    before = Assignment(stored.size, recorded | stored.clips)
    clips = select(config, {name: path for name, (_, path) in before.clips.items()}, missing_ok=True)
    clips = _without_depth(clips, runs)
    sources = {clip.entry.name: source_text(clip.entry.path) for clip in clips}
    if unknown := sorted(config.per_video.keys() - sources.keys()):
        raise ConfigError(f"{source}: per_video has the unknown video {some(unknown, 3)}", cure="check its name")
    started = {shard for layout in layouts.values() for shard in (*layout.shards(), *layout.journals())}
    plan = ShardPlan(config, results, before.updated(sources, config.shards.size or 0, started), {}, {}, {}, set())
    for name, run in runs.items():
        own = [clip for clip in clips if _runs_on(config, run, clip)]
        _check_removed(config, layouts[name], rows[name], own)
        _add_preset(plan, layouts[name], TaskMaker(config, recipe_of(name, runs)), own, rows[name])
    return plan


def _without_depth(clips: list[Chosen], runs: Mapping[str, Run]) -> list[Chosen]:
    """The clips that no preset reads as the depth of another one."""
    names = {entry.name for entry in without_priors([clip.entry for clip in clips], depth_folders(runs))}
    return [clip for clip in clips if clip.entry.name in names]


def _runs_on(config: Config, run: Run, clip: Chosen) -> bool:
    own = config.per_video.get(clip.entry.name)
    return own is None or own.methods is None or run.method in own.methods


def _add_preset(plan: ShardPlan, layout: Layout, maker: TaskMaker, clips: list[Chosen], rows: Rows) -> None:
    """Add the shards of a preset that have a new, changed or removed clip, a missing file or a journal."""
    policy = Policy(plan.config.recompute_outdated, plan.config.shards.retry_failed)
    shards = collections.defaultdict[int, Pending](lambda: Pending([], []))
    files = {(row["shard"], row["part"]) for row in rows if row["status"] == DONE}
    lost = {file for file in files if not layout.tracks(*file).exists()}
    intact = {(row["shard"], row["name"]): row for row in rows if (row["shard"], row["part"]) not in lost}
    valid_rows, older = collections.Counter[int](), 0
    for task in map(maker.task, clips):
        shard = plan.assignment.clips[task.entry.name][0]
        shards[shard].tasks.append(task)
        row = intact.get((shard, task.entry.name))
        if row and row["stamp"] == task.stamp and policy.keeps(row, task):
            valid_rows[shard] += row["listed"] == listed_columns(task.entry)["listed"]  # else only the table changes
            older += row["version"] != task.options.version
        else:
            shards[shard].outdated.append(task)
    stored_rows, journals = collections.Counter(row["shard"] for row in rows), layout.journals()
    for shard in sorted({*shards, *layout.shards(), *journals}):
        is_table_current = stored_rows[shard] > 0 and stored_rows[shard] == valid_rows[shard]
        if shards[shard].outdated or not is_table_current or shard in journals:
            plan.pending[layout.preset, shard] = shards[shard]
    plan.totals[layout.preset], plan.policies[layout.preset] = len(clips), policy
    if any(shard.outdated for shard in shards.values()):
        plan.stages.update(maker.stages)
    if older:
        logger.warning(
            "An update has changed %s. The tracks of %d clips are kept; --recompute-outdated computes them again.",
            layout.preset,
            older,
        )


def _check_removed(config: Config, layout: Layout, rows: Rows, clips: list[Chosen]) -> None:
    """Refuse to delete the tracks of many clips, as a wrong list or a disk that is not mounted would."""
    latest = {row["name"]: row for row in rows}
    for shard in layout.journals():
        records = read_records(layout.journal(shard), verify=False)
        latest |= {record.header["name"]: record.header for record in records}
    entries = {clip.entry.name: clip.entry for clip in clips}
    lost = [name for name, row in latest.items() if row["status"] == DONE and _is_gone(row, entries.get(name))]
    if len(lost) > config.shards.max_removed:
        raise InputError(
            f"this run would delete the tracks of {len(lost)} clips in {config.results}",
            f"{some(lost, 2)} are no longer chosen, lack a readable file, or have given their names to other clips",
            f"name another folder for the results, or set shards.max_removed to {len(lost)} if that is intended",
        )


def _is_gone(row: Mapping[str, Any], entry: Entry | None) -> bool:
    """Whether a clip is no longer chosen, its video or queries cannot be read, or its name now means another video.

    A video at another path counts as the same one if it has the same size.
    """
    if entry is None or not all(os.access(path, os.R_OK) for path in (entry.path, entry.queries) if path):
        return True
    return source_text(entry.path) != row["source"] and source_bytes(entry.path) != row["source_bytes"]


def _check_options(config: Config, runs: Mapping[str, Run], source: str) -> None:
    """Refuse the options that need results per video, and warn of those that have no effect."""
    own_frames: Iterable[Mapping[str, Any]] = (own.frames for own in config.per_video.values())
    refused = {
        "dataset": config.dataset,
        "geometry": config.geometry.enabled,
        "frames.on_cut: split": "split" in (config.frames.on_cut, *(frames.get("on_cut") for frames in own_frames)),
        "seeds": config.seeds and any(isinstance(run.preset, ModelPreset) for run in runs.values()),
        "start_from": any(run.start for run in runs.values()),
        "the preset imported": any(run.preset.tracker == "imported" for run in runs.values()),
    }
    if option := next(filter(refused.get, refused), None):
        raise ConfigError(f"{source}: {option} cannot be used with shards", cure="leave it out, or run without shards")
    if config.exports:
        logger.warning("exports has no effect with shards; `everypoint export --clip NAME` writes those of one clip.")
