"""What people should know about their presets before a run starts."""

from __future__ import annotations

import logging
import os
from collections.abc import Container, Iterator

from everypoint.config.legacy import FORMER
from everypoint.config.trackers import ModelPreset
from everypoint.plan import legacy
from everypoint.plan.needs import Needs
from everypoint.plan.plan import Plan

LONG = 3600.0  # s of one optimisation from which people are warned
logger = logging.getLogger(__name__)


def needs_a_gpu(name: str, preset: ModelPreset, hours: float, videos: int = 1) -> str:
    """The sentence for a preset that takes so many hours of one core."""
    time = f"{hours:.{0 if hours >= 10 else 1}f} hours" + (f" for {videos} videos" if videos > 1 else "")
    return f"{name} needs a GPU: on a CPU its optimisation takes about {time}. {preset.faster} takes minutes."


def unproven(name: str, preset: ModelPreset) -> str:
    """The sentence for CaDeX++ on pairwise matches; empty for other presets."""
    if preset.model.kind != "cadex" or preset.long_tracks:
        return ""
    return f"{name} has not been seen to work here: in short runs it missed the moving subject. cadex-fast works."


def advice(needs: Needs, outdated: Container[str] = ()) -> Iterator[str]:
    """Sentences about optimisations that take hours or may fail, and about models that keep their recipe.

    ``outdated`` are results that are there and will be made again.
    """
    plan = needs.plan
    videos = _videos(plan)
    for name, preset in plan.presets.items():
        if not isinstance(preset, ModelPreset):
            continue
        models = [plan.videos.path(video, "optimize", name, file="model.pt") for video in videos]
        coming = [model for model in models if model in outdated or not os.path.exists(model)]
        seconds = [needs.seconds("optimize", model) for model in coming if not needs.on_gpu("optimize", model)]
        if preset.faster and max(seconds, default=0) > LONG:
            yield needs_a_gpu(name, preset, sum(seconds) / 3600, len(seconds))
        if coming and (sentence := unproven(name, preset)):
            yield sentence
        if kept := [video for video in videos if plan.keeps_former(video, name)]:
            which = kept[0] if len(kept) == 1 else f"{len(kept)} videos"
            yield (
                f"{name} of {which} keeps the recipe that it was fitted with, now called {FORMER[name]}. For the "
                f"faster one, delete the folder optimize/{name} in a video's results."
            )


def advise(needs: Needs, outdated: Container[str]) -> None:
    """Log the :func:`advice` of a run that starts, and mark the models that keep their recipe."""
    plan = needs.plan
    for sentence in advice(needs, outdated):
        logger.warning("%s", sentence)
    for name in plan.former:
        for video in _videos(plan):
            if plan.keeps_former(video, name):
                legacy.mark(plan.model_folder(video, name))


def _videos(plan: Plan) -> list[str]:
    return [part for video in plan.videos.entries for part in plan.videos.parts(video)]
