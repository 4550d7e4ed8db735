"""Stage features: one feature map a frame, for the appearance check; of long videos in parts that are joined."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.video import load_frames
from everypoint.config.base import method_from
from everypoint.config.features import FeatureMethod
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.jobs.shards import shard_of, shard_range
from everypoint.pipeline.stages.framework.declaration import JOB_OPTIONS, Role, Stage

VERSION = 1


def run(
    *,
    frames: str,
    options: Mapping[str, Any],
    output: str,
    device: str,
    threads: int,
    shard: str = "1of1",
    parts: Sequence[str] = (),
) -> None:
    """Write ``features.npy``, float16 [T, h, w, C], covering the frame.

    ``shard`` chooses part of the frames. With ``parts``, the files of all shards, these are joined and nothing is
    computed.
    """
    from everypoint.correspondences.features.stored import compute_features, join_features

    if parts:
        join_features(parts, output)
        return
    images = load_frames(Path(frames).parent)
    chosen = shard_range(len(images), *shard_of(shard))
    method = method_from(FeatureMethod, options)
    compute_features(images[chosen.start : chosen.stop], method, Path(output), prepare(device, threads))


STAGE = Stage(
    __name__,
    per="key",
    role=Role.EXPENSIVE,
    outputs={"features": "features.npy", "description": "features.json"},
    options=JOB_OPTIONS,
    weights=lambda _, job: [job.of],
    gpu_speed=60.0,
    needs_device=lambda step: step.job.of.needs_device,
    cost=lambda step: step.job.of.cost(step.video.size),
    imports=("torch",),
)
