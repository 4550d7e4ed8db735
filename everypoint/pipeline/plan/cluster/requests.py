"""Fits the resources of each job and each group to the cluster, where Snakemake computes them.

A profile can name GPUs only per rule, but whether we need one differs from job to job. So the profile only tells how
to request one. Where memory comes with cores, a job requests enough cores. And no job requests more time than its
partitions allow.
"""

import functools
import inspect
import math
from collections.abc import Mapping, Sequence
from typing import Any

from everypoint.pipeline.jobs.gpu_requests import NEEDED_GPUS, in_site_form, requested_gpus
from everypoint.pipeline.plan.cluster.notation import megabytes_in
from everypoint.pipeline.plan.cluster.partitions import Partitions, partitions_of_run
from everypoint.pipeline.plan.cluster.plugin import patch_slurm_plugin
from everypoint.pipeline.plan.cluster.resource_settings import check_runtimes
from everypoint.pipeline.plan.patches.invocation import profile_files, resource_settings

# Settings of a whole submission. Snakemake adds up every number of a group's jobs, even that of an account.
NOT_ADDITIVE = (
    *("mem_mb_per_cpu", "cpus_per_gpu", "nodes", "tasks", "tasks_per_node", "tasks_per_gpu"),
    *("slurm_account", "slurm_partition", "qos", "constraint", "gpu_model"),
)


def fit_requests() -> None:
    """Let the rules with the resource ``NEEDED_GPUS`` request what :func:`fitted` returns, and correct the plug-ins."""
    from snakemake.resources import GroupResources
    from snakemake.rules import Rule

    patch_slurm_plugin()
    if settings := resource_settings():
        check_runtimes(settings, profile_files())
    partitions = partitions_of_run()
    expand, merge = inspect.unwrap(Rule.expand_resources), inspect.unwrap(GroupResources.basic_layered)

    @functools.wraps(expand)
    def expand_resources(rule: Any, *arguments: Any, **options: Any) -> Any:
        resources = expand(rule, *arguments, **options)
        if resources.get(NEEDED_GPUS) is None:
            return resources
        return type(resources)(fromdict=fitted(dict(resources.items()), partitions))

    @functools.wraps(merge)
    def merge_resources(toposorted_jobs: list[list[Any]], **options: Any) -> Mapping[str, Any]:
        merged = merge(toposorted_jobs, **options)
        members = [job.resources for level in toposorted_jobs for job in level]
        return fitted_group(merged, members, partitions) if NEEDED_GPUS in merged else merged

    if partitions:
        _count_gpus_in_any_form()
    Rule.expand_resources = expand_resources  # type: ignore[method-assign,assignment]
    GroupResources.basic_layered = merge_resources  # type: ignore[method-assign,assignment]


def _count_gpus_in_any_form() -> None:
    """Let the limit ``--resources gpu=N`` also count the GPUs that jobs request by ``gres`` or ``slurm_extra``."""
    from snakemake.jobs import AbstractJob

    counted = inspect.unwrap(AbstractJob._get_scheduler_resources)

    @functools.wraps(counted)
    def scheduler_resources(job: Any) -> Any:
        if job._scheduler_resources is None and not (resources := counted(job)).get("gpu"):
            resources["gpu"] = requested_gpus(job.resources)[0] * int(job.resources.get("nodes") or 1)
        return job._scheduler_resources

    AbstractJob._get_scheduler_resources = scheduler_resources  # type: ignore[method-assign,assignment]


def fitted(resources: Mapping[str, Any], partitions: Partitions | None) -> dict[str, Any]:
    """A job's resources with its GPUs and memory in the site's form, and a time within the partition's limit."""
    request = in_site_form(resources)
    if "slurm_qos" in request:  # a name that the plug-in would silently ignore
        request.setdefault("qos", request.pop("slurm_qos"))
    if isinstance(per_core := request.get("mem_mb_per_cpu"), str):  # sbatch explains a size that is invalid
        request["mem_mb_per_cpu"] = megabytes_in(per_core) or per_core
    return within_time_limit(_with_site_memory(request), partitions)


def fitted_group(
    merged: Mapping[str, Any], members: Sequence[Mapping[str, Any]], partitions: Partitions | None
) -> dict[str, Any]:
    """The resources of a group, from Snakemake's sum and from those of its jobs."""
    request = dict(merged)
    for name in NOT_ADDITIVE:
        if isinstance(request.get(name), int):
            request[name] = max(member.get(name) or 0 for member in members)
    return within_time_limit(_with_site_memory(request), partitions)


def _with_site_memory(request: dict[str, Any]) -> dict[str, Any]:
    """Add the cores that bring a job its memory, if the profile counts memory per core."""
    if "--mem-per-gpu" in request.get("slurm_extra", ""):  # sbatch accepts only one kind of request for memory
        return {name: value for name, value in request.items() if name not in ("mem_mb", "mem_mb_per_cpu")}
    per_core, megabytes = request.get("mem_mb_per_cpu"), request.get("mem_mb")
    if not (isinstance(per_core, int) and per_core > 0 and isinstance(megabytes, int)):
        return request
    with_gpus = request.get("cpus_per_gpu", 0) * requested_gpus(request)[0]
    cores = request.get("cpus_per_task") or with_gpus or request.get("_cores", 1)
    if cores < 0:  # the plug-in's sign for a site that refuses requests for cores
        return request
    return request | {"cpus_per_task": max(cores, math.ceil(megabytes / per_core))}


def within_time_limit(request: dict[str, Any], partitions: Partitions | None) -> dict[str, Any]:
    """Limit ``runtime``. A training that needs more saves its state and requeues itself; others lose some reserve."""
    if partitions is None or not isinstance(request.get("runtime"), int):
        return request
    return request | {"runtime": int(min(request["runtime"], partitions.longest_minutes(request)))}
