"""``metrics.csv``: one row per video, preset and query mode, then the means over videos."""

from __future__ import annotations

import csv
import io
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from everypoint.applications.report.data import VideoReport, finite
from everypoint.applications.report.scores import BY_THRESHOLD, MAIN, common_protocol, flat_protocol, means_of
from everypoint.base.artifacts.stored_tracks import spreadsheet_safe

KNOWN = tuple(metric.key for metric in (*MAIN, *BY_THRESHOLD))


class _Row(NamedTuple):
    """A line of the table. The fields up to ``videos`` are its first columns."""

    kind: str
    video: str
    preset: str = ""
    mode: str = ""
    status: str = "ok"
    videos: int | str = ""
    note: str = ""
    scores: Mapping[str, Any] = {}
    protocol: Mapping[str, str] = {}


FIRST = _Row._fields[:6]


def metrics_csv(videos: Sequence[VideoReport]) -> str:
    """The content of ``metrics.csv``. Values are those of ``metrics.json`` (fractions for TAP-Vid), or empty.

    ``status`` is ``ok``, ``no ground truth`` or ``failed``, and ``note`` gives the reason. Text that a spreadsheet
    would run as a formula starts with an apostrophe.
    """
    rows = [*_video_rows(videos), *_mean_rows(videos)]
    scores = {key for row in rows for key in row.scores}
    columns = [key for key in KNOWN if key in scores] + sorted(scores.difference(KNOWN))
    protocol = sorted({key for row in rows for key in row.protocol})
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    writer.writerow([*FIRST, *columns, *(f"protocol_{key}" for key in protocol), "note"])
    for row in rows:
        cells = [spreadsheet_safe(str(value)) for value in row[: len(FIRST)]]
        cells += [_number(row.scores.get(key)) for key in columns]
        cells += [spreadsheet_safe(row.protocol.get(key, "")) for key in protocol]
        writer.writerow([*cells, spreadsheet_safe(row.note)])
    return text.getvalue()


def _video_rows(videos: Sequence[VideoReport]) -> Iterator[_Row]:
    for video in videos:
        if video.failure and not video.results:
            yield _Row("video", video.name, status="failed", note=video.failure.sentence)
        for preset, result in video.results.items():
            if not result.metrics:
                failure = result.failure or video.failure
                status = "failed" if failure else "no ground truth"
                yield _Row("video", video.name, preset, status=status, note=failure.sentence if failure else "")
            for mode, scores in result.scores.items():
                protocol = flat_protocol(result.metrics["protocol"])
                yield _Row("video", video.name, preset, mode, videos=1, scores=scores, protocol=protocol)


def _mean_rows(videos: Sequence[VideoReport]) -> Iterator[_Row]:
    for mode, group in means_of(videos).items():
        for preset, mean in group.items():
            count = len(mean.videos)
            note = "; ".join(f"{key}: mean of {n} of {count} videos" for key, n in mean.counted.items() if n < count)
            protocol = common_protocol(map(flat_protocol, mean.protocols))
            yield _Row("mean", "", preset, mode, videos=count, note=note, scores=mean.values, protocol=protocol)


def _number(value: object) -> str:
    number = finite(value)
    return "" if number is None else f"{number:.8g}"
