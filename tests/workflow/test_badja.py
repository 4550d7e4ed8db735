"""BADJA from its folder to the report."""

import re

import pytest

from everypoint.base.artifacts import atomic
from tests.unit.evaluate.test_joints import write_badja
from tests.workflow.conftest import Workflow


@pytest.mark.slow
def test_the_workflow_and_the_command_give_pck_t(tmp_path):
    truth = write_badja(tmp_path / "BADJA")
    workflow = Workflow(tmp_path, videos=None, dataset=str(tmp_path / "BADJA"), methods=["chain"], queries={"grid": 2})
    workflow.finished()
    assert "grid-0" in atomic.load_npz(workflow.tracks("horse"))["query_ids"]
    (metrics,) = workflow.results.glob("*/evaluate/*/metrics.json")
    assert atomic.read_json(metrics)["modes"]["badja"]["pck_t"] == 1
    page = (workflow.results / "report.html").read_text("utf-8")
    assert "PCK-T" in page
    assert "Jaccard" not in page
    assert re.search(r"PCK-T +100.00 %", workflow.command("evaluate", str(workflow.tracks("horse")), str(truth)).stdout)
