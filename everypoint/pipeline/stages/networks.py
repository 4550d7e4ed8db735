"""Stage networks: the part of the stage long_tracks that keeps a GPU busy, if that is a job of its own.

The job exists only where it gets a GPU. It is no part of the long tracks' key, so results move between a
laptop and a cluster without new fits.
"""

from __future__ import annotations

from pathlib import Path

from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import JOB, JOB_OPTIONS, Role, Stage
from everypoint.pipeline.stages.framework.job import Job
from everypoint.pipeline.stages.long_tracks import VERSION as VERSION
from everypoint.pipeline.stages.long_tracks import networks_of, open_video


def run(*, frames: str, job: Job, output: str, device: str, threads: int) -> None:
    """Write the outputs of ResNet and DINOv2 into the folder ``output``."""
    video = open_video(frames)
    place = prepare(device, threads)

    from everypoint.motion.inputs.long_tracks.networks import Networks

    Networks(video, job.of, place).write_all(Path(output))


STAGE = Stage(
    __name__,
    per="key",
    role=Role.EXPENSIVE,
    part_of="long_tracks",
    kept=(),
    options=JOB_OPTIONS,
    arguments=JOB,
    weights=lambda _, job: networks_of(job.of),
    gpu_speed=30.0,
    needs_device=lambda step: step.cost().seconds > 0,
    cost=lambda step: costs.networks(step.video.size, step.job.of),
)
