"""Events of a run: what the workflow and its jobs tell the command that started them, as JSON lines in one file.

A writer opens the file for one line only. So writers never wait for long, and a run goes on when its reader has gone.
"""

from __future__ import annotations

import contextlib
import json
import os
import time
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.locks import wait_for
from everypoint.base.host import system

VARIABLE = "EVERYPOINT_EVENTS"  # names the file; unset when nobody reads


def wanted() -> bool:
    """Whether somebody reads what :func:`tell` writes."""
    return VARIABLE in os.environ


def tell(event: str, **values: Any) -> None:
    """Write one event with its time. Does nothing when nobody reads."""
    if wanted():
        line = json.dumps({"event": event, "time": time.time(), **values}) + "\n"
        with contextlib.suppress(OSError), contextlib.ExitStack() as held:
            if system.WINDOWS:  # where appending is a seek and a write, so that two writers may get the same place
                held.callback(os.close, wait_for(f"{os.environ[VARIABLE]}.lock"))
            with open(os.environ[VARIABLE], "ab", buffering=0) as file:
                file.write(line.encode())


class Reader:
    """Reads a file of events while others write it."""

    def __init__(self, path: Path) -> None:
        path.touch()
        self.path, self._file, self._rest = path, path.open("rb"), b""

    def new(self) -> list[dict[str, Any]]:
        """The events since the last call, without those that were cut off because the disk was full."""
        *lines, self._rest = (self._rest + self._file.read()).split(b"\n")
        found = []
        for line in lines:
            with contextlib.suppress(ValueError):
                found.append(json.loads(line))
        return found

    def close(self) -> None:
        """Close the file."""
        self._file.close()
