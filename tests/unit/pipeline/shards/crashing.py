"""The worker, in which clips that are named after a signal get that signal while they are decoded."""

import resource
import signal

from everypoint.pipeline.shards import tracking, worker


def open_footage(entry, *rest, real=tracking.open_footage):
    if entry.name.startswith("SIG"):
        signal.raise_signal(signal.Signals[entry.name])
    return real(entry, *rest)


def start(*arguments, **settings):
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    tracking.open_footage = open_footage
    return worker.ClipWorker(*arguments, **settings)
