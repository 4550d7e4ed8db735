"""Finds the stages: every module of this package that has a ``STAGE``."""

from __future__ import annotations

import functools
from collections.abc import Iterable, Iterator

from everypoint.pipeline.stages.framework.declaration import Role, Stage, Step, stage_module, stage_modules, stage_named
from everypoint.pipeline.stages.framework.job import Recipe
from everypoint.pipeline.stages.framework.video import Video


@functools.cache
def all_stages() -> dict[str, Stage]:
    """The stages of a video by name, each after those that it reads."""
    stages = [module.STAGE for module in map(stage_module, stage_modules()) if hasattr(module, "STAGE")]
    return {stage.name: stage for stage in sorted(stages, key=lambda stage: (_depth(stage), stage.name))}


def _depth(stage: Stage) -> int:
    """The length of the longest chain of inputs that leads from the frames to a stage."""
    if stage.role is Role.DECODING:
        return 0
    return 1 + max((_depth(stage_named(path.partition("/")[0])) for path in stage.inputs.values()), default=0)


def wanted_steps(video: Video, recipes: Iterable[Recipe]) -> Iterator[Step]:
    """The steps that a run asks for: those of the video, then those of each preset. Their inputs lead to the rest."""
    for recipe in (None, *recipes):
        for stage in all_stages().values():
            is_own = stage.per == ("preset" if recipe else "video") and not stage.part_of
            if is_own and (step := Step(stage, video, recipe)).is_wanted():
                yield step


def shard_steps(video: Video, recipe: Recipe) -> list[Step]:
    """Those of them whose results a data set keeps."""
    return [step for step in wanted_steps(video, [recipe]) if step.stage.role is Role.RESULT]
