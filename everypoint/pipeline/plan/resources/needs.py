"""What each job requests: time, memory and GPUs."""

from __future__ import annotations

import functools
import sys
from collections.abc import Callable
from typing import Any

from everypoint.base.artifacts.runs.result import Result
from everypoint.config.cost import SNAKEMAKES_MB, START, Cost, Size
from everypoint.config.features import ResNet
from everypoint.config.trackers import ModelPreset
from everypoint.config.user import Config
from everypoint.pipeline.jobs import costs, devices
from everypoint.pipeline.jobs.gpu_requests import NEEDED_GPUS
from everypoint.pipeline.jobs.shards import shard_of
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.resources.gpu_use import MIN_GPU_USE, Timing, has_small_model, suits_a_cpu
from everypoint.pipeline.plan.rule_names import with_signature
from everypoint.pipeline.stages.framework.declaration import Role, Step, stage_named
from everypoint.pipeline.stages.framework.job import Job
from everypoint.pipeline.stages.framework.video import Video
from everypoint.trackers.windows.ranges import windows_of

FORKED_SHARE = 0.15  # of a job's start that is left with the fork server


class Needs:
    """The functions for ``mem_mb``, ``runtime`` and ``gpu`` of the rules of a plan.

    Args:
        plan: the run.
        here: whether jobs run on this machine. If it has no GPU, none of them requests one, nor the memory for CUDA.
    """

    def __init__(self, plan: Plan, here: Callable[[], bool] = lambda: False) -> None:
        self.plan, self._here = plan, here
        self.is_local = False  # whether `here` is known to be true before Snakemake has chosen its executor

    def on_gpu(self, stage: str, wildcards: Any) -> bool:
        """Whether a job of a stage computes on a GPU if it gets one. It never affects the results."""
        plan = self.plan
        if plan.config.device == "cpu" or stage_named(stage).gpu_speed is None:
            return False
        if plan.config.device == "auto" and self._here() and not devices.likely():
            return False
        if plan.config.device == "auto" and (not self._pays(stage, wildcards) or self._would_idle(stage, wildcards)):
            return False
        if stage == "features" and not getattr(wildcards, "shard", "") and plan.feature_parts(wildcards):
            return False  # it only joins them
        step = plan.step(stage, wildcards)
        chosen = plan.config.device == "cuda" and self._here() and devices.likely()
        return step.uses_gpu() or (chosen and stage in ("tracks", "propagate") and step.recipe.preset.uses_torch)

    def networks(self, wildcards: Any) -> dict[str, Result]:
        """The input of the rule long_tracks with the outputs of its networks; empty unless these get a GPU."""
        if not self.on_gpu("networks", wildcards):
            return {}
        return {"networks": self.plan.videos.path(wildcards.video, "networks", wildcards.key)}

    def _pays(self, stage: str, wildcards: Any) -> bool:
        """Whether a GPU is worth its queue. For the short jobs of the fast presets it is not."""
        if stage == "features":
            fast = isinstance(self.plan.methods[stage][wildcards.key], ResNet)
        elif stage in ("networks", "appearance", "propagate"):
            fast = not self._here()
        elif stage in ("window", "tracks", "pseudo_depth"):
            preset = self.plan.presets[wildcards.preset]
            fast = isinstance(preset, ModelPreset) and preset.long_tracks is not None
            if fast and stage == "tracks" and preset.refine:  # the refinement runs on the CPU
                return False
        else:
            return True
        return not fast or self.cost(stage, wildcards).device_seconds > costs.GPU_PAYS

    def _would_idle(self, stage: str, wildcards: Any) -> bool:
        """Whether a job that suits a CPU would reserve a cluster's GPU, and then hardly use it.

        For ``optimize``, only the size of the model counts, whatever networks the preset's other jobs run.
        """
        if self._here() or not (stage == "networks" or stage_named(stage).per == "preset"):
            return False
        preset = self.plan.step(stage, wildcards).job.of
        is_small = has_small_model(preset) if stage == "optimize" else suits_a_cpu(preset)
        return is_small and self._with_gpu(stage, wildcards, threads=1).gpu_use < MIN_GPU_USE

    def timing(self, stage: str, wildcards: Any, threads: int = 1) -> Timing:
        """How long a job works on the reference machine's host, and on its GPU if it gets one."""
        if self.on_gpu(stage, wildcards):
            return self._with_gpu(stage, wildcards, max(1, threads))
        return Timing(host=self.cost(stage, wildcards).elapsed(max(1, threads)))

    def _with_gpu(self, stage: str, wildcards: Any, threads: int) -> Timing:
        cost = self.cost(stage, wildcards)
        device = cost.device_seconds / self._gpu_speed(stage, wildcards)
        return Timing(cost.start + cost.single + cost.host / threads, device)

    def _gpu_speed(self, stage: str, wildcards: Any) -> float:
        """The cores that a job's GPU replaces."""
        if stage == "optimize" and has_small_model(self.plan.job(stage, wildcards).of):
            return costs.PUBLISHED_SPEED["cadex"]  # even smaller steps cannot fill a GPU any better
        return self._published_speed(stage, wildcards) or stage_named(stage).gpu_speed or 1.0

    def _published_speed(self, stage: str, wildcards: Any) -> float | None:
        """The cores that a GPU replaces in a training whose authors report its time."""
        if stage not in ("optimize", "window"):
            return None
        preset = self.plan.job("optimize", wildcards).of
        return None if preset.long_tracks else costs.PUBLISHED_SPEED.get(preset.model.kind)

    def seconds(self, stage: str, wildcards: Any, threads: int = 1) -> float:
        """How long a job probably takes, without any reserve."""
        if self.on_gpu(stage, wildcards):
            return self._with_gpu(stage, wildcards, max(1, threads)).seconds / self.plan.config.jobs.speed
        cost = self.cost(stage, wildcards)
        if self._here() and sys.platform == "linux":
            cost = cost._replace(start=FORKED_SHARE * cost.start)
        return cost.elapsed(max(1, threads)) / self.plan.config.jobs.speed

    def of(self, stage: str) -> dict[str, Any]:
        """The resources of a rule. Each one slows planning, so a machine without GPUs gets only those that it uses."""
        memory = with_signature(lambda wildcards, attempt=1: self.megabytes(stage, wildcards, attempt))
        if self.is_local and self.plan.config.device != "cuda" and not devices.likely():
            return {"gpu": 0, "mem_mb": memory}
        gpus = with_signature(lambda wildcards: int(self.on_gpu(stage, wildcards)))
        time = with_signature(lambda wildcards, attempt=1, threads=1: self.minutes(stage, wildcards, attempt, threads))
        return {"gpu": gpus, NEEDED_GPUS: gpus, "mem_mb": memory, "runtime": time}

    def minutes(self, stage: str, wildcards: Any, attempt: int = 1, threads: int = 1) -> int:
        """A job's ``runtime``."""
        seconds = self.timing(stage, wildcards, threads).seconds
        slack = costs.PUBLISHED_SLACK if self._published_speed(stage, wildcards) else costs.TIME_SLACK
        return costs.minutes(seconds, self.plan.config.jobs.speed, attempt, slack)

    def megabytes(self, stage: str, wildcards: Any, attempt: int = 1) -> int:
        """A job's ``mem_mb``."""
        cost, on_gpu = self.cost(stage, wildcards), self.on_gpu(stage, wildcards)
        if not self._here():
            cost = cost._replace(megabytes=cost.megabytes + SNAKEMAKES_MB)
        return costs.megabytes(cost, self.plan.config.jobs.memory, attempt, on_gpu=on_gpu)

    def cost(self, stage: str, wildcards: Any) -> Cost:
        """What one job costs: that of its stage, or its share if the workflow splits that into several jobs."""
        plan, video, step = self.plan, wildcards.video, self.plan.step(stage, wildcards)
        if stage in ("window", "optimize", "pseudo_depth") and plan.window_jobs(video, wildcards.preset):
            return self._of_windows(stage, wildcards)
        size = step.video.size
        if stage == "long_tracks" and self.networks(wildcards):
            return costs.chaining(size, step.job.of)
        cost = step.cost()
        if step.stage.role is Role.DECODING and not plan.stores_frames(video):
            return cost._replace(disk=cost.disk - 3 * size.frames * size.pixels)
        return self._of_method(stage, wildcards, cost) if stage in plan.methods else cost

    def _of_windows(self, stage: str, wildcards: Any) -> Cost:
        """Of the jobs that fit, join and draw the models of temporal windows.

        The disk space of a window is what it needs while it runs. Afterwards only the joined model is left.
        """
        job = self.plan.window_job(wildcards)
        size, count = costs.windows(self.plan.videos.size(wildcards.video), job.of)
        if stage == "optimize":
            disk = count * _cost_of(self.plan.config, job, size).disk
            return Cost(disk / 50e6, costs.PLAIN_MB, START, disk=disk)
        if stage == "pseudo_depth":
            one = costs.pseudo_depth(size, job.of)
            return Cost(count * one.seconds, one.megabytes + 2 * count * one.disk / 1e6, disk=count * one.disk)
        planned, (frames, cuts) = self._of_fits(job, wildcards.video, [size]), self.plan.videos.cuts(wildcards.video)
        if not cuts or not getattr(wildcards, "shard", ""):
            return planned
        # Snakemake asks again before it starts a job. By then the cuts are known, and every shot is a fit of its own.
        own = windows_of(frames, job.of.window_frames, cuts).of_job(*shard_of(wildcards.shard))
        found = self._of_fits(job, wildcards.video, [size._replace(frames=len(window)) for window in own] or [size])
        return Cost(*map(max, planned, found))

    def _of_fits(self, job: Job, video: str, sizes: list[Size]) -> Cost:
        """Of windows that are fitted one after another, each with all its stages."""
        jobs = {(of.stage, of.key): of for of in job.with_inputs()}.values()
        source = self.plan.videos.source_size(video)
        parts = [_cost_of(self.plan.config, one, size) for size in sizes for one in jobs]
        parts += [_on_host(costs.frames(size, source._replace(frames=size.frames))) for size in sizes]
        space = Cost(0.0, max(cost.megabytes for cost in parts), disk=sum(cost.disk for cost in parts) / len(sizes))
        return functools.reduce(Cost.with_work_of, parts, space)

    def _of_method(self, stage: str, wildcards: Any, cost: Cost) -> Cost:
        """The part of a shard, or of the job that joins feature maps."""
        if getattr(wildcards, "shard", ""):
            count = shard_of(wildcards.shard)[1]
            return cost.repeated(1 / count)._replace(disk=cost.disk / count)
        if stage == "features" and self.plan.feature_parts(wildcards):
            return cost._replace(seconds=0.0, start=START)
        return cost


def _cost_of(config: Config, job: Job, size: Size) -> Cost:
    """What a job up to the model costs, with all its shards."""
    step = Step(stage_named(job.stage), Video(config, "", None, size=size), job)
    return step.cost() if job.of.needs_device else _on_host(step.cost())


def _on_host(cost: Cost) -> Cost:
    return cost._replace(host=cost.seconds)
