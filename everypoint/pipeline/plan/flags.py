"""Refuses the flags of Snakemake that cannot do here what it documents. docs/snakemake.md lists them."""

from argparse import Namespace
from typing import Any

from everypoint.errors import ConfigError, ends_with_a_sentence, some
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.rule_names import our_name

NO_OUTPUTS = "with shards, Snakemake knows neither the clips nor their files"
# The reason and the advice, by the name of a flag in Snakemake's parsed arguments.
REFUSED = {
    "generate_unit_tests": ("a job's test would lack the videos from which the run is planned", ""),
    "export_cwl": ("Snakemake 9.27 ignores it and would start the run", ""),
}
REFUSED_WITH_SHARDS = {
    "delete_all_output": (NO_OUTPUTS, "delete the folder of results"),
    "batch": (NO_OUTPUTS, "use --jobs to limit the queue"),
}


@ends_with_a_sentence()
def check_command_line(arguments: Namespace, *, sharded: bool, is_module: bool) -> None:
    """End the process if a flag cannot work. An importing workflow may use any of them for its own rules."""
    if any(map(our_name, arguments.cache or ())):
        raise _refusal("cache", "everypoint has its own store of results", "set the option store to a shared folder")
    refused = {} if is_module else REFUSED | (REFUSED_WITH_SHARDS if sharded else {})
    for name, (why, cure) in refused.items():
        if getattr(arguments, name):
            raise _refusal(name, why, cure)
    if sharded:
        _check_selection_of_shards(arguments)


def _check_selection_of_shards(arguments: Namespace) -> None:
    why = "with shards, one job runs all stages of a clip"
    for name in ("until", "omit_from", "targets"):
        if stages := set(map(our_name, getattr(arguments, name))) - {"", "tracks", "report"}:
            raise ConfigError(f"the stage {min(stages)} cannot be selected", why, "name tracks or report")


@ends_with_a_sentence()
def check_until(arguments: Namespace | None, plan: Plan) -> None:
    """End the process if ``--until`` names a stage of shots that are not known yet. Snakemake would drop their jobs."""
    if arguments and set(map(our_name, arguments.until or ())) - {"", "shots", "report"}:
        videos = plan.videos
        if unknown := [name for name in videos.entries if videos.is_split(name) and videos.parts(name) == [name]]:
            why = f"frames.on_cut is split, and the shots of {some(unknown, 2)} are not known yet"
            raise _refusal("until", why, "first run with --until shots")


@ends_with_a_sentence()
def check_execution(workflow: Any) -> None:
    """End the process if our jobs are about to run with a flag that cannot work for them."""
    if workflow.remote_execution_settings.immediate_submit:
        why = "the driver holds the lock of the results, and plans the jobs of shots when these are known"
        raise _refusal("immediate_submit", why, "submit the driver as a job, see docs/slurm.md")
    if workflow.touch:
        raise _refusal("touch", "keys decide what is current, and times do not", "run without it; -n shows the causes")


def _refusal(name: str, why: str, cure: str) -> ConfigError:
    return ConfigError(f"--{name.replace('_', '-')} cannot be used", why, cure)
