"""Stage geometry: the cameras, the points at rest and the depth of one video."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts.read_errors import retried
from everypoint.base.artifacts.runs.notes import noted
from everypoint.config.depth import DepthFiles
from everypoint.config.load import read_measure
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.user_files import user_paths
from everypoint.errors import ConfigError
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.geometry import reconstructed
from everypoint.pipeline.clip.objects import objects_in
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import ENTRY, Frames, Stage, Step
from everypoint.pipeline.stages.framework.video import job_footage

VERSION = 3


def run(
    *,
    entry: Entry,
    options: Mapping[str, Any],
    lens: Mapping[str, Any] | None,
    meta: str,
    output: str,
    device: str,
    threads: int,
    frames: str | None = None,
    objects: str | None = None,
    footage: Footage | None = None,
) -> None:
    """Write ``geometry.npz`` (``output``), and ``depth.npy`` and ``moving.npy`` beside it."""
    footage = job_footage(footage, meta, frames, entry, device=device, geometry=options, measure={"lens": lens})
    prepare(device, threads, network=footage.config.geometry.needs_device)
    with noted(Path(output).parent):
        reconstructed(footage, objects_in(objects, footage.meta)).save(Path(output).parent)


def _depth_files(step: Step) -> list[Path]:
    depth, video = step.config.geometry.depth, step.video
    return (
        user_paths(depth.folder or "", video.parent, video.entry, depth=True) if isinstance(depth, DepthFiles) else []
    )


def _lens_beside(step: Step) -> dict[str, Any]:
    """The key ``lens`` of the measures beside the video, if they have it."""
    try:
        measures = retried(read_measure)(step.entry.measure)
    except ConfigError:  # the job that reads the file explains that
        return {}
    return {key: value for key, value in measures.items() if key == "lens"}


def _cameras(path: str) -> dict[str, np.ndarray]:
    from everypoint.applications.reconstruction.result import camera_columns

    return camera_columns(path)


STAGE = Stage(
    __name__,
    wanted=lambda step: step.config.geometry.enabled,
    frames=Frames.ON_DEMAND,
    inputs={"objects": "objects"},
    outputs={"cameras": "geometry.npz", "depth": "depth.npy", "moving": "moving.npy"},
    targets=lambda _: ["geometry.npz"],
    options={
        "options": lambda step: step.config.geometry.depends(),
        "lens": lambda step: step.config.measure.depends()["lens"],
    },
    files=_depth_files,
    excerpt=_lens_beside,
    arguments=ENTRY,
    weights=lambda config, _: [config.geometry],
    gpu_speed=60.0,
    needs_device=lambda step: step.config.geometry.needs_device,
    cost=lambda step: step.config.geometry.cost(step.video.size),
    table=_cameras,
)
