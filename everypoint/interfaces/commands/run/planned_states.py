"""Corrects the states that logs give by the record of what is current: a job is done only while its result is there."""

from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.runs.key import load_finished_key
from everypoint.base.artifacts.runs.plan_record import PlanRecord
from everypoint.interfaces.commands.run.job_states import JobState

REPORT_LOG = "report/report.log"


def reconciled_states(
    results: Path, jobs: Iterable[JobState], driver_states: Mapping[str, Any], *, is_active: bool
) -> list[JobState]:
    """Merge the states of jobs from their logs with those from the plan's record and the results on disk.

    The log wins for jobs outside the record, such as shards, for running jobs and those of a live driver, and for the
    unfinished jobs of the last run.
    ``driver_states`` are those that the last driver has noted, and ``is_active`` tells whether it lives.
    """
    record, states = PlanRecord.load(results), dict[str, str]()
    for video in record.videos:
        states |= {f"{video}/logs/{log}.log": state for log, state in _states_of(results, record, video).items()}
    if record.last:
        is_done = load_finished_key(results / "report") and (results / "report/summary.json").exists()
        states[REPORT_LOG] = "done" if is_done else "waiting"
    wanted = {*driver_states, REPORT_LOG, *_logs_of_last_run(record)}
    for job in jobs:
        is_planned = job.video in record.videos or job.log in states
        is_live = job.state == "running" or (is_active and job.log in driver_states)
        is_published = job.stage == "publish" and states.get(job.log) == "done"  # a driver that stops does that itself
        if not is_planned or is_live or (job.state != "done" and job.log in wanted and not is_published):
            states[job.log] = job.state
    return [JobState.from_log_path(log, state) for log, state in sorted(states.items())]


def _logs_of_last_run(record: PlanRecord) -> Iterator[str]:
    for video, presets in record.last.items():
        planned = record.videos.get(video, {})
        yield from (f"{video}/logs/{log}.log" for preset in presets for log in planned.get(preset, ()))


def _states_of(results: Path, record: PlanRecord, video: str) -> dict[str, str]:
    """The states of a video's jobs by the names of their logs. A preset that was left out counts only if it is done.

    A missing intermediate result is not listed, since no job may need it.
    """
    folder, states = results / video, dict[str, str]()
    for preset, jobs in record.videos[video].items():
        missing = {log for log, job in jobs.items() if job.shown and not job.is_published(folder)}
        if missing and preset not in record.last.get(video, ()):
            continue
        for log, job in jobs.items():
            if (job.shown and log not in missing) or job.is_finished(folder):
                states[log] = "done"
            elif job.shown:
                states[log] = "waiting"
        if "shots" not in jobs:  # else its shots are published, and not the video
            states[f"publish.{preset}"] = "waiting" if missing else "done"
    return states
