"""The shared thread pool. Barriers prove that items run at once; their timeouts only end a hang."""

import contextvars
import multiprocessing
import os
import sys
import threading
import weakref
from concurrent.futures import CancelledError

import pytest
import torch

from everypoint.base.host import progress, system
from everypoint.base.host.threads import in_threads, per_thread, thread_count, thread_limit, together
from everypoint.base.numerics.reproducible import threads as torch_threads


def meeting(count):
    barrier = threading.Barrier(count, timeout=60)
    return lambda _: (barrier.wait(), threading.get_ident())[1]


@pytest.mark.parametrize("threads", [1, 2, 8])
def test_nested_calls_keep_their_order_and_stay_within_the_limit(threads):
    used = set()

    def cell(pair):
        used.add(threading.get_ident())
        return 100 * pair[0] + pair[1]

    with thread_limit(threads):
        rows = list(in_threads(lambda row: list(in_threads(cell, [(row, k) for k in range(20)])), range(40)))
    assert rows == [[100 * row + k for k in range(20)] for row in range(40)]
    assert len(used) <= threads


def test_the_caller_is_one_of_the_threads():
    used = set(in_threads(meeting(3), range(6), threads=3))
    assert len(used) == 3
    assert threading.get_ident() in used


def test_a_waiting_caller_helps_with_the_items_inside_its_own():
    both, caller = meeting(2), threading.get_ident()

    def work(item):
        return set() if both(item) == caller else set(in_threads(meeting(2), range(2)))

    assert caller in set.union(*in_threads(work, range(2), threads=2))


def test_a_pool_that_is_busy_with_other_work_blocks_nobody():
    started, finish = threading.Barrier(3, timeout=60), threading.Event()
    other = threading.Thread(target=list, args=[in_threads(lambda _: (started.wait(), finish.wait(60)), range(2), 2)])
    other.start()
    started.wait()
    assert list(in_threads(abs, [-1, -2, -3], threads=2)) == [1, 2, 3]
    finish.set()
    other.join()


def test_items_are_read_only_a_little_ahead_and_results_are_not_kept():
    class Result:
        pass

    items = iter(range(100))
    results = in_threads(lambda _: Result(), items, threads=2, ahead=3)
    first = weakref.ref(next(results))
    assert next(items) == 3
    list(results)
    assert first() is None


def test_an_error_cancels_the_other_items_and_waits_for_them():
    both, ended = meeting(2), []

    def work(item):
        if item < 2:
            both(item)
        if item == 0:
            raise ValueError("the first is bad")
        try:
            while item == 1 and threading.current_thread() is not threading.main_thread():
                progress.tell(0, 1)
        except CancelledError:
            pass
        ended.append(item)

    with pytest.raises(ValueError, match="the first is bad"):
        list(in_threads(work, range(100), threads=2, ahead=2))
    assert ended == [1]


@pytest.mark.parametrize("threads", [1, 2])
def test_items_see_the_callers_context_and_one_thread_of_torch(threads):
    variable, all_meet = contextvars.ContextVar("variable"), meeting(threads)
    variable.set("set")

    def work(item):
        all_meet(item)
        return variable.get(), torch.get_num_threads(), thread_count()

    with torch_threads(2):
        assert list(in_threads(work, range(4), threads)) == [("set", 1, threads)] * 4
        assert torch.get_num_threads() == 2


def test_two_functions_run_at_once_and_only_the_first_reports_progress(monkeypatch):
    monkeypatch.setattr(progress, "listeners", [(told := []).append])
    both, own_object = meeting(2), per_thread(object)

    def work(done):
        progress.tell(done, 10)
        return both(done), own_object()

    with thread_limit(2):
        first, second = together(lambda: work(1), lambda: work(2))
    assert first == (threading.get_ident(), own_object())
    assert second[1] is not first[1]
    assert told == [0.1]


def _meet():
    list(in_threads(meeting(2), range(2), threads=2))


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="other systems spawn their workers")
def test_a_fork_gets_threads_of_its_own():
    _meet()
    child = multiprocessing.get_context("fork").Process(target=_meet)
    child.start()
    child.join()
    assert child.exitcode == 0


@pytest.mark.parametrize(
    ("variables", "quota", "expected"),
    [
        ({}, "max 100000", 64),
        ({}, "250000 100000", 3),
        ({"OMP_NUM_THREADS": "8"}, "max 100000", 8),
        ({"OMP_NUM_THREADS": "128"}, "max 100000", 64),
        ({"PYTHON_CPU_COUNT": "5"}, "max 100000", 5),
    ],
)
def test_all_processors_are_used_unless_something_limits_them(variables, quota, expected, monkeypatch, tmp_path):
    (tmp_path / "cpu.max").write_text(quota + "\n")
    monkeypatch.setattr(system, "CPU_QUOTA", tmp_path / "cpu.max")
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: set(range(64)), raising=False)
    monkeypatch.setattr(os, "environ", variables)
    assert thread_count() == expected
