"""The report of a run in which some videos failed."""

from __future__ import annotations

import sys
from pathlib import Path

from everypoint.applications.report.collect import collect
from everypoint.base.artifacts.runs.key import KEY_FILE
from everypoint.errors import EverypointError
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.stages.report import write


def partial(plan: Plan) -> None:
    """The report of what a run with failures finished. See :mod:`.display.closing` for the terminal.

    ``summary.json`` goes, so that the rule makes the report again once every video is done. Called by the workflow
    after a failed run; nothing here may hide the failure that brought us here, so nothing is raised.
    """
    if not plan.videos.entries:
        return
    results = Path(plan.results)
    for name in ("summary.json", KEY_FILE):
        (results / "report" / name).unlink(missing_ok=True)
    try:
        found = collect(results, plan.all_made(), plan.report_presets(), plan.streamed_sources())
        write(results, found, plan.report_presets(), plan.config.report, **plan.experiment())
    except EverypointError as error:
        _say(f"everypoint: there is no report: {error}")
    except Exception as error:  # noqa: BLE001 - see above
        _say(f"everypoint: there is no report, because of a bug in everypoint ({type(error).__name__}: {error})")


def _say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)  # noqa: T201 - the terminal of the person who runs the workflow
