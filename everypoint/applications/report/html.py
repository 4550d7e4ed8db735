"""Write ``report.html``, a single page that opens from disk, and ``metrics.csv`` beside it.

The page loads nothing from the network: it contains its style, script, charts, frames and tracks. Its content security
policy allows no other style or script. Names are only inserted as escaped text.
"""

from __future__ import annotations

import base64
import functools
import hashlib
import os
import urllib.parse
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import jinja2
from markupsafe import Markup

from everypoint.applications.report import plots, tables
from everypoint.applications.report.data import PresetReport, VideoReport, modes_of, presets_of, summed
from everypoint.applications.report.experiment import Comparison, Experiment, compare
from everypoint.applications.report.experiment_files import TABLES, write_experiment
from everypoint.applications.report.experiment_tables import score_lines, text_table
from everypoint.applications.report.figures.catalogue import OF_VIDEOS
from everypoint.applications.report.player import Player, plan_players
from everypoint.applications.report.published import dataset_tables
from everypoint.applications.report.scene import GEOMETRY_FILES
from everypoint.applications.report.scores import BY_THRESHOLD, Means, means_of, metrics_of, over_seeds
from everypoint.applications.report.supervision import plan_sections
from everypoint.applications.report.table import metrics_csv
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.result import SCORES_FILE
from everypoint.config.sections import ReportOptions
from everypoint.evaluate import joints

TEMPLATES = Path(__file__).with_name("templates")
OPEN_UP_TO = 3  # with more videos, their sections are collapsed at first
FILES = {  # what people get of a preset, as attributes of its report
    "table": "every position, for spreadsheets",
    "tracks": "the same for Python and everypoint export",
    "dense": "the tracks of every pixel, for load_dense",
    "measures": "speeds, distances and angles",
    "overlay": "the video with its points",
    "trails": "the paths of the points",
    "propagated": "your mask or paint in all frames; one image per frame lies beside it",
}
OBJECT_FILES = {  # the same of objects, as patterns in their folder
    "objects.csv": "the area, centre, box and angle of each object in every frame",
    "masks": "the objects' masks, one image per frame",
    "cutout": "the objects with their transparency, one image per frame",
    "cutout/video.*": "the same as a video",
    "matte-*": "one object's opacity, one image per frame",
    "boxes": "the objects as MOT and COCO files",
}


def write_report(
    out_html: str | os.PathLike[str],
    out_csv: str | os.PathLike[str],
    videos: Sequence[VideoReport],
    options: ReportOptions,
    software: Mapping[str, Any],
    experiment: Experiment | None = None,
) -> None:
    """Write the page and the table for a folder of videos, each atomically.

    Args:
        out_html: the page. Overlay videos are linked relative to it.
        out_csv: the table; see :func:`everypoint.applications.report.table.metrics_csv`.
        videos: the videos in the order of the page; may be empty.
        options: the heading, and how much of the page one video may take.
        software: from :func:`everypoint.applications.report.software.software_used`.
        experiment: the methods to compare, in the page and in files beside it.
    """
    results, runs = Path(out_html).parent, experiment.runs if experiment else {of: [of] for of in presets_of(videos)}
    comparisons = compare(videos, experiment) if experiment else []
    context = page_context(Path(out_html), videos, options, software, runs, comparisons)
    figures = []
    if experiment:
        folder = write_experiment(results, videos, experiment, comparisons)
        context |= _experiment_files(folder, experiment, Path(out_html))
        figures = [f"{folder.relative_to(results).as_posix()}/{name.stem}.pdf" for name in experiment.figure_names]
    lines = score_lines(comparisons or compare(videos, Experiment(runs, "")))
    atomic.write_json(results / SCORES_FILE, {"lines": lines, "figures": figures})

    def write(file: Any) -> None:
        for piece in page_template().generate(context):  # so that only one video's frames are in memory at a time
            file.write(piece.encode("utf-8", "replace"))

    table = metrics_csv(videos, runs).encode("utf-8", "replace")  # file names may contain undecodable bytes
    atomic.write_bytes(out_csv, table)
    atomic.write_with(out_html, write)


@functools.cache
def page_template() -> jinja2.Template:
    """The compiled template of the page. Compiling it takes longer than writing a small report."""
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader(TEMPLATES),
        autoescape=True,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters.update(time=tables.time_text, memory=tables.memory)
    return environment.get_template("report.html.j2")


def page_context(
    page: Path,
    videos: Sequence[VideoReport],
    options: ReportOptions,
    software: Mapping[str, Any],
    runs: plots.Runs,
    comparisons: Sequence[Comparison],
) -> dict[str, Any]:
    """The values that the template inserts.

    The ``runs`` of a method share a colour, and only the first one plays. The summary has their means.
    """
    averaged, groups = over_seeds(videos, runs), list(runs.values())
    presets, means = presets_of(averaged), means_of(averaged)
    slots = {name: slot for slot, method in enumerate(runs) for name in (method, *runs[method])}
    headline = means_of(over_seeds(comparisons[0].videos, runs)) if comparisons else means  # as in the table
    damaged: dict[str, list[str]] = {}
    first_runs = [_first_runs(video, groups) for video in videos]
    players, sections = plan_players(first_runs, options.max_video_mb, damaged), plan_sections(first_runs)
    videos = [replace(video, warnings=[*video.warnings, *damaged[video.name]]) for video in videos]
    style, *scripts = (
        Markup((TEMPLATES / name).read_text("utf-8")) for name in ("report.css", "player.js", "scene.js", "report.js")
    )
    script = Markup("").join(scripts)  # one module, in which report.js uses the functions of the others
    return {
        "title": options.title,
        "csp": policy(style, script),
        "style": style,
        "script": script,
        "metrics": metrics_of(means),
        "threshold_metrics": BY_THRESHOLD,
        "facts": tables.facts(videos, presets, headline, runs),
        "presets": presets,
        "slots": slots,
        "means": tables.score_rows(means, metrics_of(means)),
        "datasets": dataset_tables(means),
        "by_time": "" if comparisons else plots.accuracy_by_time(means, slots),  # an experiment has it as a figure
        "mean_notes": tables.mean_notes(means),
        "choices": tables.choices(means),
        "mean_cells": tables.mean_cells(presets, means),
        "stage_sums": summed(stage for video in videos for stage in video.stages),
        "filters": "" if comparisons else plots.filter_charts(videos, runs, slots),
        "videos": [
            _video(k, video, players.get(video.name), page, means)
            | {"cells": tables.video_cells(averaged[k], presets, means), "charts": _charts(video, runs, slots)}
            | {"supervision": sections[video.name]}
            for k, video in enumerate(videos)
        ],
        "opened": _opened(videos, scored=bool(means)),
        "leading": next((k for k, video in enumerate(videos) if means and video.name in players), None),
        "software": software,
        "descriptions": {method: software["presets"].get(runs[method][0], "") for method in presets},
        "comparisons": list(map(text_table, comparisons)),
    }


def _experiment_files(folder: Path, experiment: Experiment, page: Path) -> dict[str, Any]:
    """The links to an experiment's tables, and its figures as they are in their files: charts, and pictures."""
    figures: dict[str, list[dict[str, Any]]] = {"charts": [], "pictures": []}
    for name in experiment.figure_names:
        links = {suffix: relative_link(folder / f"{name.stem}.{suffix}", page) for suffix in name.suffixes}
        image = base64.b64encode((folder / f"{name.stem}.svg").read_bytes()).decode()
        group = figures["pictures" if name.kind in OF_VIDEOS else "charts"]
        group.append({"caption": name.caption, "links": links, "image": image})
    return {"experiment_tables": {name: relative_link(folder / name, page) for name in TABLES}, "figures": figures}


def _first_runs(video: VideoReport, groups: Sequence[Sequence[str]]) -> VideoReport:
    """A video with only the first finished run of each group."""
    finished = [[run for run in group if run in video.results and video.results[run].tracks] for group in groups]
    later = {run for group in finished for run in group[1:]}
    return replace(video, results={run: result for run, result in video.results.items() if run not in later})


def _opened(videos: Sequence[VideoReport], *, scored: bool) -> list[int]:
    """The sections that are open at first: all of a few; else the first picture, where no scores come before it."""
    if len(videos) <= OPEN_UP_TO:
        return list(range(len(videos)))
    return [] if scored else [k for k, video in enumerate(videos) if video.frames or not video.failure][:1]


def best_preset(presets: Iterable[str], *scores: Means) -> str:
    """The preset with the highest AJ in the first of these scores that has any; otherwise the first preset."""
    group = next((group for means in scores for group in means.values()), {})
    return max(presets, key=lambda name: (group[name].values.get("average_jaccard") or 0) if name in group else 0)


def policy(style: str, script: str) -> str:
    """A content security policy that forbids network access and all other styles and scripts."""
    return (
        "default-src 'none'; img-src data:; media-src file: 'self'; base-uri 'none'; form-action 'none'; "
        f"style-src '{_digest(style)}'; script-src '{_digest(script)}'"
    )


def _digest(text: str) -> str:
    return "sha256-" + base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()


def _video(number: int, video: VideoReport, player: Player | None, page: Path, means: Means) -> dict[str, Any]:
    """The values for one video's section of the page."""
    scores = means_of([video])
    overlays = [result.overlay or result.trails for result in video.results.values()]
    return {
        "id": f"video-{number}",
        "name": video.meta.readable_name if video.meta else video.name,
        "headline": tables.headline(video),
        "details": tables.video_facts(video),
        "status": tables.status(video),
        "failures": video.failures,
        "warnings": video.all_warnings,
        "player": player,
        "best": best_preset(player.depths, scores, means) if player and player.depths else "",
        "overlay": next((relative_link(path, page) for path in overlays if path), ""),
        "propagated": {name: relative_link(of.propagated, page) for name, of in video.results.items() if of.propagated},
        "objects": video.objects and relative_link(video.objects, page),
        "shared_files": [
            *(_object_files(video.objects.parents[1], page) if video.objects else ()),
            *(_geometry_files(video.geometry, page) if video.geometry else ()),
        ],
        "files": {preset: found for preset, one in video.results.items() if (found := _files(one, page))},
        "scores": tables.score_rows(scores, metrics_of(means)),
        "thresholds": [] if joints.MODE in scores else tables.score_rows(scores, BY_THRESHOLD),
        "stages": video.stages,
    }


def _files(result: PresetReport, page: Path) -> list[dict[str, str]]:
    """Name, meaning and link of every file that a preset has made for people."""
    named = [(path, what) for name, what in FILES.items() if (path := getattr(result, name))]
    named += [(path, "the tracks for another program") for path in result.exports]
    return [{"name": path.name, "what": what, "link": relative_link(path, page)} for path, what in named]


def _object_files(folder: Path, page: Path) -> list[dict[str, str]]:
    """Name, meaning and link of the files and folders of a video's objects."""
    found = [(path, what) for pattern, what in OBJECT_FILES.items() for path in sorted(folder.glob(pattern))]
    return [
        {"name": path.relative_to(folder).as_posix(), "what": what, "link": relative_link(path, page)}
        for path, what in found
    ]


def _geometry_files(cameras: Path, page: Path) -> list[dict[str, str]]:
    """Name, meaning and link of a video's ``geometry.npz`` and of the files beside it."""
    paths = {cameras.with_name(name): what for name, what in GEOMETRY_FILES.items()}
    return [{"name": path.name, "what": what, "link": relative_link(path, page)} for path, what in paths.items()]


def _charts(video: VideoReport, runs: plots.Runs, slots: Mapping[str, int]) -> Markup:
    metrics = {preset: result.metrics for preset, result in video.results.items() if result.metrics}
    figures = Markup("")
    for mode in modes_of([video]):
        if mode != joints.MODE:
            figures += plots.over_time(metrics, mode, slots) + plots.delta_by_threshold(metrics, mode, slots)
    figures += plots.filter_charts([video], runs, slots)
    training = {preset: result.train_rows for preset, result in video.results.items()}
    figures += plots.scores_by_step(video, runs)
    figures += Markup("").join(plots.depth_by_step(preset, of.snapshots) for preset, of in video.results.items())
    return figures + plots.loss_curve(training, slots)


def relative_link(path: Path, page: Path) -> str:
    """A relative link from the page to a file, quoted so that a browser cannot misread the name."""
    relative = os.path.relpath(Path(path).resolve(), Path(page).resolve().parent)
    return urllib.parse.quote("./" + Path(relative).as_posix())
