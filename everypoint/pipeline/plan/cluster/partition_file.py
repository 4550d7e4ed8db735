"""Reads and validates ``partitions.yaml``. The plug-in checks nothing, and lets YAML turn ``4:00:00`` into 14,400."""

import dataclasses
import os
import re
from typing import Any

from everypoint.config.reading.yaml_file import read_yaml, short
from everypoint.errors import ConfigError, nearest
from everypoint.pipeline.plan.cluster.notation import megabytes_in, minutes_in

CLUSTER_KEYS = ("slurm_cluster", "cluster", "clusters")
LISTS = ("available_gpu_models", "available_constraints")
SIZES = ("max_mem_mb", "max_mem_mb_per_cpu")
EXAMPLE = "write partitions: {cpu: {max_gpu: 0}, gpu: {max_gpu: 4}}"


def read_partitions(file: str | os.PathLike[str]) -> list[Any]:
    """The plug-in's descriptions of the partitions in a file; raises :class:`ConfigError` for a mistake in it."""
    from snakemake_executor_plugin_slurm.partitions import Partition, PartitionLimits

    listed = read_yaml(file).get("partitions")
    if not isinstance(listed, dict):
        raise ConfigError(f"{file} has no section partitions with the limits of each", cure=EXAMPLE)
    known, partitions = [field.name for field in dataclasses.fields(PartitionLimits)], []
    for name, given in listed.items():
        if not isinstance(given, dict | None) or not re.fullmatch(r"\S+", name or ""):
            raise ConfigError(f"{file}: the partition {name!r} is invalid", cure=EXAMPLE)
        limits, given = PartitionLimits(), dict(given or {})
        clusters = [str(given.pop(key)) for key in CLUSTER_KEYS if key in given]
        for key, value in given.items():
            if key not in known:
                raise ConfigError(f"{file}: the partition {name} has the unknown key {key}", cure=nearest(key, known))
            if value is not None:
                setattr(limits, key, _limit(key, value, f"{file}: {key} of the partition {name} is {short(value)}"))
        plain = name.removesuffix("*")  # with which sinfo marks the default partition
        partitions.append(Partition(name=plain, partition_cluster=next(iter(clusters), None), limits=limits))
    return partitions


def _limit(key: str, value: Any, what: str) -> Any:
    """A value as the plug-in needs it. ``what`` begins the message of an error."""
    if key in LISTS:
        return list(map(str, value)) if isinstance(value, list) else str(value).replace(",", " ").split()
    if key == "supports_mpi":
        if not isinstance(value, bool):
            raise ConfigError(what, cure="write true or false")
        return value
    text = str(value)
    if key == "max_runtime":
        if re.fullmatch(r"\d+:\d+", text):
            raise ConfigError(what, "SLURM reads that as minutes and seconds", "write H:MM:SS, or a time such as 4h")
        found, cure = minutes_in(text), "write a positive time such as 240, 4h, 4:00:00 or 2-00:00:00"
    elif key in SIZES:
        found, cure = megabytes_in(text), "write a positive size such as 4000 or 180G"
    else:
        found, cure = int(text) if text.isdecimal() else None, "write a whole number"
    if found is None or (found == 0 and key in ("max_runtime", *SIZES)):
        raise ConfigError(what, cure=cure)
    return found
