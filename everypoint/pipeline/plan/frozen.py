"""Fixes a run's options and videos when it starts.

A job on a cluster reads the Snakefile again, hours later. By then its owner may have edited the configuration, a list
of clips or a model's code, and the job would derive other keys than its driver. So jobs read this file instead.
"""

import json
import os
from collections.abc import Collection
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.config.extensions.method_code import Digests, assume_digests, code_of_presets, pass_on_digests
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import ConfigError, ResourceError, ends_with_a_sentence
from everypoint.pipeline.plan.make import CACHE, make_plan
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.stages.framework.trial import RUN_VARIABLE

VARIABLE = RUN_VARIABLE  # has the file's path


class FrozenRun(NamedTuple):
    """What the driver has read."""

    keys: dict[str, Any]
    source: str  # of the keys, for messages
    entries: list[Entry]
    digests: dict[str, str]  # of the user's files
    forced: list[str]  # rules and files
    code: dict[str, Digests]  # of the motion models; a stage that then finds other code refuses to run


def pass_on_to_jobs(workflow: Any) -> None:
    """Let Snakemake give its jobs the variable that :func:`freeze` will set."""
    os.environ[VARIABLE] = ""
    workflow.register_envvars(VARIABLE)


def freeze(plan: Plan, keys: dict[str, Any], source: str, forced: Collection[str]) -> None:
    """Write the file for the jobs of this run, and remove those of runs with other options."""
    if plan.config.plugin_code:
        keys = keys | {"plugin_code": plan.config.plugin_code}
    entries = [entry.to_json() for entry in plan.videos.entries.values()]
    path = Path(CACHE, f"run-{fingerprint_of(ascii([keys, entries]))[:16]}.json")
    for earlier in set(path.parent.glob("run-*.json")) - {path}:
        earlier.unlink(missing_ok=True)
    values = {"keys": keys, "source": source, "entries": entries, "digests": plan.videos.digests, "forced": [*forced]}
    values["code"] = {code.name: code.digests() for code in code_of_presets(plan.presets.values())}
    atomic.write_text(path, json.dumps(values, default=str))  # write_json would sort variants, and lose infinities
    os.environ[VARIABLE] = path.as_posix()
    pass_on_digests()


@ends_with_a_sentence()
def frozen_run(workflow: Any) -> FrozenRun | None:
    """The run that this process is a job of; None in a driver."""
    return None if workflow.is_main_process else _load()


def frozen_plan(keys: dict[str, Any] | None) -> Plan:
    """The plan of the run that this process is a job of, or else that of these keys."""
    if run := _load():
        plan = make_plan(run.keys, run.source, CACHE, run.entries)
        plan.videos.digests.update(run.digests)
        return plan
    if keys is None:
        raise ConfigError("the configuration is missing", cure="pass it as JSON with --config")
    return make_plan(keys, "--config", CACHE)


def _load() -> FrozenRun | None:
    if not (path := os.environ.get(VARIABLE)):
        return None
    if not os.path.exists(path):
        raise ResourceError("this job is no longer wanted", "a run with other options or videos has started since")
    values = atomic.read_json(path)
    assume_digests(values["code"])
    return FrozenRun(**values | {"entries": list(map(Entry.from_json, values["entries"]))})
