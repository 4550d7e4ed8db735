"""The field's data sets from their folders to the report, with and without shards."""

import csv
import json

import pytest

from everypoint.base.artifacts import atomic
from tests.fakes import dataset_folders as folders
from tests.fakes.dataset_folders import panning
from tests.workflow.conftest import Workflow

pytestmark = pytest.mark.slow
SMALL = {"videos": None, "methods": ["chain"], "frames": {"max_side": None}}


def test_the_workflow_and_the_command_agree_and_the_report_cites_published_scores(tmp_path):
    root = folders.point_odyssey(tmp_path / "odyssey", panning())
    workflow = Workflow(tmp_path, dataset=str(root), **SMALL)
    workflow.finished()
    (metrics,) = workflow.results.glob("*/evaluate/*/metrics.json")
    scores = atomic.read_json(metrics)["modes"]["pointodyssey"]
    assert scores["d_avg"] > 95  # flow follows a pan
    printed = workflow.command("evaluate", str(workflow.tracks("dance")), str(root), "--json").stdout
    assert json.loads(printed)["mean"]["pointodyssey"] == pytest.approx(scores)
    page = (workflow.results / "report.html").read_text("utf-8")
    for text in ("As in the test of PIPs++", "31.3", "README of aharley/pips2", "Accuracy by time since the query"):
        assert text in page

    workflow.configure(dataset=str(root), evaluate={"query_modes": ["first"]}, **SMALL)
    workflow.finished()
    assert list(atomic.read_json(metrics)["modes"]) == ["first"]
    assert "aharley" not in (workflow.results / "report.html").read_text("utf-8")


def test_shards_report_the_mean_scores_beside_the_published_ones(tmp_path):
    for name in ("HT21-01", "HT21-02"):
        root = folders.crohd(tmp_path / "heads", panning(), name)
    workflow = Workflow(tmp_path, dataset=str(root), shards={"size": 2}, **SMALL)
    workflow.finished()
    scores = atomic.read_json(workflow.results / "summary.json")["presets"]["chain"]["scores"]["crohd"]
    assert scores["d_avg"] > 95
    assert scores["queries"] == 40
    page = (workflow.results / "report.html").read_text("utf-8")
    assert "35.5" in page
    assert "Accuracy by time since the query" in page


def test_a_sequence_without_usable_tracks_is_left_out_and_a_range_is_scored_as_in_the_run(tmp_path):
    scene = panning()
    folders.point_odyssey(tmp_path / "odyssey", scene._replace(visible=~scene.visible), "unusable")
    root = folders.point_odyssey(tmp_path / "odyssey", scene)
    workflow = Workflow(tmp_path, dataset=str(root), **SMALL | {"frames": {"max_side": None, "start": 2}})
    workflow.finished()
    with (workflow.results / "metrics.csv").open(encoding="utf-8") as file:
        scores = {row["video"] or row["kind"]: row["average_jaccard"] for row in csv.DictReader(file)}
    assert scores["mean"] == scores["dance"]
    printed = json.loads(workflow.command("evaluate", str(workflow.tracks("dance")), str(root), "--json").stdout)
    assert printed["mean"]["pointodyssey"]["average_jaccard"] == pytest.approx(float(scores["dance"]), abs=1e-4)
