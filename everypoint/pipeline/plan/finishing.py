"""What the driver does for the results besides its jobs, and the command of the report."""

import contextlib
import logging
import os
import sys
from collections.abc import Iterable
from pathlib import Path

from everypoint.applications.report.collect import collect
from everypoint.base.artifacts.runs.key import KEY_FILE, load_finished_key, load_key
from everypoint.base.artifacts.runs.records import Records
from everypoint.base.artifacts.runs.removal import move_edits_aside, remove
from everypoint.errors import EverypointError, ResourceError, ends_with_a_sentence
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.report_files import save_report_edits, writing_report
from everypoint.pipeline.plan.rules import report_key
from everypoint.pipeline.stages import report
from everypoint.pipeline.stages.framework.declaration import Step
from everypoint.pipeline.stages.framework.keyed import is_stored
from everypoint.pipeline.stages.framework.publishing import keep, publish

logger = logging.getLogger(__name__)


@ends_with_a_sentence()
def fill_store(plan: Plan, *, before_deleting: bool) -> None:
    """Copy into the store what only the results have, and let it know their folder, which may have been moved."""
    store, results = plan.store, Path(plan.results)
    videos = (plan.video(name) for name in plan.videos.all_parts() if os.path.isdir(results / name))
    jobs = [job for video in videos for whole in video.steps.values() for job in whole.jobs()]
    for step in filter(is_stored, jobs):
        for folder in map(Path, (plan.places.documented(step), plan.places.folder(step))):
            key = load_key(folder / KEY_FILE)
            if before_deleting or key is None or not store.has(step.stage.folder, key.digest):
                with contextlib.suppress(*([] if before_deleting else [ResourceError])):  # it may be read-only
                    keep(step.stage, folder, store)
    with contextlib.suppress(ResourceError):
        if results.is_dir() and store.root.is_dir() and results.resolve() not in dict(store.users()):
            store.register(results)


@ends_with_a_sentence()
def save_all_edits(plan: Plan) -> None:
    """Move aside the files that Snakemake's ``--delete-all-output`` would delete, although no run has written them."""
    for video in map(plan.video, plan.videos.all_parts()):
        for job in (job for step in video.steps.values() for job in step.jobs()):
            if job.stage.is_published:
                _save_edited_outputs(job, Path(plan.places.documented(job)))
            save_edits_of(plan, job)
    save_report_edits(plan)


@ends_with_a_sentence()
def save_edits_of(plan: Plan, job: Step) -> None:
    """Move aside what no run has written among the outputs of a job, which Snakemake deletes before it starts."""
    folder = Path(plan.places.folder(job))
    if (key := load_key(folder / KEY_FILE)) is None or key.files:  # else they are those of a killed try
        _save_edited_outputs(job, folder)


def _save_edited_outputs(job: Step, folder: Path) -> None:
    if outputs := [folder / name for name in job.stage.outputs or [""] if (folder / name).exists()]:
        move_edits_aside(outputs, Records.of(folder), root=Path(job.video.results))


def forget_failures(plan: Plan) -> None:
    """Remove the records of failed jobs whose results are there now, or which the run no longer has."""
    for video in map(plan.video, plan.videos.all_parts()):
        if records := list(Path(video.results, "logs").glob("*.error.json")):
            jobs = (job for step in video.steps.values() for job in step.jobs())
            undone = {log_name(job) for job in jobs if not plan.places.is_available(job)}
            solved = (path for path in records if path.name.removesuffix(".error.json") not in undone)
            remove(solved, root=Path(video.results))


def log_name(step: Step) -> str:
    """The name of the log of a step's job, without its suffix."""
    return step.stage.log_name(step.name, step.part)


def publish_finished(plan: Plan, steps: Iterable[Step]) -> None:
    """Publish what a run has finished although a failure, a signal or a flag such as --until has stopped it early."""
    for step in (step for step in steps if step.stage.is_published):
        folder, target = Path(plan.places.folder(step)), Path(plan.places.documented(step))
        if (key := load_finished_key(folder)) and (folder / step.stage.result).exists():
            try:
                if key != load_key(target / KEY_FILE) or not (target / step.stage.result).exists():
                    publish(folder, plan.store)
            except EverypointError as error:
                logger.warning("%s is not published: %s", folder, error)


def write_report(plan: Plan) -> None:
    """The job of the rule report."""
    results, made = Path(plan.results), plan.all_made()
    with writing_report(plan, report_key(plan).digest):
        report.run(results, made, plan.report_presets(), plan.config.report, plan.streamed_sources(), plan.experiment)


def write_partial_report(plan: Plan) -> None:
    """The report of what a run with failures has finished. Nothing is raised, since that would hide the failure."""
    if not plan.videos.entries:
        return
    results = Path(plan.results)
    try:
        with writing_report(plan):
            found = collect(results, plan.all_made(), plan.report_presets(), plan.streamed_sources())
            report.write(results, found, plan.report_presets(), plan.config.report, plan.experiment)
    except EverypointError as error:
        sys.stderr.write(f"everypoint: there is no report: {error}\n")
    except Exception as error:  # noqa: BLE001 - see above
        cause = f"a bug in everypoint ({type(error).__name__}: {error})"
        sys.stderr.write(f"everypoint: there is no report, because of {cause}\n")
