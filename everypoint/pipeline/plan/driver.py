"""What the Snakefile does before and around the plan: find and check its configuration, hold the one lock of a run.

An expected failure ends the process with its sentence and code 1; an exception would show a traceback of Snakemake.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

import yaml

from everypoint.base.artifacts.atomic import LONG_PATHS
from everypoint.base.host import system
from everypoint.config.load import read_yaml
from everypoint.config.reading.yaml_file import SafeLoader, utf8_text
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import ConfigError, ends_with_a_sentence
from everypoint.pipeline.jobs import memory
from everypoint.pipeline.plan.make import make_plan
from everypoint.pipeline.plan.plan import Plan

DEFAULT_LIMIT = (100, 1)  # Snakemake's --max-jobs-per-timespan: jobs, seconds
DEEPEST = 147  # characters of the longest path of a temporary file below the folder of its video


def default_config(basedir: str | os.PathLike[str]) -> Path:
    """The configuration that is read when none is named: that of the working directory, else that of the checkout."""
    here = Path("workflow_config.yaml")
    return here if here.exists() else Path(basedir) / here


@ends_with_a_sentence()
def check_yaml(files: Iterable[str | os.PathLike[str]]) -> list[str]:
    """The names of these files. Ends the process when one is not YAML, holds a key twice or is read otherwise."""
    for file in files:
        if read_yaml(file) != (yaml.load(utf8_text(file), SafeLoader) or {}):  # what Snakemake hands us
            why = "Snakemake reads numbers such as 0010, 1:30 and 2026-01-02, and keys such as off, in another way"
            raise ConfigError(f"{file} cannot be used", why, "put them in quotation marks, or use everypoint run")
    return [str(file) for file in files]


@ends_with_a_sentence()
def checked_plan(
    value: Mapping[str, Any],
    source: str,
    cache: str | os.PathLike[str] | None = None,
    entries: list[Entry] | None = None,
) -> Plan:
    """:func:`make_plan` with folders that Snakemake can work with, or the end of the process."""
    plan = make_plan(value, source, cache, entries)
    check_folder("results", plan.config.results, source)
    check_folder("store", plan.config.store or ".", source)
    check_length(plan.results, plan.videos.entries)
    return plan


def check_folder(key: str, name: str, source: str) -> None:
    """Raise :class:`ConfigError` for a folder of results that is a file, or whose name Snakemake reads otherwise."""
    what = f"{source}: {key} {name!r} cannot be used"
    if set("{}<>") & set(name):
        raise ConfigError(what, "{ } < > have another meaning in Snakemake's paths", "choose another name")
    path = Path(os.path.expanduser(name))
    for part in path.parts[bool(path.anchor) :]:
        if why := system.refuses(part):
            raise ConfigError(what, why, "choose another name")
    there = next((part for part in (path, *path.parents) if os.path.lexists(part)), path)
    if os.path.lexists(there) and not there.is_dir():
        raise ConfigError(what, f"{there} is not a folder", "name another one, or move that away")


def check_length(results: str, videos: Iterable[str]) -> None:
    """Raise :class:`ConfigError` before any work is done if paths of results may get too long for this system."""
    most, name = system.longest_path(), max(videos, key=len, default="")
    if most is not None and len(os.path.abspath(results)) + len(name) + DEEPEST > most:
        what = f"{os.path.abspath(results)} cannot hold the results of {name}"
        raise ConfigError(what, f"their paths may exceed {most} characters", LONG_PATHS)


def set_up_threads() -> None:
    """Let all jobs of this process inherit the :func:`job_variables`."""
    os.environ.update(job_variables())


def job_variables() -> dict[str, str]:
    """The environment variables that let a job's threads sleep while they wait, and make its allocations cheap.

    OpenMP's threads spin by default: beside another process, one RAFT pair then takes twice as long with two threads
    as with one. And glibc keeps what was freed, for the thread that freed it: a quarter of the memory of ``quick``.
    Memory in huge pages saves RAFT an eighth of its time. Variables that are set already are left out.
    """
    variables = {
        "MALLOC_ARENA_MAX": "1",
        "MALLOC_MMAP_THRESHOLD_": str(2**22),  # larger pieces go back to the system at once
        "MALLOC_TRIM_THRESHOLD_": str(2**28),  # smaller ones seldom, because that slows RAFT
        "GLIBC_TUNABLES": "glibc.malloc.hugetlb=1",  # where Linux leaves the choice to programs
    }
    if not {"OMP_WAIT_POLICY", "GOMP_SPINCOUNT"} & os.environ.keys():
        variables.update(OMP_WAIT_POLICY="PASSIVE", GOMP_SPINCOUNT="0")
    return {name: value for name, value in variables.items() if name not in os.environ}


def is_local(workflow: Any) -> bool:
    """Whether this is the driver of jobs on its own machine. Any other executor needs ``--jobs``."""
    return bool(workflow.is_main_process and workflow.resource_settings.nodes is None)


def use_this_machine(workflow: Any) -> None:
    """Let a local run use all cores, and one GPU job at a time, unless the user has set these limits.

    In ``profiles/default``, they would also apply on top of a site's profile, and so limit a whole cluster.
    """
    if is_local(workflow) and workflow.resource_settings.cores is None:
        workflow.resource_settings.cores = system.processors()
        workflow.register_resource("_cores", workflow.resource_settings.cores)
    if is_local(workflow) and "gpu" not in workflow.global_resources:
        workflow.register_resource("gpu", 1)


def share_memory(workflow: Any, resource: str = "mem_mb") -> bool:
    """Let jobs on this machine wait for one another where their memory would not suffice for all of them.

    A job that needs more than there is runs alone: Snakemake lowers what jobs request to the limit. A limit that the
    user chose (``--resources mem_mb=N``) stays. On a cluster, where ``--jobs`` is set, each job has its own node.
    Returns whether ``resource`` has a limit.
    """
    limits = workflow.global_resources
    if "mem_mb" not in limits and limits["_nodes"].value is None:
        workflow.register_resource(resource, memory.megabytes_here())
    return resource in limits


def drop_rate_limit(scheduler: Any) -> None:
    """Switch off the default rate limit of Snakemake's scheduler, whose timers keep the driver busy while jobs wait.

    Each finished job adds a chain of timers that look at all waiting jobs once per second: after 150 jobs they take a
    quarter of a core. No option of Snakemake switches the limit off. A limit that the user chose stays.
    """
    limit = getattr(scheduler, "job_rate_limiter", None)
    if limit is not None and (limit.max_jobs, limit.timespan) == DEFAULT_LIMIT:
        scheduler.job_rate_limiter = None
