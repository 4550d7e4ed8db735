"""The flow stage: compute and publish the flows of one part of a video."""

from __future__ import annotations

import logging
import os
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.artifacts.flows import FlowPartWriter
from everypoint.base.host.progress import Progress
from everypoint.config.flow import BLOCK_MB, FlowMethod
from everypoint.correspondences.flow.base import FlowSession, GroupedFlows
from everypoint.correspondences.flow.pairs import part_sources, plan_pairs
from everypoint.correspondences.flow.sweeps import source_groups

if TYPE_CHECKING:
    import torch

logger = logging.getLogger(__name__)


def compute_flows(
    frames: np.ndarray,
    options: FlowMethod,
    part: tuple[int, int],
    out_folder: str | os.PathLike[str],
    device: torch.device | str = "cpu",
    key: str = "",
) -> int:
    """Compute the flows of part (k, n), k from 0, and publish them in ``out_folder``; returns the number of flows.

    If an earlier run was killed, its finished source frames are kept if it had the same ``key``. Sources that are
    computed together form the same groups as in a run without interruption, because the group affects the last bit
    of the flows.

    Args:
        frames: uint8 [T, H, W, 3] RGB, may be memory-mapped.
        options: the method and its pairs.
        part: which part of the source frames.
        out_folder: the final folder, see :class:`everypoint.base.artifacts.flows.FlowPartWriter`.
        device: where networks run.
        key: of the result, which covers the frames, the options and the part.

    Raises:
        EverypointError: the weights are not available, or the disk is full.
    """
    plan, backend = plan_pairs(len(frames), options.gaps), options.open(device)
    plan = {source: plan[source] for source in part_sources(plan, part)}
    writer = FlowPartWriter(out_folder, key, tuple(frames.shape[1:3]))
    todo = {source for source in plan if not writer.has(source, plan[source])}
    session = backend.open(frames) if todo else None  # do not load a network if everything is finished
    groups = source_groups(plan, session.group_size if isinstance(session, GroupedFlows) else 1)
    remaining = {source: plan[source] for group in groups if todo & group.keys() for source in group}
    total, computed = _pairs(plan), _pairs(remaining)
    label = f"{options.kind} flow, part {part[0] + 1} of {part[1]}"
    if session is not None:
        with Progress(total, label, unit="pairs", skipped=total - computed, logger=logger) as progress:
            found = _flows_by_source(session, remaining, progress.advance)
            _write_in_background(writer, plan, ((source, flows) for source, flows in found if source in todo))
    writer.publish()
    return computed


def _flows_by_source(
    session: FlowSession, plan: Mapping[int, Sequence[int]], advance: Callable[[int], None]
) -> Iterator[tuple[int, np.ndarray]]:
    """Yield each source with its flows, float32 or encoded."""
    if isinstance(session, GroupedFlows):
        yield from session.group_flows(plan, advance)
        return
    for source, targets in plan.items():
        yield source, session.flows(source, targets)
        advance(len(targets))


def _write_in_background(
    writer: FlowPartWriter, plan: Mapping[int, Sequence[int]], found: Iterable[tuple[int, np.ndarray]]
) -> None:
    """Write sources in their order, while the next ones are computed. These may queue up to the size of one file."""
    queue = deque[tuple[Future[None], int]]()  # with the bytes of their flows

    def write(source: int, flows: np.ndarray, previous: Future[None] | None) -> None:
        if previous is not None:
            previous.result()  # nothing is written after an error
        writer.write(source, plan[source], flows)

    with ThreadPoolExecutor(1) as disk:
        for source, flows in found:
            while queue and (queue[0][0].done() or sum(size for _, size in queue) + flows.nbytes > 1e6 * BLOCK_MB):
                queue.popleft()[0].result()
            queue.append((disk.submit(write, source, flows, queue[-1][0] if queue else None), flows.nbytes))
        for written, _ in queue:
            written.result()


def _pairs(plan: Mapping[int, Sequence[int]]) -> int:
    return sum(map(len, plan.values()))
