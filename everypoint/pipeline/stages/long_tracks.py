"""Stage long_tracks: thousands of tracks with their visibility, from which a motion model learns.

It computes ResNet's features itself, because it needs three stages of the network and the stage features stores one.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.flows import FlowStore
from everypoint.base.artifacts.long_tracks import TRACK_MASKS, save_long_tracks
from everypoint.base.artifacts.video import load_frames, load_meta
from everypoint.config.base import Options
from everypoint.config.features import ResNet
from everypoint.config.trackers import ModelPreset
from everypoint.config.tracking.long_tracks import MOST_FRAMES
from everypoint.errors import InputError
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.filter import FLOWS
from everypoint.pipeline.stages.framework.declaration import Role, Stage

if TYPE_CHECKING:
    from everypoint.supervision.sources.base import SparseVideo

VERSION = 6


def run(
    *,
    frames: Path,
    options: ModelPreset,
    output: Path,
    device: str,
    threads: int,
    seed: int = 0,
    flow: Sequence[Path] = (),
    source_tracks: Sequence[Path] = (),
    masks: Path | None = None,
    features: Path | None = None,
    networks: Path | None = None,
) -> None:
    """Write ``long_tracks.npz``.

    ``flow`` lists the parts of stored flows, and ``source_tracks`` the files of other trackers. The stage filter has
    made their ``masks``. ``networks`` is the folder of that stage, if it has run.
    """
    video = open_video(frames)
    place = prepare("cpu" if networks else device, threads)

    from everypoint.correspondences.features.stored import load_features
    from everypoint.correspondences.filter.checked import FlowMasks
    from everypoint.supervision.long_tracks.assembly import long_tracks_of
    from everypoint.supervision.long_tracks.flows import FilteredFlows
    from everypoint.supervision.long_tracks.networks import Networks, StoredNetworks

    outputs = StoredNetworks(video, options, networks) if networks else Networks(video, options, place)
    passed = atomic.load_npz(masks) if masks else {}
    store = FlowStore(list(flow))
    flows = FilteredFlows(store, FlowMasks(passed[FLOWS], store)) if flow else options.flow
    given = {
        name: (atomic.load_npz(path, ["xy"])["xy"], passed[TRACK_MASKS.format(number)])
        for number, (name, path) in enumerate(zip(options.track_sources, source_tracks, strict=True))
    }
    maps = load_features(features) if features else None
    save_long_tracks(output, long_tracks_of(outputs, flows, given, maps, seed, threads))


def open_video(frames: Path, file: Path | None = None) -> SparseVideo:
    """The stored frames with the user's file of tracks. Raises :class:`InputError` for a video that is too long."""
    folder = frames.parent
    meta = load_meta(folder)
    if meta.frames > MOST_FRAMES:  # the plan has relied on the header
        why = f"it has {meta.frames} frames, more than its header states"
        raise InputError(f"{meta.name} is too long for one model", why, "set the preset's windows.above to 0")

    from everypoint.supervision.sources.base import SparseVideo

    return SparseVideo(load_frames(folder), meta, place=file)


def networks_of(preset: ModelPreset) -> list[Options]:
    """The options of the networks that take part in long tracks. ResNet runs here for its deeper stages."""
    resnet = preset.track_features if isinstance(preset.track_features, ResNet) else None
    return [network for network in (preset.semantic_search, resnet) if network]


STAGE = Stage(
    __name__,
    per="method",
    role=Role.EXPENSIVE,
    outputs=("long_tracks.npz",),
    sections=lambda _: ("long_tracks", "flow", "features", "semantic"),
    ignored=lambda _: ("long_tracks.losses",),
    unkeyed=("networks",),
    methods=lambda step: filter(None, (step.options.flow, step.options.track_features)),
    weights=lambda step: networks_of(step.options),
    loads_bundled_weights=True,
    cost=lambda step: costs.long_tracks(step.video.size, step.options),
    imports=("everypoint.motion.fit", "everypoint.trackers.clip"),
)
