"""Work that runs ahead in a second thread."""

import itertools
import threading

import pytest

from everypoint.base.host import progress
from everypoint.base.host.background import ReadAhead


def test_the_result_of_the_job_is_taken_once():
    ahead, running = ReadAhead(), threading.Event()
    ahead.start("next", lambda: running.set() or threading.current_thread())
    running.wait()
    assert ahead.take("next", threading.current_thread) is not threading.current_thread()
    assert ahead.take("next", threading.current_thread) is threading.current_thread()


def test_an_unwanted_job_ends_at_its_next_item_and_tells_no_listener(monkeypatch):
    monkeypatch.setattr(progress, "listeners", [(told := []).append])
    ahead, running, ended = ReadAhead(), threading.Event(), threading.Event()

    def endless():
        try:
            for done in itertools.count():
                progress.tell(done, 10)
                running.set()
        finally:
            ended.set()

    ahead.start("next", endless)
    running.wait()
    assert ahead.take("other", ended.is_set)
    assert not told


def test_an_error_is_raised_only_where_the_result_is_needed():
    ahead = ReadAhead()
    ahead.start("next", lambda: 1 / 0)
    assert ahead.take("other", lambda: 1) == 1
    ahead.start("next", lambda: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        ahead.take("next", lambda: 1)
