"""Stage networks: the part of the stage long_tracks that keeps a GPU busy, if that is a job of its own.

The job exists only where it gets a GPU. It is no part of the long tracks' key, so results move between a
laptop and a cluster without new fits.
"""

import dataclasses
from pathlib import Path

from everypoint.config.trackers import ModelPreset
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages import long_tracks
from everypoint.pipeline.stages.framework.declaration import GpuChoice
from everypoint.pipeline.stages.long_tracks import VERSION as VERSION
from everypoint.pipeline.stages.long_tracks import open_video


def run(*, frames: Path, options: ModelPreset, output: Path, device: str, threads: int) -> None:
    """Write the outputs of ResNet and DINOv2 into the folder ``output``."""
    video = open_video(frames)
    place = prepare(device, threads)

    from everypoint.supervision.long_tracks.networks import Networks

    Networks(video, options, place).write_all(output)


STAGE = dataclasses.replace(
    long_tracks.STAGE,
    module=__name__,
    part_of="long_tracks",
    outputs=(),
    kept=(),
    imports=(),
    gpu_speed=30.0,
    needs_device=lambda step: step.cost().seconds > 0,
    gpu_choice=lambda _: GpuChoice.IF_LONG_OR_LOCAL,
    cost=lambda step: costs.networks(step.video.size, step.options),
)
