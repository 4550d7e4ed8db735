"""Enters the jobs of a run into the record of what is current, which withdrawing, ``status`` and ``clean`` ask."""

import contextlib
import os
from pathlib import Path

from everypoint.base.artifacts.runs.plan_record import Jobs, PlannedJob, PlanRecord
from everypoint.base.artifacts.runs.records import FRAMES
from everypoint.data.video.sources.names import SHOT
from everypoint.data.video.sources.recorded import read_sources
from everypoint.errors import ResourceError, ends_with_a_sentence
from everypoint.pipeline.plan.finishing import log_name
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.stages.framework.declaration import Step


@ends_with_a_sentence()
def record_plan(plan: Plan) -> PlanRecord:
    """Replace the entries of the run's videos and presets, and empty those of shots that no longer exist."""
    record = PlanRecord.load(Path(plan.results))
    record.last = {}
    record.videos |= {shot: {} for shot in unplanned_shot_folders(plan)}
    for video in plan.videos.entries:
        _enter(plan, record, video)
    record.save(Path(plan.results))
    return record


def record_new_shots(plan: Plan, record: PlanRecord) -> None:
    """Add the shots that the run has found since it started."""
    videos = plan.videos
    unknown = (name for name in videos.entries if videos.is_split(name) and f"{name}-shot01" not in record.last)
    if found := [name for name in unknown if videos.parts(name) != [name]]:
        for video in found:
            _enter(plan, record, video)
        with contextlib.suppress(ResourceError):  # a full disk must not stop the driver
            record.save(Path(plan.results))


def unplanned_shot_folders(plan: Plan) -> list[str]:
    """The names of shot folders of this run's videos that the plan lacks: obsolete, or not yet detected again."""
    videos = plan.videos
    shots = [name for name in os.listdir(plan.results) if (of := SHOT.match(name)) and of["parent"] in videos.entries]
    if not shots:
        return []
    named_like_shots = read_sources(Path(plan.results))  # a video of its own may have such a name
    return sorted(set(shots).difference(videos.all_parts(), named_like_shots))


def _enter(plan: Plan, record: PlanRecord, video: str) -> None:
    for name in dict.fromkeys([video, *plan.videos.parts(video)]):
        record.last[name] = plan.runs_of(name)
        record.videos.setdefault(name, {}).update({preset: _jobs(plan, name, preset) for preset in record.last[name]})


def _jobs(plan: Plan, name: str, preset: str) -> Jobs:
    """All jobs that a preset needs for a video or shot. A video that is split has only the search for its shots."""
    video = plan.video(name)
    is_split = plan.videos.is_split(name) and not video.shot
    shown = [plan.step(name, "shots")] if is_split else plan.shown(name, preset)
    steps = {step.identity: step for last in shown for step in last.with_inputs() if step.video is video}
    needed = [*steps.values(), *(video.chain.networks(of) for of in steps.values() if of.stage.name == "long_tracks")]
    jobs = {job.identity: job for step in needed for job in step.jobs()}
    identities = {job.identity for job in shown}
    return {log_name(job): _planned(plan, job, is_shown=job.identity in identities) for job in jobs.values()}


def _planned(plan: Plan, job: Step, *, is_shown: bool) -> PlannedJob:
    places, video = plan.places, f"{job.video.results}/"
    folder = places.folder(job).removeprefix(video)
    shown = places.documented(job).removeprefix(video) if job.stage.is_published else folder
    files = [name for name in job.stage.outputs if name != FRAMES]  # which may be deleted to free space
    return PlannedJob(places.key(job).digest, folder, shown if is_shown else "", files)
