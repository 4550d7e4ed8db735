"""What each job requests: time, memory and GPUs."""

from __future__ import annotations

import math
from collections.abc import Callable
from functools import partial
from typing import Any

from everypoint.config.cost import START, Cost
from everypoint.jobs import devices
from everypoint.jobs.shards import shard_of
from everypoint.plan import costs
from everypoint.plan.plan import Plan
from everypoint.stages.queries import grid_shape

Ask = Callable[..., int]  # of wildcards, and of Snakemake's attempt and threads where named


class Needs:
    """The functions for ``mem_mb``, ``runtime`` and ``gpu`` of the rules of a plan.

    Args:
        plan: the run.
        here: whether jobs run on this machine. If it has no GPU, none of them requests one, nor the memory for CUDA.
    """

    def __init__(self, plan: Plan, here: Callable[[], bool] = lambda: False) -> None:
        self.plan, self._here = plan, here

    def on_gpu(self, stage: str, wildcards: Any) -> bool:
        """Whether a job of a stage computes on a GPU if it gets one. It never affects the results."""
        plan = self.plan
        if plan.config.device == "cpu" or stage not in costs.GPU_SPEED:
            return False
        if plan.config.device == "auto" and self._here() and not devices.likely():
            return False
        if stage in plan.methods:
            joins = stage == "features" and not getattr(wildcards, "shard", "") and plan.feature_parts(wildcards)
            return plan.methods[stage][wildcards.key].needs_device and not joins
        if stage == "long_tracks":  # only trained trackers gain from one
            return bool(plan.job(stage, wildcards).of.track_sources.keys() - {"tracks"})
        return stage != "tracks" or plan.presets[wildcards.preset].needs_device

    def _cores(self, stage: str, wildcards: Any, threads: int) -> float:
        return costs.GPU_SPEED[stage] if self.on_gpu(stage, wildcards) else max(1, threads)

    def seconds(self, stage: str, wildcards: Any, threads: int = 1) -> float:
        """How long a job probably takes, without any reserve."""
        return self.cost(stage, wildcards).elapsed(self._cores(stage, wildcards, threads)) / self.plan.config.jobs.speed

    def of(self, stage: str) -> dict[str, Ask]:
        """The resources of a rule."""
        gpu = {"gpu": lambda wildcards: int(self.on_gpu(stage, wildcards))} if stage in costs.GPU_SPEED else {}
        return gpu | {"mem_mb": partial(self.megabytes, stage), "runtime": partial(self.minutes, stage)}

    def minutes(self, stage: str, wildcards: Any, attempt: int = 1, threads: int = 1) -> int:
        """A job's ``runtime``."""
        cores = self._cores(stage, wildcards, threads)
        return costs.minutes(self.cost(stage, wildcards), cores, self.plan.config.jobs.speed, attempt)

    def megabytes(self, stage: str, wildcards: Any, attempt: int = 1) -> int:
        """A job's ``mem_mb``."""
        on_gpu = self.on_gpu(stage, wildcards)
        return costs.megabytes(self.cost(stage, wildcards), self.plan.config.jobs.memory, attempt, on_gpu=on_gpu)

    def cost(self, stage: str, wildcards: Any) -> Cost:
        """What one job of a stage costs."""
        plan, video = self.plan, wildcards.video
        size = plan.videos.size(video)
        points = math.prod(grid_shape((size.height, size.width), plan.videos.queries_of(video).grid))
        if stage in ("frames", "shots", "scan", "extract"):
            cost = costs.frames(size, plan.videos.source_size(video))
            return cost if plan.stores_frames(video) else cost._replace(disk=cost.disk - 3 * size.frames * size.pixels)
        if stage in plan.methods:
            return self._of_method(stage, wildcards, plan.methods[stage][wildcards.key].cost(size))
        if stage == "sparse":
            job = plan.job(stage, wildcards)
            return costs.sparse(size, job.of.sparse, job.source)
        if stage in ("matches", "long_tracks"):
            return getattr(costs, stage)(size, plan.job(stage, wildcards).of)
        if stage in ("optimize", "pseudo_depth"):
            return getattr(costs, stage)(size, plan.preset(video, wildcards.preset))
        if stage == "tracks":
            return costs.tracks(size, plan.preset(video, wildcards.preset), points)
        if stage == "overlay":
            return costs.overlay(size, plan.config.overlay.max_side, points)
        per_point = {"queries": 60.0, "export": size.frames * costs.IN_EXPORT + 300.0, "measure": size.frames * 180.0}
        return costs.small(size, points * per_point.get(stage, 0.0) + costs.NOTES)

    def _of_method(self, stage: str, wildcards: Any, cost: Cost) -> Cost:
        """The part of a shard, or of the job that joins feature maps."""
        if getattr(wildcards, "shard", ""):
            count = shard_of(wildcards.shard)[1]
            return cost._replace(seconds=cost.seconds / count, disk=cost.disk / count)
        if stage == "features" and self.plan.feature_parts(wildcards):
            return cost._replace(seconds=0.0, start=START)
        return cost
