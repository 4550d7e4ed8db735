"""Removes outdated results from their documented paths, so that whatever reads one gets the current result or none.

The results stay in their keyed folders and in the store, from which they return with their former options.
"""

import contextlib
import os
from collections.abc import Collection, Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from everypoint.base.artifacts.runs.key import KEY_FILE, Key, load_finished_key, load_key
from everypoint.base.artifacts.runs.plan_record import PlanRecord
from everypoint.base.artifacts.runs.records import Records
from everypoint.base.artifacts.runs.removal import move_edits_aside
from everypoint.errors import ends_with_a_sentence
from everypoint.pipeline.plan.plan import Plan, PlannedVideo
from everypoint.pipeline.plan.recording import unplanned_shot_folders
from everypoint.pipeline.plan.report_files import withdraw_report
from everypoint.pipeline.plan.rules import report_key
from everypoint.pipeline.stages.framework.declaration import Stage, Step, all_stages
from everypoint.pipeline.stages.framework.keyed import owner_of
from everypoint.pipeline.stages.framework.keys import frames_for
from everypoint.pipeline.stages.framework.publishing import retire_all, withdraw


class Published(NamedTuple):
    """A finished result in its documented folder."""

    stage: Stage
    preset: str  # empty for a result of the whole video
    folder: Path
    key: Key


@ends_with_a_sentence()
def withdraw_outdated(plan: Plan, record: PlanRecord) -> None:
    """Withdraw the outdated results of the run's videos and their shots, and the report if it shows any."""
    existing = (plan.video(name) for name in record.last if os.path.isdir(f"{plan.results}/{name}"))
    count = sum(_withdraw_of_video(plan, video, record) for video in existing)
    of_shots = [result for shot in unplanned_shot_folders(plan) for result in _published_in(Path(plan.results, shot))]
    for result in of_shots:
        withdraw(result.stage, result.folder, plan.store)
    withdraw_report(plan, report_key(plan).digest, shows_outdated=bool(count or of_shots))


@ends_with_a_sentence()
def withdraw_at_the_end(plan: Plan, unfinished: Iterable[Step]) -> None:
    """Withdraw what could not be judged at the start: files without a key that no job has replaced."""
    for step in (step for step in unfinished if step.stage.is_published):
        if (folder := Path(plan.places.documented(step))).is_dir() and not load_finished_key(folder):
            withdraw(step.stage, folder, plan.store)


def _withdraw_of_video(plan: Plan, video: PlannedVideo, record: PlanRecord) -> bool:
    """Unpublish a video's outdated results, and return whether the report has shown any of them.

    Results that the run no longer makes go if they are objects or exports, or if their frames or tracks are outdated.
    Dependents go before their inputs, so that the next run still finds them outdated if this one is killed.
    """
    steps = (step for step in video.steps.values() if step.stage.is_published)
    jobs = {Path(plan.places.documented(job)): job for step in steps for job in step.jobs()}
    outdated = {folder: job for folder, job in jobs.items() if _is_outdated(plan, job, folder)}
    presets = record.last[video.name]
    replaced = {job.name for job in outdated.values() if job.stage.folder in ("frames", "tracks")}
    others = list(_published_in(Path(video.results), without=jobs))
    for result in others:
        is_dropped = result.stage.name == "objects" or (result.stage.name == "export" and result.preset in presets)
        if is_dropped or result.preset in replaced:  # no job will replace it
            withdraw(result.stage, result.folder, plan.store)
            retire_all(result.stage, result.folder, plan.store)
    left_out = _stale_results_of_other_presets(plan, video, record, others)
    for result in reversed(left_out):
        withdraw(result.stage, result.folder, plan.store)
    for folder, job in outdated.items():
        withdraw(job.stage, folder, plan.store)
    return bool(outdated or left_out)


def _is_outdated(plan: Plan, job: Step, folder: Path) -> bool:
    """Whether the documented folder of a job has another result. If it has the right one, edits are moved aside."""
    if plan.places.is_published(job):
        return False
    _mark_as_new(plan, job)
    if (key := load_key(folder / KEY_FILE)) is None:  # publishing compares such files with the new ones
        return False
    if not key.stands_for(plan.places.key(job)._replace(owner=owner_of(job))):
        return True
    move_edits_aside((folder / name for name in key.files), Records.of(folder), root=Path(job.video.results))
    return False


def _stale_results_of_other_presets(
    plan: Plan, video: PlannedVideo, record: PlanRecord, results: Iterable[Published]
) -> list[Published]:
    """The published results of presets outside this run whose inputs it changes, directly or transitively.

    Each result is listed before those that depend on it. Jobs are identified by the names of their logs.
    """
    entries, own = record.videos[video.name], record.last[video.name]
    current = {log: job.digest for preset in own for log, job in entries[preset].items()}
    current.setdefault("objects", "")  # a run without this job means that the objects were removed
    left_out = {preset: jobs for preset, jobs in entries.items() if preset not in own}
    former = ((log, job) for jobs in left_out.values() for log, job in jobs.items() if job.shown)
    changed = {job.digest for log, job in former if current.get(log, job.digest) != job.digest}
    frames = plan.places.key(video.chain.description)

    def reads_changed(result: Published) -> bool:
        inputs, wanted = dict(result.key.parts.get("inputs", {})), [frames_for(result.stage, frames)]
        return inputs.pop("frames", wanted) != wanted or any(changed.intersection(of) for of in inputs.values())

    remaining, outdated = [result for result in results if result.preset in left_out], list[Published]()
    while found := list(filter(reads_changed, remaining)):
        changed.update(result.key.digest for result in found)
        remaining = [result for result in remaining if result not in found]
        outdated += found
    return outdated


def _published_in(video: Path, without: Collection[Path] = ()) -> Iterator[Published]:
    """The finished results in the documented folders of a video, except those folders."""
    names = set(os.listdir(video)) if video.is_dir() else ()
    for stage in all_stages().values():
        if stage.is_published and not stage.instead_of and stage.folder in names:
            top = video / stage.folder
            pattern = "[!.]*/[!.]*/" if stage.name == "export" else "[!.]*/"
            for folder in top.glob(pattern) if stage.per == "preset" else [top]:
                if folder not in without and (key := load_finished_key(folder)):
                    preset = folder.relative_to(top).parts[0] if stage.per == "preset" else ""
                    yield Published(stage, preset, folder, key)


def _mark_as_new(plan: Plan, step: Step) -> None:
    """Give a result that returns to its documented path the present time, so that users' rules run again."""
    if plan.places.is_finished(step):
        folder = Path(plan.places.folder(step))
        for name in key.files if (key := load_key(folder / KEY_FILE)) else ():
            with contextlib.suppress(OSError):
                os.utime(folder / name)
