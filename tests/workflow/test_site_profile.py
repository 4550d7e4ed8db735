"""A site's ``--profile`` beside our default one."""

import json
import shutil

import pytest
import yaml

from tests.workflow.conftest import ROOT, Workflow

pytestmark = pytest.mark.slow
DUMP = """
import atexit, json
workflow.default_target = "all"

def dump():
    run, limits = workflow.execution_settings, {name: of.value for name, of in workflow.global_resources.items()}
    print(json.dumps([limits, run.retries, run.latency_wait, run.keep_going]))

atexit.register(dump)
"""
CLUSTER = {"executor": "slurm", "jobs": 50}


def settings_with(folder, site, *flags):
    """The global limits and some other settings of a dry run in another directory."""
    work = Workflow(folder)
    (folder / "elsewhere" / "videos").mkdir(parents=True)
    (folder / "elsewhere" / "videos" / "a.mp4").touch()
    shutil.copytree(ROOT / "profiles" / "default", folder / "profiles" / "default")
    (folder / "site").mkdir()
    (folder / "site" / "config.yaml").write_text(yaml.safe_dump(site))
    shutil.copy(ROOT / "profiles" / "slurm" / "partitions.yaml", folder / "site")
    (folder / "Snakefile").write_text(f"include: {str(ROOT / 'Snakefile')!r}\n{DUMP}")
    work.arguments = lambda: ["-n", "--configfile", "my.yaml", "--directory", "elsewhere", "--profile", "site", *flags]
    return json.loads(next(line for line in work.finished().output.splitlines() if line.startswith("[{")))


def test_a_cluster_keeps_its_settings_and_gets_no_limit_of_one_machine(tmp_path):
    site = {
        "retries": 3,
        "latency-wait": 90,
    }
    site |= {"resources": {"licences": 2}, "slurm-partition-config": "partitions.yaml"}
    limits = {"_cores": 1, "_nodes": 50, "licences": 2}
    assert settings_with(tmp_path, CLUSTER | site) == [limits, 3, 90, True]


def test_the_command_line_comes_first_and_our_defaults_last(tmp_path):
    found = settings_with(tmp_path, CLUSTER | {"retries": 3}, "-T1", "-c999", "--resources", "gpu=1")
    assert found == [{"_cores": 999, "_nodes": 50, "gpu": 1}, 1, 5, True]


def test_one_machine_keeps_its_limits(tmp_path):
    limits = settings_with(tmp_path, {"cores": 7})[0]
    assert limits.pop("mem_mb") > 0
    assert limits == {"_cores": 7, "_nodes": None, "gpu": 1}
