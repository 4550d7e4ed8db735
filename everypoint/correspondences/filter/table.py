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
from everypoint.base.numerics.transfers import download
from everypoint.correspondences.filter.appearance import similarity
from everypoint.correspondences.filter.chain import chained_pairs
from everypoint.correspondences.filter.filter import score
from everypoint.correspondences.filter.reservoir import (
    draw,
    favouring,
    integer_weights,
    rows_per_pair,
    shuffled,
    table_weights,
    total_and_least,
)
from everypoint.correspondences.filter.rows import PairRows, grouped
from everypoint.correspondences.filter.video import MatchVideo
from everypoint.correspondences.flow.on_device import decoded, encoded

logger = logging.getLogger(__name__)

CHAINED_TRUST = 0.5  # score of a chained match before appearance, as its error over the whole gap is unknown


class _PairMask(NamedTuple):
    """The valid pixels of an ordered pair, on the device."""

    valid: Tensor  # bool [H * W]
    counts: Tensor  # int64 [4], those of :class:`_PairCounts`
    flow: Tensor | None = None  # int16 [H * W, 2], the encoded flow of a chained pair


class _PairCounts(NamedTuple):
    """The number of a pair's pixels in each class."""

    cycle: int
    occluded: int
    vetoed: int
    chained: int  # how many of those in ``cycle`` come from the chain


class SubjectShare(NamedTuple):
    """The least share of a pair's rows that the subject gets where not all valid pixels fit into the table."""

    masks: np.ndarray  # bool [T, h, w], whose cells tile the frame
    share: float


def build_matches(
    video: MatchVideo, seed: int, *, frames: int | None = None, taken: int = 0, subject: SubjectShare | None = None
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
        subject: None draws its pixels like all others.

    Returns:
        The table, with pairs ordered by (i, j), and the statistics (see :func:`statistics`).
    """
    store, options, depth_mask = video.store, video.options, video.depth_mask
    pairs = {i: sorted(j for j in store.targets(i) if store.has(j, i)) for i in store.sources()}
    known = [(i, j) for i in store.sources() for j in store.targets(i)]
    total = sum(map(len, pairs.values()))
    limit = rows_per_pair(options, total, taken)
    order = shuffled(len(video.pixels), seed, video.pixels.device)
    counts: dict[tuple[int, int], _PairCounts] = {}
    rows: dict[tuple[int, int], list[PairRows]] = {}
    with Progress(total, "matches", unit="pairs", logger=logger) as progress:
        for i, targets in pairs.items():
            for j, classes, chosen in _source_rows(video, i, targets, order, seed, limit, subject):
                counts[i, j] = classes
                rows[i, j] = [chosen]
                progress.advance()
    if frames is None:
        frames = 1 + max((max(pair) for pair in known), default=0)
    matches = grouped(rows, {pair: of.cycle + of.occluded for pair, of in counts.items()}, store.size, frames)
    report = statistics(counts, matches, len(known) - len(counts), video)
    return matches, report | {"per_pair": limit, "depth_kept": None if depth_mask is None else float(depth_mask.mean())}


def _source_rows(
    video: MatchVideo, i: int, targets: list[int], order: Tensor, seed: int, limit: int, subject: SubjectShare | None
) -> Iterator[tuple[int, _PairCounts, PairRows]]:
    """Yield the class counts and the sampled matches for each target of source frame i.

    Counts and matches are each downloaded once, to limit synchronizations with a GPU.
    """
    if not targets:
        return
    masks = dict((_chained_masks if video.options.chain else _direct_masks)(video, i, targets))
    uses = torch.zeros_like(order, dtype=torch.int32)  # per pixel, the targets in which it has a match
    for mask in masks.values():
        uses += mask.valid
    by_uses = table_weights(np.arange(len(targets) + 1), video.options)
    weights = integer_weights(by_uses.astype(np.float32), order.device)[uses]
    on_subject = video.at_pixels(subject.masks[i]) if subject else None

    def weights_of(mask: _PairMask) -> Tensor:
        valid = weights * mask.valid
        return favouring(valid, on_subject, subject.share, limit) if subject else valid

    per_pair = [torch.cat([total_and_least(weights_of(masks[j])), masks[j].counts]) for j in targets]
    counts, tables = [], []
    for j, (total, least, *classes) in zip(targets, torch.stack(per_pair).tolist(), strict=True):
        mask = masks.pop(j)
        chosen = draw(weights_of(mask), order, limit, seed, (i, j), known=(total, least))
        counts.append(_PairCounts(*classes))
        tables.append(_rows(video, i, j, chosen, None if mask.flow is None else mask.flow[chosen]))
    yield from zip(targets, counts, (_stored(table, video.store.size) for table in download(tables)), strict=True)


def _counts(*flags: Tensor) -> Tensor:
    """The number of set flags in each mask."""
    return torch.stack([mask.count_nonzero() for mask in flags])


def _direct_masks(video: MatchVideo, i: int, targets: Sequence[int]) -> Iterator[tuple[int, _PairMask]]:
    kept = video.kept(i)
    for j in targets:
        classes = video.classes(i, j)
        cycle, occluded = classes.cycle & kept, classes.occluded & kept
        yield j, _PairMask(cycle | occluded, _counts(cycle, occluded, classes.vetoed, torch.zeros_like(cycle)))


def _chained_masks(video: MatchVideo, i: int, targets: Sequence[int]) -> Iterator[tuple[int, _PairMask]]:
    kept = video.kept(i)
    for j, pair in chained_pairs(video, i, targets):
        flow = encoded(pair.flow)  # int16, as on disk; flows it cannot represent are no matches
        usable = kept & (torch.minimum(*flow.unbind(-1)) != int(NOT_REPRESENTABLE))
        cycle, occluded = pair.cycle & usable, pair.occluded & usable
        yield j, _PairMask(cycle | occluded, _counts(cycle, occluded, pair.vetoed, cycle & ~pair.direct), flow)


def _rows(video: MatchVideo, i: int, j: int, chosen: Tensor, chained: Tensor | None) -> Tensor:
    """The matches of chosen valid pixels (flat indices [N]) of a pair; ``chained`` are their summed flows int16 [N, 2].

    Pixels with a reliable direct flow use that flow and its score. The others use the chain. The result is float32
    [N, 6]: the point, its target, the flags and the score.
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
    return torch.column_stack([points, target, flags, trust])


def _stored(table: np.ndarray, size: tuple[int, int]) -> PairRows:
    """The result of :func:`_rows` in the types of the file."""
    points, target, flags, trust = table[:, :2], table[:, 2:4], table[:, 4], table[:, 5]
    return PairRows(to_fixed(points, size), to_fixed(target, size), flags.astype(np.uint8), trust.astype(np.float16))


def statistics(
    pairs: dict[tuple[int, int], _PairCounts], matches: Matches, unchecked: int, video: MatchVideo
) -> dict[str, Any]:
    """Statistics of the filter for ``filter.json``: shares of all pixels by gap, counts per pair, rows and options.

    ``kept`` is ``cycle`` + ``occluded``. ``appearance_vetoed`` pixels were cycle-consistent but looked different; it is
    missing where that check did not run. ``cycle_rejected`` is the rest. ``chained`` is the part of ``cycle``
    that comes from the chain.
    """
    pixels = matches.size[0] * matches.size[1]
    by_gap: dict[int, list[_PairCounts]] = {}
    for (i, j), mask in pairs.items():
        by_gap.setdefault(abs(i - j), []).append(mask)

    def shares(masks: list[_PairCounts], longest_gap: int) -> dict[str, Any]:
        total = pixels * max(len(masks), 1)
        share = {field: sum(getattr(mask, field) for mask in masks) / total for field in _PairCounts._fields}
        kept, vetoed = share["cycle"] + share["occluded"], share.pop("vetoed")
        share |= {"appearance_vetoed": vetoed} if video.checks_appearance(longest_gap) else {}
        return {"pairs": len(masks), "kept": kept, "cycle_rejected": max(0, 1 - kept - vetoed), **share}

    return {
        "by_gap": {gap: shares(by_gap[gap], gap) for gap in sorted(by_gap)},
        "all": shares(list(pairs.values()), max(by_gap, default=0)),
        "pairs": [
            {"i": i, "j": j, "cycle": mask.cycle, "occluded": mask.occluded, "vetoed": mask.vetoed, "rows": count}
            for ((i, j), mask), count in zip(pairs.items(), np.diff(matches.offsets).tolist(), strict=True)
        ],
        "pairs_without_reverse": unchecked,
        "rows": len(matches),
        "pixels": pixels,
        "size": list(matches.size),
        "options": video.options.model_dump(),
    }
