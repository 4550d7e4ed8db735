"""Stage sparse: the matches of one source that yields single matches instead of flows, as a table."""

from __future__ import annotations

import logging
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.matches import Matches, save_matches
from everypoint.base.artifacts.runs.notes import write_source_notes
from everypoint.base.artifacts.video import load_frames, load_meta
from everypoint.config.matches import SparseOptions
from everypoint.motion.inputs.depth.prior import load_depth
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.stages.framework.declaration import JOB_OPTIONS, SEED, Role, Stage, job_file, job_files

VERSION = 1

logger = logging.getLogger(__name__)


def run(
    *,
    frames: str,
    options: Mapping[str, Any],
    seed: int,
    output: str,
    statistics: str,
    device: str,
    threads: int,
    features: str | None = None,
    depth: str | None = None,
    file: Path | None = None,
) -> None:
    """Write ``matches.npz`` (``output``) of one source, and as ``statistics`` how many matches there are at each gap.

    ``options`` has the keys ``source``, the section of ``sparse`` with this source alone, and ``per_pair``, the largest
    number of matches per pair of frames. The mask of ``depth`` tells where matches may lie. ``file`` is the user's file
    of tracks.
    """
    from everypoint.correspondences.features.stored import load_features
    from everypoint.correspondences.filter.rows import table_of
    from everypoint.correspondences.flow.agreement import FlowReference
    from everypoint.motion.inputs.sources.base import SparseVideo
    from everypoint.motion.inputs.sources.validation import warn_if_wrong

    folder = Path(frames).parent
    ((name, source),) = SparseOptions.model_validate(options["source"]).sources.items()
    meta, found = load_meta(folder), source.open(options["per_pair"], prepare(device, threads))
    maps = load_features(features) if features else None
    video = SparseVideo(load_frames(folder), meta, maps, load_depth(depth)[1] if depth else None, file)
    rows = found.rows(video, seed)
    table = rows if isinstance(rows, Matches) else table_of(rows, meta.size, meta.frames, options["per_pair"], seed)
    if source.whole_tracks:
        agreement = FlowReference(video.frames, meta.cuts).compare_matches(table)
        notes = warn_if_wrong(meta.name, name, source, agreement, empty=not len(table))
        write_source_notes(Path(output).parent, {name: notes})
    elif not len(table):
        logger.warning("%s: the source %s found no match", meta.name, name)
    described = {"source": name, "made_by": found.describe(), "found": len(rows)}
    atomic.write_json(statistics, described | by_gap(table))
    save_matches(output, table)


def by_gap(table: Matches) -> dict[str, Any]:
    """Rows and pairs of a table, in all and by |i - j|."""
    gaps = np.abs(table.pairs[:, 0] - table.pairs[:, 1])
    rows = np.diff(table.offsets)
    counted = {int(gap): int(rows[gaps == gap].sum()) for gap in np.unique(gaps)}
    return {"rows": len(table), "pairs": len(table.pairs), "rows_by_gap": counted}


STAGE = Stage(
    __name__,
    per="key",
    role=Role.EXPENSIVE,
    inputs={"features": "features", "depth": "depth"},
    outputs={"matches": "matches.npz", "statistics": "sparse.json"},
    options=JOB_OPTIONS | SEED,
    files=job_files,
    arguments={"file": job_file},
    weights=lambda _, job: [] if "features" in job.inputs else [job.of.sparse.sources[job.source]],
    gpu_speed=30.0,
    needs_device=lambda step: step.job.of.sparse.sources[step.job.source].needs_device,
    cost=lambda step: costs.sparse(step.video.size, step.job.of.sparse, step.job.source),
)
