"""metrics.csv and the means."""

import csv
import io
import math

import numpy as np
import pytest

from everypoint.applications.report.data import Failure, PresetReport, VideoReport
from everypoint.applications.report.scores import MAIN, common_protocol, protocol_short
from everypoint.applications.report.table import metrics_csv
from everypoint.base.artifacts.stored_tracks import save_tracks, spreadsheet_safe
from tests.unit.applications.report.made import PROTOCOL, metrics, tracks_of, video


def _rows(videos: list[VideoReport]) -> list[dict[str, str]]:
    return list(csv.DictReader(io.StringIO(metrics_csv(videos))))


def test_a_row_a_video_preset_and_mode_then_means() -> None:
    both = metrics(0.2, "first")
    both["modes"]["strided"] = metrics(0.4)["modes"]["strided"]
    one = VideoReport("a", results={"chain": PresetReport(metrics=both)})
    two = VideoReport(
        "b", results={"chain": PresetReport(metrics=metrics(0.6)), "best": PresetReport(metrics=metrics(0.7))}
    )
    rows = _rows([one, two])
    head = [(row["kind"], row["video"], row["preset"], row["mode"], row["average_jaccard"]) for row in rows]
    assert head == [
        ("video", "a", "chain", "first", "0.2"),
        ("video", "a", "chain", "strided", "0.4"),
        ("video", "b", "chain", "strided", "0.6"),
        ("video", "b", "best", "strided", "0.7"),
        ("mean", "", "chain", "first", "0.2"),
        ("mean", "", "chain", "strided", "0.5"),
        ("mean", "", "best", "strided", "0.7"),
    ]
    assert rows[5]["videos"] == "2"
    assert rows[5]["queries"] == "24"  # counts are added
    assert rows[0]["protocol_working_size"] == "48x64"
    assert rows[0]["protocol_query_stride"] == "5"
    assert all(row["pts_within_16"] for row in rows)


def test_missing_values_are_empty_left_out_of_means_and_said() -> None:
    videos = [
        video("a", ["chain"], results={"chain": PresetReport(metrics=metrics(None))}),
        video("b", ["chain"], results={"chain": PresetReport(metrics=metrics(math.nan))}),
        video("c", ["chain"], results={"chain": PresetReport(metrics=metrics(0.25))}),
    ]
    rows = _rows(videos)
    assert [row["average_jaccard"] for row in rows] == ["", "", "0.25", "0.25"]
    assert rows[-1]["note"] == "average_jaccard: mean of 1 of 3 videos"


def test_videos_without_ground_truth_or_that_failed_have_rows_too() -> None:
    videos = [
        VideoReport("quiet", results={"chain": PresetReport()}),
        VideoReport("broken", failure=Failure("frames", "It is text.")),
        VideoReport("half", results={"best": PresetReport(failure=Failure("optimize", "Not finite."))}),
    ]
    status = [(row["video"], row["preset"], row["status"], row["note"]) for row in _rows(videos)]
    assert status == [
        ("quiet", "chain", "no ground truth", ""),
        ("broken", "", "failed", "It is text."),
        ("half", "best", "failed", "Not finite."),
    ]


def test_no_videos_is_a_table_without_rows() -> None:
    assert _rows([]) == []
    assert metrics_csv([]).startswith("kind,video,preset,mode")


@pytest.mark.slow_repeats
@pytest.mark.parametrize("text", ["=1+1", "+1", "-1", "@SUM(A1)", "\t=1", "\r=1", "  =1"])
def test_formulas_are_quoted(text: str) -> None:
    assert spreadsheet_safe(text) == "'" + text.replace("\r", " ")
    scores = metrics(0.5)
    scores["protocol"] |= {"note": text}
    rows = _rows([VideoReport(text, results={text: PresetReport(metrics=scores, failure=None)})])
    for row in rows:
        for key in ("video", "preset", "protocol_note"):
            assert row[key].lstrip()[:1] not in ("=", "+", "-", "@")


def test_ordinary_text_and_numbers_are_left_alone() -> None:
    assert [spreadsheet_safe(text) for text in ("a=b", "", "3", "x-y")] == ["a=b", "", "3", "x-y"]
    rows = _rows([VideoReport("v", results={"p": PresetReport(metrics=metrics(-0.5))})])
    assert rows[0]["average_jaccard"] == "-0.5"


def test_new_lines_and_commas_stay_in_their_cell() -> None:
    rows = _rows([VideoReport('a,"b"\nc\r\0d', results={"p": PresetReport(metrics=metrics())})])
    assert rows[0]["video"] == 'a,"b"\nc  d'
    assert len(rows) == 2


def test_protocols_in_words_and_in_common() -> None:
    assert protocol_short(PROTOCOL, "strided") == ["strided/5", "8 frames", "tracked at 64×48", "scored at 256×256"]  # noqa: RUF001
    assert protocol_short({}, "first") == ["first"]
    assert common_protocol([{"a": "1", "b": "2"}, {"a": "1", "b": "3"}]) == {"a": "1", "b": "mixed"}


def test_shown_numbers() -> None:
    shown = {
        metric.key: metric.text(value)
        for metric, value in zip(MAIN, [0.51234, None, 1.0, 1.236, 55.55, math.nan, 2, 0.25, 12], strict=True)
    }
    assert list(shown.values()) == ["51.2", "–", "100.0", "1.24", "55.5", "–", "2.00", "25.0", "12"]  # noqa: RUF001


def test_rows_name_their_method_and_seed_and_all_shares_are_fractions(tmp_path) -> None:
    tracks = tracks_of(np.zeros((2, 1, 2)), (8, 8))
    tracks.meta["seed"] = 3
    save_tracks(tmp_path / "tracks.npz", tracks)
    one = VideoReport("a", results={"fit-seed3": PresetReport(metrics(), tracks=tmp_path / "tracks.npz")})
    rows = list(csv.DictReader(io.StringIO(metrics_csv([one], {"fit": ["fit", "fit-seed3"]}))))
    columns = "method", "seed", "average_jaccard", "d_avg", "survival_16", "median_l2"
    assert [[row[key] for key in columns] for row in rows] == 2 * [["fit", "3", "0.5", "0.61", "0.925", "1.25"]]
