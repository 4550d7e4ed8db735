"""The weights that the jobs of a run will load: listed in a dry run, and fetched and checked before the first job.

So a run never fails hours later for a missing file, and the nodes of a cluster need no network.
"""

import importlib.util
import logging
import sys
from collections.abc import Callable, Collection, Iterator
from typing import Any

from everypoint.config.applications.segmentation import Segmentation
from everypoint.config.depth import DepthAnything, ZoeDepth
from everypoint.config.features import Vit
from everypoint.config.matches import CotrackerOptions
from everypoint.config.tracking.semantic import DEFAULT_WEIGHTS, without_weights
from everypoint.config.trained.packages import COTRACKER, TINY_CUDA_NN, Package
from everypoint.data.assets.cache import cache_folder
from everypoint.data.assets.fetch import first_address, is_at_hand, is_offline, locate
from everypoint.data.assets.registry import Asset, registry
from everypoint.errors import AssetError, ends_with_a_sentence
from everypoint.pipeline.plan.plan import Plan, expanded
from everypoint.pipeline.stages.framework import keys
from everypoint.pipeline.stages.framework.declaration import Step
from everypoint.pipeline.stages.framework.keys import has_optional_weights, is_optional
from everypoint.trackers.trained.cotracker.install import CURE

Stages = Collection[tuple[str, str]]  # of jobs, each with the name of its method or preset
OF_ALL = ("optimize", "tracks")  # the stages per preset that do not depend on the files beside a video

logger = logging.getLogger(__name__)


def every_stage(plan: Plan) -> list[tuple[str, str]]:
    """All jobs of a plan that may load weights."""
    steps = (step for steps in plan.examples.values() for step in steps)
    return [(step.stage.name, step.name) for step in steps if step.stage.per == "method" or step.stage.name in OF_ALL]


def weights_of(plan: Plan, stages: Stages) -> list[str]:
    """The names of the assets and files that these jobs load."""
    return sorted({name for name, method in _used(plan, stages) if not _is_timm(name, method)})


def _of_timm(plan: Plan, stages: Stages) -> list[tuple[str, str]]:
    """The options ``weights: timm`` or ``timm@REVISION`` of these jobs, each with its model."""
    return sorted({(name, method.model) for name, method in _used(plan, stages) if _is_timm(name, method)})


def _is_timm(name: str, method: Any) -> bool:
    return isinstance(method, Vit) and name.partition("@")[0] == "timm"


def _is_optional(plan: Plan, stages: Stages, name: str) -> bool:
    """Whether these jobs also work without some weights."""
    return all(is_optional(name, method) for used, method in _used(plan, stages) if used == name)


def _used(plan: Plan, stages: Stages) -> Iterator[tuple[str, Any]]:
    """The names of all weights that these jobs load, each with the options that name it."""
    return (used for step in _steps(plan, stages) for used in keys.weights_of(step))


def _steps(plan: Plan, stages: Stages) -> list[Step]:
    """An example of each of these jobs."""
    stages = {*stages, *(every_stage(plan) if ("shots", "") in stages else ())}  # those that follow are not known yet
    stages |= {("long_tracks", name) for stage, name in stages if stage == "networks"}
    steps = [step for steps in plan.examples.values() for step in steps]
    fits = [step for step in steps if step.stage.name == "optimize" and ("window", step.name) in stages]
    inner = [one for fit in fits for one in fit.with_inputs() if one.name]
    return [step for step in steps if (step.stage.name, step.name) in stages] + inner


def finding_optional_weights(assets: str | None, *, download: bool) -> Callable[[], bool]:
    """A function that tells whether jobs will have the optional weights. It may ``download`` them."""

    def finds() -> bool:
        if has_optional_weights(assets, download=False):
            return True
        if is_offline():
            return False
        if not download:  # a dry run assumes that the download will succeed
            return True
        _announce_download(registry()[DEFAULT_WEIGHTS])
        return has_optional_weights(assets)

    return finds


def _announce_download(item: Asset) -> None:
    logger.warning("First use: a download of %s.", _described(item), extra={"in_summary": False})


def packages_of(plan: Plan, stages: Stages) -> list[Package]:
    """The optional packages that these jobs import."""
    packages = [COTRACKER] if any(isinstance(method, CotrackerOptions) for _, method in _used(plan, stages)) else []
    models = [step.options.model for step in _steps(plan, stages) if step.stage.name == "optimize"]
    if any(
        (model.nvp.code, model.nvp.hash_grid) == ("hash", "tinycudann") for model in models if hasattr(model, "nvp")
    ):
        packages.append(TINY_CUDA_NN)
    return packages


def missing_packages(plan: Plan, stages: Stages) -> Iterator[str]:
    """A sentence per package that these jobs need and that is missing. Jobs may have their own, so it is no error."""
    for package in packages_of(plan, stages):
        if not _is_installed(package.module):
            cure = CURE if package is COTRACKER else f"run `{package.install}`"
            yield f"{package.name} is not installed, so its jobs will fail unless Snakemake uses conda; {cure}."
    users = ZoeDepth, DepthAnything, Segmentation
    if any(isinstance(method, users) for _, method in _used(plan, stages)) and not _is_installed("transformers"):
        cure = "install everypoint with the extra [all]"
        yield f"transformers is not installed, so its jobs will fail unless Snakemake uses conda; {cure}."


def _is_installed(module: str) -> bool:
    return bool(sys.modules.get(module) or importlib.util.find_spec(module))


def downloads(plan: Plan, stages: Stages) -> Iterator[str]:
    """One line per weight file or package that these jobs need and this machine lacks."""
    yield from (f"WARNING: {sentence}" for sentence in missing_packages(plan, stages))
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
            yield f"WARNING: {without_weights(error) if _is_optional(plan, stages, name) else error}"
    for name, model in _of_timm(plan, stages):
        yield f"to download unless the Hub's cache has it: {name} for {model}"


@ends_with_a_sentence()
def fetch_weights(plan: Plan, stages: Stages) -> None:
    """Download and check the weights of these jobs, or end the process."""
    for sentence in missing_packages(plan, stages):
        logger.warning("%s", sentence)
    folder = expanded(plan.config.assets)
    for name in weights_of(plan, stages):
        item = registry().get(name)
        if item and item.sources and not (is_offline() or item.needs_acceptance or is_at_hand(item, folder)):
            _announce_download(item)
        try:
            locate(name, folder)
        except AssetError as error:
            if not _is_optional(plan, stages, name):
                raise
            logger.warning("%s", without_weights(error))
    for name, model in _of_timm(plan, stages):
        from everypoint.correspondences.features.vit_weights import weight_file  # imports torch

        weight_file(name, model)


def _described(item: Asset) -> str:
    size = f"{item.bytes / 1e6:.0f} MB, " if item.bytes else ""
    return f"{item.name} ({size}{item.licence}) from {first_address(item)}"
