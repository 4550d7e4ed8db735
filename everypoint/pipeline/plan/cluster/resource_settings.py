"""The resources that a user sets in profiles and flags: refuses misread times, and names the setting in force."""

import contextlib
import re
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from everypoint.config.reading.yaml_file import read_yaml
from everypoint.errors import ConfigError, ends_with_a_sentence
from everypoint.pipeline.plan.cluster.notation import minutes_in

# YAML reads 4:00:00 as 14,400, and Snakemake evaluates 2-12 as a subtraction.
SLURM_TIME = re.compile(r"\d+(-\d+(:\d+){0,2}|(:\d+){1,2})")
MORE_MEMORY = "raise jobs.memory"
MORE_TIME = "lower jobs.speed, or add a partition with a longer limit"


@ends_with_a_sentence()
def check_runtimes(settings: Any, profiles: Iterable[Path]) -> None:
    """End the process if a ``runtime`` of Snakemake's resource ``settings``, or of a profile, has SLURM's notation."""
    for place, value in (*(found for file in profiles for found in _in_profile(file)), *_in_settings(settings)):
        if SLURM_TIME.fullmatch(text := str(value).strip("'\"")):
            why = "Snakemake does not read SLURM's notation"
            raise ConfigError(f"runtime {text} {place} cannot be used", why, f"write {minutes_in(text)}, in minutes")


def _in_profile(file: Path) -> Iterator[tuple[str, Any]]:
    with contextlib.suppress(ConfigError):  # Snakemake's parser is more tolerant than ours
        profile = read_yaml(file)
        by_rule = profile.get("set-resources")
        for section in (profile.get("default-resources"), *(by_rule.values() if isinstance(by_rule, dict) else ())):
            if isinstance(section, dict):
                yield f"in {file}", section.get("runtime")


def _in_settings(settings: Any) -> Iterator[tuple[str, Any]]:
    sections = {f"for {rule} in set-resources": given for rule, given in settings.overwrite_resources.items()}
    for place, given in (sections | {"in default-resources": settings.default_resources or {}}).items():
        if "runtime" in given:
            yield place, getattr(given["runtime"], "raw", given["runtime"])


def memory_cure(jobs: Iterable[Any], settings: Any) -> str:
    """The setting that gives these jobs more memory, as advice."""
    jobs = list(jobs)
    if any("--mem-per-gpu" in str(job.resources.get("slurm_extra", "")) for job in jobs):
        return "raise --mem-per-gpu in slurm_extra"
    if _is_capped(jobs, "mem_mb", settings.resources):
        return "raise the limit mem_mb in --resources"
    return _overridden(jobs, "mem_mb", settings) or MORE_MEMORY


def time_cure(jobs: Iterable[Any], settings: Any, limit_minutes: float) -> str:
    """The setting that gives these jobs more time, as advice. ``limit_minutes`` is what their partitions allow."""
    jobs = list(jobs)
    if sum(job.resources.get("runtime", 0) for job in jobs) >= limit_minutes:
        return "that is the most that its partitions allow, so raise max_runtime or add one in partitions.yaml"
    if _is_capped(jobs, "runtime", settings.resources):
        return "raise the limit runtime in --resources"
    return _overridden(jobs, "runtime", settings) or MORE_TIME


def _is_capped(jobs: list[Any], name: str, limits: Mapping[str, Any]) -> bool:
    return name in limits and any(limits[name] == job.resources.get(name) for job in jobs)


def _overridden(jobs: list[Any], name: str, settings: Any) -> str:
    rules = [job.rule.name for job in jobs if name in settings.overwrite_resources.get(job.rule.name, ())]
    return f"raise {name} of {rules[0]} in set-resources" if rules else ""
