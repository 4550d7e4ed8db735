"""Where tests get weights: the default preset's before the first test, and RAFT's from tests/registry.yaml."""

import gc
import os
import subprocess
import sys
import threading
from pathlib import Path
from unittest import mock

import pytest

from everypoint.assets.cache import cached_file
from everypoint.assets.registry import asset

os.environ.setdefault("EVERYPOINT_REGISTRY", str(Path(__file__).with_name("registry.yaml")))


def pytest_configure(config):
    """From here on, no test and no job asks the hub for anything. Its client reads the variable on import."""
    if not hasattr(config, "workerinput") and cached_file(asset("resnet18")) is None:
        subprocess.run([sys.executable, "-m", "everypoint", "assets", "fetch", "resnet18"], check=False)
    os.environ["HF_HUB_OFFLINE"] = "1"


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Collecting creates millions of objects that live until the end. The garbage collector need not visit them."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


@pytest.fixture(autouse=True)
def environment_restored():
    """Commands and jobs set variables for their child processes. One test's must not reach the next test's."""
    with mock.patch.dict(os.environ):
        yield


@pytest.fixture(autouse=True)
def locks_released():
    """A run holds its locks until its process ends, and a thread keeps touching a file for each."""
    yield
    if results := sys.modules.get("everypoint.plan.results"):
        results.held_locks.close()
    assert "heartbeat" not in [thread.name for thread in threading.enumerate()]
