"""Stage appearance: fits a network to the labels of a video, and finds their points in every frame with it."""

from pathlib import Path

from everypoint.config.cost import TORCH_MB, Cost
from everypoint.config.features import ResNet
from everypoint.config.tracking.appearance import MAX_STEPS_FACTOR, AppearanceOptions
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.queries import load_request
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import GpuChoice, Role, Stage, Step
from everypoint.pipeline.stages.framework.video import job_footage
from everypoint.trackers.appearance import learner

VERSION = learner.VERSION
STEP_SECONDS, FRAME_SECONDS = 0.2, 0.15  # without bfloat16
EXAMPLES_MB, POSITION_BYTES = 600, 48


def run(
    *,
    queries: Path,
    meta: Path,
    options: AppearanceOptions,
    backbone: ResNet,
    output: Path,
    device: str,
    threads: int,
    seed: int = 0,
    frames: Path | None = None,
    entry: Entry | None = None,
    footage: Footage | None = None,
) -> None:
    """Write ``peaks.npz`` (``output``), which is empty if the frames in use have too few labels."""
    from everypoint.trackers.anchored import anchored_labels

    footage, request = job_footage(footage, meta, frames, entry), load_request(queries)
    labels = anchored_labels(request.queries, request.corrections)[1]
    place = prepare(device, threads) if learner.are_enough(labels) else "cpu"
    learner.Learner(footage.frames, footage.meta, options, backbone, seed, place).save(output, labels)


def _cost(step: Step) -> Cost:
    frames, steps = step.video.size.frames, MAX_STEPS_FACTOR * step.options.steps
    peaks = POSITION_BYTES * frames * step.video.points
    return Cost(STEP_SECONDS * steps + FRAME_SECONDS * frames, TORCH_MB + EXAMPLES_MB + 3 * peaks / 1e6, disk=peaks)


STAGE = Stage(
    __name__,
    per="preset",
    role=Role.EXPENSIVE,
    outputs=("peaks.npz",),
    weights=lambda step: [step.arguments["backbone"]],
    gpu_speed=10.0,
    gpu_choice=lambda _: GpuChoice.IF_LONG_OR_LOCAL,
    cost=_cost,
    imports=("torch",),
)
