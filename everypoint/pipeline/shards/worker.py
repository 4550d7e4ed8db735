"""Decodes and tracks the clips of a job in a child process; see :mod:`everypoint.pipeline.shards.supervisor`."""

import everypoint.pipeline.jobs.startup  # noqa: F401

# isort: split
import contextlib
import gc
import logging
import time
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.runs import notes
from everypoint.base.host.worker import Notify
from everypoint.base.networks.reuse import keeping_networks
from everypoint.config.extensions.failures import plugin_failure
from everypoint.dataset.layout import DONE, FAILED, UNFINISHED
from everypoint.errors import EverypointError, InputError, ResourceError, TrainingError, shown
from everypoint.pipeline.jobs import memory
from everypoint.pipeline.plan.shards.orders import decoded, encoded
from everypoint.pipeline.plan.shards.tasks import Task
from everypoint.pipeline.shards.tracking import ClipRunner

logger = logging.getLogger(__name__)


class Prefetcher:
    """Decodes the upcoming clip in a thread, while the present one is tracked."""

    def __init__(self, runner: ClipRunner) -> None:
        self._runner, self._thread = runner, ThreadPoolExecutor(1)
        self._pending: tuple[Task, Future[tuple[Any, list[str]]]] | None = None

    def start(self, task: Task | None) -> None:
        """Begin to decode a clip."""
        self._pending = (task, self._thread.submit(self._open, task)) if task else None

    def take(self, task: Task) -> tuple[Any, list[str]]:
        """A decoded clip and the warnings about it. If it was not prefetched, or that has failed, it is decoded now."""
        pending, self._pending = self._pending, None
        if pending and pending[1].exception() is None and encoded(pending[0]) == encoded(task):
            return pending[1].result()
        return self._open(task)

    def _open(self, task: Task) -> tuple[Any, list[str]]:
        with notes.warnings() as warnings:
            opened = self._runner.open(task)
        return opened, warnings


def outcome(
    runner: ClipRunner, prefetcher: Prefetcher, task: Task, upcoming: Task | None, notify: Notify
) -> dict[str, Any]:
    """The columns of one clip. ``notify`` is called once it is decoded. Errors of all clips pass through."""
    started, is_opened = time.monotonic(), False
    with notes.warnings() as warnings:
        try:
            opened, decoder_warnings = prefetcher.take(task)
            warnings += decoder_warnings
            is_opened = True
            notify(None)
            prefetcher.start(upcoming)
            row = {"status": DONE} | runner.track(opened)
        except (InputError, TrainingError) as error:
            row = {"status": FAILED, "cause": shown(error)}
        except ResourceError as error:
            row = {"status": UNFINISHED, "cause": shown(error)}
        except EverypointError:
            raise
        except Exception as error:  # one clip must not stop the others
            blamed = plugin_failure(error)
            logger.exception("%s: %s", task.entry.name, blamed or "a bug in everypoint, please report it with this log")
            shortage = memory.shortage(error, "tracks")
            cause = shortage or blamed or f"a bug in everypoint ({type(error).__name__}: {str(error)[:300]})"
            row = {"status": UNFINISHED if shortage or is_opened else FAILED, "cause": shown(cause)}
    noticed = "\n".join(map(shown, dict.fromkeys(warnings))) if row["status"] == DONE else ""
    return row | {"seconds": time.monotonic() - started, "warnings": noticed or None}


class ClipWorker:
    """Tracks one clip per call, and keeps its networks loaded. ``settings`` are those of :class:`ClipRunner`."""

    def __init__(self, notify: Notify, scratch: str, **settings: Any) -> None:
        self._notify = notify
        self._lifetime = contextlib.ExitStack()
        self._lifetime.enter_context(keeping_networks())
        self._runner = ClipRunner(scratch=Path(scratch), **settings)
        self._prefetcher = Prefetcher(self._runner)
        self._is_first = True

    def ready(self) -> None:
        """Do nothing, so that the caller can tell a failed start from a clip's crash."""

    def track(self, task: list[Any], upcoming: list[Any] | None) -> dict[str, Any]:
        """The :func:`outcome` of an encoded task."""
        next_task = decoded(upcoming) if upcoming else None
        row = outcome(self._runner, self._prefetcher, decoded(task), next_task, self._notify)
        gc.collect()  # trackers have reference cycles, which hold a clip's frames and flows
        if self._is_first:
            gc.freeze()  # later collections skip the libraries and networks
            self._is_first = False
        return row
