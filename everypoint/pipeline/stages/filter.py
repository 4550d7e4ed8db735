"""Stage filter: which flows and tracks pass the checks of cycle consistency and appearance, before long tracks."""

import logging
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.flows import FlowStore
from everypoint.base.artifacts.long_tracks import TRACK_MASKS
from everypoint.base.artifacts.video import load_meta
from everypoint.config.effects import THRESHOLDS
from everypoint.config.matches import MatchOptions
from everypoint.config.trackers import ModelPreset
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import Role, Stage

VERSION = 1
FLOWS = "flows"  # an array of masks.npz, which also has one of tracks per source

logger = logging.getLogger(__name__)


def run(
    *,
    meta: Path,
    options: ModelPreset,
    output: Path,
    device: str,
    threads: int,
    flow: Sequence[Path] = (),
    source_tracks: Sequence[Path] = (),
    features: Path | None = None,
) -> None:
    """Write ``masks.npz`` and, as ``filter.json``, the shares that each check has rejected."""
    from everypoint.correspondences.features.stored import load_features
    from everypoint.correspondences.filter.checked import Rejections, UncheckedTracks, check_flows, check_tracks
    from everypoint.correspondences.filter.video import MatchVideo, feature_maps

    place, rejections, masks = prepare(device, threads), Rejections(), {}
    limits = _thresholds(options)
    stored = load_features(features) if features else None
    if flow:
        store = FlowStore(list(flow))
        store.check_all(threads)
        thresholds = MatchOptions.model_validate({**limits["matches"], "rescue_gap": 0})  # chaining finds occlusions
        masks[FLOWS] = check_flows(MatchVideo(store, stored, thresholds, place), rejections)
    maps = None if stored is None else feature_maps(stored, load_meta(meta.parent).size, place)
    for number, (path, cycle_threshold) in enumerate(zip(source_tracks, limits["cycle_thresholds"], strict=True)):
        tracks, least_cosine = UncheckedTracks(**atomic.load_npz(path)), limits["appearance_threshold"]
        masks[TRACK_MASKS.format(number)] = check_tracks(tracks, cycle_threshold, maps, least_cosine, rejections)
    found = rejections.statistics()
    for check, key in (("cycle", "cycle_rejected"), ("appearance", "appearance_vetoed")):
        share = found["all"].get(key)
        logger.info("the %s check %s", check, "did not run" if share is None else f"has rejected {100 * share:.1f} %")
    atomic.write_json(output.with_name("filter.json"), found | {"options": limits})
    atomic.save_npz(output, compressed=True, **masks)


def _thresholds(preset: ModelPreset) -> dict[str, Any]:
    """Those of flows, the cycle threshold of each source of tracks, and their appearance threshold."""
    return {
        "matches": preset.matches.model_dump(include=set(THRESHOLDS)) if preset.stored_flows else {},
        "cycle_thresholds": [getattr(source, "cycle_threshold", None) for source in preset.track_sources.values()],
        "appearance_threshold": preset.sources_threshold,
    }


STAGE = Stage(
    __name__,
    per="method",
    role=Role.EXPENSIVE,
    outputs=("masks.npz", "filter.json"),
    sections=lambda _: ("matches", "sparse.appearance_threshold", "sparse.cotracker.cycle_threshold"),
    methods=lambda _: (),
    gpu_speed=15.0,
    needs_device=lambda step: "flow" in step.arguments,  # tracks have too few points to keep a GPU busy
    cost=lambda step: costs.filtering(step.video.size, step.options),
    imports=("torch",),
)
