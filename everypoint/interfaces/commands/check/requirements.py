"""The weights and packages that the plan of the user's configuration needs."""

import os
from collections.abc import Generator, Iterable, Mapping
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.runs import notes
from everypoint.config.load import read_yaml
from everypoint.data.assets.fetch import is_at_hand
from everypoint.data.assets.registry import registry
from everypoint.interfaces.commands.check.findings import Finding
from everypoint.pipeline.plan.plan import Plan
from everypoint.pipeline.plan.shards.workflow import plan_without_videos
from everypoint.pipeline.plan.weights import every_stage, fetch_weights, missing_packages, weights_of
from everypoint.pipeline.stages.framework.declaration import all_stages

DEFAULT_CONFIG = Path("workflow_config.yaml")
SUBJECT = "weights of the run"


def configured_plan(file: Path | None) -> Plan | None:
    """The plan of this file, or of the configuration in the working directory; None without either."""
    file = file or (DEFAULT_CONFIG if DEFAULT_CONFIG.exists() else None)
    return plan_of(read_yaml(file), str(file)) if file else None


def plan_of(keys: Mapping[str, Any], source: str) -> Plan:
    """The plan of a configuration, without its videos. All checks then use its folder of assets."""
    plan = plan_without_videos(keys, source)
    if plan.config.assets:
        os.environ["EVERYPOINT_ASSETS"] = os.path.expanduser(plan.config.assets)
    return plan


def check_requirements(
    plan: Plan, planned: Iterable[tuple[str, str]] = (), *, uses_conda: bool = False
) -> Generator[Finding, None, list[str]]:
    """Fetch the weights as the driver would; returns their names. ``planned`` are the stages of a dry run's jobs."""
    # Only some videos may have these.
    of_videos = {name for name, stage in all_stages().items() if stage.per != "method"}
    stages = [*every_stage(plan), *((name, key) for name, key in planned if name in of_videos)]
    stages += [("geometry", "")] if plan.config.geometry.enabled else []
    missing = list(missing_packages(plan, stages))
    if uses_conda:
        yield Finding("skipped", "packages", "the run's jobs get theirs from conda, which the check does not use")
    else:
        yield from (Finding("failed", "packages", sentence) for sentence in missing)
    try:
        with notes.warnings():  # about downloads, and about what the findings here report
            fetch_weights(plan, stages)
    except SystemExit as error:
        yield Finding("failed", SUBJECT, str(error).removeprefix("everypoint: "))
        return []
    names = weights_of(plan, stages)
    absent = [name for name in names if name in registry() and not is_at_hand(registry()[name])]
    for name in absent:
        text = f"the run works without {name}, but less accurately; run `everypoint assets fetch {name}`"
        yield Finding("warning", SUBJECT, text)
    if found := [name for name in names if name not in absent]:
        yield Finding("ok", SUBJECT, ", ".join(found))
    return found
