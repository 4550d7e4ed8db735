"""Fits the resources of each job to the cluster, in Snakemake's ``Rule.expand_resources``.

A profile can set ``gres`` and ``gpu_model`` only per rule, but whether we need a GPU differs from job to job. So here
they only tell how to request one. And no job requests more time than its partitions allow.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Mapping
from typing import Any

from everypoint.plan.patches.partitions import Partitions, partitions_of_run

NEEDED_GPUS = "needed_gpus"  # a resource that marks our rules, and keeps their need even if a profile replaces `gpu`
GPU_GRES = re.compile(r"(?P<kind>gpu(?::(?!\d+$)[^:,]+)?)(?::(?P<count>\d+))?")


def fit_requests() -> None:
    """Let the rules that have the resource ``NEEDED_GPUS`` request what :func:`fitted` returns."""
    from snakemake.rules import Rule

    expand, partitions = getattr(Rule.expand_resources, "__wrapped__", Rule.expand_resources), partitions_of_run()

    @functools.wraps(expand)
    def expand_resources(rule: Any, *arguments: Any, **options: Any) -> Any:
        resources = expand(rule, *arguments, **options)
        if resources.get(NEEDED_GPUS) is None:
            return resources
        return type(resources)(fromdict=fitted(dict(resources.items()), partitions))

    Rule.expand_resources = expand_resources  # type: ignore[method-assign,assignment]


def fitted(resources: Mapping[str, Any], partitions: Partitions | None) -> dict[str, Any]:
    """A job's resources with its GPUs in the form that the site wants, and a time within the partition's limit.

    A training that gets less time than it needs saves its state and requeues itself. Other jobs lose some reserve.
    """
    request = _with_gpus(dict(resources))
    if partitions is not None and isinstance(request.get("runtime"), int):
        request["runtime"] = int(min(request["runtime"], partitions.longest_minutes(request)))
    return request


def _with_gpus(request: dict[str, Any]) -> dict[str, Any]:
    """Rewrite the request for GPUs in the site's form. A job without GPUs loses ``gpu_model`` and the GPU in ``gres``.

    The result uses ``gres`` if the profile does, or if the job has several nodes. Otherwise it uses ``gpu``.
    """
    needed, count, model = request.pop(NEEDED_GPUS), request.get("gpu", 0), request.pop("gpu_model", None)
    entries = [entry for entry in str(request.pop("gres", "")).split(",") if entry]
    gpu_gres = next(filter(None, map(GPU_GRES.fullmatch, entries)), None)
    gres = [entry for entry in entries if not GPU_GRES.fullmatch(entry)]  # such as a local disk
    if gpu_gres:
        count = count or needed  # profiles of earlier releases set `gpu: 0` beside `gres`
    if count and gpu_gres:
        gres.append(f"{gpu_gres['kind']}:{max(count, int(gpu_gres['count'] or 1))}")
        request["gpu"] = 0
    elif count and request.get("nodes", 1) != 1:  # sbatch counts --gpus for the whole job, and --gres per node
        gres.append(f"gpu:{model}:{count}" if model else f"gpu:{count}")
        request["gpu"] = 0
    elif count and model:
        request["gpu_model"] = model
    return request | {"gres": ",".join(gres)} if gres else request
