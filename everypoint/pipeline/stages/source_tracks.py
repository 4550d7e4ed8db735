"""Stage source_tracks: the tracks of CoTracker, another tracker or a file, before the stage filter checks them."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.runs.notes import write_source_notes
from everypoint.config.matches import SparseOptions
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import JOB_OPTIONS, SEED, Role, Stage, job_file, job_files
from everypoint.pipeline.stages.long_tracks import open_video

VERSION = 1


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
    """Write ``tracks.npz``, with the arrays of :class:`UncheckedTracks`. ``options`` has one ``source``."""
    from everypoint.correspondences.filter.checked import UncheckedTracks
    from everypoint.correspondences.flow.agreement import FlowReference
    from everypoint.motion.inputs.sources.validation import warn_if_wrong

    ((name, source),) = SparseOptions.model_validate(options["source"]).sources.items()
    video = open_video(frames, file)
    tracker = source.open(per_pair=0, device=prepare(device, threads))
    *arrays, starts = zip(*tracker.tracks(video, seed), strict=True)
    tracks = UncheckedTracks._make([*(np.concatenate(of, axis=1) for of in arrays), np.concatenate(starts)])
    agreement = FlowReference(video.frames, video.meta.cuts).compare(tracks.xy, tracks.visible)
    notes = warn_if_wrong(video.meta.name, name, source, agreement, empty=not (tracks.visible.sum(0) > 1).any())
    write_source_notes(Path(output).parent, {name: notes})
    atomic.save_npz(output, **tracks._asdict())


STAGE = Stage(
    __name__,
    per="key",
    role=Role.EXPENSIVE,
    outputs={"tracks": "tracks.npz"},
    options=JOB_OPTIONS | SEED,
    files=job_files,
    arguments={"file": job_file},
    weights=lambda _, job: [job.of.sparse.sources[job.source]],
    gpu_speed=30.0,
    needs_device=lambda step: step.job.of.sparse.sources[step.job.source].needs_device,
    cost=lambda step: costs.source_tracks(step.video.size, step.job.of.sparse.sources[step.job.source]),
)
