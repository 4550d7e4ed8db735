"""Snakemake deletes the outputs of a job that fails or is stopped. The curve of a stopped fit must stay."""

import functools
import os
from typing import Any

import snakemake.jobs

from everypoint.pipeline.plan.rule_names import rule_of


@functools.cache
def keep_curves() -> None:
    """Delete nothing of a fit without a model. Its ``train.jsonl`` is never half written, and is no result alone."""
    job_class: Any = snakemake.jobs.Job
    clean_up = job_class.cleanup

    async def cleanup(job: Any, *arguments: Any, **options: Any) -> None:
        if rule_of(job) != "optimize" or os.path.exists(job.output[0]):
            await clean_up(job, *arguments, **options)

    job_class.cleanup = cleanup
