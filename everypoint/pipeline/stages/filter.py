"""Stage filter: which flows and tracks pass the checks of cycle consistency and appearance, before long tracks."""

from __future__ import annotations

import logging
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.flows import FlowStore
from everypoint.base.artifacts.video import load_meta
from everypoint.config.matches import MatchOptions
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import JOB_OPTIONS, Frames, Role, Stage

VERSION = 1
FLOWS, TRACKS = "flows", "tracks{}"  # the arrays of masks.npz; there is one of tracks per source

logger = logging.getLogger(__name__)


def run(
    *,
    meta: str,
    options: Mapping[str, Any],
    output: str,
    statistics: str,
    device: str,
    threads: int,
    flow: Sequence[str] = (),
    features: str | None = None,
    source_tracks: Sequence[str] = (),
) -> None:
    """Write ``masks.npz`` and, as ``filter.json``, the shares that each check has rejected.

    ``options`` has the thresholds of flows as ``matches``. Those of tracks are ``appearance_threshold``, and one of the
    ``cycle_thresholds`` per file in ``source_tracks``.
    """
    from everypoint.correspondences.features.stored import load_features
    from everypoint.correspondences.filter.checked import Rejections, UncheckedTracks, check_flows, check_tracks
    from everypoint.correspondences.filter.video import MatchVideo, feature_maps

    place, rejections, masks = prepare(device, threads), Rejections(), {}
    stored = load_features(features) if features else None
    if flow:
        store = FlowStore([Path(shard) for shard in flow])
        store.check_all(threads)
        thresholds = MatchOptions.model_validate({**options["matches"], "rescue_gap": 0})  # chaining finds occlusions
        masks[FLOWS] = check_flows(MatchVideo(store, stored, thresholds, place), rejections)
    maps = None if stored is None else feature_maps(stored, load_meta(Path(meta).parent).size, place)
    for number, (path, cycle_threshold) in enumerate(zip(source_tracks, options["cycle_thresholds"], strict=True)):
        tracks, least_cosine = UncheckedTracks(**atomic.load_npz(path)), options["appearance_threshold"]
        masks[TRACKS.format(number)] = check_tracks(tracks, cycle_threshold, maps, least_cosine, rejections)
    found = rejections.statistics()
    shares = (100 * found["all"][check] for check in ("cycle_rejected", "appearance_vetoed"))
    logger.info("the cycle check has rejected %.1f %%, and the appearance check a further %.1f %%", *shares)
    atomic.write_json(statistics, found | {"options": options})
    atomic.save_npz(output, compressed=True, **masks)


STAGE = Stage(
    __name__,
    per="key",
    role=Role.EXPENSIVE,
    frames=Frames.META,
    inputs={"flow": "flow", "features": "features", "source_tracks": "source_tracks"},
    outputs={"masks": "masks.npz", "statistics": "filter.json"},
    options=JOB_OPTIONS,
    gpu_speed=15.0,
    needs_device=lambda step: "flow" in step.job.inputs,  # tracks have too few points to keep a GPU busy
    cost=lambda step: costs.filtering(step.video.size, step.job.of),
    imports=("torch",),
)
