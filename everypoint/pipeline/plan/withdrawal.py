"""Removes outdated results from their documented paths, so that whatever reads one gets the current result or none.

The results stay in their keyed folders and in the store, from which they return with their former options.
"""

import contextlib
import os
from collections.abc import Iterable, Iterator
from pathlib import Path

from everypoint.base.artifacts.runs.edits import move_edits_aside
from everypoint.base.artifacts.runs.key import KEY_FILE, load_key
from everypoint.errors import ends_with_a_sentence
from everypoint.pipeline.plan.plan import Plan, PlannedVideo
from everypoint.pipeline.plan.report_files import withdraw_report
from everypoint.pipeline.stages.framework.declaration import Stage, Step, all_stages, stage_named
from everypoint.pipeline.stages.framework.keyed import owner_of
from everypoint.pipeline.stages.framework.publishing import retire_all, withdraw


@ends_with_a_sentence()
def withdraw_outdated(plan: Plan, videos: Iterable[str]) -> None:
    """Withdraw the outdated results of these videos or shots, and the report if it shows any. Move edits aside."""
    existing = (plan.video(name) for name in videos if os.path.isdir(f"{plan.results}/{name}"))
    if sum(_withdraw_of_video(plan, video) for video in existing):
        withdraw_report(Path(plan.results))


@ends_with_a_sentence()
def withdraw_at_the_end(plan: Plan, unfinished: Iterable[Step]) -> None:
    """Withdraw what could not be judged at the start: results of shots, and keyless files that no job has replaced."""
    for shot in (
        shot for name in filter(plan.videos.is_split, plan.videos.entries) for shot in plan.videos.parts(name)
    ):
        _withdraw_of_video(plan, plan.video(shot))
    for step in (step for step in unfinished if step.stage.is_published):
        if (folder := Path(plan.places.documented(step))).is_dir() and not _is_keyed(folder):
            withdraw(step.stage, folder, plan.store)


@ends_with_a_sentence()
def save_edited_intermediates(plan: Plan, steps: Iterable[Step]) -> None:
    """Move aside the edited files of the intermediate results that these steps are about to replace."""
    for step in (step for step in steps if not step.stage.is_published):
        if key := load_key((folder := Path(plan.places.folder(step))) / KEY_FILE):
            move_edits_aside(folder, key.files, key, root=Path(step.video.results))


def _is_keyed(folder: Path) -> bool:
    return bool((key := load_key(folder / KEY_FILE)) and key.files)


def _withdraw_of_video(plan: Plan, video: PlannedVideo) -> bool:
    """Returns whether any result was outdated."""
    jobs = [job for step in video.steps.values() if step.stage.is_published for job in step.jobs()]
    unpublished = {Path(plan.places.documented(job)): job for job in jobs if not plan.places.is_published(job)}
    outdated: dict[Path, Step] = {}
    for folder, job in unpublished.items():
        _mark_as_new(plan, job)
        if (key := load_key(folder / KEY_FILE)) is None:  # publishing compares such files with the new ones
            continue
        if key.stands_for(plan.places.key(job)._replace(owner=owner_of(job))):
            move_edits_aside(folder, key.files, key, root=Path(video.results))
        else:
            outdated[folder] = job
    wanted = {plan.places.documented(job) for job in jobs}
    abandoned = [place for place in _possibly_obsolete(plan, video, outdated.values()) if place[1] not in wanted]
    for stage, name in abandoned:  # first, since only the outdated results tell that these are outdated too
        withdraw(stage, Path(name), plan.store)
        retire_all(stage, Path(name), plan.store)
    for folder, job in outdated.items():
        withdraw(job.stage, folder, plan.store)
    return bool(outdated)


def _possibly_obsolete(plan: Plan, video: PlannedVideo, outdated: Iterable[Step]) -> Iterator[tuple[Stage, str]]:
    """Yield the published folders to remove if the plan no longer produces them.

    These are exports and objects, and whatever was made from frames or tracks that are outdated now.
    """
    # A stage that runs per preset has a subfolder with its name. One that runs per video has the name "".
    names = {step.name for step in outdated if step.stage.folder in ("frames", "tracks")}
    stages = [stage for stage in all_stages().values() if stage.is_published and not stage.instead_of]
    for stage in (stage for stage in stages if stage.name not in ("export", "shots")):
        for name in names | ({""} if stage.name == "objects" else set()):
            folder = f"{video.results}/{stage.folder}/{name}".removesuffix("/")
            if bool(name) == (stage.per == "preset") and os.path.exists(f"{folder}/{stage.result}"):
                yield stage, folder
    for name in plan.runs_of(video.name):
        for export in filter(_is_keyed, Path(video.results, "export", name).glob("[!.]*/")):
            yield stage_named("export"), export.as_posix()


def _mark_as_new(plan: Plan, step: Step) -> None:
    """Give a result that returns to its documented path the present time, so that users' rules run again."""
    if plan.places.is_finished(step):
        folder = Path(plan.places.folder(step))
        for name in key.files if (key := load_key(folder / KEY_FILE)) else ():
            with contextlib.suppress(OSError):
                os.utime(folder / name)
