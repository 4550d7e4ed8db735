"""What a run will take, before it starts: hours and bytes of every video, by the sizes that headers give.

The jobs are those of the plan: each result that the report shows is followed down to the video.
"""

from __future__ import annotations

import logging
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple

from everypoint.base.artifacts.atomic import free_bytes
from everypoint.base.host.progress import amount
from everypoint.config.flow import count_pairs
from everypoint.errors import some
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.parts import part_of
from everypoint.pipeline.plan.advice import Coming, advice, refusals
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.resources.gpu_use import Timing, gpu_lines, in_hours, lines_by_method
from everypoint.pipeline.plan.resources.needs import Needs
from everypoint.pipeline.plan.videos import UNKNOWN
from everypoint.pipeline.stages.framework.declaration import Step

SHOWN = 10  # videos that are listed
UNREADABLE_SHOWN = 100
LOGS = 700  # bytes of the log and the benchmark of one job
KEY_FRAMES_NOTE = (
    "times assume fast motion in every frame; slow videos need fewer key frames, and as little as a quarter of the time"
)
GPU_NOTE = "compiled fits have the pace of an H200, and other GPU hours are a guess: time one video first"

logger = logging.getLogger(__name__)


class Work(NamedTuple):
    """What one or several jobs take."""

    pairs: float = 0.0  # whose flows they compute; a shard has its part
    bytes: float = 0.0
    core_seconds: float = 0.0
    gpu_seconds: float = 0.0  # for which they hold a GPU
    device_seconds: float = 0.0  # in which it works


class JobEstimate(NamedTuple):
    """One job: what it takes, and whether its result is there already."""

    stage: str
    work: Work
    done: bool
    scratch: float = 0.0  # bytes that it needs only while it runs
    name: str = ""
    gpu_megabytes: float = 0.0

    @property
    def kind(self) -> str:
        """Its stage, and its preset or method."""
        return f"{self.stage} {self.name}".strip()


def total(jobs: Iterable[JobEstimate]) -> Work:
    """What jobs take together."""
    return Work(*map(sum, zip(*(job.work for job in jobs), strict=True)))


# ------------------------------------------------------------------------------------------------------- the jobs


def jobs_of(needs: Needs, video: str, coming: Coming | None = None) -> list[JobEstimate]:
    """The jobs of a video, each once. Before its shots are known, a video counts as one shot.

    ``coming`` tells whether the job of a step will compute; by default, if its result is nowhere.
    """
    plan, coming = needs.plan, coming or _missing(needs.plan)
    wanted = [step for part in plan.videos.parts(video) for steps in plan.video(part).wanted.values() for step in steps]
    return [_job(needs, step, done=_is_done(plan, step, coming)) for step in with_inputs(needs, wanted)]


def _missing(plan: Plan) -> Coming:
    return lambda step: not plan.places.is_available(step)


def with_inputs(needs: Needs, steps: Iterable[Step]) -> list[Step]:
    """The step of every job that is needed to make these."""
    wanted, found = list(steps), {}
    while wanted:
        for job in (job for job in wanted.pop().jobs() if job.identity not in found and job.stage.name != "shots"):
            found[job.identity] = job
            wanted += [one.step for given in needs.inputs(job).values() for one in given]
    return list(found.values())


def _is_done(plan: Plan, step: Step, coming: Coming) -> bool:
    """Whether a result will not be computed. A temporary part is also done when the whole is."""
    whole = {"window": "join", "networks": "long_tracks", "features": "features"}.get(step.stage.name)
    return not coming(step) or bool(whole and not coming(plan.step(step.video.name, whole, step.name)))


def _job(needs: Needs, step: Step, *, done: bool) -> JobEstimate:
    stage, cost, size, preset = step.stage.folder, needs.cost(step), step.video.size, step.preset
    on_gpu, seconds, pairs = needs.on_gpu(step), needs.seconds(step), 0.0
    if stage == "flow":
        pairs = count_pairs(size.frames, step.options.gaps) / part_of(step.part)[1]
    if stage == "tracks":
        pairs = costs.live_pairs(size, preset)
    if stage == "long_tracks" and not preset.stored_flows and preset.flow:
        pairs = count_pairs(size.frames, preset.flow.gaps)
    if stage == "window" and preset.flow:
        pairs = count_pairs(costs.windows(size, preset)[0].frames, preset.flow.gaps)
    temporary = stage == "networks" or (stage in ("features", "window") and step.part)
    disk = LOGS + (0.0 if temporary else cost.disk)
    work = Work(pairs, disk, core_seconds=seconds)
    if on_gpu:
        work = Work(pairs, disk, gpu_seconds=seconds, device_seconds=seconds * needs.expected_with_gpu(step).gpu_use)
    scratch = cost.disk if stage == "window" else 0.0
    return JobEstimate(stage, work, done, scratch, step.name, cost.device_megabytes if on_gpu else 0.0)


# ------------------------------------------------------------------------------------------------------- in words


class Estimate(NamedTuple):
    """Of a whole run: lines for people, the bytes of all results, and of those that are still to be written."""

    lines: list[str]
    bytes: float
    to_come: float
    free: int


def estimate(plan: Plan, coming: Coming | None = None, *, cluster: bool = False) -> Estimate:
    """What a run of this plan takes, video by video, on this machine or on a cluster's GPUs. See :func:`jobs_of`."""
    needs = Needs(plan, here=lambda: not cluster)
    jobs = {video: jobs_of(needs, video, coming) for video in plan.videos.entries}
    unreadable = [video for video in jobs if plan.videos.source_size(video) is UNKNOWN]
    counted = jobs.keys() - unreadable or jobs.keys()
    every = [job for video, found in jobs.items() if video in counted for job in found]
    drawn = [job.work.bytes for job in every if job.stage == "overlay"]
    page = costs.report(sum(drawn), 2 * len(drawn))
    whole, rest = total(every), total(job for job in every if not job.done)
    scratch = max((job.scratch for job in every if not job.done), default=0.0)
    to_come, free = rest.bytes + page + scratch, free_bytes(plan.results)
    lines = _table(plan, jobs, counted, whole)
    if unreadable:
        effect = "Their sizes are guessed" if len(counted) == len(jobs) else "The totals leave them out"
        lines.append(
            f"UNREADABLE: the header cannot be read or tells no length in {len(unreadable)} of {len(jobs)} videos: "
            f"{some(unreadable, UNREADABLE_SHOWN)}. {effect}."
        )
    timings = _gpu_timings(every)
    lines += [*lines_by_method(timings, _gpu_peaks(every), plan.config.jobs.per_gpu), *gpu_lines(timings, GPU_NOTE)]
    if any(preset.uses_key_frames for preset in plan.presets.values()):
        lines.append(KEY_FRAMES_NOTE)
    lines.append(f"on disk: {_by_stage(every)}; report {amount(page)}")
    if scratch:
        lines.append(f"each window that is being fitted needs up to {amount(scratch)} more")
    if rest != whole:
        lines.append(f"still to come: {hours(rest)}, {amount(rest.bytes)}")
    lines.append(f"free in {plan.results}: {amount(free)}")
    lines += [*advice(needs, coming or _missing(plan)), *(f"REFUSED: {sentence}" for sentence in refusals(plan))]
    if scratch > free:
        lines.append(
            f"WARNING: one window needs {amount(scratch)} and {amount(free)} are free in {plan.results}: lower the "
            "preset's windows.frames or frames.max_side, or choose another results folder"
        )
    elif to_come > free:
        lines.append(
            f"WARNING: {amount(to_come)} are to be written and {amount(free)} are free in {plan.results}: free space, "
            "choose another results folder, or run fewer videos at a time and delete their flow/ and features/ between"
        )
    return Estimate(lines, whole.bytes + page, to_come, free)


def warn_of_disk(plan: Plan, coming: Coming | None = None) -> None:
    """Log a warning if the results of a run will probably not fit on the disk."""
    found = estimate(plan, coming)
    if found.to_come > found.free:
        logger.warning("%s", found.lines[-1])


def _table(plan: Plan, jobs: Mapping[str, list[JobEstimate]], counted: Collection[str], whole: Work) -> list[str]:
    width = min(40, max(map(len, [*list(jobs)[:SHOWN], "all 0000 videos"])))
    lines = [f"{'video':<{width}} {'frames':>6} {'size':>10} {'pairs':>7} {'disk':>9}  time"]
    for video in list(jobs)[:SHOWN]:
        size, one = plan.videos.size(video), total(jobs[video])
        doubt = " (a guess: its header is incomplete)" if plan.videos.source_size(video) is UNKNOWN else ""
        shape = f"{size.width}x{size.height}"
        numbers = f"{size.frames:>6} {shape:>10} {one.pairs:>7.0f} {amount(one.bytes):>9}  {hours(one)}{doubt}"
        lines.append(f"{video[:width]:<{width}} {numbers}")
    if len(jobs) > SHOWN:
        lines.append(f"... and {len(jobs) - SHOWN} more")
    frames = sum(plan.videos.size(video).frames for video in counted)
    name = f"all {len(jobs)} videos" if 1 < len(jobs) == len(counted) else "in all"
    numbers = f"{frames:>6} {'':>10} {whole.pairs:>7.0f} {amount(whole.bytes):>9}  {hours(whole)}"
    return [*lines, f"{name:<{width}} {numbers}"]


def _gpu_timings(jobs: Iterable[JobEstimate]) -> dict[str, Timing]:
    """The time of the jobs that hold a GPU, by their stage and preset or method."""
    timings = defaultdict(list)
    for job in jobs:
        if held := job.work.gpu_seconds:
            timings[job.kind].append(Timing(held - job.work.device_seconds, job.work.device_seconds))
    return {name: Timing.total(parts) for name, parts in timings.items()}


def _gpu_peaks(jobs: Iterable[JobEstimate]) -> dict[str, float]:
    """The megabytes of GPU memory of the largest job of each kind."""
    peaks = defaultdict[str, float](float)
    for job in jobs:
        if job.gpu_megabytes:
            peaks[job.kind] = max(peaks[job.kind], job.gpu_megabytes)
    return peaks


def _by_stage(jobs: Iterable[JobEstimate]) -> str:
    stages = Counter[str]()
    for job in jobs:
        stages[job.stage] += job.work.bytes
    shown = [f"{stage} {amount(value)}" for stage, value in stages.most_common() if value >= 1e5]
    return ", ".join(shown) or "hardly anything"


def hours(one: Work) -> str:
    """``0.42 core hours and 12 GPU hours``."""
    kinds = {"core": one.core_seconds} | ({"GPU": one.gpu_seconds} if one.gpu_seconds else {})
    return " and ".join(f"{in_hours(seconds)} {kind} hours" for kind, seconds in kinds.items())
