"""Stage long_tracks: thousands of tracks with their visibility, from which a motion model learns.

It computes ResNet's features itself, because it needs three stages of the network and the stage features stores one.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.flows import FlowStore
from everypoint.base.artifacts.long_tracks import save_long_tracks
from everypoint.base.artifacts.video import load_frames, load_meta
from everypoint.config.base import Options
from everypoint.config.features import ResNet
from everypoint.config.trackers import ModelPreset
from everypoint.config.tracking.long_tracks import MOST_FRAMES
from everypoint.errors import InputError
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.filter import FLOWS, TRACKS
from everypoint.pipeline.stages.framework.declaration import JOB, JOB_OPTIONS, SEED, Role, Stage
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
    source_tracks: Sequence[str] = (),
    masks: str | None = None,
    networks: str | None = None,
) -> None:
    """Write ``long_tracks.npz``.

    ``job`` holds the preset. ``flow`` lists the shards of stored flows, and ``source_tracks`` the files of other
    trackers. The stage filter has made their ``masks``. ``networks`` is the folder of that stage, if it has run.
    """
    preset: ModelPreset = job.of
    video = open_video(frames)
    place = prepare("cpu" if networks else device, threads)

    from everypoint.correspondences.features.stored import load_features
    from everypoint.correspondences.filter.checked import FlowMasks
    from everypoint.motion.inputs.long_tracks.assembly import long_tracks_of
    from everypoint.motion.inputs.long_tracks.flows import FilteredFlows
    from everypoint.motion.inputs.long_tracks.networks import Networks, StoredNetworks

    outputs = StoredNetworks(video, preset, Path(networks)) if networks else Networks(video, preset, place)
    passed = atomic.load_npz(masks) if masks else {}
    store = FlowStore([Path(shard) for shard in flow])
    flows = FilteredFlows(store, FlowMasks(passed[FLOWS], store)) if flow else preset.flow
    given = ((atomic.load_npz(path, ["xy"])["xy"], passed[TRACKS.format(n)]) for n, path in enumerate(source_tracks))
    maps = load_features(features) if features else None
    save_long_tracks(output, long_tracks_of(outputs, flows, given, maps, seed, threads))


def open_video(frames: str, file: Path | None = None) -> SparseVideo:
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
    resnet = preset.track_features if isinstance(preset.track_features, ResNet) else None
    return [network for network in (preset.semantic_search, resnet) if network]


STAGE = Stage(
    __name__,
    per="key",
    role=Role.EXPENSIVE,
    inputs={"flow": "flow", "features": "features", "source_tracks": "source_tracks", "masks": "filter"},
    outputs={"long_tracks": "long_tracks.npz"},
    options=JOB_OPTIONS | SEED,
    arguments=JOB,
    weights=lambda _, job: networks_of(job.of),
    cost=lambda step: costs.long_tracks(step.video.size, step.job.of),
    imports=("everypoint.motion.fit", "everypoint.trackers.clip"),
)
