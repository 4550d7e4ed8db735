"""Lets newly trained weights stand in for the bundled ones, so that each training can track with those before it."""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

VARIABLE = "EVERYPOINT_TRAINED"
ONLY = "EVERYPOINT_TRAINED_ONLY"  # if it is set, a file that is missing in that folder is an error


def in_use(bundled: Path) -> Path:
    """The file of the same name in the folder that ``EVERYPOINT_TRAINED`` names, or else the ``bundled`` one."""
    if not (folder := os.environ.get(VARIABLE)):
        return bundled
    trained = Path(folder, bundled.name)
    return trained if trained.exists() or ONLY in os.environ else bundled


@contextlib.contextmanager
def only_from(folder: Path) -> Iterator[None]:
    """Use only the weights in a folder within the block, also in the processes that it starts."""
    values = {VARIABLE: str(folder.resolve()), ONLY: "1"}
    before = {name: os.environ[name] for name in values if name in os.environ}
    os.environ.update(values)
    try:
        yield
    finally:
        for name in values:
            del os.environ[name]
        os.environ.update(before)
