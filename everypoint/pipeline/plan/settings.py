"""Reads the configuration from Snakemake, whether our Snakefile is the main one or a module of another workflow."""

from collections.abc import Mapping
from typing import Any

from everypoint.config.effects import flat_options
from everypoint.errors import ConfigError, ends_with_a_sentence
from everypoint.pipeline.plan import driver
from everypoint.pipeline.plan.files import workflow_folder

NULLS = ("null", "Null", "NULL", "~")  # YAML's spellings

_last: dict[str, Any] = {}  # the workflow that has read our Snakefile last, and its keys


def read_keys(workflow: Any) -> tuple[dict[str, Any], str]:
    """The user's keys, and their source for messages.

    One source counts: the ``config`` of a module, else ``--configfile``, else the file of the working directory, else
    that of the checkout.
    """
    if workflow.modifier.skip_configfile:
        source = "the config of the module"
    elif workflow.overwrite_configfiles and workflow.modifier.is_main_snakefile():
        source = ", ".join(driver.check_yaml(workflow.overwrite_configfiles))
    else:
        [source] = driver.check_yaml([driver.default_config(workflow_folder())])
        workflow.configfile(source)
    typed = [path for path, value in flat_options(workflow.config_settings.config).items() if value in NULLS]
    return with_nulls(workflow.config, typed), source


def with_nulls(keys: Mapping[str, Any], typed: list[str], prefix: str = "") -> dict[str, Any]:
    """A copy with None at the paths where ``--config`` had null, which Snakemake passes on as text.

    The keys of a module may be a section of the whole configuration, so the ends of the paths are compared.
    """
    found = dict(keys)
    for key, value in keys.items():
        path = f"{prefix}.{key}"
        if isinstance(value, Mapping):
            found[key] = with_nulls(value, typed, path)
        elif value in NULLS and any(f".{whole}".endswith(path) for whole in typed):
            found[key] = None
    return found


@ends_with_a_sentence()
def check_paths(workflow: Any, results: str) -> None:
    """End the process if Snakemake would put results elsewhere than in the folder that the plan and the report read."""
    if workflow.storage_settings.default_storage_provider:
        why = "jobs keep checkpoints and keys beside their results"
        raise ConfigError("a default storage provider cannot be used", why, "set results to a folder that all jobs see")
    if workflow.modifier.modify_path(workflow.pathvars.apply("<results>/report")) != f"{results}/report":
        what = "a module's prefix, replace_prefix or pathvars cannot move the results"
        raise ConfigError(what, cure="set the key results in its config instead")


@ends_with_a_sentence()
def is_first_import(workflow: Any, keys: dict[str, Any]) -> bool:
    """Whether a workflow reads our Snakefile for the first time; each ``use rule`` reads it again.

    Ends the process if the keys differ from those of the first time.
    """
    first = _last.get("workflow") is not workflow
    if first:
        _last.update(workflow=workflow, keys=keys)
    elif _last["keys"] != keys:
        what = "a workflow cannot import everypoint with two configurations"
        raise ConfigError(what, cure="join them with variants and per_video")
    return first
