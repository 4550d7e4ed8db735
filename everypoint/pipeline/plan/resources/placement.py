"""Where the jobs of a run go: into which submission on a cluster, and into which software environment."""

import functools
from collections.abc import Callable
from pathlib import Path
from typing import Any

from everypoint.pipeline.plan.resources.needs import Needs
from everypoint.pipeline.plan.weights import every_stage, packages_of
from everypoint.pipeline.stages.framework.declaration import Step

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
        self._packages = functools.cache(lambda stage, name: packages_of(needs.plan, [(stage, name)]))

    def environment(self, stage: str) -> str | Callable[[Any], str]:
        """A rule's ``conda``: that of torch, or of an optional package that the job needs."""

        def file(wildcards: Any) -> str:
            packages = self._packages(stage, wildcards.get("method") or wildcards.preset)
            return f"../envs/{packages[0].module if packages else 'torch'}.yaml"

        # Snakemake would look for a function's file once per job.
        return file if packages_of(self._plan, every_stage(self._plan)) else "../envs/torch.yaml"

    @property
    def group(self) -> Callable[[Any], str | None] | None:
        """The ``group`` of the rules whose jobs may share a submission."""
        if self._needs.is_local:
            return None
        return lambda wildcards: self.group_of(self._needs.step_of(wildcards))

    def group_of(self, step: Step) -> str | None:
        """The name of a job's group, if it has one."""
        return self._groups(step.video.name).get((step.stage.name, step.name))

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
        """The names of the groups of a video's jobs, by stage and name."""
        if not self._may_group or any(Path(self._plan.results, video, "logs").glob("*.error.json")):
            return {}
        wanted = {f"prepare-{video}": self._before_the_fit(video)}
        for run in self._plan.runs_of(video):
            wanted[f"finish-{video}-{run}"] = self._after_the_fit(video, run)
        groups: dict[tuple[str, str], str] = {}
        for name, jobs in wanted.items():
            if jobs and self._are_short(jobs):
                self._components[name] = len(jobs)
                groups |= {(job.stage.name, job.name): name for job in jobs}
        return groups

    def _before_the_fit(self, video: str) -> list[Step]:
        """The frames, with the first long tracks that need nothing else."""
        planned = self._plan.video(video)
        for step in () if planned.is_streamed else planned.steps.values():
            if step.stage.name == "long_tracks" and self._needs.inputs(step).keys() == {"frames"}:
                return [planned.chain.frames, step]
        return []

    def _after_the_fit(self, video: str, run: str) -> list[Step]:
        steps = self._plan.video(video).wanted[run] if self._plan.config.overlay.enabled else []
        return [step for step in steps if step.stage.name in AFTER]

    def _are_short(self, jobs: list[Step]) -> bool:
        if any(map(self._needs.on_gpu, jobs)):
            return False
        return sum(map(self._needs.seconds, jobs)) < 60 * self._plan.config.jobs.group_minutes
