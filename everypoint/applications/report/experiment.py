"""Compares the methods of an experiment: means and spreads over seeds, and paired differences over videos."""

from collections.abc import Collection, Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np

from everypoint.applications.report.data import VideoReport, finite, modes_of
from everypoint.applications.report.figures.catalogue import FigureName
from everypoint.applications.report.scores import MAIN, OF_JOINTS
from everypoint.base.artifacts.runs.fit_log import collapse, fits_of
from everypoint.config.experiment import COLUMN_INCHES, STRIP_FRAMES, PublishedScores
from everypoint.config.sections import EvaluateOptions
from everypoint.errors import some
from everypoint.evaluate import joints

OF_PAPERS = MAIN[:4]  # AJ, delta avg, OA and TC
METRICS = *OF_PAPERS, *OF_JOINTS[:2]
CONFIDENCE = 0.95


class Experiment(NamedTuple):
    """What the configuration asks of the table and the figures, as plain values."""

    runs: Mapping[str, Sequence[str]]  # by method, one per seed
    baseline: str
    dataset: str = ""  # its name, if all videos are whole ones of it
    published: Sequence[Mapping[str, object]] = ()
    name: str = "main"  # of its folder
    display_names: Mapping[str, str] = {}  # by method
    figures: Sequence[Sequence[str]] = ()  # the fields of each FigureName
    width_inches: float = COLUMN_INCHES
    strip_frames: int = STRIP_FRAMES
    recipes: Mapping[str, str] = {}  # by published row whose method runs here: how ours differs, or nothing
    supervision: Mapping[str, str] = {}  # by method, the name of the correspondences that it learns from

    @property
    def figure_names(self) -> list[FigureName]:
        """The figures that are drawn."""
        return [FigureName(*fields) for fields in self.figures]


class Protocol(NamedTuple):
    """How the videos of a run are tracked and scored."""

    dataset: str  # as in Experiment
    videos: int
    modes: Collection[str]
    sizes: Collection[tuple[int, ...]]  # (H, W) of the tracked frames
    query_strides: Collection[int]


class Score(NamedTuple):
    """One metric of one method, in the unit of ``metrics.json``."""

    mean: float | None = None
    std: float | None = None  # over the seeds, of their means over videos
    difference: float | None = None  # from the baseline
    low: float | None = None  # the confidence interval of that difference
    high: float | None = None
    videos: int | None = None  # that have this metric


@dataclass(frozen=True)
class Row:
    """A method, or the figures of a paper if it has a ``source``. Times are means per video and seed."""

    name: str
    scores: Sequence[Score] = (Score(),) * len(METRICS)
    seeds: int = 0
    training_seconds: float | None = None
    total_seconds: float | None = None
    source: str = ""
    recipe_note: str | None = None  # how our method differs from a published row's; None if we run no such method


@dataclass(frozen=True)
class Comparison:
    """All methods on the same videos. The query ``mode`` is empty without ground truth."""

    mode: str
    baseline: str
    videos: Sequence[VideoReport]
    rows: list[Row] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    display_names: Mapping[str, str] = field(default_factory=dict)
    unscored: Sequence[str] = ()  # the videos on which no metric can be measured

    @property
    def unscored_note(self) -> list[str]:
        """The sentence that names these, if there are any."""
        sentence = f"Left out, because the labels give no score in query mode {self.mode}: {some(self.unscored, 5)}."
        return [sentence] if self.unscored else []

    def shown(self, method: str) -> str:
        """The name under which readers see a method."""
        return self.display_names.get(method, method)

    @property
    def leading(self) -> int:
        """The index of the metric whose difference the table shows: PCK-T on BADJA, otherwise AJ."""
        return METRICS.index(OF_JOINTS[0]) if self.mode == joints.MODE else 0


def compare(videos: Sequence[VideoReport], experiment: Experiment) -> list[Comparison]:
    """One comparison per query mode."""
    return [_comparison(videos, experiment, mode) for mode in modes_of(videos) or [""]]


def score_of(values: np.ndarray, baseline: np.ndarray | None = None) -> Score:
    """The statistics of scores [seeds, videos]. The baseline may have another number of seeds.

    Videos are the independent samples, so seeds are averaged first, and the interval is Student's for paired values.
    """
    from scipy.special import stdtrit

    if not values.size:
        return Score()
    score = Score(float(values.mean()), float(values.mean(1).std(ddof=1)) if len(values) > 1 else None)
    score = score._replace(videos=values.shape[1])
    if baseline is None:
        return score
    differences = values.mean(0) - baseline.mean(0)
    mean = float(differences.mean())
    count = len(differences)
    if count < 2:
        return score._replace(difference=mean)
    margin = float(stdtrit(count - 1, (1 + CONFIDENCE) / 2) * differences.std(ddof=1) / np.sqrt(count))
    return score._replace(difference=mean, low=mean - margin, high=mean + margin)


def _comparison(videos: Sequence[VideoReport], experiment: Experiment, mode: str) -> Comparison:
    """Only videos that all runs have finished count; otherwise failing on a hard video would raise a mean."""
    planned = [run for runs in experiment.runs.values() for run in runs]
    finished = [run for run in planned if any(_has_result(video, run, mode) for video in videos)]
    common = [video for video in videos if finished and all(_has_result(video, run, mode) for run in finished)]
    unscored = [video.name for video in videos if _has_no_labels(video, mode)]
    table = Comparison(mode, experiment.baseline, common, display_names=experiment.display_names, unscored=unscored)
    table.notes.extend(table.unscored_note)
    if missing := [run for run in planned if run not in finished]:
        table.notes.append(f"No result: {some(missing, 5)}.")
    names = {*unscored, *(video.name for video in common)}
    if left_out := [video.name for video in videos if video.name not in names]:
        table.notes.append(f"Left out, because not every run has a result there: {some(left_out, 5)}.")
    fits = [(run, video) for video in common for run in finished]
    if collapsed := [f"{run} on {video.name}" for run, video in fits if collapse(video.results[run].train_rows)]:
        table.notes.append(f"The training collapsed at some step: {some(collapsed, 5)}.")
    runs = {method: [run for run in own if run in finished] for method, own in experiment.runs.items()}
    table.rows.extend(_rows(table, runs))
    for paper in papers_of(map(PublishedScores.model_validate, experiment.published), experiment.dataset):
        if why := why_hidden(paper, _protocol(table, experiment.dataset), experiment.recipes):
            table.notes.append(f"The figures of {paper.source} are not shown: {why}.")
        else:
            table.rows.extend(_published_rows(paper, experiment.recipes))
            table.notes.extend(filter(None, map(experiment.recipes.get, paper.rows)))
    return table


def _has_no_labels(video: VideoReport, mode: str) -> bool:
    """Whether a video was evaluated, but no metric could be measured."""
    evaluated = [run for run, result in video.results.items() if mode in result.scores]
    return bool(evaluated) and not any(video.scores(run, mode) for run in evaluated)


def _has_result(video: VideoReport, run: str, mode: str) -> bool:
    return bool(video.scores(run, mode)) if mode else run in video.results and not video.results[run].failure


def _rows(table: Comparison, runs: Mapping[str, Sequence[str]]) -> Iterator[Row]:
    columns = [_column(table, runs, metric.key) for metric in METRICS]
    for method, own in runs.items():
        results = [video.results[run] for video in table.videos for run in own]
        training = [sum(fit[-1].get("seconds", 0) for fit in fits_of(result.train_rows)) for result in results]
        scores = [column.get(method, Score()) for column in columns]
        yield Row(method, scores, len(own), _mean_time(training), _mean_time([result.seconds for result in results]))


def _column(table: Comparison, runs: Mapping[str, Sequence[str]], key: str) -> dict[str, Score]:
    """One metric of all methods, over the videos on which it is defined for all."""
    values = {
        method: np.array([[finite(v.scores(run, table.mode).get(key)) for v in table.videos] for run in own], float)
        for method, own in runs.items()
        if own and table.videos
    }
    defined = np.all([np.isfinite(scores).all(0) for scores in values.values()], axis=0)
    values = {method: scores[:, defined] for method, scores in values.items()}
    baseline = values.get(table.baseline)
    return {method: score_of(own, None if method == table.baseline else baseline) for method, own in values.items()}


def _mean_time(seconds: Sequence[float]) -> float | None:
    return float(np.mean(seconds)) if seconds and all(seconds) else None


def _protocol(table: Comparison, dataset: str) -> Protocol:
    used = [of.metrics["protocol"] for video in table.videos for of in video.results.values() if of.metrics]
    sizes, strides = {tuple(of.get("working_size") or ()) for of in used}, {of.get("query_stride") for of in used}
    return Protocol(dataset, len(table.videos), [table.mode], sizes, strides)


def papers_of(published: Iterable[PublishedScores], dataset: str) -> list[PublishedScores]:
    """The papers' tables on a data set; all of them if there is none."""
    papers = list(published)
    return [paper for paper in papers if paper.dataset == dataset] or papers


def why_hidden(paper: PublishedScores, ours: Protocol, compared_rows: Container[str]) -> str:
    """How the protocol of a paper differs from ours; empty if its rows can be shown.

    If we run the method of one of its rows, another frame size is one of the stated differences from its recipe.
    """
    if (ours.dataset, ours.videos) != (paper.dataset, paper.videos):
        return f"they cover all {paper.videos} videos of {paper.dataset} in full length"
    if paper.query_mode not in ours.modes:
        return f"their query mode is {paper.query_mode}"
    if set(ours.sizes) != {paper.size} and not any(row in compared_rows for row in paper.rows):
        return f"they were tracked at {paper.size[1]}x{paper.size[0]}"
    if paper.query_mode == "strided" and set(ours.query_strides) != {stride := EvaluateOptions().query_stride}:
        return f"they have queries every {stride} frames"
    return ""


def _published_rows(paper: PublishedScores, recipes: Mapping[str, str]) -> Iterator[Row]:
    for name, values in paper.rows.items():
        scores = [Score(value and value / metric.factor) for value, metric in zip(values, OF_PAPERS, strict=True)]
        scores += [Score()] * (len(METRICS) - len(scores))
        yield Row(name, scores, source=paper.source, recipe_note=recipes.get(name))
