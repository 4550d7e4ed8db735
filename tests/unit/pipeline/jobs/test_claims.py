"""On a mock node with four GPUs, every job that may use one has its own before any code of its stage runs."""

import itertools
import os
import runpy
import sys
from types import SimpleNamespace

import pytest

from everypoint.interfaces.commands import stage
from everypoint.pipeline.jobs import devices
from everypoint.pipeline.jobs.gpu_requests import NEEDED_GPUS
from everypoint.pipeline.stages.framework.command import Command
from everypoint.pipeline.stages.framework.declaration import all_stages
from tests.shared import ROOT
from tests.unit.pipeline.jobs import test_job

fields = test_job.fields
GPU_STAGES = [name for name, of in all_stages().items() if of.gpu_speed]


class Files(list):
    """Snakemake's inputs or outputs, without names."""

    def items(self):
        return ()


@pytest.fixture
def new_process(tmp_path, monkeypatch):
    """A function that lets this process act as another one on the node. The earlier ones keep their locks."""
    held = []

    def start(**inherited):
        held.append([])
        monkeypatch.setattr(devices, "_held", held[-1])
        monkeypatch.setattr(os, "environ", {devices.STAND_INS: "0,1,2,3"} | inherited)

    monkeypatch.setattr(devices, "_locks", lambda: tmp_path)
    monkeypatch.setitem(sys.modules, "everypoint.pipeline.jobs.startup", SimpleNamespace())  # it would tune our gc
    yield start
    for lock in itertools.chain(*held):
        os.close(lock)


@pytest.mark.parametrize("name", [*GPU_STAGES, "shard"])
def test_jobs_take_all_gpus_and_share_none(name, fields, new_process, monkeypatch):
    """Not even the options are parsed before, since that imports plug-ins."""
    seen = []
    for function in (f"{Command.__module__}.Command.run", "everypoint.pipeline.shards.job.run"):
        monkeypatch.setattr(function, lambda *_, **__: seen.append(os.environ.get(devices.VISIBLE, "cpu")))
    own = ["--results=results"] if name == "shard" else ["--key=key", "--store=store", "--options=unreadable"]
    for count in (0, 1, 1, 1, 1):
        new_process()
        flags = [flag for flag in own if name not in ("pseudo_depth", "surfaces") or "options" not in flag]
        stage.main([name, f"--output={fields.outputs[0]}", f"--log={fields.log}", f"--gpus={count}", *flags])
    assert ",".join(seen) == "cpu,0,1,2,3"


@pytest.mark.parametrize(("rule", "function", "gpus"), [("train", "train.run", 2), ("measure", "measure.measure", 1)])
def test_so_do_the_jobs_that_train_pips(rule, function, gpus, fields, new_process, monkeypatch):
    seen, script = [], str(ROOT / "pips_training/scripts/stage.py")
    function = f"everypoint.pips_training.stages.{function}"
    monkeypatch.setattr(function, lambda device: seen.append(os.environ.get(devices.VISIBLE, device)))
    snakemake = SimpleNamespace(rule=rule, threads=1, config={"runtime": {"device": "auto", "options": {}}})
    vars(snakemake).update(input=Files(), output=Files(fields.outputs), log=[fields.log], wildcards={}, params={})
    for count in [0, *[gpus] * (4 // gpus)]:
        new_process()
        snakemake.resources = {"gpu": count, NEEDED_GPUS: count}
        runpy.run_path(script, {"snakemake": snakemake}, "__main__")
    assert ",".join(seen) == "cpu,0,1,2,3"


def test_a_worker_keeps_the_gpu_of_its_job(new_process):
    new_process()
    assert devices.claim() == ["0"]
    new_process(**os.environ)
    assert devices.claim() == []
    assert os.environ[devices.VISIBLE] == "0"
