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
    needed, count = request.pop(NEEDED_GPUS), request.get("gpu", 0)
    gres = GPU_GRES.fullmatch(str(request.get("gres", "")))
    if gres:
        count = count or needed  # profiles of earlier releases set `gpu: 0` beside `gres`
        del request["gres"]
    model = request.pop("gpu_model", None)
    if not count:
        return request
    if gres:
        return request | {"gpu": 0, "gres": f"{gres['kind']}:{max(count, int(gres['count'] or 1))}"}
    if request.get("nodes", 1) != 1:  # sbatch counts --gpus for the whole job, and --gres per node
        return request | {"gpu": 0, "gres": f"gpu:{model}:{count}" if model else f"gpu:{count}"}
    return request | ({"gpu_model": model} if model else {})
