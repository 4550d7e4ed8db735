"""Stage pseudo_depth: pictures of a model's depth, which the report shows beside the tracks."""

from pathlib import Path

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.config.cost import Cost
from everypoint.config.extensions.method_code import readout_code
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import Role, Stage, Step, gpu_by_preset

VERSION = 1


def run(*, model: Path, output: Path, device: str, threads: int) -> None:
    """Write ``pseudo_depth.npy``, uint8 [T, h, w], whose cells tile the frame; 255 is nearest."""
    from everypoint.motion.files import load_model
    from everypoint.motion.windows import nearness_of

    loaded = load_model(model, prepare(device, threads))
    atomic.save_npy(output, np.stack(list(map(nearness_of(loaded), range(loaded.frames)))))


def _cost(step: Step) -> Cost:
    if not step.video.count_windows(step.preset):
        return costs.pseudo_depth(step.video.size, step.preset)
    size, count = costs.windows(step.video.size, step.preset)
    one = costs.pseudo_depth(size, step.preset)
    return Cost(count * one.seconds, one.megabytes + 2 * count * one.disk / 1e6, disk=count * one.disk)


STAGE = Stage(
    __name__,
    per="preset",
    role=Role.PRESENTATION,
    outputs=("pseudo_depth.npy",),
    code=lambda _: readout_code(),
    gpu_speed=60.0,
    gpu_choice=gpu_by_preset,
    cost=_cost,
    imports=("torch",),
)
