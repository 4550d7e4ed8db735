"""Plan in which order pairs of frames go through a network that takes several pairs per call.

With a warm start, the pairs of a source in one direction of time form a chain (i, i + 1), (i, i + 2), ..., because each
one needs the flow before it. So each call takes at most one pair from each chain. Without a warm start, every pair is a
chain of its own. The calls depend only on the plan and the batch size, so a run that is killed and started again gives
the same bits.
"""

from __future__ import annotations

import heapq
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple


class Pair(NamedTuple):
    """One pair of a call."""

    source: int
    target: int
    row: int  # index of the target among the requested targets of the source
    before: int | None  # target of an earlier call whose flow starts this one; None without a warm start


def source_groups(plan: Mapping[int, Sequence[int]], size: int) -> list[dict[int, Sequence[int]]]:
    """Divide the plan into groups of ``size`` sources that are computed together, in order."""
    sources = list(plan)
    return [{i: plan[i] for i in sources[start : start + size]} for start in range(0, len(sources), size)]


def chains(plan: Mapping[int, Sequence[int]], *, warm: bool) -> list[list[Pair]]:
    """The chains of a plan {source: targets}, source by source, forward before backward."""
    if not warm:
        return [[Pair(i, j, row, None)] for i, targets in plan.items() for row, j in enumerate(targets)]
    result = []
    for source, targets in plan.items():
        outwards = sorted(enumerate(targets), key=lambda item: abs(item[1] - source))
        for way in (1, -1):
            chain: list[Pair] = []
            for row, target in outwards:
                if way * (target - source) > 0:
                    chain.append(Pair(source, target, row, chain[-1].target if chain else None))
            result.append(chain)
    return [chain for chain in result if chain]


def calls(plan: Mapping[int, Sequence[int]], batch: int, *, warm: bool) -> Iterator[list[Pair]]:
    """Yield the network calls for a group of sources: at most ``batch`` pairs each, from different chains.

    The longest remaining chains go first. This gives the smallest possible number of calls (Hu, 1961): the length of
    the longest chain or pairs / batch, whichever is larger. So calls stay full even near the ends of the video, where
    chains have very different lengths.
    """
    waiting = chains(plan, warm=warm)
    heap = [(-len(chain), order) for order, chain in enumerate(waiting)]
    heapq.heapify(heap)
    while heap:
        chosen = [heapq.heappop(heap) for _ in range(min(batch, len(heap)))]
        yield [waiting[order][len(waiting[order]) + left] for left, order in chosen]
        for left, order in chosen:
            if left < -1:
                heapq.heappush(heap, (left + 1, order))
