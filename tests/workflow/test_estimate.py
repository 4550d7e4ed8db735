"""What a run was said to write, against what it wrote."""

import re

import cv2
import pytest
import yaml

from everypoint.data.scenes.presets import preset
from everypoint.data.scenes.render import render
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.resources.estimate import estimate, jobs_of, total
from everypoint.pipeline.plan.resources.needs import Needs
from tests.workflow.conftest import ROOT, add_scene

SIZES = {"small": (6, 64, 96), "long": (24, 72, 64), "large": (8, 160, 240)}


@pytest.fixture(scope="module")
def workflow(workspace):
    """Three sizes; what models, tables of matches and overlays take was measured by hand.

    Overlays would be most of it, and how well they compress depends on the pictures.
    """
    folder = workspace(exports=["nuke"], overlay={"enabled": False}, device="cpu")
    for name, (frames, *size) in SIZES.items():
        (folder.videos / name).mkdir()
        for number, picture in enumerate(render(preset("parallax", tuple(size), frames), samples=2)):
            cv2.imwrite(str(folder.videos / name / f"{number:05d}.png"), picture[..., ::-1])
    return folder


@pytest.fixture
def plan(workflow, monkeypatch):
    monkeypatch.chdir(workflow.folder)
    return make_plan(workflow.config, "my.yaml")


def written(folder) -> int:
    return sum({path.stat().st_ino: path.stat().st_size for path in folder.rglob("*") if path.is_file()}.values())


@pytest.mark.slow
def test_a_dry_run_says_it_once(workflow, plan):
    *lines, free, warning = estimate(plan).lines
    output = workflow.finished("-n").output
    assert output.count("\n".join(lines)) == output.count(warning) == 1
    assert free.startswith("free in results: ")  # which changes all the time
    assert "matches.per_pair has no effect" in warning


@pytest.mark.slow
def test_a_dry_run_for_a_cluster_ends_with_its_gpu_hours(workflow):
    methods = ("--config", "methods=[omnimotion]", "device=auto")
    run = workflow.finished("-n", "--workflow-profile", str(ROOT / "profiles" / "slurm"), *methods)
    end = run.output.partition("This was a dry-run")[2]
    assert re.search(r"^all 3 videos .* GPU hours$", end, re.MULTILINE)
    assert "other GPU hours are a guess" in end
    assert "needs a GPU" not in end


def test_weights_are_listed_by_a_dry_run_and_missed_before_the_first_job(workspace, tmp_path):
    mine = tmp_path / "registry.yaml"
    entry = {"kind": "weights", "sha256": None, "licence": "MIT", "note": "-", "fits": "-"}
    mine.write_text(yaml.safe_dump({"mine": entry | {"sources": [{"url": "https://example.org/mine.pth"}]}}))
    workflow = workspace(overrides={"chain": {"flow": {"kind": "raft", "weights": "mine"}}}, assets=str(tmp_path))
    add_scene(workflow.videos, "clip", frames=3)
    environment = {"EVERYPOINT_REGISTRY": str(mine)}
    listed = workflow.finished("-n", environment=environment).output.splitlines()[-1]
    assert listed == f"to download: mine (MIT) from https://example.org/mine.pth into {tmp_path}"
    run = workflow.run(environment=environment | {"EVERYPOINT_OFFLINE": "1"})
    assert (run.code, run.jobs) == (1, [])
    (sentence,) = [line for line in run.output.splitlines() if line.startswith("everypoint: ")]
    for part in ("https://example.org/mine.pth", str(tmp_path / "mine"), "--methods draft"):
        assert part in sentence


@pytest.mark.slow
def test_bytes_are_foretold_within_a_quarter(workflow, plan):
    before = estimate(plan)
    workflow.finished()
    for video in SIZES:
        found = total(jobs_of(Needs(plan, here=lambda: True), video))
        assert found.bytes == pytest.approx(written(workflow.results / video), rel=0.25), video
    assert before.bytes == pytest.approx(written(workflow.results), rel=0.25)
    after = estimate(make_plan(workflow.config, "my.yaml"))
    assert after.bytes == before.bytes
    assert after.to_come < 0.2 * before.bytes  # the page, which is made again whenever anything is


@pytest.mark.slow
def test_what_will_be_made_again_is_still_to_come(workflow, plan):
    """The results are there, but made with other options."""
    run = workflow.finished("-n", "--config", "queries={grid: 5}")
    assert "tracks large chain" in run.jobs
    assert re.search(r"^still to come: 0\.\d+ core hours, \d", run.output, re.MULTILINE)
