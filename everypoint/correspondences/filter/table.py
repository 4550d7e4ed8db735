"""Build the matches table from stored flows, one source frame at a time, with bounded memory."""

from __future__ import annotations

import logging
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

import numpy as np
import torch
from torch import Tensor

from everypoint.base.artifacts.flows import NOT_REPRESENTABLE
from everypoint.base.artifacts.matches import CYCLE, OCCLUDED, Matches, to_fixed
from everypoint.base.host.progress import Progress
from everypoint.config.matches import MatchOptions
from everypoint.correspondences.filter.appearance import similarity
from everypoint.correspondences.filter.chain import chained_pairs
from everypoint.correspondences.filter.filter import score
from everypoint.correspondences.filter.reservoir import count_weights, draw, rows_per_pair, shuffled
from everypoint.correspondences.filter.rows import PairRows, grouped
from everypoint.correspondences.filter.video import MatchVideo
from everypoint.correspondences.flow.on_device import decoded, encoded

logger = logging.getLogger(__name__)

CHAINED_TRUST = 0.5  # score of a chained match before appearance, as its error over the whole gap is unknown


class _PairMask(NamedTuple):
    """The valid pixels of an ordered pair, on the device, and the number of pixels in each class."""

    valid: Tensor  # bool [H * W]
    cycle: int
    occluded: int
    vetoed: int
    chained: int = 0  # how many of those in ``cycle`` come from the chain
    flow: Tensor | None = None  # int16 [H * W, 2], the encoded flow of a chained pair


def build_matches(
    video: MatchVideo, seed: int, *, frames: int | None = None, taken: int = 0
) -> tuple[Matches, dict[str, Any]]:
    """Filter the flows of all pairs of a video and choose matches from each.

    A pair can only be checked if the store has flows in both directions. Others are left out and counted in the
    statistics. Source frames are processed one after another: first all pairs of a source are filtered, which gives the
    number of valid targets of each pixel, then the rows of each pair are chosen. Memory is needed for two flows,
    twice the table, and one byte per pixel and target of a source frame. ``chain`` adds 4 bytes per pixel and target,
    and 2 per pixel and frame. All work per pixel stays on the device.

    Args:
        video: the flows and what checks them.
        seed: seed of the random choice. The rows of a pair depend only on (seed, i, j) and its valid pixels.
        frames: number of frames T; None for one more than the largest frame with a flow.
        taken: number of rows from other sources that count against the budget.

    Returns:
        The table, with pairs ordered by (i, j), and the statistics (see :func:`statistics`).
    """
    store, options, depth_mask = video.store, video.options, video.depth_mask
    pairs = {i: sorted(j for j in store.targets(i) if store.has(j, i)) for i in store.sources()}
    known = [(i, j) for i in store.sources() for j in store.targets(i)]
    total = sum(map(len, pairs.values()))
    limit = rows_per_pair(options, total, taken)
    order = shuffled(len(video.pixels), seed, video.pixels.device)
    masks: dict[tuple[int, int], _PairMask] = {}
    rows: dict[tuple[int, int], list[PairRows]] = {}
    with Progress(total, "matches", unit="pairs", logger=logger) as progress:
        for i, targets in pairs.items():
            for j, mask, chosen in _source_rows(video, i, targets, order, seed, limit):
                masks[i, j] = mask._replace(valid=torch.empty(0), flow=None)  # only its counts
                rows[i, j] = [chosen]
                progress.advance()
    if frames is None:
        frames = 1 + max((max(pair) for pair in known), default=0)
    matches = grouped(rows, {pair: mask.cycle + mask.occluded for pair, mask in masks.items()}, store.size, frames)
    report = statistics(masks, matches, len(known) - len(masks), options)
    return matches, report | {"per_pair": limit, "depth_kept": None if depth_mask is None else float(depth_mask.mean())}


def _source_rows(
    video: MatchVideo, i: int, targets: list[int], order: Tensor, seed: int, limit: int
) -> Iterator[tuple[int, _PairMask, PairRows]]:
    """Filter all pairs of source frame i, then choose the rows of each."""
    masks = dict((_chained_masks if video.options.chain else _direct_masks)(video, i, targets))
    counts = torch.zeros_like(order, dtype=torch.int32)
    for mask in masks.values():
        counts += mask.valid
    by_count = count_weights(np.arange(len(targets) + 1))  # as OmniMotion: pixels that few pairs have come first
    weights = torch.from_numpy(by_count).float().to(order.device)[counts]
    for j in targets:
        mask = masks.pop(j)
        chosen = draw(weights * mask.valid, order, limit, seed, (i, j))
        yield j, mask, _rows(video, i, j, chosen, None if mask.flow is None else mask.flow[chosen])


def _counts(*flags: Tensor) -> list[int]:
    """The number of set flags in each mask, with one wait for the device."""
    return torch.stack([mask.count_nonzero() for mask in flags]).tolist()


def _direct_masks(video: MatchVideo, i: int, targets: Sequence[int]) -> Iterator[tuple[int, _PairMask]]:
    kept = video.kept(i)
    for j in targets:
        classes = video.classes(i, j)
        cycle, occluded = classes.cycle & kept, classes.occluded & kept
        yield j, _PairMask(cycle | occluded, *_counts(cycle, occluded, classes.vetoed))


def _chained_masks(video: MatchVideo, i: int, targets: Sequence[int]) -> Iterator[tuple[int, _PairMask]]:
    kept = video.kept(i)
    for j, pair in chained_pairs(video, i, targets):
        flow = encoded(pair.flow)  # int16, as on disk; flows it cannot represent are no matches
        usable = kept & (torch.minimum(*flow.unbind(-1)) != int(NOT_REPRESENTABLE))
        cycle, occluded = pair.cycle & usable, pair.occluded & usable
        yield j, _PairMask(cycle | occluded, *_counts(cycle, occluded, pair.vetoed, cycle & ~pair.direct), flow)


def _rows(video: MatchVideo, i: int, j: int, chosen: Tensor, chained: Tensor | None) -> PairRows:
    """The matches of chosen valid pixels (flat indices [N]) of a pair; ``chained`` are their summed flows int16 [N, 2].

    Pixels with a reliable direct flow use that flow and its score. The others use the chain.
    """
    points, classes = video.pixels[chosen], video.classes(i, j, chosen, for_score=True)
    target, trust = classes.target, score(classes, video.options)
    flags = classes.cycle * CYCLE + classes.occluded * OCCLUDED
    if chained is not None:
        summed = points + decoded(chained)
        other = ~(classes.cycle | classes.occluded)
        target, flags = torch.where(other[:, None], summed, target), torch.where(other, CYCLE, flags)
        first, second = video.map(i), video.map(j)
        alike = 1.0 if first is None else similarity(first, points, second, summed).clamp(0, 1)
        trust = torch.where(other, CHAINED_TRUST * alike, trust)
    size = video.store.size
    return PairRows(
        to_fixed(points.cpu().numpy(), size),
        to_fixed(target.cpu().numpy(), size),
        flags.to(torch.uint8).cpu().numpy(),
        trust.to(torch.float16).cpu().numpy(),
    )


def statistics(
    pairs: dict[tuple[int, int], _PairMask], matches: Matches, unchecked: int, options: MatchOptions
) -> dict[str, Any]:
    """Statistics of the filter for ``filter.json``: shares of all pixels by gap, counts per pair, rows and options.

    ``kept`` is ``cycle`` + ``occluded``. ``appearance_vetoed`` pixels were cycle-consistent but looked different.
    ``chained`` is the part of ``cycle`` that comes from the chain.
    """
    pixels = matches.size[0] * matches.size[1]
    by_gap: dict[int, list[_PairMask]] = {}
    for (i, j), mask in pairs.items():
        by_gap.setdefault(abs(i - j), []).append(mask)

    def shares(masks: list[_PairMask]) -> dict[str, Any]:
        fields = {"cycle": "cycle", "occluded": "occluded", "appearance_vetoed": "vetoed", "chained": "chained"}
        total = pixels * max(len(masks), 1)
        share = {key: sum(getattr(mask, field) for mask in masks) / total for key, field in fields.items()}
        return {"pairs": len(masks), "kept": share["cycle"] + share["occluded"], **share}

    return {
        "by_gap": {gap: shares(by_gap[gap]) for gap in sorted(by_gap)},
        "all": shares(list(pairs.values())),
        "pairs": [
            {"i": i, "j": j, "cycle": mask.cycle, "occluded": mask.occluded, "vetoed": mask.vetoed, "rows": count}
            for ((i, j), mask), count in zip(pairs.items(), np.diff(matches.offsets).tolist(), strict=True)
        ],
        "pairs_without_reverse": unchecked,
        "rows": len(matches),
        "pixels": pixels,
        "size": list(matches.size),
        "options": options.model_dump(),
    }
