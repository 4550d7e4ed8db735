"""All long work for a video is a task: the page shows its title and its progress, and can stop it."""

import contextlib
import itertools
import logging
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import CancelledError, Future, wait
from contextvars import ContextVar
from typing import Any

from everypoint.base.host import progress
from everypoint.errors import EverypointError

CHECK_SECONDS = 0.1  # between two checks whether a waiting task has been stopped
BUG = "This is a bug in everypoint; the terminal shows its traceback."

logger = logging.getLogger(__name__)
_current: ContextVar[Task | None] = ContextVar("task", default=None)


class Task:
    """A cancellable piece of work. If it runs in a thread, ``future`` gives its error message, or "" on success."""

    def __init__(self, title: str) -> None:
        self.title = title
        self.share: float | None = None  # of the present step; None if it is unknown
        self.stopped = threading.Event()
        self.future: Future[str] = Future()

    @property
    def error(self) -> str:
        """Why it has failed, if it has."""
        return self.future.result() if self.future.done() else ""


class Tasks:
    """The running tasks of one video. The library's progress bars report to them automatically."""

    def __init__(self) -> None:
        self._running: dict[int, Task] = {}
        self._numbers = itertools.count(1)
        self._closed = False

    def state(self) -> list[dict[str, Any]]:
        """What the page shows of those that are at work."""
        running = list(self._running.items())
        return [{"id": k, "title": task.title, "share": task.share} for k, task in running if not task.stopped.is_set()]

    def stop(self, number: int) -> None:
        """Let a task end at its next report."""
        if task := self._running.get(number):
            task.stopped.set()

    def close(self) -> None:
        """Stop all running tasks, and cancel any that start later."""
        self._closed = True
        for number in list(self._running):
            self.stop(number)

    def running(self, title: str) -> contextlib.AbstractContextManager[None]:
        """A context that runs as a task, or as a step of the current one. A stop raises ``CancelledError``."""
        return step(title) if _current.get() else self._listed(Task(title))

    def start(self, title: str, work: Callable[[], object], after: Task | None = None) -> Task:
        """Do work in a thread, once another task has ended."""
        task = Task(title)
        threading.Thread(target=self._run, args=(task, work, after), name=title).start()
        return task

    def _run(self, task: Task, work: Callable[[], object], after: Task | None) -> None:
        failure = ""
        try:
            if after:
                after.future.result()
            with contextlib.suppress(CancelledError), self._listed(task):
                work()
        except EverypointError as error:
            failure = str(error)
        except Exception:  # else the page would wait for ever
            logger.exception("%s has failed", task.title)
            failure = BUG
        finally:
            task.future.set_result(failure)

    @contextlib.contextmanager
    def _listed(self, task: Task) -> Iterator[None]:
        """Register a task as running and as this thread's current one, and connect the progress bars to it."""
        number = next(self._numbers)
        token = _current.set(task)
        self._running[number] = task
        progress.listeners.append(report)
        try:
            if self._closed:
                raise CancelledError
            report()
            yield
            report()
        finally:
            progress.listeners.remove(report)
            del self._running[number]
            _current.reset(token)


def report(share: float | None = None) -> None:
    """Tell how far the task of this thread is, if there is one. Raises ``CancelledError`` if it has been stopped."""
    if task := _current.get():
        if task.stopped.is_set() or not threading.main_thread().is_alive():
            raise CancelledError
        if share is not None:
            task.share = float(share)


@contextlib.contextmanager
def step(title: str) -> Iterator[None]:
    """A part of this thread's task, with a title and a progress of its own."""
    task = _current.get() or Task(title)
    before = task.title, task.share
    task.title = title
    task.share = None
    try:
        yield
    finally:
        task.title, task.share = before


def rest(seconds: float) -> None:
    """Sleep in this thread's task. Raises ``CancelledError`` as soon as the task is stopped."""
    if task := _current.get():
        task.stopped.wait(seconds)
    report()


def wait_for(future: Future[Any], share: Callable[[], float | None] = lambda: None) -> None:
    """Wait for the work of another thread, which goes on if this task is stopped."""
    while not wait([future], CHECK_SECONDS).done:
        report(share())
