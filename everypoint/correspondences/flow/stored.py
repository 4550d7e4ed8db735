"""The flow stage: compute and publish the flows of one shard of a video."""

from __future__ import annotations

import hashlib
import logging
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.artifacts.flows import FlowShardWriter
from everypoint.base.host.progress import Progress
from everypoint.config.flow import FlowMethod
from everypoint.correspondences.flow.base import FlowSession, GroupedFlows
from everypoint.correspondences.flow.pairs import plan_pairs, shard_sources
from everypoint.correspondences.flow.sweeps import source_groups

if TYPE_CHECKING:
    import torch

logger = logging.getLogger(__name__)


def compute_flows(
    frames: np.ndarray,
    options: FlowMethod,
    shard: tuple[int, int],
    out_folder: str | os.PathLike[str],
    device: torch.device | str = "cpu",
    source_hash: str = "",
) -> int:
    """Compute the flows of shard (k, n), k from 0, and publish them in ``out_folder``; returns the number of flows.

    If an earlier run was killed, its finished source frames are kept, as long as frames, back-end, weights, options and
    planned pairs are the same. Sources that are computed together form the same groups as in a run without
    interruption, because the group affects the last bit of the flows.

    Args:
        frames: uint8 [T, H, W, 3] RGB, may be memory-mapped.
        options: the method and its pairs.
        shard: which part of the source frames.
        out_folder: the final folder, see :class:`everypoint.base.artifacts.flows.FlowShardWriter`.
        device: where networks run.
        source_hash: the hash of the video that the frames come from; only recorded.

    Raises:
        EverypointError: the weights are not available, or the disk is full.
    """
    plan, backend = plan_pairs(len(frames), options.gaps), options.open(device)
    plan = {source: plan[source] for source in shard_sources(plan, shard)}
    fingerprint = {
        "frames": frames_hash(frames),
        "source": source_hash,
        "backend": backend.describe() if plan else options.kind,
        "pairs": plan,
    }
    writer = FlowShardWriter(out_folder, fingerprint, tuple(frames.shape[1:3]))
    todo = {source for source in plan if not writer.has(source, plan[source])}
    session = backend.open(frames) if todo else None  # do not load a network if everything is finished
    groups = source_groups(plan, session.group_size if isinstance(session, GroupedFlows) else 1)
    groups = [group for group in groups if todo & group.keys()]
    total, computed = _pairs([plan]), _pairs(groups)
    label = f"{options.kind} flow, shard {shard[0] + 1} of {shard[1]}"
    with (
        Progress(total, label, unit="pairs", skipped=total - computed, logger=logger) as progress,
        ThreadPoolExecutor(1) as disk,  # so that a GPU need not wait while a file is written and hashed
    ):
        written = disk.submit(lambda: None)
        for group in groups:
            for source, flows in _group_flows(session, group, progress.advance):
                if source in todo:
                    written.result()
                    written = disk.submit(writer.write, source, plan[source], flows)
        written.result()
    writer.publish()
    return computed


def _group_flows(
    session: FlowSession, plan: Mapping[int, Sequence[int]], advance: Callable[[int], None]
) -> Iterator[tuple[int, np.ndarray]]:
    """Yield each source of a group with its flows, float32 or encoded."""
    if isinstance(session, GroupedFlows):
        yield from session.group_flows(plan, advance)
        return
    for source, targets in plan.items():
        yield source, session.flows(source, targets)
        advance(len(targets))


def _pairs(plans: Sequence[Mapping[int, Sequence[int]]]) -> int:
    return sum(len(targets) for plan in plans for targets in plan.values())


def frames_hash(frames: np.ndarray) -> str:
    """Hex sha256 of the shape and the pixels of frames [T, H, W, 3], read one at a time."""
    digest = hashlib.sha256(repr((frames.dtype.str, frames.shape)).encode())
    for frame in frames:
        digest.update(np.ascontiguousarray(frame))
    return digest.hexdigest()
