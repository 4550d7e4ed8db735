"""Makes a fit on the test cluster last long enough to be interrupted, without using a core meanwhile."""

import time

from everypoint.base.host.progress import Progress

PAUSE_SECONDS = 0.05  # after each training step
PRELUDE = f"import {__name__}; {__name__}.slow_down()"  # for forks; see tests/workflow/zygote.py
_advance = Progress.advance


def slow_down() -> None:
    """From now on, each training step of this process ends with a pause. This imports no torch."""
    Progress.advance = _advance_and_pause


def _advance_and_pause(progress, count=1):
    _advance(progress, count)
    if progress._label == "training":
        time.sleep(PAUSE_SECONDS)
