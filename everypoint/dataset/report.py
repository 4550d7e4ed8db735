"""The report of a data set. Its size does not depend on the number of clips."""

import base64
import collections
import hashlib
import heapq
import itertools
import json
import logging
import tempfile
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

import jinja2
import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
from markupsafe import Markup

from everypoint import __version__
from everypoint.applications.report.charts import Series, bar_chart
from everypoint.applications.report.data import PresetReport, VideoReport
from everypoint.applications.report.experiment_tables import TextTable
from everypoint.applications.report.html import TEMPLATES, policy
from everypoint.applications.report.overlay import overlay_frames
from everypoint.applications.report.plots import accuracy_by_time
from everypoint.applications.report.published import dataset_tables, mean_table
from everypoint.applications.report.scores import Means, means_of
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.horizons import for_display
from everypoint.base.artifacts.runs.rewriting import RewrittenFiles
from everypoint.base.artifacts.stored_tracks import csv_cell
from everypoint.base.host.progress import amount, duration
from everypoint.config.sections import OverlayOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.writing.encode import write_mp4
from everypoint.dataset import sources
from everypoint.dataset.assignment import Assignment
from everypoint.dataset.clip_tables import Row, read_tables, unify_tables
from everypoint.dataset.completeness import with_present_sources
from everypoint.dataset.layout import DONE, FAILED, UNFINISHED, Layout, report_state
from everypoint.dataset.public_paths import without_folders
from everypoint.dataset.summary import by_cause, further_shots
from everypoint.dataset.track_files import read_tracks, unify_tracks
from everypoint.errors import EverypointError

FILES = ("failures.csv", "report.html", "summary.json")
MAX_CAUSES, NAMES_PER_CAUSE = 50, 20
OVERLAY_FRAMES, OVERLAY_SIDE_PX, OVERLAY_CRF = 96, 480, 28
FAILURE_COLUMNS = ("preset", "name", "status", "cause", "source")
STYLE = (
    ".clips{display:grid;grid-template-columns:repeat(auto-fill,minmax(min(280px,100%),1fr));gap:14px}"
    ".clips figure{margin:0;overflow-wrap:anywhere}.causes td{overflow-wrap:anywhere}.tiles{margin-bottom:16px}"
)

logger = logging.getLogger(__name__)


def run(*, results: str, report: Mapping[str, Any], output: str) -> None:
    """Write the report, and then the marker ``output``."""
    for preset in report["totals"]:
        unify_tracks(Layout(Path(results), preset))
        unify_tables(Layout(Path(results), preset))
    write_report(Path(results), dict(report))
    atomic.write_text(output, "")


def write_report(results: Path, options: dict[str, Any]) -> None:
    """Write ``report.html``, ``failures.csv`` and ``summary.json``, of the shards that are finished."""
    state, sections, failures = report_state(results, options), [], list[Row]()
    scored: dict[str, dict[str, PresetReport]] = collections.defaultdict(dict)  # by clip and preset
    for slot, (preset, total) in enumerate(options["totals"].items()):
        layout = Layout(results, preset)
        table = read_tables(layout)
        failed = table.filter(pc.field("cause").is_valid()).select(FAILURE_COLUMNS[1:]).to_pylist()
        failures += [row | {"preset": preset} for row in failed]
        done = table.filter(pc.field("status") == DONE)
        warned = done.filter(pc.field("warnings").is_valid()).select(["name", "source", "warnings"]).to_pylist()
        for row in done.filter(pc.field("evaluation").is_valid()).select(["name", "evaluation"]).to_pylist():
            scored[row["name"]][preset] = PresetReport(json.loads(row["evaluation"]))
        sections.append(
            {
                "preset": preset,
                "totals": _totals(layout, table, done, total),
                "charts": [_histogram(done, column, slot) for column in ("visible", "confidence", "average_jaccard")],
                "causes": {"Failures": by_cause(failed), "Warnings": by_cause(warned, "warnings")},
                "overlays": _overlays(layout, done, options),
            }
        )
    means = means_of([VideoReport(name, results=of_clip) for name, of_clip in scored.items()])
    totals = {section["preset"]: section["totals"] for section in sections}
    for mode, group in means.items():
        for preset, mean in group.items():
            totals[preset].setdefault("scores", {})[mode] = mean.values
            totals[preset].setdefault("scored_clips", {})[mode] = mean.counted
    with RewrittenFiles(results, results).writing(FILES, state, obsolete=["failures.csv"]):
        if failures:
            _write_failures(results / "failures.csv", failures)
        atomic.write_text(results / "report.html", _page(options["title"], sections, means))
        atomic.write_json(results / "summary.json", {"everypoint": __version__, "presets": totals, "state": state})


def write_partial_report(results: Path, options: dict[str, Any]) -> None:
    """The same after a job has failed. An error here must not hide that failure."""
    try:
        write_report(results, options)
    except EverypointError as error:
        logger.warning("there is no report: %s", error)


def _totals(layout: Layout, table: pa.Table, done: pa.Table, total: int) -> dict[str, Any]:
    counts = collections.Counter(table["status"].to_pylist())
    frames, points, seconds = (done[name].to_numpy().astype(float) for name in ("frames", "points", "seconds"))
    return {
        "clips": total + further_shots(table),
        **{status: counts[status] for status in (DONE, FAILED, UNFINISHED)},
        "frames": int(frames.sum()),
        "tracks": int(points.sum()),
        "seconds": float(seconds.sum()),
        "bytes": sum(path.stat().st_size for path in layout.tracks(0, 0).parent.glob("[0-9]*.parquet")),
    }


def _histogram(done: pa.Table, column: str, slot: int) -> Markup:
    """The share of clips in each tenth of a column's range; empty if it has no values."""
    titles = {
        "visible": ("Visibility", "visible positions of a clip, %"),
        "confidence": ("Confidence", "mean confidence of a clip's visible positions, %"),
        "average_jaccard": ("Average Jaccard", "of the clips with ground truth, %"),
    }
    values = done[column].drop_null().to_numpy()
    if not len(values):
        return Markup("")
    shares = 100 * np.histogram(values, bins=10, range=(0, 1))[0] / len(values)
    labels = [f"{start}+" for start in range(0, 100, 10)]
    return bar_chart(
        titles[column][0], labels, [Series("clips", [], shares.tolist(), slot)], titles[column][1], "clips, %"
    )


def _overlays(layout: Layout, done: pa.Table, options: Mapping[str, Any]) -> dict[str, list[dict[str, Any]]]:
    """The drawn clips by their heading. The sample is drawn by a hash of the names, so it seldom changes."""
    done = with_present_sources(done, Assignment.load(layout.results).clips, layout.results)
    names, confidence = done["name"].to_pylist(), done["confidence"].fill_null(0).to_pylist()
    count, numbers = options["overlays"], range(len(names))
    lowest = heapq.nsmallest(count, numbers, key=confidence.__getitem__)
    others = (number for number in numbers if number not in lowest)
    sample = heapq.nsmallest(count, others, key=lambda number: hashlib.sha256(names[number].encode()).digest())
    drawing = OverlayOptions.model_validate(options["overlay"])
    drawing = drawing.model_copy(update={"max_side": min(drawing.longest_side, OVERLAY_SIDE_PX)})
    return {
        heading: [_overlay(layout, done.slice(number, 1).to_pylist()[0], drawing) for number in chosen]
        for heading, chosen in (("A random sample", sample), ("The least confident clips", lowest))
    }


def _overlay(layout: Layout, row: Row, drawing: OverlayOptions) -> Row:
    """A row with the ``video`` of its first frames in base64, or with the ``error`` that prevents it."""
    try:
        tracks = for_display(read_tracks(layout.tracks(row["shard"], row["part"]), row))
        arrays = {name: getattr(tracks, name)[:OVERLAY_FRAMES] for name in ("xy", "visible", "confidence")}
        tracks = replace(tracks, **arrays)
        frames, _ = read_frames(sources.entry_of_row(row), sources.frames_options(tracks))
        fps = (tracks.meta.get("playback_fps") or 0) / row["stride"] or tracks.fps
        with tempfile.TemporaryDirectory(prefix="everypoint-") as folder:
            write_mp4(path := Path(folder, "clip.mp4"), overlay_frames(frames, tracks, drawing), fps, crf=OVERLAY_CRF)
            return row | {"video": base64.b64encode(path.read_bytes()).decode(), "error": ""}
    except EverypointError as error:
        return row | {"video": "", "error": without_folders(str(error), row["source"])}


def _write_failures(path: Path, failures: list[Row]) -> None:
    rows = itertools.chain([FAILURE_COLUMNS], ([row[column] for column in FAILURE_COLUMNS] for row in failures))
    atomic.write_text(path, "".join(",".join(map(csv_cell, row)) + "\n" for row in rows))


def _score_tables(means: Means) -> dict[str, TextTable]:
    """The mean scores by heading: those of a known data set, or else one table per query mode."""
    return dataset_tables(means) or {
        f"Mean scores, query mode {mode}": mean_table(mode, group, ()) for mode, group in means.items()
    }


def _page(title: str, sections: list[dict[str, Any]], means: Means) -> str:
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader([Path(__file__).parent, TEMPLATES]),
        autoescape=True,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters.update(duration=duration, amount=amount, grouped="{:,}".format)
    style = Markup((TEMPLATES / "report.css").read_text("utf-8") + STYLE)
    return environment.get_template("report.html.j2").render(
        title=title,
        style=style,
        csp=policy(style, "").replace("media-src file: 'self'", "media-src data:"),
        sections=sections,
        scores=_score_tables(means),
        by_time=accuracy_by_time(means, {section["preset"]: slot for slot, section in enumerate(sections)}),
        version=__version__,
        limits={"causes": MAX_CAUSES, "names": NAMES_PER_CAUSE, "frames": OVERLAY_FRAMES},
    )
