"""The weights that the jobs of a run will load: listed in a dry run, and fetched and checked before the first job.

So a run never fails hours later for a missing file, and the nodes of a cluster need no network.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable, Iterator

from everypoint.assets.cache import cache_folder
from everypoint.assets.fetch import first_address, is_at_hand, is_offline, locate
from everypoint.assets.registry import Asset, registry
from everypoint.config.base import Options
from everypoint.config.trackers import ModelPreset
from everypoint.errors import AssetError, ends_with_a_sentence
from everypoint.plan.plan import Plan, expanded

Stages = Iterable[tuple[str, str]]  # of jobs, each with its key or preset
logger = logging.getLogger(__name__)


def every_stage(plan: Plan) -> list[tuple[str, str]]:
    """All jobs of a plan that may load weights."""
    return [(stage, key) for stage, jobs in plan.jobs.items() for key in jobs]


def weights_of(plan: Plan, stages: Stages) -> list[str]:
    """The names of the assets and files that these jobs load."""
    stages = list(stages)
    if ("shots", "") in stages:  # the jobs that follow are not known yet
        stages = every_stage(plan)
    parts = (part for stage, key in stages for part in _parts(plan, stage, key))
    names = {name for part in parts for _, name in part.weights_used()}
    return sorted(name for name in names if name and name.partition("@")[0] != "timm")  # a job resolves those itself


def _parts(plan: Plan, stage: str, key: str) -> Iterator[Options]:
    """The options of the methods that a job runs itself."""
    if stage in plan.methods:
        yield plan.methods[stage][key]
    elif stage == "sparse":
        job = plan.jobs[stage][key]
        if job.source != "mutual":  # which reads stored features
            yield job.of.sparse.sources[job.source]
    elif stage == "long_tracks":
        yield from plan.jobs[stage][key].of.track_sources.values()
    elif stage == "tracks" and not isinstance(plan.presets[key], ModelPreset):
        yield plan.presets[key]


def downloads(plan: Plan, stages: Stages) -> Iterator[str]:
    """One line per weight file that these jobs need and this machine lacks."""
    folder = expanded(plan.config.assets)
    for name in weights_of(plan, stages):
        item = registry().get(name)
        try:
            if item and is_at_hand(item, folder):
                continue
            if item and not (item.by_hand or item.needs_acceptance or is_offline()):
                yield f"to download: {_described(item)} into {cache_folder(folder)}"
            else:
                locate(name, folder)  # downloads nothing in these cases, and explains what is missing
        except AssetError as error:
            yield f"WARNING: {error}"


@ends_with_a_sentence()
def fetch_weights(plan: Plan, stages: Stages) -> None:
    """Download and check the weights of these jobs, or end the process."""
    folder = expanded(plan.config.assets)
    for name in weights_of(plan, stages):
        item = registry().get(name)
        if item and item.sources and not (is_offline() or item.needs_acceptance or is_at_hand(item, folder)):
            logger.warning("First use: a download of %s.", _described(item))
        locate(name, folder)


def _described(item: Asset) -> str:
    size = f"{item.bytes / 1e6:.0f} MB, " if item.bytes else ""
    return f"{item.name} ({size}{item.licence}) from {first_address(item)}"
