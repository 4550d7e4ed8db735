"""Checks of the project's own files that ruff cannot do, used by ``tests/unit/test_guards.py``.

Every check reads the content of a file and yields its findings. None of them runs any code that it reads.
"""

from typing import NamedTuple


class Finding(NamedTuple):
    """One violation: the line (from 1) and the problem."""

    line: int
    text: str
