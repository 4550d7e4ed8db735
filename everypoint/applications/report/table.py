"""``metrics.csv``: one row per video, preset and query mode, then the means over videos."""

from __future__ import annotations

import csv
import io
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from everypoint.applications.report.data import PresetReport, VideoReport, finite
from everypoint.applications.report.scores import BY_THRESHOLD, MAIN, common_protocol, flat_protocol, means_of
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.stored_tracks import spreadsheet_safe
from everypoint.errors import ArtifactError
from everypoint.evaluate.protocol import is_scored, why_unscored

KNOWN = tuple(metric.key for metric in (*MAIN, *BY_THRESHOLD))


class _Row(NamedTuple):
    """A line of the table. The fields up to ``seed`` are its first columns."""

    kind: str
    video: str
    preset: str = ""
    mode: str = ""
    status: str = "ok"
    videos: int | str = ""
    method: str = ""  # the preset without the suffix of its seed
    seed: int | str = ""
    note: str = ""
    scores: Mapping[str, Any] = {}
    protocol: Mapping[str, str] = {}


FIRST = _Row._fields[:8]
IN_PERCENT = re.compile(r"d_(\d+|avg)|survival_16")  # in metrics.json, as PIPs++ prints them


def metrics_csv(videos: Sequence[VideoReport], runs: Mapping[str, Sequence[str]] | None = None) -> str:
    """The content of ``metrics.csv``. All shares are fractions, and errors are pixels. ``runs`` are by method.

    ``status`` is ``ok``, ``no ground truth`` or ``failed``, and ``note`` gives the reason. Text that a spreadsheet
    would run as a formula starts with an apostrophe.
    """
    methods = {run: method for method, own in (runs or {}).items() for run in own}
    rows = list(_video_rows(videos))
    rows += _mean_rows(videos, rows)
    rows = [row._replace(method=methods.get(row.preset, row.preset)) for row in rows]
    scores = {key for row in rows for key in row.scores}
    columns = [key for key in KNOWN if key in scores] + sorted(scores.difference(KNOWN))
    protocol = sorted({key for row in rows for key in row.protocol})
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    writer.writerow([*FIRST, *columns, *(f"protocol_{key}" for key in protocol), "note"])
    for row in rows:
        cells = [spreadsheet_safe(str(value)) for value in row[: len(FIRST)]]
        cells += [_number(row.scores.get(key), 100 if IN_PERCENT.fullmatch(key) else 1) for key in columns]
        cells += [spreadsheet_safe(row.protocol.get(key, "")) for key in protocol]
        writer.writerow([*cells, spreadsheet_safe(row.note)])
    return text.getvalue()


def tracks_meta(result: PresetReport) -> dict[str, Any]:
    """What a file of tracks records of its seed, options and frames; empty if it is missing or damaged."""
    try:
        meta = json.loads(str(atomic.load_npz(result.tracks, ["meta"])["meta"])) if result.tracks else {}
    except ArtifactError, KeyError:
        return {}
    return {key: meta[key] for key in ("seed", "options", "source_hash", "start", "stride") if key in meta}


def _video_rows(videos: Sequence[VideoReport]) -> Iterator[_Row]:
    for video in videos:
        if video.failure and not video.results:
            yield _Row("video", video.name, status="failed", note=video.failure.sentence)
        for preset, result in video.results.items():
            seed = tracks_meta(result).get("seed", "")
            if not result.metrics:
                failure = result.failure or video.failure
                status = "failed" if failure else "no ground truth"
                note = failure.sentence if failure else ""
                yield _Row("video", video.name, preset, status=status, seed=seed, note=note)
            for mode, scores in result.scores.items():
                protocol = flat_protocol(result.metrics["protocol"])
                row = _Row("video", video.name, preset, mode, videos=1, seed=seed, scores=scores, protocol=protocol)
                unscored = {"status": "no ground truth", "videos": 0, "note": why_unscored(mode, scores)}
                yield row if is_scored(scores) else row._replace(**unscored)


def _mean_rows(videos: Sequence[VideoReport], of_videos: Sequence[_Row]) -> list[_Row]:
    rows = []
    for mode, group in means_of(videos).items():
        for preset, mean in group.items():
            count = len(mean.videos)
            note = "; ".join(f"{key}: mean of {n} of {count} videos" for key, n in mean.counted.items() if n < count)
            protocol = common_protocol(map(flat_protocol, mean.protocols))
            seeds = {row.seed for row in of_videos if (row.preset, row.mode) == (preset, mode)}
            row = _Row("mean", "", preset, mode, videos=count, note=note, scores=mean.values, protocol=protocol)
            rows.append(row._replace(seed=seeds.pop() if len(seeds) == 1 else ""))
    return rows


def _number(value: object, divisor: int) -> str:
    number = finite(value)
    return "" if number is None else f"{number / divisor:.8g}"
