"""Stage depth: a depth prior of every frame, and which of its pixels can be relied on."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.runs.notes import noted
from everypoint.base.artifacts.video import VideoMeta, load_frames, load_meta
from everypoint.config.base import method_from
from everypoint.config.depth import DepthMethod
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import ENTRY, JOB_OPTIONS, Role, Stage, job_file, job_files

VERSION = 2


def run(
    *,
    frames: str,
    options: Mapping[str, Any],
    output: str,
    device: str,
    threads: int,
    folder: Path | None = None,
    entry: Entry | None = None,
    whole: VideoMeta | None = None,
) -> None:
    """Write ``depth.npy`` float16 [T, h, w], whose cells tile the frame, its outlier mask and what made them.

    ``folder`` is the one that the method ``file`` reads, and ``entry`` is the video that its files are paired with.
    ``whole`` describes that video, if the frames are one of its temporal windows.
    """
    from everypoint.motion.inputs.depth.prior import compute_depth

    video, method = Path(frames).parent, method_from(DepthMethod, options)
    images, meta, path = load_frames(video), load_meta(video), Path(output)
    with noted(path.parent):
        compute_depth(images, meta, method, path, prepare(device, threads), folder, entry, whole)


STAGE = Stage(
    __name__,
    per="key",
    role=Role.EXPENSIVE,
    outputs={"depth": "depth.npy", "mask": "depth.mask.npy", "description": "depth.json"},
    options=JOB_OPTIONS,
    files=job_files,
    arguments=ENTRY | {"folder": job_file},
    weights=lambda _, job: [job.of],
    gpu_speed=60.0,
    needs_device=lambda step: step.job.of.needs_device,
    cost=lambda step: step.job.of.cost(step.video.size),
)
