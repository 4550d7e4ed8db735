"""Stage sparse: the matches of one source that yields single matches instead of flows, as a table."""

from __future__ import annotations

import logging
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.matches import Matches, save_matches
from everypoint.base.artifacts.runs.notes import write_source_notes
from everypoint.base.artifacts.video import load_frames, load_meta
from everypoint.config.trackers import ModelPreset
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import Role, Stage, UserFile
from everypoint.pipeline.stages.source_tracks import source_of
from everypoint.supervision.depth.prior import load_depth

VERSION = 1

logger = logging.getLogger(__name__)


def run(
    *,
    frames: Path,
    options: ModelPreset,
    source: str,
    output: Path,
    device: str,
    threads: int,
    seed: int = 0,
    file: UserFile | None = None,
    features: Path | None = None,
    depth: Path | None = None,
) -> None:
    """Write ``matches.npz`` (``output``) of one source, and as ``sparse.json`` how many matches there are at each gap.

    ``source`` names a section of ``sparse``. The mask of ``depth`` tells where matches may lie. ``file`` is the user's
    file of tracks.
    """
    from everypoint.correspondences.features.stored import load_features
    from everypoint.correspondences.filter.rows import table_of
    from everypoint.correspondences.flow.agreement import FlowReference
    from everypoint.supervision.sources.base import SparseVideo
    from everypoint.supervision.sources.validation import warn_if_wrong

    folder, chosen, per_pair = frames.parent, options.sparse.sources[source], options.sparse.per_pair
    meta, found = load_meta(folder), chosen.open(per_pair, prepare(device, threads))
    maps = load_features(features) if features else None
    video = SparseVideo(load_frames(folder), meta, maps, load_depth(depth)[1] if depth else None, file)
    rows = found.rows(video, seed)
    table = rows if isinstance(rows, Matches) else table_of(rows, meta.size, meta.frames, per_pair, seed)
    if chosen.whole_tracks:
        agreement = FlowReference(video.frames, meta.cuts).compare_matches(table)
        notes = warn_if_wrong(meta.name, source, chosen, agreement, empty=not len(table))
        write_source_notes(output.parent, {source: notes})
    elif not len(table):
        logger.warning("%s: the source %s found no match", meta.name, source)
    described = {"source": source, "made_by": found.describe(), "found": len(rows)}
    atomic.write_json(output.with_name("sparse.json"), described | by_gap(table))
    save_matches(output, table)


def by_gap(table: Matches) -> dict[str, Any]:
    """Rows and pairs of a table, in all and by |i - j|."""
    gaps = np.abs(table.pairs[:, 0] - table.pairs[:, 1])
    rows = np.diff(table.offsets)
    counted = {int(gap): int(rows[gaps == gap].sum()) for gap in np.unique(gaps)}
    return {"rows": len(table), "pairs": len(table.pairs), "rows_by_gap": counted}


STAGE = Stage(
    __name__,
    per="method",
    role=Role.EXPENSIVE,
    outputs=("matches.npz", "sparse.json"),
    sections=lambda step: [f"sparse.{step.arguments['source']}", "sparse.per_pair"],
    methods=lambda step: [source_of(step)],
    weights=lambda step: [] if step.arguments["source"] == "mutual" else [source_of(step)],  # which reads features
    loads_bundled_weights=True,
    gpu_speed=30.0,
    needs_device=lambda step: source_of(step).needs_device,
    cost=lambda step: costs.sparse(step.video.size, step.options.sparse, step.arguments["source"]),
)
