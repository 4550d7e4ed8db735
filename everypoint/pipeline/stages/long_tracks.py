"""Stage long_tracks: thousands of tracks with their visibility, from which a motion model learns.

It computes ResNet's features itself, because it needs three stages of the network and the stage features stores one.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from everypoint.base.artifacts.flows import FlowStore
from everypoint.base.artifacts.long_tracks import save_long_tracks
from everypoint.base.artifacts.runs.notes import write_source_notes
from everypoint.base.artifacts.video import load_frames, load_meta
from everypoint.config.base import Options
from everypoint.config.features import ResNet
from everypoint.config.trackers import ModelPreset
from everypoint.config.tracking.long_tracks import MOST_FRAMES
from everypoint.errors import InputError
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import JOB, JOB_OPTIONS, SEED, Role, Stage, job_file, job_files
from everypoint.pipeline.stages.framework.job import Job

if TYPE_CHECKING:
    from everypoint.motion.inputs.sources.base import SparseVideo

VERSION = 6


def run(
    *,
    frames: str,
    job: Job,
    seed: int,
    output: str,
    device: str,
    threads: int,
    flow: Sequence[str] = (),
    features: str | None = None,
    file: Path | None = None,
    networks: str | None = None,
) -> None:
    """Write ``long_tracks.npz``.

    ``job`` holds the preset. ``flow`` lists the shards of stored flows, and ``file`` is the user's file of tracks.
    ``networks`` is the folder of the stage networks, if that has run.
    """
    preset: ModelPreset = job.of
    video = open_video(frames, file)
    place = prepare("cpu" if networks else device, threads)

    from everypoint.correspondences.features.stored import load_features
    from everypoint.motion.inputs.long_tracks.assembly import long_tracks_of
    from everypoint.motion.inputs.long_tracks.networks import Networks, StoredNetworks

    outputs = StoredNetworks(video, preset, Path(networks)) if networks else Networks(video, preset, seed, place)
    store = FlowStore([Path(shard) for shard in flow]) if flow else None
    maps = load_features(features) if features else None
    tracks = long_tracks_of(outputs, store, maps, seed, threads)
    write_source_notes(Path(output).parent, outputs.notes)
    save_long_tracks(output, tracks)


def open_video(frames: str, file: Path | None) -> SparseVideo:
    """The stored frames with the user's file of tracks. Raises :class:`InputError` for a video that is too long."""
    folder = Path(frames).parent
    meta = load_meta(folder)
    if meta.frames > MOST_FRAMES:  # the plan has relied on the header
        why = f"it has {meta.frames} frames, more than its header states"
        raise InputError(f"{meta.name} is too long for one model", why, "set the preset's windows.above to 0")

    from everypoint.motion.inputs.sources.base import SparseVideo

    return SparseVideo(load_frames(folder), meta, place=file)


def networks_of(preset: ModelPreset) -> list[Options]:
    """The options of the networks that take part in long tracks. ResNet runs here for its deeper stages."""
    resnet = preset.features if isinstance(preset.features, ResNet) else None
    raft = preset.long_tracks.raft if preset.long_tracks else None
    return [*preset.track_sources.values(), *filter(None, (raft, preset.semantic_search, resnet))]


STAGE = Stage(
    __name__,
    per="key",
    role=Role.EXPENSIVE,
    inputs={"flow": "flow", "features": "features"},
    outputs={"long_tracks": "long_tracks.npz"},
    options=JOB_OPTIONS | SEED,
    files=job_files,
    arguments=JOB | {"file": job_file},
    weights=lambda _, job: networks_of(job.of),
    cost=lambda step: costs.long_tracks(step.video.size, step.job.of),
    imports=("everypoint.motion.fit", "everypoint.trackers.clip"),
)
