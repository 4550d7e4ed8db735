"""What the jobs of the user's run will request from SLURM, according to a dry run of the real workflow."""

import logging
import os
import subprocess
from collections.abc import Iterable
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.base.artifacts import atomic
from everypoint.errors import ConfigError
from everypoint.interfaces.commands.check.profile import Profile, environment_with, error_in
from everypoint.pipeline.jobs.gpu_requests import requested_gpus
from everypoint.pipeline.plan.cluster.partitions import Partitions, partitions_of_run

VARIABLE = "EVERYPOINT_SURVEY"  # names the file that the dry run writes


class Request(NamedTuple):
    """What a job of one rule requests, before the profile's settings are applied."""

    rule: str
    partition: str  # empty for the default one
    gpus: int
    threads: int = 1
    megabytes: int = 0
    minutes: int = 0


class Survey(NamedTuple):
    """The result of the dry run."""

    keys: dict[str, Any]  # of the configuration, with the profile's changes
    stages: list[tuple[str, str]]  # of the jobs, each with its key or preset
    requests: list[Request]  # the largest of each kind
    is_complete: bool  # false if nothing is left to do, or if more jobs follow once the shots are known


def survey(profile: Profile, config_file: Path | None, folder: Path) -> Survey:
    """Make the dry run. Raises :class:`ConfigError` with the message that the run would end with."""
    command = [*profile.snakemake("survey.smk"), "--dry-run", "--quiet", "rules"]
    command += ["--configfile", str(config_file)] if config_file else []
    environment = environment_with({VARIABLE: (file := folder / "survey.json")})
    done = subprocess.run(
        command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace"
    )
    if done.returncode or not file.exists():
        raise ConfigError(error_in(done.stdout))
    keys, stages, requests, is_complete = atomic.read_json(file)
    return Survey(keys, [(stage, key) for stage, key in stages], [Request(*row) for row in requests], is_complete)


def save_survey(workflow: Any, needs: Any) -> None:
    """In the dry run: write the survey when Snakemake has planned all jobs."""
    from everypoint.pipeline.plan.display.announce import SNAKEMAKE, stages_to_run
    from everypoint.pipeline.plan.shards.workflow import ShardRun

    partitions = partitions_of_run() or Partitions(None)
    keys = needs.plan.config.model_dump(mode="json", exclude_unset=True)

    def save_jobs(record: logging.LogRecord) -> bool:
        if getattr(record, "event", None) == "run_info":
            logging.getLogger(SNAKEMAKE).removeFilter(save_jobs)  # the event comes again at the end
            jobs = [job for job in workflow.dag.needrun_jobs() if job.rule.name not in workflow._localrules]
            is_complete = bool(jobs) and not any(job.is_checkpoint for job in jobs)
            requests = _largest_requests(workflow, jobs, partitions)
            stages = needs.shards.stages if isinstance(needs, ShardRun) else stages_to_run(workflow)
            atomic.write_json(file, Survey(keys, sorted(stages), requests, is_complete))
        return True

    file = os.environ[VARIABLE]
    atomic.write_json(file, Survey(keys, [], [], is_complete=False))  # it stays if there is nothing to be done
    logging.getLogger(SNAKEMAKE).addFilter(save_jobs)


def _largest_requests(workflow: Any, jobs: Iterable[Any], partitions: Partitions) -> list[Request]:
    """One request per partition, number of GPUs and settings of a rule, with the most cores, memory and time."""
    settings = workflow.resource_settings.overwrite_resources
    largest: dict[tuple[str, int, str], Request] = {}
    for job in sorted(jobs, key=lambda job: job.rule.name):
        rule, resources = job.rule.name, dict((workflow.dag.get_job_group(job) or job).resources.items())
        partition, gpus = partitions.chosen(resources), requested_gpus(resources)[0]
        numbers = {name: value for name, value in resources.items() if isinstance(value, int)}
        kind = partition, gpus, rule if rule in settings else ""
        known = largest.get(kind, Request(rule, partition, gpus))
        largest[kind] = known._replace(
            threads=max(known.threads, numbers["_cores"]),
            megabytes=max(known.megabytes, numbers.get("mem_mb", 0)),
            minutes=max(known.minutes, numbers.get("runtime", 0)),
        )
    return list(largest.values())
