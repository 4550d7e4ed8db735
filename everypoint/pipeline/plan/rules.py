"""The functions that the rules name for their inputs, parameters and threads.

The path of a result has its key, so Snakemake runs the jobs whose outputs are missing. Only files without keys in their
paths, and damaged ones, need more: their jobs get an input that is newer than they are.
"""

import contextlib
import functools
import json
import os
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from snakemake.io import ancient

from everypoint.base.artifacts.runs.key import KEY_FILE, Key, load_key
from everypoint.base.artifacts.runs.records import FRAMES
from everypoint.data.assets.registry import registry
from everypoint.data.video.sources.content import cached_sha256
from everypoint.data.video.sources.source_files import source_files
from everypoint.errors import InputError, ends_with_a_sentence
from everypoint.pipeline.jobs.device import device_of_job
from everypoint.pipeline.jobs.gpu_requests import NEEDED_GPUS, requested_gpus
from everypoint.pipeline.jobs.parts import part_of
from everypoint.pipeline.plan import changes
from everypoint.pipeline.plan.patches.files import users_file
from everypoint.pipeline.plan.plan import Plan, expanded
from everypoint.pipeline.plan.resources.needs import Needs
from everypoint.pipeline.plan.rule_names import our_name, with_signature
from everypoint.pipeline.stages import report
from everypoint.pipeline.stages.framework.command import RESTORING, checksum_of, flags_of, words_of
from everypoint.pipeline.stages.framework.declaration import Input, Role, Step, all_stages
from everypoint.pipeline.stages.framework.keys import weight_file, weights_of
from everypoint.pipeline.stages.framework.video import CACHE

NOW = f"{CACHE}/now"  # a folder, of which Snakemake compares no checksum
SPECIAL = re.compile(r"[{}<>]|^\s|\s$|^\./|//")  # Snakemake misreads such paths, or warns of them
MOST_CONFIG_CHARACTERS = 20_000  # on a command line


class Selection(NamedTuple):
    """What Snakemake's command line asks for."""

    forced: Collection[str] = ()  # the names of our rules, and the absolute paths of files
    describes: bool = False  # as --dag and --summary do, which need the whole graph

    @classmethod
    def of(cls, workflow: Any) -> Selection:
        """That of a workflow that is building its graph."""
        asked, stages = workflow.dag_settings, all_stages()
        names = [*asked.forcerun, *(asked.targets if asked.forcetargets else ())]
        forced = {our_name(name).removesuffix("_part") or os.path.abspath(name) for name in names}
        forced |= {*stages, "report"} if asked.forceall else set()
        return cls(
            forced | {stages[name].whole for name in forced & stages.keys()}, workflow.execution_settings is None
        )


class Rules:
    """Translates a plan for Snakemake. ``forced`` is what the driver has forced, in the process of a cluster job."""

    def __init__(self, needs: Needs, workflow: Any, keys: Mapping[str, Any], forced: Collection[str] = ()) -> None:
        self.plan: Plan = needs.plan
        self.needs, self._workflow, self._keys, self._forced_by_driver = needs, workflow, keys, forced
        self._places = self.plan.places
        self._jobs = functools.cache(self._jobs_of)
        self._inputs = functools.cache(self._inputs_of)
        self._unpublished = functools.cache(self._unpublished_of)
        self.is_forced = functools.cache(self._is_forced)
        needs.restores, needs.step_of = self.restores, self.step

    @functools.cached_property
    def selection(self) -> Selection:
        """Snakemake knows it only after it has read the Snakefile."""
        return Selection.of(self._workflow) if self._workflow.is_main_process else Selection(self._forced_by_driver)

    # ------------------------------------------------------------------------------------------ the rules of stages

    def step(self, wildcards: Any) -> Step:
        """The step of a job. Its key tells the stage."""
        names = vars(wildcards)
        found = self._jobs(names["video"]).get(
            (names.get("preset") or names.get("method", ""), names["key"], names.get("part", ""))
        )
        if found is None:
            raise InputError(f"no result of {names['video']} has the key {names['key']} with this configuration")
        return found

    def _jobs_of(self, video: str) -> dict[tuple[str, str, str], Step]:
        with ends_with_a_sentence():
            steps = self.plan.video(video).steps.values()
            return {
                (job.name, self._places.keys.of(step).digest, job.part): job for step in steps for job in step.jobs()
            }

    def result(self, argument: str) -> Callable[[Any], list[str]]:
        """The input function for an argument of a stage: the files of the step that the chain has put there."""
        return with_signature(lambda wildcards: self._inputs(self.step(wildcards)).get(argument, []))

    def _inputs_of(self, step: Step) -> dict[str, list[str]]:
        """A job that need not compute names only the inputs that are there, so that none is made again for it."""
        is_needless = not self.is_forced(step) and self._places.is_available(step)
        found = {}
        for name, given in self.needs.inputs(step).items():
            files = [Input(job, one.file) for one in given for job in ([one.step] if one.file else one.step.jobs())]
            if is_needless and not self.selection.describes and self._would_not_compute(step):
                files = [one for one in files if self._places.is_finished(one.step)]
            paths = [self._places.path(*one) for one in files]
            found[name] = list(map(ancient, paths)) if is_needless else paths
        return found

    def _would_not_compute(self, step: Step) -> bool:
        return self._places.is_finished(step) or self._places.is_stored(step)

    def files(self, wildcards: Any) -> list[str]:
        """The input function for the user's videos, labels and weights. Their content counts, and not their times."""
        step = self.step(wildcards)
        own = (path.as_posix() for path in (*step.files(), *self._weight_files(step)))
        files = [users_file(of) for of in own if of.isprintable() and not SPECIAL.search(of) and os.path.exists(of)]
        # Deleted frames are decoded again only if a job reads them, which Snakemake sees by itself.
        if self._places.is_finished(step, spared=FRAMES) and not self.is_forced(step):
            return files
        folder = self._places.folder(step)
        return files + self._newer_than([f"{folder}/{name}" for name in step.stage.outputs] or [folder])

    def _weight_files(self, step: Step) -> Iterator[Path]:
        has_files = any(name not in registry() for name in self._places.keys.of(step).parts.get("weights", ()))
        return filter(None, (weight_file(name) for name, _ in (weights_of(step) if has_files else ())))

    def _is_forced(self, step: Step) -> bool:
        """Whether the user wants a result to be computed again, or one that it is made from."""
        if not (forced := self.selection.forced):
            return False
        folders = self._places.folder(step), self._places.documented(step)
        paths = (os.path.abspath(f"{folder}/{name}") for folder in folders for name in step.stage.outputs or [""])
        if step.stage.whole in forced or any(path in forced for path in paths):
            return True
        return any(self.is_forced(job) for source in step.sources() for job in source.jobs())

    def restores(self, step: Step) -> bool:
        """Whether the job of a step only copies its result from the store."""
        return not self.is_forced(step) and self._places.is_stored(step)

    def cause(self, step: Step) -> str:
        """Why the job of a step replaces a result; empty if there is none."""
        has_result = self._places.is_published(step) or self._places.is_finished(step)
        return changes.FORCED if has_result and self.is_forced(step) else self._places.replaced(step)

    def arguments(self, wildcards: Any, threads: int, resources: Any) -> list[str]:
        """The parameter with all flags of a command but those for its inputs, its output and its log."""
        if self._is_silent:
            return []
        step, key = self.step(wildcards), wildcards.key
        why = RESTORING if self.restores(step) else self.cause(step) or changes.MISSING
        words, inputs = words_of(step), self._inputs(step)
        own = {"key": key, "store": self.plan.store.root, "force": self.is_forced(step), "why": why}
        own["checksum"] = checksum_of(words, {name: inputs.get(name, []) for name in step.stage.input_names})
        own |= {"plugin_code": self._places.keys.of(step).parts.get("plugins"), "source_state": self.source_state(step)}
        return [*words, *flags_of(own), *job_flags(self.plan, self._workflow, threads, resources)]

    def source_state(self, step: Step) -> list[Any] | None:
        """The content of the source that a job's key covers, and how it may have grown since."""
        entry, videos, frames = step.arguments.get("entry"), self.plan.videos, step.video.config.frames
        if not entry or entry.is_part or not (step.stage.role is Role.DECODING or step.stage.stored):
            return None  # other clips may be added to the file of a part
        files = source_files(entry)
        return [
            videos.source_content(step.video.name),
            videos.snapshot(*files),
            bool(frames.max_frames or frames.end_time),
        ]

    @functools.cached_property
    def _is_silent(self) -> bool:
        """Whether no command is run or shown."""
        return bool(self._workflow.dryrun and not self._workflow.output_settings.printshellcmds)

    def threads(self, least: int) -> int | Callable[[Any], int]:
        """A rule's ``threads``. On this machine, the videos and presets that have work to do share all cores."""
        cores = self._workflow.resource_settings.cores if self.needs.is_local else None
        if not cores or cores <= least:
            return least

        def share(wildcards: Any) -> int:
            step = self.step(wildcards)
            _, parts = part_of(step.part or "1of1")
            return least if self.needs.on_gpu(step) else max(least, cores // (self._busy * parts))

        return with_signature(share)

    @functools.cached_property
    def _busy(self) -> int:
        videos = self.plan.videos.all_parts()
        return max(
            1, sum(bool(self._unpublished(video, name)) for video in videos for name in self.plan.runs_of(video))
        )

    # ------------------------------------------------------------------------------------------ the rule publish

    def _unpublished_of(self, video: str, name: str) -> list[Step]:
        """The jobs whose results the report would show of a video and preset, but which are not in their places."""
        with ends_with_a_sentence():
            return [step for step in self.plan.shown(video, name) if self._is_outdated(step)]

    def _is_outdated(self, step: Step) -> bool:
        is_there = self._places.is_published(step) or (not step.stage.is_published and self._places.is_finished(step))
        return not is_there or self.is_forced(step) or self.selection.describes

    def _to_publish(self, wildcards: Any) -> tuple[list[Step], str]:
        """The steps that a job publishes or needs, and its output."""
        video = self.plan.video(wildcards.video)
        if name := wildcards.get("preset"):
            return self._unpublished(video.name, name), self._receipt(video.name, name)
        path, jobs = f"{video.results}/{wildcards.file}", (job for step in video.steps.values() for job in step.jobs())
        if (step := next((job for job in jobs if path in self._documented_files(job)), None)) is None:
            raise InputError(f"this configuration does not make {path}")
        return [step] if self._is_outdated(step) or not os.path.exists(path) else [], path

    def _documented_files(self, step: Step) -> list[str]:
        names = (step.stage.outputs or [""]) if step.stage.is_published else ()
        return [f"{self._places.documented(step)}/{name}".removesuffix("/") for name in names]

    def _receipt(self, video: str, name: str) -> str:
        return f"{self.plan.results}/{video}/logs/publish.{name}.done"

    def unpublished(self, wildcards: Any) -> list[str]:
        """The input function for the results that a job publishes: the first output of each."""
        steps = [step for step in self._to_publish(wildcards)[0] if step.stage.is_published]
        paths = [self._places.path(step, step.stage.result) for step in steps]
        return list(map(ancient, paths)) if self.selection.describes else paths

    def with_published(self, wildcards: Any) -> list[str]:
        """The input function for what else it waits for: the filter's statistics, which the report shows too."""
        steps, output = self._to_publish(wildcards)
        paths = [self._places.path(step, "filter.json") for step in steps if not step.stage.is_published]
        is_current = not steps or (self.selection.describes and all(map(self._places.is_published, steps)))
        return paths + ([] if is_current else self._newer_than([output]))

    # ------------------------------------------------------------------------------------------- the rule report

    def has_shots(self, video: str) -> bool:
        """Whether a video is not split, or the list of its shots is current."""
        if not self.plan.videos.is_split(video):
            return True
        step = self.plan.step(video, "shots")
        return not self.is_forced(step) and (self._places.is_finished(step) or self._places.is_published(step))

    def products(self, video: str, *, outdated: bool) -> list[str]:
        """What the jobs of the rule publish write for a video; only the ``outdated`` files, or all."""
        runs = [(part, name) for part in self.plan.videos.parts(video) for name in self.plan.runs_of(part)]
        if self.selection.describes:
            steps = {step.identity: step for run in runs for step in self.plan.shown(*run)}.values()
            return [path for step in steps for path in self._documented_files(step)]
        return [self._receipt(*run) for run in runs if not outdated or self._unpublished(*run)]

    def report_trigger(self, wildcards: Any) -> list[str]:
        """The further input of the report's job, if the report is there but outdated or damaged."""
        plan = self.plan
        paths = [f"{plan.results}/{name}" for name in plan.report_files]
        if not (self._workflow.is_main_process and any(map(os.path.exists, paths))):
            return []
        if not (has_shots := all(map(self.has_shots, plan.videos.entries))) and not self.selection.describes:
            self._workflow.dag.forcefiles.update(paths)  # Snakemake compares no times while a checkpoint is to come
        is_current = has_shots and self._has_report()
        if is_current and not self.selection.describes:
            is_current = not any(self.products(video, outdated=True) for video in plan.videos.entries)
        return [] if is_current else self._newer_than(paths)

    def _has_report(self) -> bool:
        folder, cache = Path(self.plan.results), self.plan.videos.cache
        found = load_key(folder / "report" / KEY_FILE)
        if not (found and found.digest == report_key(self.plan).digest and found.files):
            return False
        return all(cached_sha256(folder / name, cache) == digest for name, digest in found.files.items())

    def report_arguments(self, wildcards: Any) -> list[str]:
        """The parameter with the flags of the report's command. A long configuration is read from the frozen run."""
        text = "" if self._is_silent else json.dumps(self._keys, default=str, separators=(",", ":"))
        return flags_of({"config": text if len(text) < MOST_CONFIG_CHARACTERS else ""})

    def _newer_than(self, paths: Iterable[str]) -> list[str]:
        """An input that makes Snakemake run the job of these files, if there are any."""
        if not (self._workflow.is_main_process and (paths := list(filter(os.path.exists, paths)))):
            return []
        now = os.path.getmtime(self._touched)
        for path in () if self._workflow.dryrun or self.selection.describes else paths:
            with contextlib.suppress(OSError):
                if os.path.getmtime(path) >= now:  # it comes from a machine whose clock is ahead
                    os.utime(path, (now - 2, now - 2))
        return [self._touched]

    @functools.cached_property
    def _touched(self) -> str:
        """``NOW``, whose time is that of the first call."""
        os.makedirs(NOW, exist_ok=True)
        os.utime(NOW)
        return NOW


def documented_pattern() -> str:
    """A regular expression for the documented paths of files, within the folder of a video."""
    stages = [stage for stage in all_stages().values() if stage.is_published and stage.outputs]
    folders = ((stage, stage.folder + "/[^/]+" * (stage.per == "preset")) for stage in stages)
    files = (f"{folder}/{re.escape(name)}" for stage, folder in folders for name in stage.outputs)
    return "|".join(dict.fromkeys(files)).replace("[^/]+", "[^/.][^/]*")


def report_key(plan: Plan) -> Key:
    """The key of the report: those of all results that it shows, and its options."""
    videos = plan.videos.all_parts()
    steps = (step for video in videos for name in plan.runs_of(video) for step in plan.shown(video, name))
    inputs = [(step.video.name, step.name, plan.places.key(step).digest) for step in steps]
    parts = {"inputs": inputs, "version": report.VERSION}
    options = {"presets": plan.report_presets(), "options": plan.config.report.depends(), "table": plan.experiment}
    return Key(Key.of(parts | options, {}).digest)


def job_flags(plan: Plan, workflow: Any, threads: int, resources: Any) -> list[str]:
    """The flags that tell a job where and how it runs."""
    config, is_submitted = plan.config, workflow.remote_exec
    device = device_of_job(config.device, resources, submitted=is_submitted)
    gpus = device != "cpu" and (resources.get(NEEDED_GPUS) or requested_gpus(resources)[0])
    shared = config.jobs.per_gpu if gpus and config.jobs.per_gpu > 1 else None
    values = {"device": device, "gpus": gpus, "per_gpu": shared, "threads": threads, "assets": expanded(config.assets)}
    return flags_of(values | {"submitted": is_submitted})
