"""Snakemake's flags that select, describe, mark or delete work, on copies of one finished run."""

import re

import pytest

from tests.workflow.conftest import Workflow, add_scene, sha256, snapshot
from tests.workflow.test_store import MODEL, expensive, finished, work  # noqa: F401 - two are fixtures

# ruff: noqa: F811
pytestmark = pytest.mark.slow
FEWER_FRAMES = "--config", "frames={max_frames: 3}"


def test_no_flag_lets_a_job_read_outdated_inputs(work):
    (flow,) = re.findall(r"output: (\S+/1of1)", work.finished("-n", *FEWER_FRAMES).output)
    run = work.run("--allowed-rules", "flow", *FEWER_FRAMES, "--", flow)
    assert run.rules == ["flow", "frames"]  # Snakemake makes a missing input anyway
    assert not expensive(work.finished("-n"))


def test_describing_changes_no_file_although_a_run_would_restore_the_model(work):
    before = sha256(work.results / MODEL)
    target = "--", f"results/{MODEL}"
    work.finished("--config", "seed=1", *target)
    files = snapshot(work.results)
    for flag in ("--summary", "--dag", "--list-changes params", "--delete-all-output -n"):
        work.finished(*flag.split(), *target)
        assert snapshot(work.results) == files, flag
    assert sha256(work.results / MODEL) != before
    work.finished(*target)
    assert sha256(work.results / MODEL) == before


def test_deleted_output_is_not_counted_and_its_model_is_restored(work):
    before = sha256(work.results / MODEL)
    work.finished("--delete-all-output")
    assert not (work.results / MODEL).exists()
    assert "0 of 1 video done" in work.finished("--until", "frames").output
    run = work.finished()
    assert "optimize" not in run.rules
    assert "1 of 1 video done" in run.output
    assert sha256(work.results / MODEL) == before


@pytest.mark.parametrize(
    ("flag", "shard_size"),
    [
        ("--cache optimize", None),
        ("--immediate-submit --notemp", None),
        ("--touch", None),
        ("--generate-unit-tests tests", None),
        ("--delete-all-output", 2),
        ("--touch", 2),
        ("--until frames", 2),
    ],
)
def test_a_refusal_comes_before_any_work(tmp_path, flag, shard_size):
    folder = Workflow(tmp_path, shards={"size": shard_size})
    add_scene(folder.videos, "clip", frames=3, truth=False)
    run = folder.run(*flag.split())
    assert run.code == 1
    assert re.match(rf"everypoint: ({flag.split()[0]}|the stage frames) cannot be .*: ", run.output.splitlines()[-1])
    assert not folder.results.exists()
