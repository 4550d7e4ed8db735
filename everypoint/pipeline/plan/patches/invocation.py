"""How Snakemake was called, from the variables of the functions that are reading the Snakefile.

Its workflow learns of the executor only after that, and a dry run discards the executor's settings altogether.
"""

from __future__ import annotations

import argparse
import inspect
from collections.abc import Iterator
from typing import Any

from everypoint.pipeline.plan.patches.slurm import PLUG_IN


def is_dry_run() -> bool:
    """Whether the command line asks for a dry run."""
    return getattr(command_line(), "dryrun", False)


def command_line() -> argparse.Namespace | None:
    """Snakemake's parsed arguments; None if it was called from Python."""
    return next((value for value in _callers_values("args") if isinstance(value, argparse.Namespace)), None)


def slurm_settings() -> Any:
    """The settings of the plug-in for SLURM; None unless this is a driver that submits to it, or its dry run."""
    return next((value for value in _callers_values("executor_settings") if type(value).__module__ == PLUG_IN), None)


def _callers_values(name: str) -> Iterator[Any]:
    frame = inspect.currentframe()
    while frame is not None:
        if name in frame.f_code.co_varnames + frame.f_code.co_cellvars:
            yield frame.f_locals.get(name)
        frame = frame.f_back
