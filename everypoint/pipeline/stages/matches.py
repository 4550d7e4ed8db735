"""Stage matches: all that is known of which point lies where, in the bounded table that optimisers read."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.flows import FlowStore
from everypoint.base.artifacts.long_tracks import Labels
from everypoint.base.artifacts.matches import load_matches, save_matches
from everypoint.base.artifacts.runs.result import without_key
from everypoint.base.artifacts.video import load_frames, load_meta
from everypoint.config.trackers import ModelPreset
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.clip.subject import subject_of
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import Role, Stage
from everypoint.supervision.depth.prior import load_depth

VERSION = 2


def run(
    *,
    frames: Path,
    options: ModelPreset,
    output: Path,
    device: str,
    threads: int,
    seed: int = 0,
    features: Path | None = None,
    flow: Sequence[Path] = (),
    depth: Path | None = None,
    sparse: Sequence[Path] = (),
    entry: Entry | None = None,
    objects: Path | None = None,
    labels: Labels | None = None,
) -> None:
    """Write ``matches.npz`` and, as ``filter.json``, the shares that each check has rejected at each gap.

    ``flow`` lists the parts of the flows and ``sparse`` the tables of sparse sources; either may be empty. With both,
    the shares of the sources stand under the key ``sparse``. Only the mask of ``depth`` counts.
    The mask of ``entry``, the listing ``objects`` or their ``labels`` mark the subject of ``optimize.subject_share``.
    """
    from everypoint.correspondences.features.stored import load_features
    from everypoint.correspondences.filter.checked import Rejections
    from everypoint.correspondences.filter.rows import alike_rows, chosen_rows, join_tables
    from everypoint.correspondences.filter.table import SubjectShare, build_matches
    from everypoint.correspondences.filter.video import MatchVideo, feature_maps

    video, place = load_meta(frames.parent), prepare(device, threads)
    maps = load_features(features) if features else None
    tables = [load_matches(path) for path in sparse]
    taken, threshold, rejections = sum(map(len, tables)), options.sources_threshold, Rejections()
    if threshold is not None and maps is not None:
        map_of = feature_maps(maps, video.size, place)
        tables = [chosen_rows(of, alike_rows(of, map_of, threshold, rejections)) for of in tables]
    kept: dict[str, Any] = rejections.statistics() | {"options": {}}
    if flow:
        store, rules = FlowStore(list(flow)), options.matches
        store.check_all(threads)
        images = load_frames(frames.parent)
        mask = load_depth(depth)[1] if depth else None
        share = options.optimize.subject_share
        subject = SubjectShare(subject_of(frames.parent, entry, objects, labels).masks, share) if share else None
        dense, of_flows = build_matches(
            MatchVideo(store, maps, rules, place, images, mask), seed, frames=video.frames, taken=taken, subject=subject
        )
        tables, kept = [dense, *tables], of_flows | {"sparse": rejections.statistics()}
    sources = ["flow"] * bool(flow) + [without_key(path.parent.name) for path in sparse]
    table = tables[0] if flow and not sparse else join_tables(tables, video.size, video.frames)
    atomic.write_json(
        output.with_name("filter.json"), kept | {"sources": dict(zip(sources, map(len, tables), strict=True))}
    )
    save_matches(output, table)


STAGE = Stage(
    __name__,
    per="method",
    role=Role.EXPENSIVE,
    outputs=("matches.npz", "filter.json"),
    sections=lambda _: ("matches", "sparse.appearance_threshold", "optimize.subject_share"),
    ignored=lambda step: () if step.options.flow else ("optimize.subject_share",),
    methods=lambda _: (),
    gpu_speed=15.0,
    cost=lambda step: costs.matches(step.video.size, step.options),
    imports=("torch",),
)
