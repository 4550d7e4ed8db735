"""The plan of a run: which files it makes for each video, and the modules of its stages.

Every Snakemake process makes the plan first, also that of a cluster job. So it opens no video and imports no torch.
"""

from __future__ import annotations

import functools
import os
from collections import UserDict
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from everypoint.applications.report.experiment import Experiment
from everypoint.applications.report.experiment_tables import FILES
from everypoint.base.artifacts.runs.result import Result
from everypoint.config.trackers import Preset
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.jobs.costs import reads_windows
from everypoint.pipeline.plan.rule_names import RESTORE
from everypoint.pipeline.plan.rules import Rules
from everypoint.pipeline.stages.framework.declaration import Step, stage_module
from everypoint.pipeline.stages.framework.registry import all_stages

STAGES = (*all_stages(), "report")
STORED = {name: stage for name, stage in all_stages().items() if stage.stored}
RULES = (*STAGES, "features_part", *(RESTORE + name for name in STORED))
SHARDED_LOGS = {"flow": ["flow.{}.*"], "window": ["window.{}.*"], "features": ["features_part.{}.*", "features.{}"]}


class Plan(Rules):
    """The rules, the files that a run makes with them, and what its jobs and its report need to know."""

    def products(self, names: Iterable[str]) -> list[str]:
        """Every file of these videos that the report shows."""
        return [item for name in names for item in self.made(name)]

    def made(self, video: str) -> list[Result]:
        """Every file of one video or shot that the report shows."""
        if video not in self._made:
            self._made[video] = [file for step in self.steps(video) for file in self._targets(step)]
        return self._made[video]

    @functools.cached_property
    def _made(self) -> dict[str, list[Result]]:
        return {}

    def _targets(self, step: Step) -> Iterator[Result]:
        stage, path = step.stage, functools.partial(self.videos.path, step.video.name)
        fits_whole = stage.name == "optimize" and "windows" not in step.inputs()
        if fits_whole and (job := step.recipe.filter_job):  # the report shows what it has rejected
            yield path(job.stage, job.key, file="filter.json")
        for name in stage.targets(step) if stage.targets else stage.outputs.values() or [""]:
            yield path(stage.name, step.key, file=name) if stage.outputs else path(stage.name, step.key, name)

    def all_made(self, wildcards: Any = None) -> Mapping[str, list[Result]]:
        """The report's files by video or shot. No plain dict, which Snakemake would record beside its inputs."""
        return UserDict({name: self.made(name) for name in self.videos.all_parts()})

    def streamed_sources(self, wildcards: Any = None) -> Mapping[str, Entry]:
        """The sources of the videos and shots that are read in windows. No plain dict either."""
        videos = self.videos
        return UserDict({name: videos.entry(name) for video in videos.streamed for name in videos.parts(video)})

    def report_presets(self) -> dict[str, Any]:
        """Of each preset: its description, weights, the key of its filter (or None), and its jobs' logs."""
        return {name: self._report_preset(name, preset) for name, preset in self.presets.items()}

    def _report_preset(self, name: str, preset: Preset) -> dict[str, Any]:
        matches = (job := self.recipes[name].filter_job) and job.key
        logs = [*([] if reads_windows(preset) else ["extract"]), *self._logs(name)]
        weights = [(section or "tracks", name) for section, name in preset.weights_used()]
        weights += [("objects", self.config.objects.weights)] * any(map(self.has_objects, self.videos.entries))
        weights += list(self.config.geometry.weights_used()) if self.config.geometry.enabled else []
        return {"description": preset.description, "weights": weights, "matches": matches, "logs": logs}

    def _logs(self, name: str) -> Iterator[str]:
        """The names of the logs that the jobs of a preset may have, where a star stands for any shard."""
        for stage in all_stages().values():
            keys = [job.key for job in self.recipes[name].jobs if job.stage == stage.whole]
            for key in [name] if stage.per == "preset" else keys:
                if stage.name == "export":
                    yield from (f"export.{key}.{kind}" for kind in self.config.exports)
                else:
                    yield from (log.format(key) for log in SHARDED_LOGS.get(stage.name, [stage.name + ".{}"]))

    def report_files(self) -> list[str]:
        """The outputs of the rule report, within the folder of results."""
        return ["report.html", "metrics.csv", "report/summary.json", *(FILES if self.config.is_experiment else ())]

    def report_parameters(self) -> dict[str, Any]:
        """The plain parameters of the rule report."""
        own = {"presets": self.report_presets(), "options": self.config.report.depends()}
        return own | self.experiment() | {"version": stage_module("report").VERSION}

    def tables(self) -> list[str]:
        """The files with the table of an experiment; none for other runs."""
        return [f"{self.results}/{name}" for name in FILES] if self.config.is_experiment else []

    def experiment(self) -> dict[str, Any]:
        """The report's parameter ``experiment``; empty for other runs."""
        if not self.config.is_experiment:
            return {}
        runs: dict[str, list[str]] = {}
        for name, run in self.runs.items():
            runs.setdefault(run.method, []).append(name)
        baseline = self.config.table.baseline or next(iter(runs))
        published = self.config.table.depends()["published"]
        name = self.config.table.name or ""
        return {"experiment": Experiment(runs, baseline, self._whole_dataset(), published, name)._asdict()}

    def _whole_dataset(self) -> str:
        """The name of the data set, if all scored videos are its own and have all their frames; otherwise empty."""
        for name, entry in self.videos.entries.items():
            if not entry.is_annotated:
                continue
            frames = self.videos.frames_of(name)
            shortened = frames.start or frames.stride > 1 or frames.max_frames or self.videos.is_split(name)
            if shortened or entry.kind != "tapvid":
                return ""
        return Path(self.config.dataset or "").stem.replace("_", "-")  # tapvid_davis.pkl is the file of tapvid-davis

    def runtime(self) -> dict[str, Any]:
        """What jobs need to know but their results do not depend on; it goes into Snakemake's config.

        ``options`` are those of each stage that never affect a result, by key or preset.
        """
        options = {stage: {key: job.runtime for key, job in jobs.items()} for stage, jobs in self.jobs.items()}
        return runtime_of(self.config) | {"options": options}


def runtime_of(config: Any) -> dict[str, Any]:
    """The device, its sharing and the cache of a configuration, as every job gets them."""
    return {"device": config.device, "per_gpu": config.jobs.per_gpu, "assets": expanded(config.assets)}


def expanded(folder: str | None) -> str | None:
    """A folder with the user's home in place of ``~``."""
    return os.path.expanduser(folder) if folder else None
