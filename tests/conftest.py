"""Where tests get weights, what keeps them apart, and what makes them quick.

The default preset's weights are fetched before the first test, and RAFT's come from tests/registry.yaml.
"""

import collections
import functools
import gc
import os
import posixpath
import shutil
import subprocess
import sys
import threading
from pathlib import Path
from unittest import mock

import pytest
from filelock import FileLock

from everypoint.data.assets.cache import cached_file
from everypoint.data.assets.registry import asset

os.environ.setdefault("EVERYPOINT_REGISTRY", str(Path(__file__).with_name("registry.yaml")))
if not shutil.which("nvidia-smi"):  # Triton reads this on import, which any test may cause
    os.environ.setdefault("TRITON_INTERPRET", "1")


def pytest_configure(config):
    """From here on, no test and no job asks the hub for anything. Its client reads the variable on import."""
    for name in ("resnet18", "dinov2-vits14"):
        if not hasattr(config, "workerinput") and cached_file(asset(name)) is None:
            subprocess.run([sys.executable, "-m", "everypoint", "assets", "fetch", name], check=False)
    os.environ["HF_HUB_OFFLINE"] = "1"
    os.fsync = os.fstat  # no test cuts the power, so none needs to wait for the disk


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config, log):
    """Each of two workers gets whole folders, whose tests share fixtures, numba's code and workflow/zygote.py."""
    from xdist.scheduler import LoadFileScheduling

    class Scheduling(LoadFileScheduling):
        def _split_scope(self, nodeid):
            return posixpath.dirname(super()._split_scope(nodeid))

    return Scheduling(config, log) if (config.option.dist, len(config.option.tx)) == ("loadfile", 2) else None


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Collecting creates millions of objects that live until the end. The garbage collector need not visit them."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.set_threshold(20_000)  # new objects between two garbage collections; the default of 700 slows the tests
        gc.enable()


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector):
    """Workers take turns at each file, so only the first rewrites its assertions, and the others load the bytecode."""
    if not (isinstance(collector, pytest.Module) and hasattr(collector.config, "workerinput")):
        return (yield)
    shared_by_workers = Path(collector.config.option.basetemp).parent
    with FileLock(shared_by_workers / "collecting" / f"{collector.nodeid}.lock"):
        return (yield)


@pytest.hookimpl(tryfirst=True)  # before the option -m selects tests
def pytest_collection_modifyitems(items):
    """Of a test that is marked ``slow_repeats``, only the first case that is not ``slow`` itself stays quick."""
    seen = set()
    for item in items:
        if item.get_closest_marker("slow_repeats") and not item.get_closest_marker("slow"):
            if item.function in seen:
                item.add_marker(pytest.mark.slow)
            seen.add(item.function)


SKIPPED_FOR = {  # a part of the reason, and its summary
    "shared data data": "real clips, which benchmarks/common/build_data.py builds",
    "shared data": "checkpoints and older results that are too large for the repository",
    "not cached": "weights that are not cached",
    "CUDA": "a GPU",
    "no browser": "Chromium, which `python -m tests.browser` installs",
    "": "other things, listed below",
}


def pytest_terminal_summary(terminalreporter):
    """Tell in one line what was skipped, and why."""
    reasons = [str(report.longrepr) for report in terminalreporter.stats.get("skipped", [])]
    counts = collections.Counter(next(text for part, text in SKIPPED_FOR.items() if part in why) for why in reasons)
    if counts:
        terminalreporter.line("Skipped tests: " + "; ".join(f"{n} need {text}" for text, n in counts.most_common()))


@pytest.fixture(autouse=True)
def environment_restored():
    """Commands and jobs set variables for their child processes. One test's must not reach the next test's."""
    before = os.environ.copy()
    yield
    for name in os.environ.keys() - before.keys():
        del os.environ[name]
    os.environ.update({name: value for name, value in before.items() if os.environ.get(name) != value})


@pytest.fixture(autouse=True)
def locks_released():
    """A run holds its locks until its process ends, and a thread keeps touching a file for each."""
    yield
    if results := sys.modules.get("everypoint.pipeline.plan.results"):
        results.held_locks.close()
    assert "heartbeat" not in [thread.name for thread in threading.enumerate()]


@pytest.fixture
def barely_enlarged(monkeypatch):
    """Trackers enlarge tiny clips to 16 times their pixels. For a test that is not about accuracy, 2 or 3 suffice."""
    monkeypatch.setattr("everypoint.config.trackers.PIXELS", 80 * 120)


@pytest.fixture(scope="session", autouse=True)
def textures_cached():
    """Most scenes have the same few seeds, and their textures take longer than rendering a small video."""
    from everypoint.data.scenes import presets

    with mock.patch.object(presets, "make_texture", functools.lru_cache(24)(presets.make_texture)):
        yield


@pytest.fixture(scope="session", autouse=True)
def autograd_started():
    """The first backward pass starts a thread for each GPU, after which a fork cannot train.

    Fake tensors, which torch.compile uses too, make torch count one GPU. So that pass has to come before them.
    """
    if torch := sys.modules.get("torch"):
        torch.ones((), requires_grad=True).backward()
