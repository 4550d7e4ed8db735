"""Stage networks: the part of the stage long_tracks that keeps a GPU busy, if that is a job of its own."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from everypoint.jobs.device import prepare
from everypoint.stages.long_tracks import VERSION as VERSION
from everypoint.stages.long_tracks import video_and_preset


def run(
    *,
    frames: str,
    options: Mapping[str, Any],
    seed: int,
    output: str,
    device: str,
    threads: int,
    file: Path | None = None,
) -> None:
    """Write the outputs of ResNet, DINOv2, RAFT and trained trackers into the folder ``output``."""
    video, preset = video_and_preset(frames, options, file)
    place = prepare(device, threads)

    from everypoint.motion.inputs.long_tracks.networks import Networks

    Networks(video, preset, seed, place).write_all(Path(output), threads)
