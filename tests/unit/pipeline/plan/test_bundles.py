"""What a bundle of fits requests, and who is to blame if a member fails. tests/slurm runs one."""

import os
import subprocess
import sys
from types import SimpleNamespace
from unittest.mock import MagicMock, Mock

import pytest

from everypoint.base.artifacts.runs import notes
from everypoint.base.host import system
from everypoint.pipeline.jobs import device, devices
from everypoint.pipeline.plan.cluster.bundles import Bundle, Bundler, bundle_request
from everypoint.pipeline.plan.cluster.retries import RetryPolicy
from everypoint.pipeline.plan.display.job_logs import recorded_cause
from everypoint.pipeline.plan.rule_names import register_rules
from tests.unit.pipeline.jobs import test_device, test_job

fields, gpu = test_job.fields, test_device.gpu
BUSY, FULL = "CUDA error: CUDA-capable device(s) is/are busy or unavailable", "CUDA error: out of memory"


def test_a_bundle_requests_one_gpu_and_the_cores_memory_and_time_of_all_members():
    site = {"gres": "gpu:a100:1", "slurm_account": 4711, "mem_mb_per_cpu": 4000}
    members = [site | {"_cores": 1, "mem_mb": megabytes, "runtime": 100} for megabytes in (3000, 5000, 4000)]
    assert bundle_request(members, None) == site | {"_cores": 3, "mem_mb": 12000, "runtime": 300}
    assert bundle_request(members, SimpleNamespace(longest_minutes=lambda _: 240))["runtime"] == 240


@pytest.mark.parametrize(
    ("one", "three"),
    [("shard", "shard:3"), ("tmp:9,shard:a100:2", "tmp:9,shard:a100:6"), ("mps:25", "mps:75"), ("mps:50", "mps:100")],
)
def test_the_shares_of_a_gpu_add_up(one, three):
    assert bundle_request([{"gres": one}] * 3, None) == {"gres": three}


@pytest.mark.parametrize(
    ("per_gpu", "given", "workers"), [(1, None, None), (4, None, "2"), (16, None, "1"), (4, "7", "7")]
)
def test_the_members_share_their_cores_for_compiling(monkeypatch, per_gpu, given, workers):
    monkeypatch.setattr(os, "environ", {devices.COMPILE_WORKERS: given} if given else {})
    monkeypatch.setattr(devices, "_sharers", 1)
    monkeypatch.setattr(system, "processors", lambda: 8)
    devices.share(per_gpu)
    assert os.environ.get(devices.COMPILE_WORKERS) == workers


@pytest.mark.slow
def test_torch_reads_that_number_after_the_imports_that_jobs_share():
    code = (
        "import everypoint.motion.fit, everypoint.trackers.clip; from everypoint.pipeline.jobs import devices; "
        "devices.system.processors = lambda: 60; devices.share(2); "
        "from torch._inductor import config; assert config.compile_threads == 30"
    )
    own = {name: value for name, value in os.environ.items() if name != devices.COMPILE_WORKERS}
    subprocess.run([sys.executable, "-c", code], check=True, env=own)


@pytest.mark.parametrize("message", [BUSY, FULL], ids=["exclusive", "filled"])
def test_a_member_that_the_others_keep_off_the_gpu_is_retried_alone_and_blames_no_node(
    fields, gpu, monkeypatch, message
):
    gpu(message)
    monkeypatch.setattr(devices, "_sharers", 1)
    given = {"SLURM_JOB_ID": "7", "SLURMD_NODENAME": "gpu-17", devices.VISIBLE: "0", devices.COMPILE_WORKERS: "1"}
    for name, value in given.items():
        monkeypatch.setenv(name, value)
    register_rules(["optimize"], lambda name: name)
    fields.per_gpu = 2
    logs = fields.log.with_name("first.log"), fields.log
    first, second = (Mock(log=[log], output=[], attempt=1, restart_times=2, is_group=lambda: False) for log in logs)
    second.rule.name = "optimize"
    bundle = MagicMock(Bundle, __iter__=lambda _: iter((first, second)))
    state = SimpleNamespace(refusals={}, bad_gpu_nodes=set())
    RetryPolicy(scheduler := Mock(_executor=Mock(session=SimpleNamespace(state=state))))
    Bundler(scheduler, 2, ["optimize"], None)

    def fails_as(submitted):
        with pytest.raises(SystemExit):
            test_job.run(fields, lambda: device.prepare("auto"))
        with notes.warnings() as warnings:
            scheduler._executor.report_job_error(SimpleNamespace(job=submitted))
            scheduler._handle_error(second)
        return " ".join(warnings)

    assert ("further jobs get one each" in fails_as(bundle)) == (message == BUSY)
    assert "jobs.per_gpu" in recorded_cause(fields.log)
    assert (second.attempt, state.bad_gpu_nodes) == (1, set())  # its retries are left
    assert "avoid the node gpu-17" in fails_as(second)
