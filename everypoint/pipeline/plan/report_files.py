"""Which files of the report a run replaces or withdraws. Those of other experiments stay in their folders."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

from everypoint.applications.report.experiment_files import FOLDER as EXPERIMENTS
from everypoint.applications.report.experiment_tables import FILES
from everypoint.base.artifacts.runs.records import UNFINISHED
from everypoint.base.artifacts.runs.result import SCORES_FILE
from everypoint.base.artifacts.runs.rewriting import RewrittenFiles
from everypoint.pipeline.plan.plan import Plan

SUMMARY = "report/summary.json"


def report_of(results: str | Path) -> RewrittenFiles:
    """The files of all reports in a folder of results."""
    return RewrittenFiles(Path(results), Path(results, "report"))


def save_report_edits(plan: Plan) -> None:
    """Move aside the edited ones of the files that the run's report replaces."""
    report_of(plan.results).save_edits(plan.report_files)


@contextlib.contextmanager
def writing_report(plan: Plan, digest: str = UNFINISHED) -> Iterator[None]:
    """Guard a block that writes the report, and remove what only the former one had.

    ``summary.json`` goes too. A report with failures does not write it, so the rule makes the report again.
    """
    names = plan.report_files
    obsolete = {*_latest_files(plan), *_experiment_files(plan), *FILES}.difference(names)
    with report_of(plan.results).writing(names, digest, obsolete=[*sorted(obsolete), SUMMARY]):
        yield


def withdraw_report(plan: Plan, digest: str, *, shows_outdated: bool) -> None:
    """Mark the report as outdated unless it has this digest.

    It is removed if it ``shows_outdated`` results. A table with a name of the user's choice goes in any case, because
    it may be older than the last report.
    """
    report = report_of(plan.results)
    if (key := report.key) is None or (key.digest == digest and not shows_outdated):
        return
    names = [*_latest_files(plan), SCORES_FILE] if shows_outdated else []
    report.withdraw(names + (_experiment_files(plan) if shows_outdated or plan.config.table.name else []))


def _latest_files(plan: Plan) -> list[str]:
    """The page and the tables of the last run."""
    return sorted(name for name in report_of(plan.results).names if not name.startswith(f"{EXPERIMENTS}/"))


def _experiment_files(plan: Plan) -> list[str]:
    """What runs have written into the folder of this run's experiment."""
    folder = f"{EXPERIMENTS}/{plan.experiment['name']}/" if plan.experiment else None
    return sorted(name for name in report_of(plan.results).names if folder and name.startswith(folder))
