"""A job that has waited in a cluster's queue computes what its driver has planned, or fails."""

import shutil

import pytest

from everypoint.base.artifacts.runs.key import load_key
from everypoint.base.artifacts.video import load_meta
from everypoint.pipeline.plan.frozen import VARIABLE
from tests.workflow.conftest import add_scene


@pytest.mark.slow
def test_edits_after_the_start_of_a_run_do_not_reach_its_results(workspace):
    work = workspace(videos="clips.csv")
    add_scene(work.videos, "clip", truth=False)
    (work.folder / "clips.csv").write_text("path,name\nvideos/clip,clip\n")
    work.finished("--until", "frames")
    (frozen,) = work.folder.glob(".snakemake/everypoint/run-*.json")
    key = load_key(work.results / "clip/frames/.key.json").digest
    job = "--mode", "remote", "--force", "--target-jobs", f"frames:video=clip,key={key}", "--allowed-rules", "frames"
    queued = {VARIABLE: str(frozen)}

    work.configure(videos="clips.csv", frames={"stride": 2})
    (work.folder / "clips.csv").write_text("path,name,start\nvideos/clip,clip,1\n")
    shutil.rmtree(work.results / "clip" / "frames")
    work.finished(*job, environment=queued)
    assert load_meta(work.results / "clip" / "frames" / f".{key}").frames == 6

    (work.videos / "clip" / "00005.png").unlink()
    assert "videos/clip has changed since the run started" in work.run(*job, environment=queued).output

    work.finished("--until", "frames")
    assert "this job is no longer wanted" in work.run(*job, environment=queued).output
