"""Runs the compiled loops of a training step on several cores, with equal bits for any number of threads.

A batch has fixed parts. Each part adds up its own gradient of the weights, and the caller adds those in order.
"""

import itertools
from collections.abc import Callable
from typing import Any

from everypoint.base.host.threads import for_each, thread_count
from everypoint.base.numerics.reproducible import subnormals_flushed

TILE = 64  # points whose hidden layers fit a processor's first cache
PART = 8 * TILE  # points


def part_count(points: int) -> int:
    """The number of parts of a batch."""
    return -(-points // PART)


def in_parts(loop: Callable[..., None], points: int, *arguments: Any) -> None:
    """Call ``loop(*arguments, begin, end)`` once per thread, each time for the points of some whole parts."""
    parts = part_count(points)
    threads = max(1, min(thread_count(), parts))
    edges = [min(parts * k // threads * PART, points) for k in range(threads + 1)]

    @subnormals_flushed()  # which is a setting of each thread
    def run(rows: tuple[int, int]) -> None:
        loop(*arguments, *rows)

    for_each(run, itertools.pairwise(edges))
