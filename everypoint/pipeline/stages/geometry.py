"""Stage geometry: the cameras, the points at rest and the depth of one video."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts.read_errors import retried
from everypoint.base.artifacts.runs.notes import noted
from everypoint.config.applications.measure import Lens
from everypoint.config.applications.reconstruction import GeometryOptions
from everypoint.config.load import read_measure
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import ConfigError
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.geometry import reconstructed
from everypoint.pipeline.clip.objects import objects_in
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import Stage, Step, UserFile
from everypoint.pipeline.stages.framework.video import job_footage

VERSION = 3


def run(
    *,
    meta: Path,
    options: GeometryOptions,
    output: Path,
    device: str,
    threads: int,
    lens: Lens | None = None,
    objects: Path | None = None,
    depth_files: Sequence[UserFile] = (),
    frames: Path | None = None,
    entry: Entry | None = None,
    footage: Footage | None = None,
) -> None:
    """Write ``geometry.npz`` (``output``), and ``depth.npy`` and ``moving.npy`` beside it.

    ``depth_files`` are the folders that ``options.depth`` names. A lens beside the video replaces ``lens``.
    """
    footage = job_footage(footage, meta, frames, entry, device=device, geometry=options, measure={"lens": lens})
    prepare(device, threads, network=footage.config.geometry.needs_device)
    with noted(output.parent):
        reconstructed(footage, objects_in(objects, footage.meta)).save(output.parent)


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
    outputs=("geometry.npz", "depth.npy", "moving.npy"),
    shown=("geometry.npz",),
    unkeyed=("measure",),
    excerpt=_lens_beside,
    weights=lambda step: [step.options],
    gpu_speed=60.0,
    needs_device=lambda step: step.options.needs_device,
    cost=lambda step: step.options.cost(step.video.size),
    table=_cameras,
)
