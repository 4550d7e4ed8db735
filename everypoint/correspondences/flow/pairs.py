"""Plan which ordered pairs of frames get a flow, and which of them each part computes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from everypoint.config.flow import Gaps, gaps_within


def plan_pairs(frames: int, gaps: Gaps) -> dict[int, list[int]]:
    """Targets of every source frame, sorted; (i, j) is planned exactly when (j, i) is, and never (i, i).

    >>> plan_pairs(4, (1, 2))
    {0: [1, 2], 1: [0, 2, 3], 2: [0, 1, 3], 3: [1, 2]}
    """
    chosen = gaps_within(frames, gaps)
    targets = {i: sorted(j for gap in chosen for j in (i - gap, i + gap) if 0 <= j < frames) for i in range(frames)}
    return {i: js for i, js in targets.items() if js}


def part_sources(plan: Mapping[int, Sequence[int]], part: tuple[int, int]) -> list[int]:
    """The source frames of part k of n (k from 0): consecutive frames with about equal numbers of targets.

    Each source belongs to exactly one part, and no part exceeds its fair share by more than the targets of one
    source.
    """
    k, n = part
    total = sum(len(targets) for targets in plan.values())
    chosen, before = [], 0
    for source in sorted(plan):
        count = len(plan[source])
        if (2 * before + count) * n // (2 * total) == k:
            chosen.append(source)
        before += count
    return chosen
