"""Which jobs share a submission, get a GPU, or need another environment."""

from types import SimpleNamespace

import pytest
import yaml
from snakemake.iocontainers import Wildcards

from everypoint.base.artifacts import atomic
from everypoint.config.trained.packages import COTRACKER, TINY_CUDA_NN
from everypoint.pipeline.jobs.costs import COMPILED_STEP, COMPILING
from everypoint.pipeline.plan.files import workflow_folder
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.resources.needs import Needs
from everypoint.pipeline.plan.resources.placement import AFTER, BEFORE, Placement
from everypoint.pipeline.plan.weights import every_stage, missing_packages
from tests.unit.pipeline.plan.resources import test_needs

videos = test_needs.videos
pytestmark = pytest.mark.usefixtures("videos")
WITH_RAFT = {"motion-model": {"flow": {"kind": "raft"}}}


def on_cluster(preset="motion-model", resources=None, **keys):
    workflow = SimpleNamespace(dryrun=False, local_exec=False, group_settings=SimpleNamespace(group_components={}))
    workflow.resource_settings = SimpleNamespace(overwrite_resources=resources or {})
    needs = Needs(make_plan({"methods": [preset], **keys}, "c.yaml"))
    return Placement(workflow, needs), needs


def grouped(placement, needs, video="short"):
    return tuple(stage for stage in BEFORE + AFTER if placement.group_of(needs.plan.step(video, stage)))


def test_only_short_jobs_without_a_gpu_are_grouped():
    assert grouped(*on_cluster()) == BEFORE + AFTER
    assert grouped(*on_cluster(), "long") == AFTER
    assert grouped(*on_cluster(overrides=WITH_RAFT)) == AFTER
    assert grouped(*on_cluster(device="cuda")) == ()


@pytest.mark.slow
@pytest.mark.parametrize(
    "keys",
    [
        {"jobs": {"group_minutes": 0}},
        {"per_video": {"long": {"frames": {"on_cut": "split"}}}},
        {"resources": {"tracks": {"slurm_partition": "own"}}},
    ],
)
def test_some_runs_have_no_groups(keys):
    assert grouped(*on_cluster(**keys)) == ()


@pytest.mark.slow
def test_after_a_failure_each_job_of_that_video_runs_alone():
    atomic.write_json("results/short/logs/overlay.motion-model.error.json", {})
    assert grouped(*on_cluster()) == ()
    assert grouped(*on_cluster(), "long") == AFTER


@pytest.mark.slow
@pytest.mark.parametrize(("device", "apart"), [("auto", False), ("cuda", True)])
def test_no_gpu_waits_for_the_chaining(device, apart):
    _, needs = on_cluster("omnimotion-raft", device=device)
    job = needs.plan.step("short", "long_tracks")
    assert bool(needs.networks(job)) == apart
    assert needs.resources()["gpu"](job) == 0


@pytest.mark.slow
def test_the_tracks_of_a_refined_model_request_no_gpu():
    _, needs = on_cluster()
    assert needs.resources()["gpu"](needs.plan.step("short", "tracks")) == 0


@pytest.mark.slow
def test_omnimotion_requests_the_time_that_its_authors_report():
    _, needs = on_cluster("omnimotion")
    job = needs.plan.step("short", "optimize")
    assert 13 <= needs.minutes(job) / 60 <= 14


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "hours"),
    [
        ({}, (COMPILING + 100_000 * COMPILED_STEP["field"]) / 3600),
        ({"model": {"sampler": {"pairs": 16}}}, (COMPILING + 200_000 * COMPILED_STEP["field"]) / 3600),
        ({"model": {"sampler": {"pairs": 4}}}, (COMPILING + 100_000 * COMPILED_STEP["field"]) / 3600),
        ({"optimize": {"compile": "never"}}, 8.5),
        ({"optimize": {"precision": "float32"}}, 8.5),
    ],
)
def test_omnimotion_is_expected_to_take_the_measured_time_only_if_it_is_compiled(changes, hours):
    _, needs = on_cluster("omnimotion", overrides={"omnimotion": changes})
    assert needs.seconds(needs.plan.step("short", "optimize")) / 3600 == pytest.approx(hours, rel=0.05)


def test_only_the_jobs_that_import_a_package_get_its_environment(monkeypatch):
    changes = {"source": "cotracker", "model": {"nvp": {"code": "hash", "hash_grid": "tinycudann"}}}
    placement, needs = on_cluster("omnimotion-fast", overrides={"omnimotion-fast": changes})
    expected = {"source_tracks": "cotracker", "optimize": "tinycudann", "tracks": "torch"}
    for stage, name in expected.items():
        assert (
            placement.environment(stage)(Wildcards(fromdict={"preset": needs.plan.step("short", stage).name}))
            == f"../envs/{name}.yaml"
        )
    monkeypatch.setattr("importlib.util.find_spec", lambda _: None)
    assert [line.split()[0] for line in missing_packages(needs.plan, every_stage(needs.plan))] == [
        "CoTracker",
        "tiny-cuda-nn",
    ]


@pytest.mark.slow_repeats
@pytest.mark.parametrize("package", [COTRACKER, TINY_CUDA_NN])
def test_environments_and_docs_have_the_commit_of_the_messages(package):
    root = workflow_folder()
    assert any(package.install.split()[-1] in path.read_text() for path in root.glob("docs/*.md"))
    own, common = (yaml.safe_load((root / f"envs/{name}.yaml").read_text()) for name in (package.module, "torch"))
    pins = set(own["dependencies"][-1]["pip"])
    compiled = {line.partition("=")[0].replace("pytorch-gpu", "torch") for line in own["dependencies"][:-1]}
    assert package.name in compiled or package.install.split()[-1] in pins
    assert all(pin in pins or pin.partition("=")[0] in compiled for pin in common["dependencies"][-1]["pip"])
