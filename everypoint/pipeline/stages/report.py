"""Stage report: one page over all videos and presets, of a whole run or of what a run with failures finished."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from everypoint import __version__
from everypoint.applications.report.collect import collect
from everypoint.applications.report.data import VideoReport
from everypoint.applications.report.experiment import Experiment
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.result import Result
from everypoint.config.sections import ReportOptions
from everypoint.data.video.sources.discover import Entry

VERSION = 11


def write(
    results: Path,
    videos: Sequence[VideoReport],
    presets: Mapping[str, Any],
    options: ReportOptions,
    experiment: Mapping[str, Any] | None = None,
) -> None:
    """Write ``report.html``, ``metrics.csv`` and the tables of an experiment into the folder of results."""
    from everypoint.applications.report.html import write_report
    from everypoint.applications.report.software import software_used

    design = Experiment(**experiment) if experiment else None
    write_report(results / "report.html", results / "metrics.csv", videos, options, software_used(presets), design)


def run(
    results: Path,
    made: Mapping[str, Sequence[Result]],
    presets: Mapping[str, Any],
    options: ReportOptions,
    sources: Mapping[str, Entry] | None = None,
    experiment: Mapping[str, Any] | None = None,
) -> None:
    """Write the page, the tables and the figures, and ``report/summary.json``, which lists what they show."""
    write(results, collect(results, made, presets, sources), presets, options, experiment)
    summary = {"everypoint": __version__, "presets": list(presets), "videos": list(made)}
    atomic.write_json(results / "report" / "summary.json", summary)
