"""Run one job in this process, with the inputs and parameters that the workflow gives it."""

from __future__ import annotations

import os
import runpy
from pathlib import Path
from typing import Any

from everypoint.pipeline.plan.files import workflow_folder


def job_of(rule: str, config: str | os.PathLike[str] = "workflow_config.yaml", **wildcards: str) -> Any:
    """The object ``snakemake`` that the script of this rule gets, for a finished or unfinished job.

    Its inputs, outputs, parameters and configuration come from the Snakefile. Nothing runs.

    >>> job_of("tracks", "my.yaml", video="clip", preset="quick").input.queries  # doctest: +SKIP
    'results/clip/queries/queries.npz'
    """
    workflow = _loaded(config)
    from snakemake.dag import DAG  # only now: these modules import each other
    from snakemake.iocontainers import Snakemake
    from snakemake.jobs import Job

    found = workflow.get_rule(rule)
    job = Job(found, DAG(workflow, rules=[found]), wildcards)
    parts = (job.input, job.output, job.params, job.wildcards, job.threads, job.resources, job.log)
    return Snakemake(*parts, workflow.config, rule, None, str(workflow_folder() / "scripts"))


def _loaded(config: str | os.PathLike[str]) -> Any:
    """Snakemake's workflow with this configuration."""
    from snakemake.api import SnakemakeApi
    from snakemake.settings.types import ConfigSettings, DAGSettings, OutputSettings, ResourceSettings

    with SnakemakeApi(OutputSettings(quiet={"all"})) as api:
        cores, files = ResourceSettings(cores=os.cpu_count()), ConfigSettings(configfiles=[Path(config).absolute()])
        loaded = api.workflow(resource_settings=cores, config_settings=files, snakefile=workflow_folder() / "Snakefile")
        loaded.dag(DAGSettings(target_jobs=set()))
        return loaded._workflow


def run_alone(rule: str, config: str | os.PathLike[str] = "workflow_config.yaml", **wildcards: str) -> None:
    """Run the script of a rule here, so that breakpoints work and an error keeps its traceback.

    The results that it reads must exist; ``snakemake --until RULE`` makes them.

    >>> run_alone("tracks", "my.yaml", video="clip", preset="quick")  # doctest: +SKIP
    """
    job = job_of(rule, config, **wildcards)
    job.alone = True
    runpy.run_path(str(workflow_folder() / "scripts" / "stage.py"), {"snakemake": job})
