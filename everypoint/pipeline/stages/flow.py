"""Stage flow: optical flow between the planned pairs of one video, one shard of the source frames."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.video import load_frames
from everypoint.config.base import method_from
from everypoint.config.flow import FlowMethod
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.jobs.shards import shard_of
from everypoint.pipeline.stages.framework.declaration import JOB_OPTIONS, Role, Stage

VERSION = 1


def run(
    *, frames: str, options: Mapping[str, Any], shard: str, output: str, device: str, threads: int, digest: str = ""
) -> None:
    """Write the flows of one shard as a folder. Finished source frames of an earlier, killed try are kept."""
    from everypoint.correspondences.flow.stored import compute_flows

    folder, method = Path(frames).parent, method_from(FlowMethod, options)
    compute_flows(
        load_frames(folder),
        method,
        shard_of(shard),
        Path(output),
        prepare(device, threads, network=method.needs_device),
        digest,
    )


STAGE = Stage(
    __name__,
    per="key",
    role=Role.EXPENSIVE,
    options=JOB_OPTIONS,
    weights=lambda _, job: [job.of],
    gpu_speed=60.0,
    needs_device=lambda step: step.job.of.needs_device,
    cost=lambda step: step.job.of.cost(step.video.size),
)
