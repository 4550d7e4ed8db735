"""Chaining: get more matches between distant frames by adding up the flows of adjacent frames.

From each source frame we go forward and backward in time. Where the direct flow of a pair is reliable, it is used.
Elsewhere the summed flow continues, as long as every step is cycle-consistent and the point still looks like its
source. Stored flows are never changed.

Source: OmniMotion, supplement A. (Its preprocessing overwrites its own input; ours does not.)
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import torch
from torch import Tensor

from everypoint.correspondences.filter.appearance import similarity
from everypoint.correspondences.filter.filter import rows_to_check
from everypoint.correspondences.filter.video import MatchVideo
from everypoint.geometry import inside_index, sample_index

WHOLE = 1 - 1e-4  # lower bound for a bilinear mask value whose pixels are all 1, because of rounding


class ChainedPair(NamedTuple):
    """The chained correspondences of N pixels of frame i in frame j."""

    flow: Tensor  # float32 [N, 2], the direct flow if reliable, else the chained one
    cycle: Tensor  # bool [N], reliable and visible in both frames
    occluded: Tensor  # bool [N], reliable although hidden in frame j
    vetoed: Tensor  # bool [N], direct flows that were consistent but failed the appearance check
    direct: Tensor  # bool [N], the flow is the direct one


def chained_pairs(
    video: MatchVideo, i: int, targets: Sequence[int], chosen: Tensor | None = None
) -> Iterator[tuple[int, ChainedPair]]:
    """Yield (j, pair) for all ``targets`` j: first forward in time from frame i, then backward.

    ``chosen`` are the flat indices [N] of the pixels to follow; None for all.
    """
    for direction in (1, -1):
        wanted = {j for j in targets if (j - i) * direction > 0}
        if wanted:
            yield from _walk(video, i, direction, wanted, chosen)


def _walk(
    video: MatchVideo, i: int, direction: int, wanted: set[int], chosen: Tensor | None
) -> Iterator[tuple[int, ChainedPair]]:
    image, last = video.image(i).reshape(3, -1).T, max(wanted, key=lambda j: (j - i) * direction)
    pixels = video.pixels
    if chosen is not None:
        image, pixels = image[chosen], pixels[chosen]
    flow = torch.zeros_like(pixels)
    ok = torch.ones(len(flow), dtype=torch.bool, device=flow.device)
    for j in range(i + direction, last + direction, direction):
        flow, ok = _step(video, j - direction, j, pixels, flow, ok)
        none = torch.zeros_like(ok)
        cycle = occluded = vetoed = none
        if video.store.has(i, j) and video.store.has(j, i):
            classes = video.classes(i, j, chosen)
            cycle, occluded, vetoed = classes.cycle, classes.occluded, classes.vetoed
            flow = torch.where((cycle | occluded)[:, None], classes.target - pixels, flow)
        target = pixels + flow
        ok = ok & ~cycle & ~occluded & inside_index(target, *video.store.size)
        rows = rows_to_check(ok)
        ok[rows] &= _looks_alike(video, i, j, pixels[rows], target[rows], image[rows])
        ok = ok | cycle
        if j in wanted:
            yield j, ChainedPair(flow, ok, occluded, vetoed, cycle | occluded)


def _step(video: MatchVideo, i: int, j: int, pixels: Tensor, flow: Tensor, ok: Tensor) -> tuple[Tensor, Tensor]:
    """Add the flow between the adjacent frames i and j at the points reached so far."""
    if not (video.store.has(i, j) and video.store.has(j, i)):
        # The chain is broken, but direct flows can start a new one
        return torch.full_like(flow, torch.nan), torch.zeros_like(ok)
    points = pixels + flow
    moved = flow + sample_index(video.flow(i, j), points)
    return moved, ok & (sample_index(video.adjacent_cycle(i, j), points)[:, 0] > WHOLE)


def _looks_alike(video: MatchVideo, i: int, j: int, pixels: Tensor, points: Tensor, colours: Tensor) -> Tensor:
    """Whether points [N, 2] of frame j have the colours and features of the ``pixels`` [N, 2] of frame i."""
    difference = sample_index(video.image(j), points) - colours  # [N, 3]
    alike = difference.square().sum(-1).sqrt() < video.options.chain_colour
    first, second = video.map(i), video.map(j)
    if first is None:
        return alike
    check = rows_to_check(alike)
    cosine = similarity(first, pixels[check], second, points[check])
    alike[check] &= cosine > video.options.chain_appearance
    return alike
