"""The folder in which an experiment keeps its table, its scores and its figures, which later runs leave alone."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

from everypoint.applications.report.data import VideoReport, modes_of
from everypoint.applications.report.experiment import Comparison, Experiment
from everypoint.applications.report.experiment_tables import FILES
from everypoint.applications.report.figures.catalogue import chart_names, files_of
from everypoint.applications.report.table import metrics_csv, tracks_meta
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import fingerprint_of

FOLDER = "report/experiments"
MAX_NAME_LENGTH = 40  # of the methods' names in that of a folder
TABLES = *(Path(name).name for name in FILES), "metrics.csv"


def file_names(experiment: Experiment) -> list[str]:
    """The paths of all files of an experiment, within its folder."""
    return [*TABLES, *files_of(experiment.figure_names)]


def write_experiment(
    results: Path, videos: Sequence[VideoReport], experiment: Experiment, tables: Sequence[Comparison]
) -> Path:
    """Write the latest table into ``report/``, and all files into the experiment's folder, which is returned."""
    from everypoint.applications.report.figures.writing import write_figures  # matplotlib is slow to import

    folder = f"{FOLDER}/{experiment.name or default_name(videos, experiment)}"
    texts = {name: text_of(tables) for name, text_of in FILES.items()}
    own = {Path(name).name: text for name, text in texts.items()} | {
        "metrics.csv": metrics_csv(videos, experiment.runs)
    }
    for name, text in (texts | {f"{folder}/{name}": text for name, text in own.items()}).items():
        atomic.write_bytes(results / name, text.encode("utf-8", "replace"))
    write_figures(results / folder, videos, tables, experiment)
    return results / folder


def with_figures(experiment: Experiment, videos: Sequence[VideoReport]) -> Experiment:
    """An experiment that names no figures gets the charts for which its results have data."""
    results = [result for video in videos for result in video.results.values()]
    rows = [row for result in results for row in result.train_rows]
    scored, filters = any("average_jaccard" in row for row in rows), any(result.filter_stats for result in results)
    names = chart_names(modes_of(videos), fits=bool(rows), scores_fits=scored, filters=filters)
    return experiment._replace(figures=experiment.figures or names)


def default_name(videos: Sequence[VideoReport], experiment: Experiment) -> str:
    """The methods' names, and a digest of all that is compared: options, seeds, videos, frames and protocol."""
    compared = [
        [video.name, run, tracks_meta(result), result.metrics and result.metrics["protocol"]]
        for video in videos
        for run, result in video.results.items()
    ]
    names = re.sub(r"[^\w.+-]", "_", "+".join(experiment.runs), flags=re.ASCII)[:MAX_NAME_LENGTH]
    return f"{names}-{fingerprint_of([compared, experiment.baseline, list(experiment.published)])[:6]}"
