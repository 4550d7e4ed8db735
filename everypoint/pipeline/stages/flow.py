"""Stage flow: optical flow between the planned pairs of one video, one part of the source frames."""

from __future__ import annotations

from pathlib import Path

from everypoint.base.artifacts.video import load_frames
from everypoint.config.flow import FlowMethod
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.jobs.parts import part_of
from everypoint.pipeline.stages.framework.declaration import Role, Stage

VERSION = 1


def run(
    *, frames: Path, options: FlowMethod, part: str, output: Path, device: str, threads: int, digest: str = ""
) -> None:
    """Write the flows of one part as a folder. Finished source frames of an earlier, killed try are kept."""
    from everypoint.correspondences.flow.stored import compute_flows

    place = prepare(device, threads, network=options.needs_device)
    compute_flows(load_frames(frames.parent), options, part_of(part), output, place, digest)


STAGE = Stage(
    __name__,
    per="method",
    role=Role.EXPENSIVE,
    is_large=True,
    weights=lambda step: [step.options],
    gpu_speed=60.0,
    needs_device=lambda step: step.options.needs_device,
    cost=lambda step: step.options.cost(step.video.size),
)
