"""Errors that mean that memory ran out are known as such, and the cure names options that exist."""

import errno
import os
import re
import subprocess
import sys

import cv2
import numpy as np
import pytest
import torch

from everypoint.pipeline.jobs import memory
from everypoint.pipeline.jobs.memory import LOWER, shortage
from tests.guards.snakefiles import rules
from tests.shared import ROOT

TORCH = (
    "CUDA out of memory. Tried to allocate 2.50 GiB. GPU 0 has a total capacity of 7.79 GiB of which 1.2 GiB is free. "
    "Including non-PyTorch memory, this process has 6 GiB memory in use. "
    "See https://pytorch.org/docs for PYTORCH_ALLOC_CONF"
)


def test_the_assertion_of_torch_on_mig_is_a_shortage():
    where = '"../c10/cuda/CUDACachingAllocator.cpp":830, please report a bug to PyTorch. '  # pytorch issue 112377
    error = shortage(RuntimeError(f"NVML_SUCCESS == r INTERNAL ASSERT FAILED at {where}"), "optimize")
    assert error.what == "not enough GPU memory for optimize"
    assert shortage(RuntimeError(f"block != nullptr INTERNAL ASSERT FAILED at {where}"), "optimize") is None


def raised(function, *arguments) -> Exception:
    with pytest.raises(Exception) as caught:
        function(*arguments)
    return caught.value


REAL = {
    "numpy": lambda: np.empty((10**6, 10**6, 10**3)),
    "python": lambda: bytearray(2**62),
    "torch": lambda: torch.empty(10**16),
    "OpenCV": lambda: cv2.copyMakeBorder(np.zeros((9, 9), np.uint8), 2**30, 0, 2**30, 0, cv2.BORDER_CONSTANT),
}


@pytest.mark.slow_repeats
@pytest.mark.parametrize("library", REAL)
def test_real_shortages_of_the_machine(library):
    error = shortage(raised(REAL[library]), "frames")
    assert str(error).startswith("not enough memory for frames")
    assert "frames.max_side" in str(error)


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    "error",
    [
        torch.OutOfMemoryError(TORCH),
        torch.cuda.OutOfMemoryError(TORCH),
        RuntimeError("CUDA error: out of memory\nCUDA kernel errors might be asynchronously reported"),
        RuntimeError("CUDA driver error: out of memory"),
        RuntimeError("CUDA error: CUBLAS_STATUS_ALLOC_FAILED when calling `cublasCreate(handle)`"),
        RuntimeError("cuDNN error: CUDNN_STATUS_ALLOC_FAILED"),
        RuntimeError("cuDNN error: CUDNN_STATUS_INTERNAL_ERROR_DEVICE_ALLOCATION_FAILED"),
    ],
    ids=lambda error: type(error).__name__ + str(error)[:30],
)
def test_shortages_of_a_gpu(error):
    sentence = str(shortage(error, "flow"))
    assert sentence.startswith("not enough GPU memory for flow: ")
    assert all(key in sentence for key in ("flow.batch", "flow.volume_gib", "frames.max_side", "jobs.per_gpu"))
    assert "http" not in sentence
    assert "\n" not in sentence


def test_cudnn_can_also_lack_the_memory_of_the_host():
    error = shortage(RuntimeError("cuDNN error: CUDNN_STATUS_INTERNAL_ERROR_HOST_ALLOCATION_FAILED"), "flow")
    assert str(error).startswith("not enough memory for flow: ")
    assert memory.lacks_host_memory(error)


def test_the_first_sentence_of_torch_is_enough():
    assert "not enough GPU memory for flow: CUDA out of memory; lower flow.batch" in str(
        shortage(torch.OutOfMemoryError(TORCH), "flow")
    )


def test_a_shortage_behind_another_error_is_found():
    error = ValueError("a batch failed")
    error.__cause__ = OSError(errno.ENOMEM, "Cannot allocate memory")
    assert shortage(error, "matches")
    error.__cause__.__cause__ = error  # a ring
    assert shortage(error, "matches")


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    "error",
    [
        RuntimeError("out of resource: shared memory, Required: 262144"),
        RuntimeError("CUDA error: device-side assert triggered"),
        ValueError("out of memory"),  # words of a user's file, say
        OSError(errno.ENOSPC, "No space left on device"),
        KeyError("CUDA out of memory"),
    ],
    ids=repr,
)
def test_other_errors_stay_defects(error):
    assert shortage(error, "flow") is None


def test_every_rule_with_a_job_has_a_cure_whose_keys_exist():
    page = (ROOT / "docs/config.md").read_text()
    files = [*(ROOT / "rules").glob("*.smk"), ROOT / "pips_training" / "Snakefile"]
    trivial = {"all", "index", "clips", "test", "stage", "torch_stage"}
    copying = {"features_part", "join", "publish", "publish_file", "publish_folder"}  # the first counts as features
    assert {name for file in files for _, name, _ in rules(file.read_text())} - trivial - copying == set(LOWER)
    for rule, cure in LOWER.items():
        for key in re.findall(r"\b[a-z]\w*(?:\.[a-z]\w*)+", cure):
            section, _, inner = key.partition(".")  # a method's keys stand in a table of their own
            assert f"`{key}`" in page or (f"`{section}`" in page and f"`{inner}`" in page), (rule, key)


def test_a_rule_without_options_gets_a_sentence_too():
    sentence = str(shortage(MemoryError(), "pips_index"))
    assert sentence.endswith("not enough memory for pips_index; raise jobs.memory on a cluster.")


def test_nothing_heavy_is_imported_for_it():
    code = (
        "import sys, everypoint.pipeline.jobs.memory; print([x for x in ('torch', 'numpy', 'cv2') if x in sys.modules])"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True, cwd=ROOT)
    assert done.stdout.strip() == "[]"


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("groups", "limits", "expected"),
    [
        ("0::/a/b\n", {"a/b/memory.max": "max\n", "a/memory.max": "3000000\n"}, 3),  # the limit of a group above
        ("0::/\n", {"memory.max": "5000000\n"}, 5),  # inside a container
        ("4:memory:/a\n1:cpu:/a\n0::/\n", {"memory/a/memory.limit_in_bytes": "4000000\n"}, 4),  # version 1
        ("0::/a\n", {"a/memory.max": "max\n"}, None),
        ("0::/a\n", {}, None),
    ],
)
def test_memory_of_this_machine_or_control_group(tmp_path, groups, limits, expected):
    (tmp_path / "proc" / "self").mkdir(parents=True)
    (tmp_path / "proc" / "self" / "cgroup").write_text(groups)
    for name, text in limits.items():
        file = tmp_path / "sys" / "fs" / "cgroup" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    machine = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // 10**6
    assert memory.megabytes_here(tmp_path) == (expected or machine)
    assert memory.megabytes_here(tmp_path / "nowhere") == machine
