"""Lets newly trained weights stand in for the bundled ones, so that each training can track with those before it."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

VARIABLE = "EVERYPOINT_TRAINED"


def in_use(bundled: Path) -> Path:
    """The file of the same name in the folder that ``EVERYPOINT_TRAINED`` names, or else the ``bundled`` one."""
    folder = os.environ.get(VARIABLE)
    return trained if folder and (trained := Path(folder, bundled.name)).exists() else bundled


@contextlib.contextmanager
def replaced_from(folder: Path) -> Iterator[None]:
    """Prefer the weights in a folder within the block, also in the processes that it starts."""
    before = os.environ.get(VARIABLE)
    os.environ[VARIABLE] = str(folder.resolve())
    try:
        yield
    finally:
        if before is None:
            del os.environ[VARIABLE]
        else:
            os.environ[VARIABLE] = before
