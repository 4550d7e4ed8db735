"""Stage surfaces: a model's pseudo-depth and canonical space in a few frames, for the figures of an experiment."""

from pathlib import Path

from everypoint.base.artifacts.surfaces import save_surfaces
from everypoint.config.cost import Cost
from everypoint.config.extensions.method_code import readout_code
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import Role, Stage, Step, gpu_by_preset

VERSION = 1
FRAMES_OF_WORK = 20  # as many pictures of depth take about as long
BYTES = 2e6


def run(*, model: Path, depth_frames: int, output: Path, device: str, threads: int) -> None:
    """Write ``surfaces.npz``; see :class:`everypoint.base.artifacts.surfaces.Surfaces`."""
    from everypoint.applications.report.surfaces import surfaces_of
    from everypoint.motion.files import load_model

    save_surfaces(output, surfaces_of(load_model(model, prepare(device, threads)), depth_frames))


def _cost(step: Step) -> Cost:
    window = costs.windows(step.video.size, step.preset)[0]
    return costs.pseudo_depth(window, step.preset).repeated(FRAMES_OF_WORK / max(1, window.frames))._replace(disk=BYTES)


STAGE = Stage(
    __name__,
    per="preset",
    role=Role.PRESENTATION,
    outputs=("surfaces.npz",),
    code=lambda _: readout_code(),
    gpu_speed=60.0,
    gpu_choice=gpu_by_preset,
    cost=_cost,
    imports=("torch",),
)
