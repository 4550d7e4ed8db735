"""Runs the compiled loops of a training step on several cores, with equal bits for any number of threads.

A batch has fixed parts. Each part adds up its own gradient of the weights, and the caller adds those in order.
"""

import itertools
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np

from everypoint.base.host.threads import for_each, thread_count
from everypoint.base.numerics.reproducible import subnormals_flushed
from everypoint.motion.layers.couplings import Pass

TILE = 64  # points whose hidden layers fit a processor's first cache
PART = 8 * TILE  # points


def stops_of(axes: Sequence[int], passes: Sequence[Pass]) -> np.ndarray:
    """The couplings [S, 4] of some passes in their order: block, axis, whether it is inverted, and pass."""
    blocks = list(enumerate(axes))
    rows = [
        (block, axis, inverse, number)
        for number, (_, inverse) in enumerate(passes)
        for block, axis in (reversed(blocks) if inverse else blocks)
    ]
    return np.array(rows, np.int64)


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
