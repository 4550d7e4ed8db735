"""The figures that the experiment of a run draws. They are known before any job, so the rule report declares them."""

from collections.abc import Iterable, Mapping

from everypoint.applications.report.figures.catalogue import FigureName, chart_names, picture_names
from everypoint.config.experiment import PICTURED_VIDEOS
from everypoint.config.sections import EvaluateOptions
from everypoint.config.trackers import ModelPreset
from everypoint.config.variants import Run
from everypoint.data.video.datasets.registry import reader_of
from everypoint.data.video.sources.badja import is_joints
from everypoint.data.video.sources.discover import Entry
from everypoint.evaluate import joints
from everypoint.pipeline.clip.queries import has_grid_beside_truth
from everypoint.pipeline.plan.videos import Videos


def pictured_videos(videos: Videos) -> list[str]:
    """The videos of which an experiment draws pictures. By default, those with ground truth come first."""
    config = videos.config
    if config.figures.videos is not None or not config.is_experiment:
        return list(config.figures.videos or ())
    return sorted(videos.entries, key=lambda name: not videos.entry(name).is_annotated)[:PICTURED_VIDEOS]


def figure_names(videos: Videos, runs: Mapping[str, Run], *, filters: bool) -> list[FigureName]:
    """All figures of an experiment. ``filters``: whether one of the runs filters its correspondences."""
    models = {run.method: run.preset for run in runs.values() if isinstance(run.preset, ModelPreset)}
    scores_fits = any(preset.optimize.score_every for preset in models.values())
    modes = _query_modes(videos.entries.values(), videos.config.evaluate)
    names = chart_names(modes, fits=bool(models), scores_fits=scores_fits, filters=filters)
    for video in pictured_videos(videos):
        has_grid = has_grid_beside_truth(videos.entry(video), videos.queries_of(video))
        fits = not models.keys().isdisjoint(videos.methods_of(video) or models)
        names += picture_names(video, grid_beside_truth=has_grid, fits=fits)
    return names


def _query_modes(entries: Iterable[Entry], options: EvaluateOptions) -> list[str]:
    """The modes in which the stage evaluate scores these videos."""
    modes: list[str] = []
    for entry in (entry for entry in entries if entry.is_annotated):
        reader = reader_of(entry)
        if reader and reader.has_own_metrics and options.is_default:
            modes.append(reader.name)
        elif not reader and entry.annotations and is_joints(entry.annotations):
            modes.append(joints.MODE)
        else:
            modes += options.query_modes
    return list(dict.fromkeys(modes))
