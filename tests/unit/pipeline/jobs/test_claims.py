"""On a mock node with four GPUs, every job that may use one has its own before any code of its stage runs."""

import itertools
import os
import pickle
import runpy
import sys
from types import SimpleNamespace

import pytest

from everypoint.config.presets import load_preset, preset_names
from everypoint.pipeline.jobs import devices
from everypoint.pipeline.jobs.gpu_requests import NEEDED_GPUS
from everypoint.pipeline.plan.preset_jobs import jobs_of
from everypoint.pipeline.stages.framework.registry import all_stages
from tests.shared import ROOT
from tests.unit.pipeline.jobs import test_job

snakemake = test_job.snakemake
GPU_JOBS = [  # script, rule, function, GPUs
    *(("scripts/stage.py", name, f"{of.module}.run", 1) for name, of in all_stages().items() if of.gpu_speed),
    ("scripts/shard.py", "tracks", "everypoint.pipeline.shards.job.run", 1),
    ("pips_training/scripts/stage.py", "train", "everypoint.pips_training.stages.train.run", 2),
    ("pips_training/scripts/stage.py", "measure", "everypoint.pips_training.stages.measure.measure", 1),
]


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


@pytest.mark.parametrize(("script", "rule", "function", "gpus"), GPU_JOBS)
def test_jobs_take_all_gpus_and_share_none(script, rule, function, gpus, snakemake, new_process, monkeypatch, tmp_path):
    seen = []
    monkeypatch.setattr(function, lambda device: seen.append(os.environ.get(devices.VISIBLE, device)))
    runtime = {"device": "auto", "rules": {rule: rule}, "options": {}}
    vars(snakemake).update(rule=rule, threads=1, config={"runtime": runtime})
    vars(snakemake).update(input=Files(), output=Files([str(tmp_path / "result")]))
    for count in [0, *[gpus] * (4 // gpus)]:
        new_process()
        snakemake.resources = {"gpu": count, NEEDED_GPUS: count}
        runpy.run_path(str(ROOT / script), {"snakemake": snakemake}, "__main__")
    assert ",".join(seen) == "cpu,0,1,2,3"


def test_a_worker_keeps_the_gpu_of_its_job(new_process):
    new_process()
    assert devices.claim() == ["0"]
    new_process(**os.environ)
    assert devices.claim() == []
    assert os.environ[devices.VISIBLE] == "0"


@pytest.mark.parametrize("name", preset_names())
def test_the_parameters_of_a_job_load_no_method_until_they_are_used(name):
    jobs = jobs_of(name, load_preset(name))
    copies = pickle.loads(pickle.dumps(jobs))
    assert repr(copies) == repr(jobs)
    assert not any("of" in vars(job) for job in copies)
    assert copies == jobs
