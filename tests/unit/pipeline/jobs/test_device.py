"""A GPU counts only if it computes, and oneDNN only on processors that it has fast code for."""

import os
import platform
import sys

import pytest
import torch

from everypoint.base.numerics import reproducible
from everypoint.errors import ResourceError
from everypoint.interfaces.commands.run import watch
from everypoint.pipeline.jobs import device, devices

NO_KERNEL = "CUDA error: no kernel image is available for execution on the device\nSearch for `cudaErrorNoKernel..."


@pytest.fixture
def gpu(monkeypatch):
    """Gives the machine a GPU, on which every operation raises a message; without one, torch does not list it."""

    def install(message=None):
        def fail(*_, **__):
            raise RuntimeError(message)

        monkeypatch.setenv(devices.STAND_INS, "0")
        monkeypatch.setattr(torch.cuda, "is_available", lambda: message is not None)
        monkeypatch.setattr(torch, "ones", fail)
        monkeypatch.setattr(device, "driver_version", lambda: None)

    device._warn.cache_clear()
    return install


def test_a_gpu_without_kernels_gives_way_to_the_cpu_with_one_sentence(gpu, caplog):
    gpu(NO_KERNEL)
    assert [device.torch_device("auto").type for _ in range(2)] == ["cpu", "cpu"]
    (sentence,) = caplog.messages
    assert "runs on the CPU: CUDA error: no kernel image is available for execution on the device; install" in sentence
    assert "driver" not in sentence
    with pytest.raises(ResourceError, match=r"the GPU cannot compute: CUDA error: no kernel image.*CUDA 12\.6"):
        device.torch_device("cuda")


def test_a_full_gpu_is_still_the_device(gpu):
    gpu("CUDA error: out of memory")
    assert device.torch_device("auto").type == "cuda"


@pytest.mark.parametrize(("build", "cause"), [(None, "built without CUDA"), ("13.0", "does not start CUDA 13.0")])
def test_a_gpu_that_torch_does_not_list_is_explained(gpu, monkeypatch, caplog, build, cause):
    gpu()
    monkeypatch.setattr(torch.version, "cuda", build)
    assert device.torch_device("auto").type == "cpu"
    assert f"{cause}; install a build" in caplog.text


@pytest.mark.parametrize(
    ("driver", "build", "expected"),
    [
        ("570.86.10", "13.0", "570.86.10 is too old for CUDA 13.0, which needs 580 or newer; .*TORCH_CUDA=12"),
        ("470.256.02", "13.0", "is too old .*ask for a driver from 525 on"),
        ("570.86.10", "12.8", "although the driver 570.86.10 is new enough; .*--nv"),
    ],
)
def test_the_cure_depends_on_the_driver(gpu, monkeypatch, driver, build, expected):
    gpu()
    monkeypatch.setattr(torch.version, "cuda", build)
    monkeypatch.setattr(device, "driver_version", devices.driver_version)
    monkeypatch.setattr(devices, "_nvidia_smi", lambda *_: f"{driver}\n{driver}\n")
    with pytest.raises(ResourceError, match=expected):
        device.torch_device("cuda")


def test_a_busy_gpu_is_not_blamed_on_the_build(gpu):
    gpu("CUDA error: CUDA-capable device(s) is/are busy or unavailable")
    assert device.gpu_fault().cure.startswith("try another GPU")


@pytest.mark.parametrize("message", [None, NO_KERNEL])
def test_a_slurm_job_does_not_hold_a_gpu_that_it_cannot_use(gpu, monkeypatch, message):
    gpu(message)
    monkeypatch.setenv("SLURM_JOB_ID", "1")
    monkeypatch.setenv(devices.VISIBLE, "0")
    with pytest.raises(ResourceError, match=r"cannot use the GPU of this job.*TORCH_CUDA=12.*or set device to cpu"):
        device.prepare("auto")
    assert device.prepare("cpu").type == "cpu"
    monkeypatch.delenv(devices.VISIBLE)  # the job has no GPU
    assert device.prepare("auto").type == "cpu"


def test_a_full_gpu_is_a_fault_of_its_node_on_a_cluster(gpu, monkeypatch):
    gpu("CUDA error: out of memory")
    monkeypatch.setenv("SLURM_JOB_ID", "1")
    monkeypatch.setenv(devices.VISIBLE, "0")
    with pytest.raises(ResourceError) as raised:
        device.prepare("auto")
    assert device.is_fault_of_node(str(raised.value))


@pytest.mark.parametrize(("build", "machine"), [("12.8", "x86_64"), ("13.0", "aarch64")])
def test_the_build_for_cuda_12_is_not_recommended_where_it_cannot_help(gpu, monkeypatch, build, machine):
    gpu()
    monkeypatch.setattr(torch.version, "cuda", build)
    monkeypatch.setattr(platform, "machine", lambda: machine)
    assert "TORCH_CUDA" not in device.gpu_fault().cure


def test_a_job_that_gets_no_gpu_despite_its_request_warns(gpu, monkeypatch, caplog):
    gpu()
    monkeypatch.setenv(devices.STAND_INS, "")
    monkeypatch.setenv(device.EXPECTED, "")
    device.prepare(device.device_of_job("auto", {"gpu": 1}, submitted=False))
    assert not caplog.messages
    device.prepare(device.device_of_job("auto", {"gpu": 0, "gres": "shard:1"}, submitted=True))
    assert f"sees none, {device.ON_THE_CPU}" in caplog.text


def test_the_terminal_shows_the_warning_of_all_jobs_once(tmp_path, monkeypatch, capfd):
    monkeypatch.chdir(tmp_path)
    jobs = "from everypoint.pipeline.jobs.device import _warn; "
    jobs += "_warn('on the CPU'); _warn.cache_clear(); _warn('on the CPU'); 1/0"
    watch.watch([sys.executable, "-c", jobs], os.environ)
    assert capfd.readouterr().out.count("on the CPU") == 1


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("machine", "capability", "allowed", "used"),
    [
        ("x86_64", "DEFAULT", "", False),
        ("AMD64", "NO AVX", "", False),
        ("x86_64", "AVX512", "SSE41", False),
        ("x86_64", "AVX2", "", True),
        ("aarch64", "DEFAULT", "", True),
    ],
)
def test_onednn_is_off_below_avx2(monkeypatch, machine, capability, allowed, used):
    monkeypatch.setattr(platform, "machine", lambda: machine)
    monkeypatch.setattr(torch.backends.cpu, "get_cpu_capability", lambda: capability)
    monkeypatch.setenv("ONEDNN_MAX_CPU_ISA", allowed)
    monkeypatch.setattr(torch.backends.mkldnn, "enabled", True)
    device.torch_device("cpu")
    assert torch.backends.mkldnn.enabled == used
    assert used or not reproducible.fast(torch.ones(1))
