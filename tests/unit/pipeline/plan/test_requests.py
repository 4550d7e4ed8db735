"""What jobs request from a cluster: one table of every rule, preset and device, at sites of several kinds."""

import inspect
import itertools
import subprocess
from dataclasses import replace
from types import SimpleNamespace

import pytest
from snakemake.resources import GroupResources
from snakemake.resources import Resources as Limits
from snakemake_executor_plugin_slurm.partitions import get_best_partition
from snakemake_executor_plugin_slurm.utils import set_gres_string

from everypoint.config.cost import CUDA_MB, SNAKEMAKES_MB
from everypoint.config.presets import preset_names
from everypoint.pipeline.jobs.device import device_of_job
from everypoint.pipeline.jobs.gpu_requests import gpu_arguments
from everypoint.pipeline.plan.cluster.partitions import Partitions
from everypoint.pipeline.plan.cluster.plugin import patch_slurm_plugin
from everypoint.pipeline.plan.cluster.requests import NEEDED_GPUS, fitted, fitted_group
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.resources.needs import Needs
from everypoint.pipeline.stages.framework.declaration import all_stages
from tests.fakes.datasets import tapvid_davis

SINFO = "cpu* 2-00:00:00\ngpu 1-00:00:00\ndebug 30:00\nendless infinite\n"  # as `sinfo -h -o "%P %l"` prints it
LIMITS = {"cpu": 2880, "gpu": 1440}
SITES = {  # what a profile sets, and the argument of sbatch that a job with a GPU gets there
    "any GPU": ({}, "--gpus=1"),
    "a model": ({"gpu_model": "a100-80gb"}, "--gpus=a100-80gb:1"),
    "gres": ({"gres": "gpu:a100-80gb:1"}, "--gres=gpu:a100-80gb:1"),
    "gres of any model": ({"gres": "gpu:1"}, "--gres=gpu:1"),
    "gres in an earlier profile": ({"gres": "gpu:h200:1"}, "--gres=gpu:h200:1"),
    "gres and a model": ({"gres": "gpu:1", "gpu_model": 3090}, "--gres=gpu:3090:1"),
    "gres as TRES": ({"gres": "gres/gpu:1"}, "--gres=gpu:1"),
    "MIG": ({"gres": "gpu:1g.10gb"}, "--gres=gpu:1g.10gb:1"),
    "shards": ({"gres": "shard:a100:12"}, "--gres=shard:a100:12"),
    "MPS": ({"gres": "mps:50"}, "--gres=mps:50"),
    "GPU memory": ({"gres": "gpumem:20g"}, "--gres=gpumem:20g --gpus=1"),
    "per node": ({"slurm_extra": "--gpus-per-node=A40:1"}, "--gpus-per-node=A40:1"),
    "per task": ({"slurm_extra": "--gpus-per-task 1 --gpu-bind=closest"}, "--gpus-per-task 1 --gpu-bind=closest"),
    "per node, with a model": ({"slurm_extra": "--gpus-per-node=1", "gpu_model": "T4"}, "--gpus-per-node=T4:1"),
    "short option": ({"slurm_extra": "-G1"}, "-G1"),
    "memory per core": ({"mem_mb_per_cpu": 1500}, "--gpus=1"),
}
WITHOUT_GPU = {"chain", "draft", "quick"}  # as docs/slurm.md promises


class Resources(dict):
    __getattr__ = dict.__getitem__


def as_job(resources: dict) -> SimpleNamespace:
    return SimpleNamespace(name="job", threads=1, resources=Resources(resources))


@pytest.fixture
def partitions(tmp_path, monkeypatch):
    patch_slurm_plugin()
    monkeypatch.setattr(subprocess, "run", lambda *_, **__: SimpleNamespace(stdout=SINFO))
    (tmp_path / "partitions.yaml").write_text("partitions: {cpu: {max_gpu: 0}, gpu: {max_gpu: 8}}")
    return Partitions(tmp_path / "partitions.yaml")


@pytest.fixture(scope="module")
def dataset(tmp_path_factory):
    return tapvid_davis(tmp_path_factory.mktemp("davis"))


BESIDE_A_VIDEO = ("objects", "appearance", "propagate")


def submitted_jobs(plan, preset: str, video: str = "cows"):
    """A preset's job of each stage, for the longest video of TAP-Vid-DAVIS as if it had all files beside it."""
    planned = plan.video(video)
    steps = [step for last in planned.wanted[preset] for step in last.with_inputs()]
    steps += [planned.chain.networks(step) for step in steps if step.stage.name == "long_tracks"]
    others = [replace(step, video=planned) for step in plan.examples[preset] if step.stage.name in BESIDE_A_VIDEO]
    return {(step.stage.name, step.name): step.jobs()[0] for step in (*steps, *others)}.values()


@pytest.mark.slow
@pytest.mark.parametrize("device", ["auto", "cpu", "cuda"])
def test_every_request_holds(device, dataset, partitions, tmp_path):
    keys = {"dataset": str(dataset), "videos": None, "results": str(tmp_path), "methods": preset_names()}
    keys |= {"dense": {"frames": [0]}, "figures": {"videos": ["cows"]}}
    keys["geometry"] = {"enabled": True, "depth": {"kind": "depth-anything"}}
    keys["overrides"] = {"motion-model": {"windows": {"frames": 64}}, "cadex-fast": {"source": "cotracker"}}
    needs, quiet = (
        Needs(make_plan(keys | {"device": device}, "c.yaml")),
        SimpleNamespace(debug=str, info=str, warning=str),
    )
    jobs = [
        (preset, job.stage.name, job) for preset in needs.plan.presets for job in submitted_jobs(needs.plan, preset)
    ]
    assert {rule for _, rule, _ in jobs} == set(all_stages()) - {"shots", "scan", "export", "measure"}
    with_gpu = set()
    for (preset, rule, step), attempt in itertools.product(jobs, (1, 3)):
        functions, uses_gpu = needs.resources(), needs.on_gpu(step)
        own = {name: functions[name](step) for name in functions.keys() & {"gpu", NEEDED_GPUS}}
        own |= {name: functions[name](step, attempt) for name in ("mem_mb", "runtime")}
        with_gpu |= {(preset, rule)} if uses_gpu else set()
        for site, (profile, argument) in SITES.items():
            request, case = fitted(own | profile, partitions), (preset, rule, attempt, site)
            arguments = f"{gpu_arguments(as_job(request))} {request.get('slurm_extra', '')}"
            assert arguments.split() == argument.split() * uses_gpu, case
            partition = get_best_partition(partitions.listed, as_job(request), quiet)
            assert partition == partitions.chosen(request) == ("gpu" if uses_gpu else "cpu"), case
            assert request["runtime"] == min(own["runtime"], LIMITS[partition]), case
            assert request["mem_mb"] > needs.cost(step).megabytes + SNAKEMAKES_MB + CUDA_MB * uses_gpu, case
            assert device_of_job(device, request, submitted=False) == (device if uses_gpu else "cpu"), case
            if per_core := profile.get("mem_mb_per_cpu"):
                assert 0 <= request["cpus_per_task"] * per_core - own["mem_mb"] < per_core, case
    own_jobs = {rule for preset, rule in with_gpu if preset in WITHOUT_GPU and all_stages()[rule].per != "video"}
    assert own_jobs <= {"appearance", "propagate"}  # which fit a network, and run SAM 2
    if device == "cuda":
        assert {rule for _, rule in with_gpu} == {name for name, stage in all_stages().items() if stage.gpu_speed}
    wanted = {("omnimotion", "flow"), ("omnimotion", "optimize"), ("cadex-fast", "optimize")}
    assert not with_gpu if device == "cpu" else wanted <= with_gpu


@pytest.mark.parametrize(
    ("profile", "nodes", "argument"),
    [
        ({}, 1, "--gpus=2"),
        ({}, 2, "--gres=gpu:2"),
        ({"gpu_model": "h200"}, 2, "--gres=gpu:h200:2"),
        ({"gres": "gpu"}, 1, "--gres=gpu:2"),
        ({"gres": "gpu:h200:1"}, 2, "--gres=gpu:h200:2"),
    ],
)
def test_a_training_gets_its_gpus_on_every_node(profile, nodes, argument):
    job = as_job(fitted({"gpu": 2, NEEDED_GPUS: 2, "nodes": nodes} | profile, None))
    assert gpu_arguments(job) == set_gres_string(job) == f" {argument}"


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("needed", "own", "argument"),
    [
        (0, {"gpu": 1}, " --gpus=1"),
        (1, {"gpu": 0}, ""),
        (1, {"gpu": "a100:2"}, " --gpus=a100:2"),
        (0, {"gres": "scratch:10G"}, " --gres=scratch:10G"),
    ],
)
def test_what_a_user_sets_for_one_rule_stays(needed, own, argument):
    assert gpu_arguments(as_job(fitted({NEEDED_GPUS: needed} | own, None))) == argument


def test_memory_per_gpu_replaces_the_memory_of_gpu_jobs_only():
    site = {"mem_mb": 900, "slurm_extra": "--mem-per-gpu=40G --nice"}
    cpu, gpu = (fitted(site | {"gpu": count, NEEDED_GPUS: count}, None) for count in (0, 1))
    assert (cpu["mem_mb"], cpu["slurm_extra"]) == (900, "--nice")
    assert (gpu.get("mem_mb"), gpu["slurm_extra"]) == (None, site["slurm_extra"])


def test_a_group_adds_up_its_needs_but_not_the_settings_of_the_site(partitions):
    site = {"mem_mb_per_cpu": 3000, "slurm_account": 4711, "nodes": 1, "tasks": 1}
    sizes = [{"_cores": 4, "mem_mb": 2000}, {"_cores": 1, "mem_mb": 7532}, {"_cores": 1, "mem_mb": 500}]
    members = [fitted(site | size | {NEEDED_GPUS: 0, "runtime": 2000}, partitions) for size in sizes]
    jobs = [SimpleNamespace(resources=member, pipe_group=None) for member in members]
    merged = inspect.unwrap(GroupResources.basic_layered)([jobs[:2], jobs[2:]], Limits(), run_local=False)
    assert merged["slurm_account"] == 2 * 4711
    expected = site | {"cpus_per_task": 4 + 3, "runtime": LIMITS["cpu"]}
    assert expected.items() <= fitted_group(merged, members, partitions).items()


@pytest.mark.parametrize(("gpus", "argument"), [(0, " --gres=lscratch:50"), (1, " --gres=lscratch:50,gpu:1")])
def test_only_jobs_that_need_a_gpu_request_the_one_in_a_list_of_resources(gpus, argument):
    job = as_job(fitted({"gpu": gpus, NEEDED_GPUS: gpus, "gres": "gpu:1,lscratch:50"}, None))
    assert gpu_arguments(job) == argument


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("name", "minutes"), [("debug", 30), ("debug,gpu", 1440), ("gpu", 1440), ("endless", 9000), ("unknown", 9000)]
)
def test_a_named_partition_has_its_own_limit(partitions, name, minutes):
    assert fitted({NEEDED_GPUS: 0, "runtime": 9000, "slurm_partition": name}, partitions)["runtime"] == minutes


def test_a_named_partition_keeps_the_lower_limit_of_the_file(partitions, tmp_path):
    (tmp_path / "partitions.yaml").write_text("partitions: {gpu: {max_runtime: 2h}}")
    assert fitted({NEEDED_GPUS: 0, "runtime": 9000, "slurm_partition": "gpu"}, partitions)["runtime"] == 120


@pytest.mark.usefixtures("partitions")
def test_without_a_list_of_partitions_the_default_one_counts():
    assert fitted({NEEDED_GPUS: 0, "runtime": 9000}, Partitions(None))["runtime"] == LIMITS["cpu"]
