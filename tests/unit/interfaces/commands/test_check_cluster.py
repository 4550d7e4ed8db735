"""Which jobs ``everypoint check --slurm`` chooses, and what it finds. tests/slurm runs it on a real SLURM."""

import os
import sys
from pathlib import Path

import pytest

from everypoint.base.artifacts import atomic
from everypoint.errors import EverypointError
from everypoint.interfaces.commands.check import order
from everypoint.interfaces.commands.check.node import check_node
from everypoint.interfaces.commands.check.probes import choose_probes
from everypoint.interfaces.commands.check.profile import Profile
from everypoint.interfaces.commands.check.requirements import check_requirements, plan_of
from everypoint.interfaces.commands.check.survey import Request, Survey
from everypoint.pipeline.plan.cluster.plugin import PLUG_IN
from tests.fakes.slurm import history, install
from tests.workflow.conftest import Workflow, add_scene

OFFERED = {"short": False, "big": True, "spare": True}
FIT, FRAMES = Request("optimize", "big", 1, 1, 30_000, 800), Request("frames", "short", 0, 4, 900, 10)


@pytest.fixture(autouse=True)
def environment(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("EVERYPOINT_OFFLINE", "1")
    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path / "assets"))
    monkeypatch.setattr("everypoint.data.assets.fetch.in_hub_cache", lambda _: None)
    for name, value in install(tmp_path / "site", {"jobs": {"rule_tracks_wildcards_0": ["FAILED"]}}).items():
        monkeypatch.setenv(name, value)


def chosen(max_gpus, requests=(), names=()):
    """The findings as one text, and the probes by name."""
    profile = Profile(Path("slurm"), "partitions.yaml", max_gpus, None, uses_conda=False)
    probes = []

    def findings():
        probes.extend((yield from choose_probes(names, OFFERED, profile, Survey({}, [], requests, bool(requests)))))

    return " ".join(f"{one.status}: {one.text}" for one in findings()), {probe.name: probe for probe in probes}


def test_the_jobs_request_what_the_run_will_and_its_unused_partitions_may_fail():
    findings, probes = chosen({"short": 0, "big": 4, "spare": 4}, [FIT, FRAMES])
    assert not findings
    assert {name: probe.needed for name, probe in probes.items()} == {"big": True, "short": True, "spare": False}
    assert (probes["big"].request, probes["short"].request) == (FIT, FRAMES._replace(megabytes=2000))


def test_each_of_a_jobs_partitions_is_needed():
    _, probes = chosen({"short": 0, "big": 4, "spare": 4}, [FIT._replace(partition="big,spare")])
    assert [name for name, probe in probes.items() if probe.needed] == ["big,spare", "big", "spare"]


def test_an_unedited_profile_is_not_ready_and_every_partition_is_checked():
    findings, probes = chosen({"cpu": 0, "gpu": 8}, [FIT._replace(partition="gpu")])
    assert findings == "failed: SLURM offers no partition cpu, gpu; write yours into partitions.yaml: short, big, spare"
    assert {name: bool(probe.request.gpus) for name, probe in probes.items()} == OFFERED


def test_a_partition_with_gpus_that_no_job_would_get():
    assert "no job gets a GPU until a partition has a max_gpu" in chosen({"big": 0})[0]


def test_only_named_partitions_are_checked():
    findings, probes = chosen({"short": 0, "big": 4}, [FIT, FRAMES], ["shrot", "big"])
    assert "did you mean 'short'" in findings
    assert list(probes) == ["big"]


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("cores: 2", "no profile for SLURM"),
        ("executor: slurm\nslurm-qso: long", "unrecognized arguments: --slurm-qso"),
        ("executor: slurm\nslurm-partition-config: partitions.yaml", "max_gpus"),
    ],
)
def test_a_wrong_profile_is_one_sentence(tmp_path, text, cause):
    Path("config.yaml").write_text(text)
    Path("partitions.yaml").write_text("partitions: {big: {max_gpus: 4}}")
    with pytest.raises(EverypointError, match=cause):
        Profile.read(tmp_path)


def test_a_missing_plug_in_names_its_extra(monkeypatch):
    import snakemake.cli  # noqa: F401 - it looks for plug-ins

    monkeypatch.setitem(sys.modules, PLUG_IN, None)
    with pytest.raises(EverypointError, match=r"the extra \[slurm\]"):
        Profile.read(None)


@pytest.mark.parametrize(
    ("preset", "failed"),
    [("draft", []), ("quick", ["weights of the run"]), ("cotracker", ["packages", "weights of the run"])],
)
def test_the_configuration_decides_what_is_required(monkeypatch, preset, failed):
    monkeypatch.setitem(sys.modules, "cotracker", None)
    findings = check_requirements(plan_of({"methods": [preset]}, "c.yaml"))
    assert [one.subject for one in findings if one.status == "failed"] == failed


def test_a_node_without_the_videos_the_weights_and_its_gpu(tmp_path, monkeypatch):
    asked = order.Order(str(tmp_path), [FIT], None, [], ["resnet18"], ["local"])
    monkeypatch.setenv(order.VARIABLE, str(asked.save()))
    monkeypatch.setenv("EVERYPOINT_DEVICES", "")
    monkeypatch.setattr("torch.cuda.is_available", lambda: False)
    monkeypatch.setattr("faulthandler.enable", lambda: None)
    check_node(0)
    failed = [text for status, _, text, *_ in atomic.read_json(asked.file(0, "findings")) if status == "failed"]
    for text, cause in zip(failed, ["cannot see local", "resnet18", "requested a GPU but sees none"], strict=True):
        assert cause in text


def test_a_node_whose_home_cannot_be_written(tmp_path, monkeypatch):
    asked = order.Order(str(tmp_path), [FRAMES], None, [], [], [])
    monkeypatch.setenv(order.VARIABLE, str(asked.save()))
    monkeypatch.setenv("HOME", os.devnull)  # not even root can write below a file
    monkeypatch.delenv("XDG_CACHE_HOME", raising=False)
    monkeypatch.setattr("faulthandler.enable", lambda: None)
    check_node(0)
    ((status, subject, text, *_),) = (row for row in atomic.read_json(asked.file(0, "findings")) if row[0] != "ok")
    assert (status, subject) == ("warning", "home folder")
    assert "set XDG_CACHE_HOME" in text


@pytest.mark.slow
def test_a_job_of_a_shard_whose_node_cannot_write_the_working_directory(tmp_path):
    folder = Workflow(tmp_path, methods=["draft"], overrides={}, shards={"size": 2})
    add_scene(folder.videos, "clip", frames=3, truth=False)
    done = folder.command("check", "--config=my.yaml", "--stages=matches", "--slurm", "cpu")
    assert done.returncode == 1
    assert f"wrote no log; the nodes must be able to write to {os.getcwd()}" in done.stdout, done.stdout + done.stderr
    assert len(history(tmp_path / "site")) == 1
