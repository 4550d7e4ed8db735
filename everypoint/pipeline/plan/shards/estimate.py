"""What the outdated shards of a plan cost, judging by the headers of a sample of their clips."""

import contextlib
import functools
import heapq
import os
import statistics
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from everypoint.base.artifacts.atomic import free_bytes
from everypoint.base.host.progress import amount, duration
from everypoint.base.host.system import processors
from everypoint.config.cost import START_TORCH, Cost
from everypoint.config.user import VideoOptions
from everypoint.config.variants import runs_of
from everypoint.errors import some
from everypoint.pipeline.jobs import devices
from everypoint.pipeline.plan.display.view import count
from everypoint.pipeline.plan.make import CACHE
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.resources.estimate import KEY_FRAMES_NOTE, Work, hours, with_inputs
from everypoint.pipeline.plan.resources.gpu_use import MIN_GPU_USE, Timing, gpu_lines, lines_by_method, suits_a_cpu
from everypoint.pipeline.plan.resources.needs import Needs
from everypoint.pipeline.plan.resources.points import count_points
from everypoint.pipeline.plan.shards.orders import Demand
from everypoint.pipeline.plan.shards.planner import ShardPlan
from everypoint.pipeline.plan.shards.tasks import Task
from everypoint.pipeline.plan.videos import UNKNOWN, Videos

SAMPLED, LARGEST = 96, 16  # clips whose headers are read: evenly spaced ones for the time, large files for the memory
GPU_THREADS = 4
SUPERVISOR_MB, WORKER_MB = 300, 400  # with pyarrow while it publishes; at least, while numba compiles
DECODER_SECONDS = 0.1  # to start ffmpeg for a clip
GPU_NOTE = "GPU hours are a guess, and assume no gain from the compiled step: time one shard first"
BYTES_PER_POSITION, BYTES_PER_CLIP = 11.5, 1500


class ClipCost(NamedTuple):
    """What one clip takes with one preset, in a process that has started."""

    timing: Timing  # on one core, with a GPU where a stage uses it
    megabytes: float
    bytes: float
    on_gpu: bool
    gpu_megabytes: float = 0.0


NO_COST = ClipCost(Timing(), 0.0, 0.0, on_gpu=False)


class Estimator:
    """The requests of jobs and the forecast of a dry run. ``here`` tells whether jobs run on this machine."""

    def __init__(self, plan: ShardPlan, here: Callable[[], bool]) -> None:
        self.plan, self._here = plan, here
        self.clip_cost = functools.cache(self._clip_cost)

    @functools.cached_property
    def _outdated(self) -> list[Task]:
        return list({task.entry.name: task for shard in self.plan.pending.values() for task in shard.outdated}.values())

    @functools.cached_property
    def _even(self) -> list[Task]:
        size = min(SAMPLED, len(self._outdated))
        return [self._outdated[number * len(self._outdated) // size] for number in range(size)]

    @functools.cached_property
    def _needs(self) -> Needs:
        """Those of a run without shards on the sample."""
        sample = [*self._even, *heapq.nlargest(LARGEST, self._outdated, key=_file_bytes)]
        own = {
            task.entry.name: VideoOptions.model_validate(
                {"frames": task.options.frames, "queries": task.options.queries}
            )
            for task in sample
        }
        config = self.plan.config.model_copy(update={"per_video": own})
        videos = Videos(
            config, {task.entry.name: task.entry for task in sample}, Path(CACHE) if config.dataset else None
        )
        return Needs(Plan(config, videos, runs_of(config)), self._here)

    def _readable(self, names: list[str]) -> list[str]:
        """The clips whose header tells their size; all, with a guessed size, if there is none."""
        return [name for name in names if self._needs.plan.videos.source_size(name) is not UNKNOWN] or names

    def _clip_cost(self, preset: str) -> ClipCost:
        """What a clip takes on the device that its shard gets.

        A shard holds its GPU through all stages, and all of them may use it. So the choice is made for their sum.
        """
        by_stage = self._mean_cost(self._needs, preset)
        if not by_stage.on_gpu or self.plan.config.device == "cuda":
            return by_stage
        with_gpu = self._mean_cost(self._needs_on("cuda"), preset)
        if suits_a_cpu(self._needs.plan.presets[preset]) and with_gpu.timing.gpu_use < MIN_GPU_USE:
            return self._mean_cost(self._needs_on("cpu"), preset)
        return with_gpu

    def _needs_on(self, device: str) -> Needs:
        plan = self._needs.plan
        return Needs(Plan(plan.config.model_copy(update={"device": device}), plan.videos, plan.runs), self._here)

    def _mean_cost(self, needs: Needs, preset: str) -> ClipCost:
        """The mean time and disk space of a clip, and the largest memory."""
        sample = {name: self._cost_of(needs, name, preset) for name in self._readable(list(needs.plan.videos.entries))}
        if not sample:
            return NO_COST
        even = [sample[task.entry.name] for task in self._even if task.entry.name in sample] or [*sample.values()]
        return ClipCost(
            timing=Timing.total(cost.timing for cost in even).times(1 / len(even)),
            megabytes=max(cost.megabytes for cost in sample.values()),
            bytes=statistics.fmean(cost.bytes for cost in even),
            on_gpu=any(cost.on_gpu for cost in sample.values()),
            gpu_megabytes=max(cost.gpu_megabytes for cost in sample.values()),
        )

    def _cost_of(self, needs: Needs, name: str, preset: str) -> ClipCost:
        videos = needs.plan.videos
        steps = with_inputs(needs, needs.plan.video(name).chain.of_shard(preset))
        jobs = [(needs.cost(job), job, needs.on_gpu(job)) for job in steps]
        separate = Timing.total(map(needs.timing, steps))
        starts = sum(cost.start for cost, _, _ in jobs)
        size = videos.size(name)
        frames_mb = min(3e-6 * size.frames * size.pixels, videos.config.jobs.frames_mb)
        return ClipCost(  # the next clip is decoded meanwhile
            timing=Timing(DECODER_SECONDS + separate.host - starts, separate.device),
            megabytes=2 * frames_mb + max(WORKER_MB, *(cost.megabytes for cost, _, _ in jobs)),
            bytes=BYTES_PER_CLIP + BYTES_PER_POSITION * size.frames * count_points(videos, name),
            on_gpu=any(gpu for _, _, gpu in jobs),
            gpu_megabytes=max((cost.device_megabytes for cost, _, gpu in jobs if gpu), default=0.0),
        )

    def demand(self, preset: str, shard: int) -> Demand:
        """What the job of a shard needs. Jobs on CPUs get one thread each, unless cores would be idle."""
        clips = len(self.plan.pending[preset, shard].outdated)
        clip = self.clip_cost(preset) if clips else NO_COST
        spare = max(1, processors() // len(self.plan.pending)) if self._here() else 1
        seconds, disk = clips * clip.timing.seconds, clips * clip.bytes
        cost = Cost(0.0, SUPERVISOR_MB + clip.megabytes, START_TORCH, single=seconds, disk=disk)
        return Demand(cost, clip.on_gpu, self._gpu_threads if clip.on_gpu else spare)

    @functools.cached_property
    def _gpu_threads(self) -> int:
        """The threads of a job with a GPU. On this machine, they leave cores for a job on each of the other GPUs."""
        if not self._here():
            return GPU_THREADS
        return max(1, min(GPU_THREADS, processors() // devices.jobs_at_once(self.plan.config.jobs.per_gpu)))

    def lines(self) -> list[str]:
        """What the run will take, in a few lines whatever its size."""
        plan, lines, with_gpu, peaks = self.plan, [], {}, {}
        shards = len({shard for shard, _ in plan.assignment.clips.values()})
        lines.append(f"{count(len(plan.assignment.clips), 'clip')} in {count(shards, 'shard')}")
        for preset, total in plan.totals.items():
            counts = [len(shard.outdated) for (name, _), shard in plan.pending.items() if name == preset]
            lines.append(f"{preset}: {total - sum(counts):,} clips are up to date" + self._work(preset, counts))
            if sum(counts) and (clip := self.clip_cost(preset)).on_gpu:
                kind = f"the shards of {preset}"
                with_gpu[kind] = clip.timing.times(sum(counts) / plan.config.jobs.speed)
                peaks[kind] = clip.gpu_megabytes
        if self._outdated:
            videos = self._needs.plan.videos
            lines.append(f"estimated from the headers of {len(videos.entries)} clips")
            if any(preset.uses_key_frames for preset in self._needs.plan.presets.values()):
                lines.append(KEY_FRAMES_NOTE)
            lines.append(f"free in {plan.results}: {amount(free_bytes(plan.results))}")
            if unreadable := [name for name in videos.entries if videos.source_size(name) is UNKNOWN]:
                lines.append(f"The headers of {some(unreadable, 3)} among them cannot be read, or tell no length.")
            lines += [*lines_by_method(with_gpu, peaks, plan.config.jobs.per_gpu), *gpu_lines(with_gpu, GPU_NOTE)]
        return lines + [f"WARNING: {sentence}" for sentence in self.disk_warnings()]

    def _work(self, preset: str, counts: list[int]) -> str:
        if not sum(counts):
            return f"; {count(len(counts), 'shard')} will be written again" if counts else ""
        clip = self.clip_cost(preset)
        each = clip.timing.seconds / self.plan.config.jobs.speed
        work = Work(gpu_seconds=each * sum(counts)) if clip.on_gpu else Work(core_seconds=each * sum(counts))
        jobs = f"{count(len(counts), 'job')} of up to {duration(each * max(counts))}"
        time = hours(work).removeprefix("0 core hours and ")
        return f", {sum(counts):,} new or changed\n  {jobs}; in all {time} and {amount(clip.bytes * sum(counts))}"

    def disk_warnings(self) -> list[str]:
        """A sentence if the tracks will probably not fit on the disk."""
        to_come, free = sum(self.demand(*job).cost.disk for job in self.plan.pending), free_bytes(self.plan.results)
        sentence = f"{amount(to_come)} are to be written and {amount(free)} are free in {self.plan.results}."
        return [sentence] if to_come > free else []


def _file_bytes(task: Task) -> int:
    with contextlib.suppress(OSError):
        return os.path.getsize(task.entry.path)
    return 0
