"""Several presets over one video: what they share is computed once, also when a preset is added later."""

import json
import os

import numpy as np
import pytest

from everypoint.base.artifacts.stored_tracks import load_tracks
from tests.workflow.conftest import Run, add_scene, sha256


@pytest.fixture(scope="module")
def workflow(workspace):
    folder = workspace()
    add_scene(folder.videos, "scene")
    folder.configure(methods=["chain", "quick"])
    folder.first = folder.finished()
    folder.listed = {path.name for path in (folder.results / "scene").iterdir()}
    folder.before = sha256(folder.tracks("scene"))
    folder.configure(methods=["chain", "quick", "motion-model"])
    folder.second = folder.finished()
    return folder


def test_cheap_flows_are_never_on_disk(workflow):
    assert workflow.first.rules == ["evaluate", "evaluate", "frames", "queries", "report", "tracks", "tracks"]
    assert workflow.listed == {"frames", "queries", "tracks", "evaluate", "logs"}


def test_shared_stages_are_not_computed_again(workflow):
    assert workflow.second.rules == sorted(["flow", "matches", "optimize", "tracks", "evaluate", "report"])
    assert sha256(workflow.tracks("scene")) == workflow.before


@pytest.mark.parametrize("method", ["chain", "quick", "motion-model"])
def test_every_preset_gives_tracks_through_its_queries(workflow, method):
    tracks = load_tracks(workflow.tracks("scene", method))
    rows = tracks.queries[:, 0].astype(int)
    assert np.array_equal(tracks.xy[rows, np.arange(len(rows))], tracks.queries[:, 1:])
    assert np.isfinite(tracks.xy).all()
    metrics = json.loads((workflow.results / "scene" / "evaluate" / method / "metrics.json").read_text())
    assert metrics["preset"] == method
    assert metrics["modes"]["strided"]["queries"] == len(rows)


def test_the_optimiser_leaves_its_curve(workflow):
    rows = [
        json.loads(line)
        for line in (workflow.results / "scene/optimize/motion-model/train.jsonl").read_text().splitlines()
    ]
    assert rows[-1]["step"] == 10


def test_one_folder_of_flows_serves_the_matches_and_the_tracks(workflow):
    assert len(list((workflow.results / "scene" / "flow").iterdir())) == 1


def test_a_knob_that_changes_no_result_redoes_nothing(workflow):
    before = workflow.config
    overrides = json.loads(json.dumps(before["overrides"]))
    overrides["motion-model"]["optimize"]["pictures"] = 0.5
    overrides["motion-model"]["optimize"]["checkpoint_seconds"] = 5
    workflow.configure(**{**before, "overrides": overrides})
    assert workflow.finished("-n").jobs == []
    overrides["motion-model"]["optimize"]["steps"] = 41
    workflow.configure(**{**before, "overrides": overrides})
    assert workflow.finished("-n").rules == ["evaluate", "optimize", "report", "tracks"]
    workflow.configure(**before)


def test_the_command_run_does_the_same(workflow):
    """``everypoint run`` is Snakemake with a configuration; its dry run sees everything as done."""
    done = workflow.command("run", "videos", "--config", "my.yaml", "--results", "results", "--cores", "2", "-n")
    assert done.returncode == 0, done.stderr
    assert "Nothing to be done" in done.stdout + done.stderr


@pytest.mark.slow
def test_the_command_run_without_a_configuration_runs_quick(workspace, monkeypatch):
    """With a stand-in for nvidia-smi that lists a GPU."""
    folder = workspace()
    add_scene(folder.videos, "scene")
    program = folder.folder / "nvidia-smi"
    program.write_text("#!/bin/sh\necho 'GPU 0: made up (UUID: GPU-0)'\n")
    program.chmod(0o755)
    for name in ("CUDA_VISIBLE_DEVICES", "SLURM_JOB_ID", "EVERYPOINT_DEVICES"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("PATH", str(folder.folder), prepend=os.pathsep)
    done = folder.command("run", "videos", "-nv")
    assert done.returncode == 0, done.stderr
    jobs = Run(0, done.stdout + done.stderr).jobs
    assert [job for job in jobs if job.startswith("tracks")] == ["tracks scene quick"]
