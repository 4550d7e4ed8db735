"""The folder in which an experiment keeps its table, its scores and its figures, which later runs leave alone."""

from collections.abc import Sequence
from pathlib import Path

from everypoint.applications.report.data import VideoReport
from everypoint.applications.report.experiment import Comparison, Experiment
from everypoint.applications.report.experiment_tables import FILES
from everypoint.applications.report.figures.catalogue import files_of
from everypoint.applications.report.table import metrics_csv
from everypoint.base.artifacts import atomic

FOLDER = "report/experiments"
TABLES = *(Path(name).name for name in FILES), "metrics.csv"


def file_names(experiment: Experiment) -> list[str]:
    """The paths of all files of an experiment, within its folder."""
    return [*TABLES, *files_of(experiment.figure_names)]


def write_experiment(
    results: Path, videos: Sequence[VideoReport], experiment: Experiment, tables: Sequence[Comparison]
) -> Path:
    """Write the latest table into ``report/``, and all files into the experiment's folder, which is returned."""
    from everypoint.applications.report.figures.writing import write_figures  # matplotlib is slow to import

    folder = f"{FOLDER}/{experiment.name}"
    texts = {name: text_of(tables) for name, text_of in FILES.items()}
    own = {Path(name).name: text for name, text in texts.items()} | {
        "metrics.csv": metrics_csv(videos, experiment.runs)
    }
    for name, text in (texts | {f"{folder}/{name}": text for name, text in own.items()}).items():
        atomic.write_bytes(results / name, text.encode("utf-8", "replace"))
    write_figures(results / folder, videos, tables, experiment)
    return results / folder
