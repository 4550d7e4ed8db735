"""What jobs request from a cluster: one table of every rule, preset and device, at sites of several kinds."""

from __future__ import annotations

import itertools
import shlex
import subprocess
from types import SimpleNamespace

import pytest
from snakemake.iocontainers import Wildcards
from snakemake_executor_plugin_slurm.partitions import get_best_partition
from snakemake_executor_plugin_slurm.utils import set_gres_string

from everypoint.config.cost import CUDA_MB, SNAKEMAKES_MB
from everypoint.config.presets import preset_names
from everypoint.jobs import job as job_process
from everypoint.plan.make import make_plan
from everypoint.plan.needs import Needs
from everypoint.plan.patches.partitions import Partitions
from everypoint.plan.patches.requests import NEEDED_GPUS, fitted
from everypoint.plan.patches.slurm import gpu_arguments
from everypoint.plan.preset_jobs import jobs_of
from tests.fakes.datasets import tapvid_davis

SINFO = "cpu* 2-00:00:00\ngpu 1-00:00:00\ndebug 30:00\nendless infinite\n"  # as `sinfo -h -o "%P %l"` prints it
LIMITS = {"cpu": 2880, "gpu": 1440}
SITES = {  # what a profile sets, and the argument of sbatch that a job with a GPU gets there
    "any GPU": ({}, "--gpus=1"),
    "a model": ({"gpu_model": "a100-80gb"}, "--gpus=a100-80gb:1"),
    "gres": ({"gres": "gpu:a100-80gb:1"}, "--gres=gpu:a100-80gb:1"),
    "gres of any model": ({"gres": "gpu:1"}, "--gres=gpu:1"),
    "gres in an earlier profile": ({"gres": "gpu:h200:1", "gpu": 0}, "--gres=gpu:h200:1"),
}
WITHOUT_GPU = {"chain", "draft", "quick"}  # as docs/slurm.md promises
CPU_RULES = {"frames", "overlay", "long_tracks", "propagate"}


class Resources(dict):
    __getattr__ = dict.__getitem__


def as_job(resources: dict) -> SimpleNamespace:
    return SimpleNamespace(name="job", threads=1, resources=Resources(resources))


@pytest.fixture
def partitions(tmp_path, monkeypatch):
    monkeypatch.setattr(subprocess, "run", lambda *_, **__: SimpleNamespace(stdout=SINFO))
    (tmp_path / "partitions.yaml").write_text("partitions: {cpu: {max_gpu: 0}, gpu: {max_gpu: 8}}")
    return Partitions(tmp_path / "partitions.yaml")


@pytest.fixture(scope="module")
def dataset(tmp_path_factory):
    return tapvid_davis(tmp_path_factory.mktemp("davis"))


def submitted_jobs(plan, preset: str, video: str = "cows"):
    """The rule and the wildcards of each job that a preset submits for the longest video of TAP-Vid-DAVIS."""
    own = {"video": video, "preset": preset}
    jobs = [("frames", {"video": video}), ("overlay", own), ("propagate", own)]
    for job in jobs_of(preset, plan.presets[preset]):
        wildcards = own if job.stage in ("optimize", "tracks") else {"video": video, "key": job.key}
        jobs.append((job.stage, wildcards | ({"shard": "1of1"} if job.stage == "flow" else {})))
        jobs += [("networks", wildcards)] if job.stage == "long_tracks" else []
        jobs += [("pseudo_depth", own)] if job.stage == "optimize" else []
        jobs += (
            [("window", own | {"shard": "1of2"})] if job.stage == "optimize" and plan.window_jobs(video, preset) else []
        )
    return [(rule, Wildcards(fromdict=wildcards)) for rule, wildcards in jobs]


@pytest.mark.parametrize("device", ["auto", "cpu", "cuda"])
def test_every_request_holds(device, dataset, partitions, tmp_path):
    keys = {"dataset": str(dataset), "videos": None, "results": str(tmp_path), "methods": preset_names()}
    needs, quiet = (
        Needs(make_plan(keys | {"device": device}, "c.yaml")),
        SimpleNamespace(debug=str, info=str, warning=str),
    )
    jobs = [(preset, *job) for preset in needs.plan.presets for job in submitted_jobs(needs.plan, preset)]
    with_gpu = set()
    for (preset, rule, wildcards), attempt in itertools.product(jobs, (1, 3)):
        functions, uses_gpu = needs.of(rule), needs.on_gpu(rule, wildcards)
        own = {name: functions[name](wildcards) for name in functions.keys() & {"gpu", NEEDED_GPUS}}
        own |= {name: functions[name](wildcards, attempt) for name in ("mem_mb", "runtime")}
        with_gpu |= {(preset, rule)} if uses_gpu else set()
        for site, (profile, argument) in SITES.items():
            request, case = fitted(own | profile, partitions), (preset, rule, attempt, site)
            assert shlex.split(gpu_arguments(as_job(request))) == [argument] * uses_gpu, case
            partition = get_best_partition(partitions.listed, as_job(request), quiet)
            assert partition == ("gpu" if uses_gpu else "cpu"), case
            assert request["runtime"] == min(own["runtime"], LIMITS[partition]), case
            assert request["mem_mb"] > needs.cost(rule, wildcards).megabytes + SNAKEMAKES_MB + CUDA_MB * uses_gpu, case
            if "gpu" in own and device == "auto":  # the stage computes on a GPU exactly if the job has one
                script = SimpleNamespace(rule=rule, resources=SimpleNamespace(**request))
                assert job_process._has_gpu(script, device) == uses_gpu, case
    assert not any(preset in WITHOUT_GPU or rule in CPU_RULES for preset, rule in with_gpu)
    wanted = {("omnimotion", "flow"), ("omnimotion", "optimize"), ("motion-model", "optimize"), ("best", "tracks")}
    assert not with_gpu if device == "cpu" else wanted <= with_gpu


@pytest.mark.parametrize(
    ("profile", "nodes", "argument"),
    [
        ({}, 1, "--gpus=2"),
        ({}, 2, "--gres=gpu:2"),
        ({"gpu_model": "h200"}, 2, "--gres=gpu:h200:2"),
        ({"gres": "gpu"}, 1, "--gres=gpu:2"),
        ({"gres": "gpu:h200:1", "gpu": 0}, 2, "--gres=gpu:h200:2"),
    ],
)
def test_a_training_gets_its_gpus_on_every_node(profile, nodes, argument):
    job = as_job(fitted({"gpu": 2, NEEDED_GPUS: 2, "nodes": nodes} | profile, None))
    assert gpu_arguments(job) == set_gres_string(job) == f" {argument}"


def test_what_a_user_sets_for_one_rule_stays():
    assert fitted({NEEDED_GPUS: 0, "gpu": 1}, None) == {"gpu": 1}
    assert fitted({NEEDED_GPUS: 1, "gpu": 0}, None) == {"gpu": 0}
    assert fitted({NEEDED_GPUS: 0, "gres": "scratch:10G"}, None) == {"gres": "scratch:10G"}


@pytest.mark.parametrize(("gpus", "argument"), [(0, " --gres=lscratch:50"), (1, " --gres=lscratch:50,gpu:1")])
def test_only_jobs_that_need_a_gpu_request_the_one_in_a_list_of_resources(gpus, argument):
    job = as_job(fitted({"gpu": gpus, NEEDED_GPUS: gpus, "gres": "gpu:1,lscratch:50"}, None))
    assert gpu_arguments(job) == argument


@pytest.mark.parametrize(
    ("name", "minutes"), [("debug", 30), ("debug,gpu", 1440), ("gpu", 1440), ("endless", 9000), ("unknown", 9000)]
)
def test_a_named_partition_has_its_own_limit(partitions, name, minutes):
    assert fitted({NEEDED_GPUS: 0, "runtime": 9000, "slurm_partition": name}, partitions)["runtime"] == minutes


@pytest.mark.usefixtures("partitions")
def test_without_a_list_of_partitions_the_default_one_counts():
    assert fitted({NEEDED_GPUS: 0, "runtime": 9000}, Partitions(None))["runtime"] == LIMITS["cpu"]
