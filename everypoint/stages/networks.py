"""Stage networks: the part of the stage long_tracks that keeps a GPU busy, if that is a job of its own."""

from __future__ import annotations

from pathlib import Path

from everypoint.jobs.device import prepare
from everypoint.stages.long_tracks import VERSION as VERSION
from everypoint.stages.long_tracks import open_video
from everypoint.stages.sequence import Job


def run(
    *,
    frames: str,
    job: Job,
    seed: int,
    output: str,
    device: str,
    threads: int,
    file: Path | None = None,
) -> None:
    """Write the outputs of ResNet, DINOv2, RAFT and trained trackers into the folder ``output``."""
    video = open_video(frames, job.of, file)
    place = prepare(device, threads)

    from everypoint.motion.inputs.long_tracks.networks import Networks

    Networks(video, job.of, seed, place).write_all(Path(output), threads)
