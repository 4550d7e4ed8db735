"""Where the jobs of a run go: into which submission on a cluster, and into which software environment."""

from __future__ import annotations

import functools
from collections.abc import Callable
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.runs.result import Result
from everypoint.pipeline.plan.resources.needs import Needs
from everypoint.pipeline.plan.weights import every_stage, packages_of

BEFORE, AFTER = ("frames", "long_tracks"), ("tracks", "overlay", "pseudo_depth")  # the fit, which is in no group
SIZES = ("mem", "mem_mb", "mem_mib", "disk", "disk_mb", "runtime", "cpus_per_task")  # these may differ within a group


def is_for_a_cluster(workflow: Any) -> bool:
    """Whether this is the driver of a run on a cluster, its dry run, or one of its jobs."""
    if workflow.dryrun:  # Snakemake keeps no name of the executor that it has replaced, only these two settings
        return workflow.resource_settings.nodes is not None and workflow.execution_settings.use_threads
    return not workflow.local_exec or workflow.remote_exec


class Placement:
    """The functions for ``group`` and ``conda`` of the rules.

    If one job of a group fails, Snakemake deletes the results of all. So a group has only short jobs of one video
    that need no GPU, and a video with a failed job gets none in the next run.
    """

    def __init__(self, workflow: Any, needs: Needs) -> None:
        self._workflow = workflow
        self._needs = needs
        self._plan = needs.plan
        self._groups = functools.cache(self._groups_of)
        self._packages = functools.cache(lambda stage, key: packages_of(needs.plan, [(stage, key)]))

    def environment(self, stage: str) -> str | Callable[[Any], str]:
        """A rule's ``conda``: that of torch, or of an optional package that the job needs."""

        def file(wildcards: Any) -> str:
            packages = self._packages(stage, _key(wildcards))
            return f"../envs/{packages[0].module if packages else 'torch'}.yaml"

        # Snakemake would look for a function's file once per job.
        return file if packages_of(self._plan, every_stage(self._plan)) else "../envs/torch.yaml"

    def group(self, stage: str) -> Callable[[Any], str | None] | None:
        """A rule's ``group``."""
        if self._needs.is_local:
            return None
        return lambda wildcards: self._groups(wildcards.video).get((stage, _key(wildcards)))

    @functools.cached_property
    def _may_group(self) -> bool:
        """Not after a checkpoint, where Snakemake submits groups twice, nor if a rule has its own site settings."""
        videos = self._plan.videos
        if not is_for_a_cluster(self._workflow) or any(map(videos.is_split, videos.entries)):
            return False
        own = self._workflow.resource_settings.overwrite_resources
        return not any(name not in SIZES for rule in (*BEFORE, *AFTER) for name in own.get(rule, ()))

    @functools.cached_property
    def _components(self) -> dict[str, int]:
        """Snakemake's ``--group-components``. Without it, a group has only jobs that read each other's files."""
        settings = self._workflow.group_settings
        settings.group_components = dict(settings.group_components)
        return settings.group_components

    def _groups_of(self, video: str) -> dict[tuple[str, str], str]:
        """The names of the groups of a video's jobs, by stage and key."""
        if not self._may_group or any(Path(self._plan.results, video, "logs").glob("*.error.json")):
            return {}
        wanted = {f"prepare-{video}": self._before_the_fit(video)}
        for run in self._plan.runs_of(video):
            wanted[f"finish-{video}-{run}"] = self._after_the_fit(video, run)
        groups: dict[tuple[str, str], str] = {}
        for name, jobs in wanted.items():
            if jobs and self._are_short(jobs):
                self._components[name] = len(jobs)
                groups |= {(job.stage, job.key): name for job in jobs}
        return groups

    def _before_the_fit(self, video: str) -> list[Result]:
        """The frames, with the first long tracks that need nothing else."""
        plan = self._plan
        for run in plan.runs_of(video):
            if run not in plan.jobs["optimize"] or plan.videos.is_streamed(video):
                continue
            data = plan.inputs(plan.videos.path(video, "optimize", run))[0]
            if data.stage == "long_tracks" and not plan.inputs(data) and not self._needs.networks(data):
                return [plan.videos.path(video, "frames"), data]
        return []

    def _after_the_fit(self, video: str, run: str) -> list[Result]:
        if not self._plan.config.overlay.enabled:
            return []
        stages = AFTER if run in self._plan.jobs["optimize"] else AFTER[:-1]
        return [self._plan.videos.path(video, stage, run) for stage in stages]

    def _are_short(self, jobs: list[Result]) -> bool:
        if any(self._needs.on_gpu(job.stage, job) for job in jobs):
            return False
        return sum(self._needs.seconds(job.stage, job) for job in jobs) < 60 * self._plan.config.jobs.group_minutes


def _key(wildcards: Any) -> str:
    return wildcards.get("key") or wildcards.get("preset", "")
