"""Changes how Snakemake treats the inputs and outputs of our jobs.

* It deletes a job's outputs before the job starts and after it has failed, whoever has written them.
* It ends the whole run if an input has disappeared since the plan was made.
* With ``--all-temp``, it deletes results before they are published, and then their documented paths.
"""

import functools
import inspect
import os
from collections.abc import Callable, Iterable
from typing import Any

import snakemake.jobs
from snakemake.exceptions import WorkflowError
from snakemake.io import ancient, flag, is_flagged, remove_flag

from everypoint.pipeline.plan.rule_names import our_name, rule_of
from everypoint.pipeline.stages.framework.declaration import all_stages

USER_INPUT_FLAG = "everypoint_users_file"  # a flag of inputs
PUBLISHING = ("publish_file", "publish_folder")  # rules whose outputs are documented paths
STATISTICS = "filter.json"  # of an intermediate result, which the report shows


def users_file(path: str) -> Any:
    """An input whose time does not count. Snakemake does not wait for it, and the job explains if it is missing."""
    return flag(ancient(path), USER_INPUT_FLAG)


def protect_outputs(before_removal: Callable[[Any], None]) -> None:
    """Leave the documented paths to the jobs that publish, and call this with other jobs before their outputs go."""
    job_class: Any = snakemake.jobs.Job
    remove, clean_up = inspect.unwrap(job_class.remove_existing_output), inspect.unwrap(job_class.cleanup)

    @functools.wraps(remove)
    async def remove_existing_output(job: Any) -> None:
        if rule_of(job) not in PUBLISHING:
            before_removal(job)
            await remove(job)
        for log in job.log if rule_of(job) in PUBLISHING else ():
            await log.remove()

    @functools.wraps(clean_up)
    async def cleanup(job: Any, *arguments: Any) -> None:
        is_stopped_fit = rule_of(job) == "optimize" and not os.path.exists(job.output[0])  # its curve stays
        if rule_of(job) not in PUBLISHING and not is_stopped_fit:
            await clean_up(job, *arguments)

    job_class.remove_existing_output, job_class.cleanup = remove_existing_output, cleanup


@functools.cache
def tolerate_missing_inputs() -> None:
    """Start our jobs even if an input is gone. Those that read it then fail alone, and explain why."""
    module: Any = snakemake.jobs
    prepare, wait_for_files, awaited = module.Job.prepare, module.wait_for_files, module.Job.get_wait_for_files

    async def prepare_job(job: Any) -> None:
        try:
            await prepare(job)
        except WorkflowError as error:
            if not (rule_of(job) and isinstance(error.__context__, OSError)):
                raise

    module.Job.prepare = prepare_job
    module.wait_for_files = lambda files, **options: wait_for_files(_without_user_inputs(files), **options)
    module.Job.get_wait_for_files = lambda job, **options: _without_user_inputs(awaited(job, **options))
    awaited_by_group = module.GroupJob.get_wait_for_files
    module.GroupJob.get_wait_for_files = lambda group: _without_user_inputs(awaited_by_group(group))


def _without_user_inputs(files: Iterable[Any]) -> list[Any]:
    return [file for file in files if not is_flagged(file, USER_INPUT_FLAG)]


def keep_documented_files(workflow: Any) -> None:
    """Let ``--all-temp`` delete only intermediate results. Call this after the last rule."""
    if not workflow.storage_settings.all_temp:
        return
    stages = all_stages()
    for rule in (rule for rule in workflow.modifier.rules if our_name(rule.name)):
        stage = stages.get(our_name(rule.name).removesuffix("_part"))
        for output in rule.output:
            if stage is None or stage.is_published or output.endswith(STATISTICS):
                remove_flag(output, "temp")
