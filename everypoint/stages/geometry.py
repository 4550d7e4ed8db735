"""Stage geometry: the cameras, the points at rest and the depth of one video."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from everypoint.artifacts.notes import noted
from everypoint.clip.geometry import reconstructed
from everypoint.clip.objects import objects_in
from everypoint.clip.opening import of_job
from everypoint.jobs.device import prepare
from everypoint.video.discover import Entry

VERSION = 1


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
) -> None:
    """Write ``geometry.npz`` (``output``), and ``depth.npy`` and ``moving.npy`` beside it."""
    footage = of_job(meta, frames, entry, device=device, geometry=options, measure={"lens": lens})
    prepare(device, threads, network=footage.config.geometry.needs_device)
    with noted(Path(output).parent):
        reconstructed(footage, objects_in(objects, footage.meta)).save(Path(output).parent)
