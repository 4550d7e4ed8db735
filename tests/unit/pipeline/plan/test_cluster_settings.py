"""A cluster's settings mean what SLURM means by them, or are refused by name."""

import math
from types import SimpleNamespace

import pytest
from snakemake.resources import Resources

from everypoint.errors import ConfigError
from everypoint.pipeline.jobs.gpu_requests import NEEDED_GPUS
from everypoint.pipeline.plan.cluster.notation import megabytes_in, minutes_in
from everypoint.pipeline.plan.cluster.partition_file import read_partitions
from everypoint.pipeline.plan.cluster.requests import fitted
from everypoint.pipeline.plan.cluster.resource_settings import check_runtimes, memory_cure, time_cure


def partition(tmp_path, text):
    (tmp_path / "partitions.yaml").write_text(f"partitions:\n  {text}\n")
    (found,) = read_partitions(tmp_path / "partitions.yaml")
    return found


def settings_of(limits=(), **overrides):
    given = {rule: Resources.parse([text], allow_expressions=True) for rule, text in overrides.items()}
    limits = Resources.parse(list(limits), allow_expressions=False)
    return SimpleNamespace(resources=limits, overwrite_resources=given, default_resources=None)


def test_times_and_sizes_are_those_of_the_manual_of_sbatch():
    times = {"90": 90, "90:30": 91, "4:00:00": 240, "2-0": 2880, "0-12": 720, "1-2:30": 1590, "1-00:00:01": 1441}
    times |= {"1d12h": 2160, "UNLIMITED": math.inf, "4 hours ago": None, "-5": None}
    assert {text: minutes_in(text) for text in times} == times
    sizes = {"4000": 4000, "4G": 4096, "180GB": 184320, "1T": 2**20, "2048K": 2, "much": None}
    assert {text: megabytes_in(text) for text in sizes} == sizes


def test_a_partition_may_be_written_as_slurm_shows_it(tmp_path):
    found = partition(tmp_path, "3090: {max_runtime: 4:00:00, max_mem_mb: 180G, available_gpu_models: 3090}")
    limits = found.limits
    assert (found.name, limits.max_runtime, limits.max_mem_mb) == ("3090", 240, 184320)
    assert limits.available_gpu_models == ["3090"]
    assert partition(tmp_path, "cpu*:").name == "cpu"


@pytest.mark.parametrize(
    ("limits", "named"),
    [
        ("{max_gpus: 4}", "max_gpus.*max_gpu"),
        ("{max_gpu: four}", "max_gpu of the partition gpu"),
        ("{max_runtime: 4:00}", "minutes and seconds"),
        ("{max_runtime: 0}", "max_runtime"),
        ("{max_mem_mb: lots}", "max_mem_mb"),
        ("4", "the partition 'gpu'"),
    ],
)
def test_a_mistake_in_a_partition_is_named(tmp_path, limits, named):
    with pytest.raises(ConfigError, match=named):
        partition(tmp_path, f"gpu: {limits}")


def test_memory_per_core_may_have_a_unit():
    assert fitted({NEEDED_GPUS: 0, "mem_mb": 9000, "mem_mb_per_cpu": "4G"}, None)["cpus_per_task"] == 3


@pytest.mark.parametrize(
    ("profile", "flag", "minutes"),
    [
        ("default-resources: {runtime: 4:00:00}", "runtime=4h", 240),
        ("set-resources: {optimize: {runtime: 12:00:00}}", "runtime=60*attempt", 720),
        ("jobs: 1", "runtime=2-0", 2880),
    ],
)
def test_a_runtime_that_snakemake_would_misread_is_refused(tmp_path, profile, flag, minutes):
    (tmp_path / "profile.yaml").write_text(profile)
    with pytest.raises(SystemExit, match=f"write {minutes}, in minutes"):
        check_runtimes(settings_of(optimize=flag), [tmp_path / "profile.yaml"])


def test_advice_names_the_setting_in_force():
    jobs = [SimpleNamespace(rule=SimpleNamespace(name="tracks"), resources={"mem_mb": 3000, "runtime": 60})]
    assert memory_cure(jobs, settings_of(flow="mem_mb=3000")) == "raise jobs.memory"
    assert memory_cure(jobs, settings_of(tracks="mem=3GB")) == "raise mem_mb of tracks in set-resources"
    assert "--resources" in memory_cure(jobs, settings_of(["mem_mb=3000"]))
    assert "jobs.speed" in time_cure(jobs, settings_of(), 240)
    assert time_cure(jobs, settings_of(tracks="runtime=60"), 240) == "raise runtime of tracks in set-resources"
    assert "max_runtime" in time_cure(jobs, settings_of(tracks="runtime=90"), 60)
