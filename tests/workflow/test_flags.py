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
    summary = r"The 1 selected job finished in .*\. Another run can track clip\."
    assert re.search(summary, work.finished("--until", "frames").output)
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


def test_until_runs_all_jobs_that_it_lists(tmp_path):
    base = {"preset": "motion-model", "features": None, "long_tracks": {"per_frame": 30}, "optimize": {"steps": 3}}
    variants = {"base": base, "longer": {"start_from": "base", "optimize": {"steps": 6}}}
    work = Workflow(tmp_path, methods=list(variants), variants=variants)
    add_scene(work.videos, "clip", frames=4, truth=False)
    listed, run = (work.finished(*flags, "--until", "frames", "optimize") for flags in (["-n"], []))
    assert listed.rules == run.rules == ["frames", "long_tracks", "optimize", "optimize"]
    assert "4 of 4 steps (100%) done" in run.output
    assert all((work.results / f"clip/optimize/{name}/model.pt").is_file() for name in variants)


def test_optimize_stands_for_the_jobs_of_temporal_windows_too(tmp_path):
    work = Workflow(tmp_path, methods=["motion-model"], overrides={"all": {"features": None, "windows": {"frames": 8}}})
    add_scene(work.videos, "clip", frames=13, truth=False)
    assert set(work.finished("-n", "--until", "optimize").rules) - {"frames", "scan"} == {"window", "join"}
    assert not {"window", "join", "tracks"} & set(work.finished("-n", "--omit-from", "optimize").rules)
