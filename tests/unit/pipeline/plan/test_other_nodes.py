"""A second run is noticed where the file system's locks are missing, or hold on one node only."""

import errno
import os
import socket
import subprocess
import sys
import threading
import time

import pytest

from everypoint.base.artifacts import locks
from everypoint.errors import ResourceError
from everypoint.pipeline.plan import results


def failing(number):
    def lock(*_, **__):
        raise OSError(number, os.strerror(number))

    return lock


@pytest.fixture(params=["each node its own", "none"])
def folder(tmp_path, monkeypatch, request):
    """On a file system with such locks."""
    working = request.param != "none"
    monkeypatch.setattr(locks, "lock_descriptor", (lambda *_, **__: True) if working else failing(errno.ENOSYS))
    (tmp_path / results.LOCK).touch()
    return tmp_path


@pytest.fixture
def slept(monkeypatch):
    monkeypatch.setattr(time, "sleep", (seconds := []).append)
    return seconds


def sign(folder, who, age=0):
    (path := folder / f"{results.LOCK}.{who}").touch()
    os.utime(path, (time.time() - age,) * 2)
    return path


def signs(folder):
    return [path.name.partition("@")[2] for path in folder.glob("*@*")]


@pytest.mark.slow_repeats
@pytest.mark.parametrize("who", ["7@node2", f"{os.getppid()}@{socket.gethostname()}"], ids=["there", "here"])
def test_a_living_run_is_named(folder, monkeypatch, who):
    sign(folder, who, age=3)
    monkeypatch.setattr(time, "sleep", lambda _: sign(folder, who))
    with pytest.raises(SystemExit, match=f"another run is using .*process {who.replace('@', ' on ')}"):
        results.hold_lock(folder / results.LOCK, folder)
    sign(folder, who, age=3)
    with pytest.raises(ResourceError, match="another run is using"):
        results.check_free(folder)
    assert len(signs(folder)) == 1


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("age", "wait"), [(20, 40), (3600, 0), (-3600, 60)])
def test_a_killed_run_of_another_node_delays_the_next_by_a_minute_at_most(folder, slept, age, wait):
    sign(folder, "7@node2", age)
    results.check_free(folder)
    assert sum(slept) == pytest.approx(wait, abs=2)  # the time between two touches of files
    assert signs(folder) == []


def test_a_killed_run_of_this_node_delays_nothing(folder, slept):
    sign(folder, f"{2**22 + 1}@{socket.gethostname()}")  # above every system's numbers of processes
    results.check_free(folder)
    assert (slept, signs(folder)) == ([], [])


def test_a_run_keeps_renewing_its_sign(tmp_path, monkeypatch):
    from everypoint.base.artifacts.runs import heartbeat

    beats = threading.Semaphore(0)
    monkeypatch.setattr(heartbeat, "BEAT", 0)
    monkeypatch.setattr(heartbeat, "_touch", lambda path, touch=heartbeat._touch: touch(path) or beats.release())
    with heartbeat.beating(tmp_path / "lock") as rival:
        assert rival is None
        assert all(beats.acquire(timeout=30) for _ in range(3))
    assert signs(tmp_path) == []


@pytest.mark.slow
def test_a_run_has_its_sign_until_it_ends(tmp_path):
    code = "import os, sys, everypoint.pipeline.plan.results as r; "
    code += "r.hold_lock(sys.argv[1] + '/a'); print(os.listdir(sys.argv[1]))"
    assert b"@" in subprocess.run([sys.executable, "-c", code, tmp_path], capture_output=True, check=True).stdout
    assert signs(tmp_path) == []


def test_a_failing_lock_is_an_error(tmp_path, monkeypatch):
    monkeypatch.setattr(locks, "lock_descriptor", failing(errno.EIO))
    with pytest.raises(ResourceError, match="cannot be locked"):
        locks.take(tmp_path / "lock")
