"""Stage appearance: fits a network to the labels of a video, and finds their points in every frame with it."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from everypoint.config.cost import TORCH_MB, Cost
from everypoint.config.features import ResNet
from everypoint.config.tracking.appearance import MAX_STEPS_FACTOR, AppearanceOptions
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.queries import load_request
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import ENTRY, SEED, Frames, Role, Stage, Step
from everypoint.pipeline.stages.framework.video import job_footage
from everypoint.trackers.appearance import learner

VERSION = learner.VERSION
STEP_SECONDS, FRAME_SECONDS = 0.2, 0.15  # without bfloat16
EXAMPLES_MB, POSITION_BYTES = 600, 48


def run(
    *,
    queries: str,
    options: Mapping[str, Any],
    seed: int,
    meta: str,
    output: str,
    device: str,
    threads: int,
    frames: str | None = None,
    entry: Entry | None = None,
    footage: Footage | None = None,
) -> None:
    """Write ``peaks.npz`` (``output``), which is empty if the frames in use have too few labels."""
    from everypoint.trackers.anchored import anchored_labels

    footage, request = job_footage(footage, meta, frames, entry), load_request(queries)
    labels = anchored_labels(request.queries, request.corrections)[1]
    place = prepare(device, threads) if learner.are_enough(labels) else "cpu"
    chosen = AppearanceOptions.model_validate(options["fit"]), ResNet.model_validate(options["backbone"])
    learner.Learner(footage.frames, footage.meta, *chosen, seed, place).save(Path(output), labels)


def _options(step: Step) -> dict[str, Any]:
    fit, backbone = step.recipe.preset.learner
    return {"fit": fit.depends(), "backbone": backbone.model_dump(include={"weights", "precision"})}


def _cost(step: Step) -> Cost:
    frames, steps = step.video.size.frames, MAX_STEPS_FACTOR * step.recipe.preset.learner[0].steps
    peaks = POSITION_BYTES * frames * step.video.points
    return Cost(STEP_SECONDS * steps + FRAME_SECONDS * frames, TORCH_MB + EXAMPLES_MB + 3 * peaks / 1e6, disk=peaks)


STAGE = Stage(
    __name__,
    per="preset",
    role=Role.EXPENSIVE,
    wanted=lambda step: step.recipe.preset.learner and step.video.may_have_enough_labels,
    frames=Frames.ON_DEMAND,
    inputs={"queries": "queries"},
    outputs={"peaks": "peaks.npz"},
    options={"options": _options} | SEED,
    arguments=ENTRY,
    weights=lambda _, job: [job.of.learner[1]] if job.of.learner else [],
    gpu_speed=10.0,
    cost=_cost,
    imports=("torch",),
)
