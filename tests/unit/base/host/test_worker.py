"""A worker's results, notes, errors and warnings reach its parent, and it ends with the parent."""

import contextlib
import itertools
import logging
import os
import subprocess
import sys
import tempfile
import threading
from concurrent.futures import CancelledError, ThreadPoolExecutor
from subprocess import PIPE

import numpy as np
import pytest

from everypoint.base.host.worker import Worker, WorkerEndedError
from everypoint.errors import InputError
from tests.shared import ROOT

pytestmark = pytest.mark.slow
TARGET = f"{__name__}:Served"


class Served:
    def __init__(self, notify, factor=1):
        self.notify, self.factor = notify, factor

    def scaled(self, array, more):
        os.write(1, b"what a library prints\n")
        logging.getLogger("a").warning("about %s", "it")
        return array * self.factor, more, sys.stdin.read(), tempfile.gettempdir()

    def count(self):
        for number in range(3):
            self.notify(number)
        return "all"

    def endless(self):
        yield from ([number, memoryview(b"ab")] for number in itertools.count())

    def lines(self):
        yield from sys.stdin

    def refuse(self):
        raise InputError("it is broken", "very")

    def hang(self):
        self.notify(os.getpid())
        threading.Event().wait()


def test_calls_give_results_notes_and_errors(tmp_path, caplog):
    with contextlib.closing(Worker(TARGET, {"factor": 2}, scratch=tmp_path)) as worker:
        array, *rest = worker.call("scaled", np.float32([[1, np.nan, 3]]).T[::-1], [b"\0\n", "\udce9\n"])
        np.testing.assert_array_equal(array, np.float32([[6], [np.nan], [2]]), strict=True)
        assert rest == [[b"\0\n", "\udce9\n"], "", str(tmp_path)]
        assert caplog.messages == ["about it"]
        with pytest.raises(InputError, match=r"^it is broken: very\.$"):
            worker.call("refuse")
        notes = []
        with pytest.raises(CancelledError):
            worker.call("count", on_note=lambda number: notes.append(number) or number < 1)
        assert (notes, worker.call("count")) == ([0, 1], "all")
        with pytest.raises(WorkerEndedError, match="exit code 1"):
            worker.call("unknown")
        assert "AttributeError" in caplog.messages[-1]
    assert not tmp_path.exists()


def test_a_generator_is_cancelled_and_reads_what_it_is_fed():
    with contextlib.closing(Worker(TARGET, {}, has_stdin=True)) as worker:
        for count in (3, 1):
            with contextlib.closing(worker.iterate("endless")) as items:
                assert list(itertools.islice(items, count)) == [[number, bytearray(b"ab")] for number in range(count)]
        lines = worker.iterate("lines")
        for data in (b"one\nt", b"wo", b""):
            worker.feed(data)
        assert list(lines) == ["one\n", "two"]


def test_closing_ends_the_call_of_another_thread():
    worker, started = Worker(TARGET, {}), threading.Event()
    with ThreadPoolExecutor(1) as thread:
        hanging = thread.submit(worker.call, "hang", on_note=lambda _: started.set() or True)
        started.wait()
        worker.close()
        assert isinstance(hanging.exception(), WorkerEndedError)


def test_the_child_ends_with_a_killed_parent_and_runs_nothing_of_the_working_directory(tmp_path):
    (tmp_path / "json.py").write_text("raise SystemExit")
    (scratch := tmp_path / "scratch").mkdir()
    code = f"""from pathlib import Path; from {Worker.__module__} import Worker
Worker({TARGET!r}, {{}}, scratch=Path({str(scratch)!r})).call("hang", on_note=lambda pid: not print(pid, flush=True))"""
    environment = os.environ | {"PYTHONPATH": str(ROOT)}
    with subprocess.Popen(
        [sys.executable, "-Pc", code], stdout=PIPE, stderr=PIPE, cwd=tmp_path, env=environment
    ) as parent:
        assert parent.stdout.readline().strip().isdigit()
        parent.kill()
        parent.stderr.read()  # which the child holds open until it ends
    assert not scratch.exists()
