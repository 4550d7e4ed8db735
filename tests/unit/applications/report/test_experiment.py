"""The table of an experiment: its statistics against SciPy's, and its formats against their readers."""

import csv
import io
import json
import shutil
import subprocess
from xml.etree import ElementTree

import numpy as np
import pytest
from markdown_it import MarkdownIt
from markupsafe import escape

from everypoint.applications.report.data import Failure, PresetReport, VideoReport
from everypoint.applications.report.experiment import Experiment, compare, score_of
from everypoint.applications.report.experiment_tables import as_csv, as_latex, as_markdown, score_lines, text_table
from everypoint.applications.report.published import mean_table
from everypoint.applications.report.scores import means_of
from everypoint.applications.report.table import metrics_csv
from everypoint.config.sections import ReportOptions
from everypoint.pipeline.stages.report import write
from tests.unit.applications.report.made import metrics

RUNS = {"base": ["base"], "a_b": ["a_b", "a_b-seed1"]}
NAMES = ["=1+1", "[x](y) | *z* <b>", r"\input{no} 5% & $#_^~", "λ é"]
PAPER = {"source": "A & B", "dataset": "set", "videos": 2, "size": [48, 64], "query_mode": "strided"}
PAPER["rows"] = dict.fromkeys(NAMES, (51.7, 67.5, None, 0.74))
WITH_PAPER = Experiment(RUNS, "base", "set", [PAPER])


def video(name, *scores):
    failed = PresetReport(failure=Failure("optimize", "no"))
    rows = [{"step": 1, "seconds": 2.0, "error": 1.0}]
    results = [PresetReport(metrics(value), train_rows=rows, seconds=5.0) if value else failed for value in scores]
    return VideoReport(name, results=dict(zip(["base", *RUNS["a_b"]], results, strict=True)))


VIDEOS = [video("one", 0.5, 0.5, 0.54), video("two", 0.7, 0.72, 0.76)]


@pytest.mark.slow
def test_the_interval_is_that_of_a_paired_t_test():
    from scipy.stats import ttest_rel

    values, baseline = np.random.default_rng(0).random((2, 3, 7))
    score = score_of(values, baseline)
    assert (score.low, score.high) == pytest.approx(ttest_rel(values.mean(0), baseline.mean(0)).confidence_interval())


def test_a_table_computed_by_hand_without_the_video_on_which_a_run_failed():
    [table] = compare([*VIDEOS, video("hard", 0.1, 0.1, None)], Experiment(RUNS, "base"))
    head, rows, caption = text_table(table)
    base, other = (dict(zip(head, row, strict=True)) for row in rows)
    assert (base["AJ ↑"], other["AJ ↑"]) == ("60.0", "63.0 ± 2.8")  # the seeds have 61 and 65
    assert other["ΔAJ"] == "+3.0 [\N{MINUS SIGN}9.7, +15.7]"  # differences of 2 and 4, and t = 12.7
    assert (other["Seeds"], other["Training"], other["Total"]) == ("2", "2.0 s", "5.0 s")
    assert "not every run has a result there: hard" in caption


def test_an_ablation_on_badja_compares_pck_t():
    def scored(share):
        return PresetReport(metrics(0.5) | {"modes": {"badja": {"pck_t": share, "pck_t_visible": share / 2}}})

    dog = VideoReport("dog", results={"base": scored(0.6), "a_b": scored(0.7), "a_b-seed1": scored(0.74)})
    head, rows, caption = text_table(*compare([dog], Experiment(RUNS, "base")))
    assert head == ["Method", "PCK-T ↑", "PCK-T, shown ↑", "ΔPCK-T", "Seeds"]
    assert rows[1] == ["a_b", "72.0 ± 2.8", "36.0 ± 1.4", "+12.0", "2"]
    assert "ΔPCK-T is the paired difference from base" in caption


@pytest.mark.parametrize(
    ("videos", "sentence"),
    [
        ([], "Means over 0 videos"),
        (VIDEOS[:1], "difference from base."),
        ([video("one", None, 0.5, 0.6)], "No result: base."),
        ([video("one", None, 0.5, 0.6), video("two", 0.5, None, None)], "Means over 0 videos"),
        ([VideoReport("one", results={"base": PresetReport(seconds=1.0)})], "1 video (no scores)"),
    ],
)
@pytest.mark.slow_repeats
def test_incomplete_results_still_give_a_page(videos, sentence, tmp_path):
    write(tmp_path, videos, {}, ReportOptions(), WITH_PAPER._asdict())
    assert sentence in (tmp_path / "report.html").read_text("utf-8")
    assert "nan" not in (tmp_path / "report/table.csv").read_text("utf-8")


@pytest.mark.parametrize("other", [{"dataset": "other"}, {"videos": 30}, {"size": [256, 256]}, {"query_mode": "first"}])
def test_published_figures_need_an_equal_protocol(other):
    [table] = compare(VIDEOS, WITH_PAPER._replace(published=[PAPER | other]))
    assert [row.name for row in table.rows] == list(RUNS)
    assert table.notes[0].startswith("The figures of A & B are not shown")


@pytest.mark.slow
def test_names_stay_text(tmp_path):
    tables = compare(VIDEOS, WITH_PAPER)
    rows = list(csv.DictReader(io.StringIO(as_csv(tables))))
    assert [row["method"] for row in rows] == [*RUNS, "'=1+1", *NAMES[1:]]
    assert (rows[2]["average_jaccard_mean"], rows[2]["source"]) == ("0.517", "A & B")
    write(tmp_path, VIDEOS, {}, ReportOptions(), WITH_PAPER._asdict())
    for page in (
        MarkdownIt().enable("table").render(as_markdown(tables)),
        (tmp_path / "report.html").read_text("utf-8"),
    ):
        assert all(f">{escape(name)} (1)<" in page for name in NAMES)
        assert "(1) As published in A &amp; B." in page
    assert r"\textbackslash{}input\{no\} 5\% \& \$\#\_" in as_latex(tables)


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("pdflatex"), reason="needs pdflatex with booktabs")
def test_the_latex_compiles_and_fits_the_page(tmp_path):
    start = r"\documentclass{article}\usepackage{booktabs,graphicx}\begin{document}"
    (tmp_path / "paper.tex").write_text(start + as_latex(compare(VIDEOS, WITH_PAPER)) + r"\end{document}", "utf-8")
    run = subprocess.run(
        ["pdflatex", "-interaction=nonstopmode", "paper"], cwd=tmp_path, capture_output=True, check=False
    )
    assert run.returncode == 0, run.stdout
    assert b"Overfull" not in run.stdout


def folders_after(results, videos, experiment):
    write(results, videos, {}, ReportOptions(), experiment and experiment._asdict())
    return {path.name: {of.name: of.read_bytes() for of in path.iterdir()} for path in results.glob("report/exp*/*")}


@pytest.mark.slow
def test_an_experiment_keeps_its_table_and_figures_through_later_runs(tmp_path):
    experiment = Experiment(RUNS, "base", figures=[("scores", "strided"), ("training",)])
    first = folders_after(tmp_path, VIDEOS, experiment)
    (files,) = first.values()
    assert files["table.csv"] == (tmp_path / "report/table.csv").read_bytes()
    for name in ("scores-strided", "training"):
        assert files[f"{name}.pdf"].startswith(b"%PDF")
        assert ElementTree.fromstring(files[f"{name}.svg"]).tag.endswith("svg")
    assert b"<!-- 63.0 -->" in files["scores-strided.svg"]
    assert folders_after(tmp_path, VIDEOS, experiment) == first
    later = folders_after(tmp_path, VIDEOS[:1], Experiment(RUNS, "base", name="other"))
    assert len(later) == 2
    assert later.items() >= first.items()
    assert folders_after(tmp_path, VIDEOS, None) == later


@pytest.mark.slow
def test_the_headline_and_the_summary_have_the_tables_mean_over_seeds(tmp_path):
    write(tmp_path, [*VIDEOS, video("hard", 0.1, 0.1, None)], {}, ReportOptions(), Experiment(RUNS, "base")._asdict())
    page = (tmp_path / "report.html").read_text("utf-8")
    assert "<strong>63.0 %</strong>" in page
    assert "<strong>2</strong><span>presets" in page
    assert json.loads((tmp_path / "report/scores.json").read_bytes())["lines"][2].split()[:4] == [
        "a_b",
        "63.0",
        "+-",
        "2.8",
    ]


def test_a_mean_counts_only_the_videos_that_have_its_score():
    def scored(name, **changes):
        return VideoReport(name, results={"base": PresetReport(metrics(**changes))})

    nothing = dict.fromkeys(metrics()["modes"]["strided"]) | {"queries": 0}
    videos = [scored("a", value=0.2), scored("sparse", value=0.4, temporal_coherence=None), scored("pond", **nothing)]
    tables = compare(videos, Experiment({"base": ["base"]}, "base"))
    assert score_lines(tables)[0].startswith("strided, 2 videos")
    assert score_lines(tables)[-1].endswith("strided: pond.")
    for text in (as_markdown(tables), as_latex(tables)):
        assert "Means over 2 videos" in text
        assert "Of the 2 videos, TC covers 1." in text
        assert "no score in query mode strided: pond" in text
    (row,) = csv.DictReader(io.StringIO(as_csv(tables)))
    assert (row["videos"], row["average_jaccard_videos"], row["temporal_coherence_videos"]) == ("2", "2", "1")
    *_, pond, mean = csv.DictReader(io.StringIO(metrics_csv(videos)))
    assert (pond["status"], pond["videos"]) == ("no ground truth", "0")
    assert (mean["videos"], mean["average_jaccard"]) == ("2", "0.3")
    of_dataset = mean_table("strided", means_of(videos)["strided"], [])
    assert (of_dataset.rows[0][1], of_dataset.caption) == ("2", "base (strided): Of the 2 videos, TC covers 1.")


@pytest.mark.parametrize(("other", "text"), [(0.7834, "\N{MINUS SIGN}0.02"), (0.7836, "0.00"), (0.7846, "+0.1")])
def test_a_small_difference_keeps_its_sign(other, text):
    head, rows, _ = text_table(*compare([video("one", 0.7836, other, other)], Experiment(RUNS, "base")))
    assert rows[1][head.index("ΔAJ")] == text


def test_a_published_row_tells_how_our_recipe_differs():
    note = "base differs from the published recipe of λ é: frames are 64x48 instead of 854x480."
    experiment = WITH_PAPER._replace(published=[PAPER | {"size": [480, 854]}], recipes={"λ é": note})
    tables = compare(VIDEOS, experiment)
    _, rows, caption = text_table(*tables)
    assert [row[0] for row in rows if "other recipe" in row[0]] == ["λ é (1), other recipe"]
    assert note in caption
    assert note in as_csv(tables)
    assert score_lines(tables)[-1].startswith("λ é, published, other recipe")
