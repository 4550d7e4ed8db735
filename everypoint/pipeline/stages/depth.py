"""Stage depth: a depth prior of every frame, and which of its pixels can be relied on."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from everypoint.base.artifacts.runs.notes import noted
from everypoint.base.artifacts.video import VideoMeta, load_frames, load_meta
from everypoint.config.depth import DepthMethod
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import Role, Stage, UserFile

VERSION = 2


def run(
    *,
    frames: Path,
    options: DepthMethod,
    output: Path,
    device: str,
    threads: int,
    files: Sequence[UserFile] = (),
    entry: Entry | None = None,
    whole: VideoMeta | None = None,
) -> None:
    """Write ``depth.npy`` float16 [T, h, w], whose cells tile the frame, its outlier mask and what made them.

    The method ``file`` reads the first of the folders ``files``, and pairs what it finds with the frames of ``entry``.
    ``whole`` describes that video, if the frames are one of its temporal windows.
    """
    from everypoint.supervision.depth.prior import compute_depth

    images, meta = load_frames(frames.parent), load_meta(frames.parent)
    with noted(output.parent):
        compute_depth(images, meta, options, output, prepare(device, threads), next(iter(files), None), entry, whole)


STAGE = Stage(
    __name__,
    per="method",
    role=Role.EXPENSIVE,
    outputs=("depth.npy", "depth.mask.npy", "depth.json"),
    is_large=True,
    weights=lambda step: [step.options],
    gpu_speed=60.0,
    needs_device=lambda step: step.options.needs_device,
    cost=lambda step: step.options.cost(step.video.size),
)
