"""Finds the shards that a run must compute. It decodes no video and writes nothing."""

import functools
import itertools
import os
import time
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.journal import read_records
from everypoint.base.artifacts.read_errors import retried
from everypoint.base.artifacts.runs.key import Key
from everypoint.base.artifacts.runs.run_options import save_run_options
from everypoint.config.user import Config
from everypoint.config.variants import Run, depth_folders, runs_of
from everypoint.data.video.sources.discover import Entry, without_priors
from everypoint.dataset.assignment import Assignment
from everypoint.dataset.clip_tables import Row
from everypoint.dataset.layout import DONE, Layout, presets_in
from everypoint.dataset.public_paths import absolute_path
from everypoint.dataset.superseded import Superseded
from everypoint.errors import ConfigError, InputError, some
from everypoint.pipeline.clip.runs import parent_of
from everypoint.pipeline.plan import changes
from everypoint.pipeline.plan.combinations import check_combinations
from everypoint.pipeline.plan.lists.moves import KnownSource, moved_sources
from everypoint.pipeline.plan.lists.naming import source_text
from everypoint.pipeline.plan.lists.selection import select
from everypoint.pipeline.plan.make import dataset_entries
from everypoint.pipeline.plan.shards.comparison import Comparison, Pending, stored_rows
from everypoint.pipeline.plan.shards.tasks import Policy, Task, TaskMaker, source_bytes
from everypoint.pipeline.plan.weights import finding_optional_weights

Rows = Sequence[Row]  # of all tables of a preset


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
        stages: of the presets with outdated clips, each with its name.
        superseded: by preset, the clips that have tracks of other options.
        notices: sentences about the finished tracks that the run replaces or removes.
    """

    config: Config
    results: Path
    assignment: Assignment
    totals: dict[str, int] = field(default_factory=dict)
    policies: dict[str, Policy] = field(default_factory=dict)
    pending: dict[tuple[str, int], Pending] = field(default_factory=dict)
    stages: set[tuple[str, str]] = field(default_factory=set)
    superseded: dict[str, Superseded] = field(default_factory=dict)
    notices: list[str] = field(default_factory=list)

    def save(self) -> None:
        """Write what later runs and readers need to know of this one. Call it before the first job."""
        self.assignment.save(self.results)
        for preset, superseded in self.superseded.items():
            superseded.save(Layout(self.results, preset))
        save_run_options(self.results, self.config)


@retried
def plan_shards(config: Config, source: str, forced: Collection[str] = (), *, download: bool = False) -> ShardPlan:
    """The plan of a configuration with shards.

    ``source`` names its file, and ``forced`` the stages to run again. Only with ``download`` are weights fetched.
    """
    runs, results = runs_of(config, source), Path(os.path.normpath(os.path.expanduser(config.results)))
    check_combinations(config, runs, source)
    layouts = {name: Layout(results, name) for name in (*runs, *presets_in(results))}
    has_weights = functools.cache(finding_optional_weights(config.assets, download=download))
    rows = {name: stored_rows(layout) for name, layout in layouts.items()}
    makers = {name: TaskMaker(config, runs, name, has_weights) for name in runs}
    stored = Assignment.load(results)
    unrecorded = (row for table in rows.values() for row in table if _clip_of(row) not in stored.clips)
    recorded = {_clip_of(row): (row["shard"], absolute_path(row["source"], results)) for row in unrecorded}
    before = Assignment(stored.size, recorded | stored.clips, stored.removed)
    clips, sources = _chosen_clips(config, runs, before, rows, makers)
    if unknown := sorted(config.per_video.keys() - sources.keys()):
        raise ConfigError(f"{source}: per_video has the unknown video {some(unknown, 3)}", cure="check its name")
    started = {shard for layout in layouts.values() for shard in (*layout.shards(), *layout.journals())}
    plan = ShardPlan(config, results, before.updated(sources, config.shards.size or 0, started))
    for name, run in runs.items():
        tasks = [makers[name].task(clip) for clip in clips if _runs_on(config, run, clip)]
        _check_shot_names(tasks, source)
        _check_removed(config, layouts[name], rows[name], tasks, before)
        forced_at = time.time() if any(stage in forced for stage, _ in makers[name].stages) else 0.0
        plan.policies[name] = Policy(config.shards.retry_failed, forced_at)
        if _add_preset(plan, layouts[name], tasks, rows[name], makers[name].keys):
            plan.stages.update(makers[name].stages)
    return plan


def _clip_of(row: Mapping[str, Any]) -> str:
    """The name of the chosen clip that a row belongs to. That of a shot belongs to its video."""
    return row["name"] if row.get("shots") is None else parent_of(row["name"])


def _chosen_clips(
    config: Config,
    runs: Mapping[str, Run],
    before: Assignment,
    rows: Mapping[str, Rows],
    makers: Mapping[str, TaskMaker],
) -> tuple[list[Entry], dict[str, str]]:
    """The clips of a run, and their sources by name. Those with results keep their names, wherever they are now."""

    def named(known: Mapping[str, str]) -> tuple[list[Entry], dict[str, str]]:
        found = dataset_entries(config, known) if config.dataset else select(config, known, missing_ok=True)
        clips = without_priors(found, depth_folders(runs))
        return clips, {clip.name: source_text(clip.path) for clip in clips}

    known = {name: path for name, (_, path) in (before.removed | before.clips).items()}
    clips, sources = named(known)
    if config.dataset or not known or set(sources.values()) <= set(known.values()):
        return clips, sources
    preset = max(rows, key=lambda name: len(rows[name]))
    tracked = {
        _clip_of(row): KnownSource(known[_clip_of(row)], row["content"], row["source_bytes"]) for row in rows[preset]
    }
    maker = makers[preset] if preset in makers else next(iter(makers.values()))
    moved = moved_sources(tracked, clips, lambda clip: [maker.task(clip).content()], source_bytes)
    return (clips, sources) if moved.items() <= sources.items() else named(known | moved)


def _runs_on(config: Config, run: Run, clip: Entry) -> bool:
    own = config.per_video.get(clip.name)
    return own is None or own.methods is None or run.method in own.methods


def _add_preset(plan: ShardPlan, layout: Layout, tasks: list[Task], rows: Rows, keys: dict[str, Key]) -> bool:
    """Add the outdated shards of a preset to the plan; returns whether any clip may have to be tracked."""
    preset = layout.preset
    last = Superseded.load(layout)
    causes = (changes.difference(last.keys[stage], key) for stage, key in keys.items() if stage in last.keys)
    causes = (cause for cause in causes if cause not in (changes.INPUTS, changes.NAMES))
    why = " and ".join(dict.fromkeys(causes)) or (
        last.why if last.digests else changes.OPTIONS if last.keys else changes.UNKNOWN
    )
    comparison = Comparison(layout, rows, plan.policies[preset], Superseded({}, why, keys))
    for task in tasks:
        comparison.add(task, plan.assignment.clips[task.entry.name][0])
    pending = comparison.pending()
    plan.pending.update({(preset, shard): clips for shard, clips in pending.items()})
    plan.totals[preset], plan.superseded[preset] = len(tasks), comparison.superseded
    plan.notices.extend(sentence for sentence in comparison.sentences() if sentence not in plan.notices)
    return any(shard.outdated for shard in pending.values())


def _check_shot_names(tasks: list[Task], source: str) -> None:
    split = {task.entry.name for task in tasks if task.shot}
    for name in (task.entry.name for task in tasks) if split else ():
        if name != parent_of(name) and parent_of(name) in split:
            what = f"{source}: a shot of {parent_of(name)} would have the name of the video {name}"
            raise ConfigError(what, cure="rename one of the two")


def _check_removed(config: Config, layout: Layout, rows: Rows, tasks: list[Task], before: Assignment) -> None:
    """Refuse to remove the tracks of many clips, as a wrong list or a disk that is not mounted would."""
    journals = (read_records(layout.journal(shard), verify=False) for shard in layout.journals())
    every = itertools.chain(rows, (record.header for records in journals for record in records))
    finished = {_clip_of(row): row for row in every if row["status"] == DONE}
    paths = {task.entry.name: task.entry.path for task in tasks} if finished else {}
    former = {name: path for name, (_, path) in (before.removed | before.clips).items()}
    lost = [
        name for name, row in finished.items() if name not in paths or _is_other(row, former.get(name), paths[name])
    ]
    if len(lost) > config.shards.max_removed:
        raise InputError(
            f"this run would delete the tracks of {len(lost)} clips in {config.results}",
            f"{some(lost, 2)} are no longer chosen, or have given their names to other clips",
            f"name another folder for the results, or set shards.max_removed to {len(lost)} if that is intended",
        )


def _is_other(row: Row, former: str | None, path: Path) -> bool:
    """Whether a clip's name now means another video. One of the same size counts as the same one."""
    return source_text(path) != former and source_bytes(path) not in (None, row["source_bytes"])
