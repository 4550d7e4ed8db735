"""Several processes fetch the same asset at once, and processes are killed during a download."""

import fcntl
import subprocess
import sys
import threading
from pathlib import Path

import pytest
import yaml

from everypoint.data.assets.fetch import fetch_asset
from tests.unit.data.assets.conftest import Server, an_asset, leftovers, payload

DATA = payload(2_000_000)
FETCH = """
import fcntl, sys
if "unlocked" in sys.argv:
    fcntl.flock = lambda handle, how: None
from everypoint.data.assets.fetch import fetch
fetch("thing")
"""


@pytest.fixture
def start(server: Server, cache: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> object:
    """Start a process that fetches ``thing``."""
    server.files["/thing.bin"] = DATA
    entry = an_asset(server.url("/thing.bin"), data=DATA).model_dump(mode="json", exclude={"name"})
    (tmp_path / "registry.yaml").write_text(yaml.safe_dump({"thing": entry}))
    monkeypatch.setenv("EVERYPOINT_REGISTRY", str(tmp_path / "registry.yaml"))
    started = []

    def run(*arguments: str) -> subprocess.Popen:
        process = subprocess.Popen([sys.executable, "-c", FETCH, *arguments])
        started.append(process)
        return process

    yield run
    for process in started:
        process.kill()
        process.wait()


@pytest.mark.slow
def test_two_processes_download_once(server: Server, cache: Path, start: object) -> None:
    asked, go_on = threading.Event(), threading.Event()

    def hold(handler: object, data: bytes) -> None:
        asked.set()
        go_on.wait(30)
        handler.answer(200, data)

    server.faults["/thing.bin"] = [hold]
    first = start()
    assert asked.wait(30)
    with open(cache / "thing" / ".thing.bin.lock", "r+") as lock, pytest.raises(BlockingIOError):
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    second = start()
    go_on.set()
    assert [first.wait(30), second.wait(30)] == [0, 0]
    assert len(server.seen) == 1
    assert (cache / "thing" / "thing.bin").read_bytes() == DATA


@pytest.mark.slow
def test_without_locks_both_download_and_both_succeed(server: Server, cache: Path, start: object) -> None:
    """On a file system without locks, the two downloads overlap in separate temporary files."""
    both = threading.Barrier(2)

    def together(handler: object, data: bytes) -> None:
        both.wait(30)
        handler.answer(200, data)

    server.faults["/thing.bin"] = [together, together]
    processes = [start("unlocked"), start("unlocked")]
    assert [process.wait(30) for process in processes] == [0, 0]
    assert (cache / "thing" / "thing.bin").read_bytes() == DATA
    assert leftovers(cache) == ["thing.bin"]


@pytest.mark.slow
def test_a_killed_process_leaves_no_lock_and_no_partial_file(server: Server, cache: Path, start: object) -> None:
    half_sent = threading.Event()

    def half(handler: object, data: bytes) -> None:
        handler.answer(200, data, cut=len(data) // 2)
        half_sent.set()
        server.gate.wait(10)

    server.faults["/thing.bin"] = [half]
    process = start()
    assert half_sent.wait(30)
    process.kill()
    process.wait()
    server.gate.set()
    path = cache / "thing" / "thing.bin"
    assert not path.exists()
    assert fetch_asset(an_asset(server.url("/thing.bin"), data=DATA)).read_bytes() == DATA
