"""How Snakemake was called, from the variables of the functions that are reading the Snakefile.

Its workflow learns of the executor only after that, and a dry run discards the executor's settings altogether.
"""

import argparse
import inspect
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from everypoint.pipeline.plan.cluster.plugin import PLUG_IN

# The arguments with which Snakemake runs no job.
WITHOUT_JOBS = (
    *("dryrun", "lint", "list_rules", "list_target_rules", "dag", "rulegraph", "filegraph", "d3dag", "containerize"),
    *("summary", "detailed_summary", "list_changes", "list_input_changes", "list_params_changes", "list_untracked"),
    *("list_conda_envs", "conda_cleanup_envs", "cleanup_shadow", "container_cleanup_images", "cleanup_metadata"),
    *("unlock", "delete_all_output", "delete_temp_output"),
)


def runs_jobs() -> bool:
    """False if the command line asks for a dry run, a description of the workflow, or a clean-up."""
    if (arguments := command_line()) is None:
        return True
    only_reports = arguments.reporter and not arguments.report_after_run
    return not (only_reports or any(getattr(arguments, name) for name in WITHOUT_JOBS))


def command_line() -> argparse.Namespace | None:
    """Snakemake's parsed arguments; None if it was called from Python."""
    parsed = (value for value in _callers_values("args") if isinstance(value, argparse.Namespace))
    return next((arguments for arguments in parsed if "rerun_triggers" in arguments), None)


def slurm_settings() -> Any:
    """The settings of the plug-in for SLURM; None unless this is a driver that submits to it, or its dry run."""
    return next((value for value in _callers_values("executor_settings") if type(value).__module__ == PLUG_IN), None)


def resource_settings() -> Any:
    """The resources that profiles and flags set for the workflow whose Snakefile is being read; None if unknown."""
    api = next(filter(None, _callers_values("workflow_api")), None)
    return api and api.resource_settings


def profile_files() -> list[Path]:
    """The files of the profiles in use."""
    api = next(filter(None, _callers_values("workflow_api")), None)
    parsers = (value for value in _callers_values("parser") if hasattr(value, "_default_config_files"))
    start = (api and api._workdir_handler.olddir) or "."  # before --directory
    return [Path(start, file) for parser in parsers for file in parser._default_config_files]


def find_files_of_profiles() -> None:
    """Make the paths of files beside a profile absolute, which Snakemake no longer finds after ``--directory``."""
    api = next(filter(None, _callers_values("workflow_api")), None)
    if not (api and (start := api._workdir_handler.olddir)):
        return
    for settings in filter(None, (command_line(), *_callers_values("executor_settings"))):
        for name, value in vars(settings).items():
            if isinstance(value, str | Path) and not os.path.exists(value) and os.path.isfile(Path(start, value)):
                setattr(settings, name, type(value)(Path(start, value)))


def _callers_values(name: str) -> Iterator[Any]:
    frame = inspect.currentframe()
    while frame is not None:
        if name in frame.f_code.co_varnames + frame.f_code.co_cellvars:
            yield frame.f_locals.get(name)
        frame = frame.f_back
