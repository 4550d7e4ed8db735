"""The partitions of a SLURM cluster and their time limits, as the driver and its dry run know them.

The plug-in for SLURM 2.8.0 knows only the limits that ``partitions.yaml`` states. A job that exceeds all of them goes
to the default partition, which refuses it or has no GPU.
"""

import functools
import math
import os
import sys
from collections.abc import Mapping
from types import SimpleNamespace
from typing import Any

from everypoint.errors import ends_with_a_sentence
from everypoint.pipeline.plan.cluster.clients import run_client
from everypoint.pipeline.plan.cluster.notation import minutes_in
from everypoint.pipeline.plan.cluster.partition_file import read_partitions
from everypoint.pipeline.plan.cluster.plugin import PLUG_IN
from everypoint.pipeline.plan.patches.invocation import slurm_settings

DEFAULT = "*"  # sinfo appends it to the name of the default partition


class Partitions:
    """The partitions that a file lists for the plug-in, and those that ``sinfo`` reports."""

    def __init__(self, file: str | os.PathLike[str] | None) -> None:
        self._file = file

    @functools.cached_property
    def time_limits(self) -> dict[str, float]:
        """Minutes by name, and under ``DEFAULT`` those of the default partition. Empty where SLURM does not answer."""
        table = run_client("sinfo", "--all", "--noheader", "--format=%P %l").stdout
        limits: dict[str, float] = {}
        for name, _, time in (line.partition(" ") for line in table.splitlines()):
            if (minutes := minutes_in(time.strip())) and minutes < math.inf:
                limits[name.removesuffix(DEFAULT)] = minutes
                if name.endswith(DEFAULT):
                    limits[DEFAULT] = minutes
        return limits

    @functools.cached_property
    def listed(self) -> list[Any]:
        """The plug-in's descriptions of the partitions in the file, none with a longer limit than it really has."""
        partitions = read_partitions(self._file) if self._file else []
        for partition in partitions:
            if partition.partition_cluster is None:  # sinfo reports this cluster only
                real = self.time_limits.get(partition.name, math.inf)
                partition.limits.max_runtime = min(partition.limits.max_runtime, real)
        return partitions

    def chosen(self, resources: Mapping[str, Any]) -> str:
        """The partition to which the plug-in sends a job; empty for the default one."""
        job = SimpleNamespace(resources=resources, threads=resources.get("_cores", 1))
        scores = {one.name: score for one in self.listed if (score := one.score_job_fit(job)) is not None}
        return str(resources.get("slurm_partition") or max(scores, key=scores.__getitem__, default=""))

    def longest_minutes(self, resources: Mapping[str, Any]) -> float:
        """The longest time that a job with these other resources can request; infinite if no limit is known."""
        if names := resources.get("slurm_partition"):  # SLURM takes a list, and starts the job in one that fits
            own = {one.name: one.limits.max_runtime for one in self.listed if one.partition_cluster is None}
            limits = self.time_limits | own
            return max(limits.get(name, math.inf) for name in str(names).split(","))
        job = SimpleNamespace(resources={**resources, "runtime": 0}, threads=resources.get("_cores", 1))
        fitting = [
            partition.limits.max_runtime for partition in self.listed if partition.score_job_fit(job) is not None
        ]
        return max(fitting, default=self.time_limits.get(DEFAULT, math.inf))


@ends_with_a_sentence()
def partitions_of_run() -> Partitions | None:
    """The partitions of the run that Snakemake is starting; None unless it submits to SLURM, or is its dry run.

    From now on, the plug-in chooses among them by their real limits.
    """
    if (settings := slurm_settings()) is None:
        return None
    partitions = Partitions(settings.partition_config or os.environ.get("SNAKEMAKE_SLURM_PARTITIONS"))
    listed = partitions.listed  # now, so that a mistake in the file ends the run with one sentence
    vars(sys.modules[PLUG_IN])["read_partition_file"] = lambda _: listed
    return partitions
