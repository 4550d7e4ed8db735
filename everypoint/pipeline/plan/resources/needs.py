"""What each job requests: time, memory and GPUs."""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any

from everypoint.config.cost import SNAKEMAKES_MB, START, Cost
from everypoint.pipeline.jobs import costs, devices
from everypoint.pipeline.jobs.gpu_requests import NEEDED_GPUS
from everypoint.pipeline.jobs.parts import part_of
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.resources.gpu_use import MIN_GPU_USE, Timing, has_small_model, suits_a_cpu
from everypoint.pipeline.plan.rule_names import with_signature
from everypoint.pipeline.stages.framework.declaration import GpuChoice, Input, Step

FORKED_SHARE = 0.15  # of a job's start that is left with the fork server
COPIED_BYTES_PER_SECOND = 20e6  # from a store, with the check of their hashes


class Needs:
    """The functions for ``mem_mb``, ``runtime`` and ``gpu`` of the rules of a plan.

    Args:
        plan: the run.
        here: whether jobs run on this machine. If it has no GPU, none of them requests one, nor the memory for CUDA.
    """

    def __init__(self, plan: Plan, here: Callable[[], bool] = lambda: False) -> None:
        self.plan, self._here = plan, here
        self.is_local = False  # whether `here` is known to be true before Snakemake has chosen its executor
        self.restores: Callable[[Step], bool] = lambda _: False  # whether a job only copies from the store
        self.step_of: Callable[[Any], Step] = lambda step: step  # finds the step of a job by its wildcards

    def resources(self) -> dict[str, Any]:
        """The resources of a rule. Each one slows planning, so a machine without GPUs gets only those that it uses."""
        memory = with_signature(lambda wildcards, attempt=1: self.megabytes(self._of_job(wildcards), attempt))
        if self.is_local and self.plan.config.device != "cuda" and not devices.likely():
            return {"gpu": 0, "mem_mb": memory}
        gpus = with_signature(lambda wildcards: int(self.on_gpu(self._of_job(wildcards))))
        time = with_signature(
            lambda wildcards, attempt=1, threads=1: self.minutes(self._of_job(wildcards), attempt, threads)
        )
        return {"gpu": gpus, NEEDED_GPUS: gpus, "mem_mb": memory, "runtime": time}

    def _of_job(self, wildcards: Any) -> Step:
        return self.step_of(wildcards)

    def inputs(self, step: Step) -> dict[str, list[Input]]:
        """What a job reads, with what only a workflow splits off: parts of features, and networks that get a GPU."""
        inputs = step.inputs()
        if step.parts and step.stage.outputs:
            names = dict(zip(("parts", "descriptions"), step.stage.outputs, strict=True))
            inputs |= {kind: [part.file(name) for part in step.split()] for kind, name in names.items()}
        return inputs | ({"networks": [networks.file()]} if (networks := self.networks(step)) else {})

    def networks(self, step: Step) -> Step | None:
        """The step that runs the networks of long tracks, if it gets a GPU."""
        if "networks" not in step.stage.input_names:
            return None
        networks = self.plan.step(step.video.name, "networks", step.name)
        return networks if self.on_gpu(networks) else None

    def on_gpu(self, step: Step) -> bool:
        """Whether a job computes on a GPU if it gets one. It never affects the results."""
        device = self.plan.config.device
        if (
            device == "cpu"
            or step.stage.gpu_speed is None
            or (device == "auto" and self._here() and not devices.likely())
        ):
            return False
        if self.restores(step) or (device == "auto" and (not self._pays(step) or self._would_idle(step))):
            return False
        chosen = device == "cuda" and self._here() and devices.likely()
        return step.uses_gpu() or (chosen and step.stage.tracks and step.preset.uses_torch)

    def _pays(self, step: Step) -> bool:
        """Whether a GPU is worth its queue. For the short jobs of the fast presets it is not."""
        choice = step.stage.gpu_choice(step)
        if choice is GpuChoice.ALWAYS or (choice is GpuChoice.IF_LONG_OR_LOCAL and self._here()):
            return True
        return choice is not GpuChoice.NEVER and self.cost(step).device_seconds > costs.GPU_PAYS

    def _would_idle(self, step: Step) -> bool:
        """Whether a job that suits a CPU would reserve a cluster's GPU, and then hardly use it.

        For ``optimize``, only the size of the model counts, whatever networks the preset's other jobs run.
        """
        if self._here() or not (step.stage.part_of or step.stage.per == "preset"):
            return False
        is_small = has_small_model(step.preset) if _only_fits(step) else suits_a_cpu(step.preset)
        return is_small and self._with_gpu(step, threads=1).gpu_use < MIN_GPU_USE

    def timing(self, step: Step, threads: int = 1) -> Timing:
        """How long a job works on the reference machine's host, and on its GPU if it gets one."""
        if self.on_gpu(step):
            return self._with_gpu(step, max(1, threads))
        return Timing(host=self.cost(step).elapsed(max(1, threads)))

    def _with_gpu(self, step: Step, threads: int) -> Timing:
        cost = self.cost(step)
        return Timing(cost.start + cost.single + cost.host / threads, cost.device_seconds / self._gpu_speed(step))

    def _gpu_speed(self, step: Step) -> float:
        """The cores that a job's GPU replaces."""
        if _only_fits(step) and has_small_model(step.preset):
            return costs.PUBLISHED_SPEED["cadex"]  # even smaller steps cannot fill a GPU any better
        return self._published_speed(step) or step.stage.gpu_speed or 1.0

    def _published_speed(self, step: Step) -> float | None:
        """The cores that a GPU replaces in a training whose authors report its time."""
        if not step.stage.fits or step.preset.long_tracks:
            return None
        return costs.PUBLISHED_SPEED.get(step.preset.model.kind)

    def expected_with_gpu(self, step: Step, threads: int = 1) -> Timing:
        """:meth:`timing` with the measured pace of a compiled fit. Time limits ignore it: a node may not compile."""
        timing = self._with_gpu(step, max(1, threads))
        measured = costs.compiled_fit(step.video.size, step.preset) if _only_fits(step) else None
        return timing if measured is None else timing._replace(device=measured)

    def seconds(self, step: Step, threads: int = 1) -> float:
        """How long a job probably takes, without any reserve."""
        if self.on_gpu(step):
            return self.expected_with_gpu(step, threads).seconds / self.plan.config.jobs.speed
        cost = self.cost(step)
        if self._here() and sys.platform == "linux":
            cost = cost._replace(start=FORKED_SHARE * cost.start)
        return cost.elapsed(max(1, threads)) / self.plan.config.jobs.speed

    def minutes(self, step: Step, attempt: int = 1, threads: int = 1) -> int:
        """A job's ``runtime``."""
        slack = costs.PUBLISHED_SLACK if self._published_speed(step) else costs.TIME_SLACK
        return costs.minutes(self.timing(step, threads).seconds, self.plan.config.jobs.speed, attempt, slack)

    def megabytes(self, step: Step, attempt: int = 1) -> int:
        """A job's ``mem_mb``."""
        cost = self.cost(step)
        if not self._here():
            cost = cost._replace(megabytes=cost.megabytes + SNAKEMAKES_MB)
        return costs.megabytes(cost, self.plan.config.jobs.memory, attempt, on_gpu=self.on_gpu(step))

    def cost(self, step: Step) -> Cost:
        """What one job costs."""
        cost = self._of_computing(step)
        if not self.restores(step):
            return cost
        megabytes = cost.megabytes if step.stage.relabel else costs.PLAIN_MB
        return Cost(0.0, megabytes, START, single=cost.disk / COPIED_BYTES_PER_SECOND, disk=cost.disk)

    def _of_computing(self, step: Step) -> Cost:
        """The cost of a job's stage, or its share if the workflow splits that into several jobs."""
        if self.networks(step):
            return costs.chaining(step.video.size, step.options)
        cost = step.cost()
        if step.stage.per == "method" and step.part:
            count = part_of(step.part)[1]
            return cost.repeated(1 / count)._replace(disk=cost.disk / count)
        return cost._replace(seconds=0.0, start=START) if step.parts and step.stage.outputs else cost


def _only_fits(step: Step) -> bool:
    """Whether a job trains a model, and does not also run the stages before that."""
    return step.stage.fits and not step.stage.inner
