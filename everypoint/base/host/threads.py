"""The thread pool that all computations of a process share.

Callers divide their work into items that do not depend on the number of threads, and torch computes each item on one
thread. So no result depends on that number either.
"""

import contextlib
import contextvars
import functools
import operator
import os
import sys
import threading
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sized
from concurrent.futures import Future, ThreadPoolExecutor, wait
from queue import SimpleQueue
from typing import Any

from everypoint.base.host import progress
from everypoint.base.host.system import processors

_limit = contextvars.ContextVar("threads", default=0)
_inboxes = contextvars.ContextVar[tuple[SimpleQueue[Any], ...]]("inboxes of the enclosing calls", default=())


def thread_count() -> int:
    """The enclosing :func:`thread_limit`. By default all processors, or ``OMP_NUM_THREADS`` if that is less."""
    if limit := _limit.get():
        return limit
    asked = os.environ.get("OMP_NUM_THREADS", "")
    return max(1, min(int(asked), processors())) if asked.isdecimal() else processors()


@contextlib.contextmanager
def thread_limit(threads: int) -> Iterator[None]:
    """Let :func:`in_threads` use so many threads within the block."""
    token = _limit.set(threads)
    try:
        yield
    finally:
        _limit.reset(token)


def in_threads[Item, Result](
    work: Callable[[Item], Result], items: Iterable[Item], threads: int | None = None, *, ahead: int | None = None
) -> Iterator[Result]:
    """Yield ``work(item)`` for each item in order. After an error or Ctrl-C, no further item is started.

    The caller is one of the threads. ``work`` may call this function again: the inner items go to idle threads, so the
    total stays the same. It sees the caller's context variables, but reports no progress beside other items. It must
    set the modes that torch keeps per thread, such as ``inference_mode``, itself.

    Args:
        work: computes one item.
        items: are read on the caller's thread.
        threads: by default :func:`thread_count`.
        ahead: how many items may be queued, running or finished at once; by default four per thread.

    >>> list(in_threads(abs, [-1, 2, -3], threads=2))
    [1, 2, 3]
    """
    threads = threads or thread_count()
    if threads == 1 or (isinstance(items, Sized) and len(items) == 1):
        for item in items:
            with thread_limit(threads), torch_on_one_thread():
                result = work(item)
            yield result
        return
    with contextlib.closing(TaskGroup(work, threads)) as call:
        for item in items:
            call.submit(item)
            if len(call.pending) >= (ahead or 4 * threads):
                yield call.next_result()
        while call.pending:
            yield call.next_result()


def for_each[Item](work: Callable[[Item], object], items: Iterable[Item], threads: int | None = None) -> None:
    """:func:`in_threads` for work that writes its own results."""
    deque(in_threads(work, items, threads), maxlen=0)


def together[Result, Other](own: Callable[[], Result], other: Callable[[], Other]) -> tuple[Result, Other]:
    """Call two independent functions at once. The first stays on the caller's thread, with its progress and modes.

    >>> together(lambda: 1, lambda: "two")
    (1, 'two')
    """
    if thread_count() == 1:
        first = own()
        with torch_on_one_thread():
            return first, other()
    with contextlib.closing(TaskGroup[Callable[[], Other], Other](operator.call, thread_count())) as group:
        group.submit(other)
        return own(), group.next_result()


def per_thread[Result](create: Callable[[], Result]) -> Callable[[], Result]:
    """A function that gives each thread an object of its own, such as a workspace. All are freed with the function."""
    of_thread = functools.cache(lambda _: create())
    return lambda: of_thread(threading.get_ident())


@contextlib.contextmanager
def torch_on_one_thread() -> Iterator[None]:
    """Run torch on one thread within the block, if it has been imported."""
    before = _switch_torch_to_one_thread()
    try:
        yield
    finally:
        if before > 1:
            sys.modules["torch"].set_num_threads(before)


def _switch_torch_to_one_thread() -> int:
    """Returns the former number. It belongs to this thread, and is also what later threads start with."""
    if "torch" not in sys.modules:
        return 1
    import torch  # waits if another thread is still importing it

    if (before := torch.get_num_threads()) > 1:
        torch.set_num_threads(1)
    return before


@functools.cache
def _workers(count: int, process: int) -> ThreadPoolExecutor:
    """The pool of one size in one process, since a fork inherits no threads."""
    return ThreadPoolExecutor(count, "everypoint")


class _Task:
    """Work that several threads are offered. The first one to call :meth:`run` does it."""

    def __init__(self, work: Callable[[], Any], future: Future[Any]) -> None:
        self._unclaimed = [(work, future)]

    def run(self) -> None:
        try:
            work, future = self._unclaimed.pop()  # atomic; the queues that still hold the task keep no data alive
        except IndexError:
            return
        if future.set_running_or_notify_cancel():
            try:
                future.set_result(work())
            except BaseException as error:
                future.set_exception(error)
                if not isinstance(error, Exception):  # Ctrl-C must not wait for its turn
                    raise


class TaskGroup[Item, Result]:
    """Items that the pool computes for one caller, with two or more ``threads``. The caller must close it.

    While the caller waits, it runs the tasks in its inbox: its own, and those of the calls within them. So a full pool
    cannot block it, and it never runs unrelated work that might need a lock which it holds.
    """

    def __init__(self, work: Callable[[Item], Result], threads: int) -> None:
        self.pending = deque[Future[Result]]()
        self._work, self._threads, self._closed = work, threads, threading.Event()
        self._inbox = SimpleQueue[_Task]()
        self._inboxes = *_inboxes.get(), self._inbox

    def submit(self, item: Item) -> None:
        """Offer an item to the pool, to this caller and to the enclosing callers. The first free one computes it."""
        self.pending.append(future := Future[Result]())
        task = _Task(functools.partial(contextvars.copy_context().run, self._compute, item), future)
        future.add_done_callback(lambda _: self._inbox.put(task))  # wakes the caller; it does not run again
        for inbox in self._inboxes:
            inbox.put(task)
        _workers(self._threads - 1, os.getpid()).submit(task.run)

    def next_result(self) -> Result:
        """Wait for the oldest item."""
        with torch_on_one_thread():
            while not self.pending[0].done():
                self._inbox.get().run()
        return self.pending.popleft().result()

    def close(self) -> None:
        """Drop the items that have not started, and wait for the others, which end at their next report of progress."""
        self._closed.set()
        wait([future for future in self.pending if not future.cancel()])
        self.pending.clear()

    def _compute(self, item: Item) -> Result:
        _limit.set(self._threads)
        _inboxes.set(self._inboxes)
        _switch_torch_to_one_thread()
        with progress.in_background(self._closed):
            return self._work(item)
