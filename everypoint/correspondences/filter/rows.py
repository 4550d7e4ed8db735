"""Turn the rows of sparse sources into matches tables, and join several tables."""

from __future__ import annotations

import dataclasses
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

import numpy as np
import torch
from numpy.typing import ArrayLike

from everypoint.base.artifacts.matches import LONG_RANGE, Matches, MatchRows, to_fixed
from everypoint.correspondences.filter.appearance import FeatureMap, similarity
from everypoint.correspondences.filter.checked import Rejections
from everypoint.geometry import inside_index

BORDER = 1.0  # px; trackers collect points that have left the frame at its border


class PairRows(NamedTuple):
    """The matches of one ordered pair, as :class:`Matches` stores them."""

    fixed_i: np.ndarray  # uint16 [M, 2]
    fixed_j: np.ndarray  # uint16 [M, 2]
    flags: np.ndarray  # uint8 [M]
    score: np.ndarray  # float16 [M]


def grouped(
    rows: Mapping[tuple[int, int], Sequence[PairRows]],
    valid: Mapping[tuple[int, int], int],
    size: tuple[int, int],
    frames: int,
) -> Matches:
    """The table of the rows of each pair (i, j), whose number of valid pixels is ``valid``."""
    pairs = sorted(rows)
    points = np.empty((0, 2), np.uint16)
    parts = [PairRows(points, points, np.empty(0, np.uint8), np.empty(0, np.float16))]
    parts += [part for pair in pairs for part in rows[pair]]
    return Matches(
        pairs=np.array(pairs, np.int32).reshape(-1, 2),
        offsets=np.cumsum([0, *(sum(len(part.flags) for part in rows[pair]) for pair in pairs)], dtype=np.int64),
        **{name: np.concatenate([getattr(part, name) for part in parts]) for name in PairRows._fields},
        valid_count=np.array([valid[pair] for pair in pairs], np.int64),
        size=size,
        frames=frames,
    )


def long_range_rows(i: ArrayLike, j: ArrayLike, xy_i: np.ndarray, xy_j: np.ndarray, cosine: np.ndarray) -> MatchRows:
    """Long-range matches of index points [M, 2], scored by their ``cosine`` [M]. Frames are [M], or one for all."""
    frames = (np.full(len(cosine), frame, np.int32) for frame in (i, j))
    values = (array.astype(np.float32) for array in (xy_i, xy_j, cosine.clip(0, 1)))
    return MatchRows(*frames, *values, np.full(len(cosine), LONG_RANGE, np.uint8))


def table_of(rows: MatchRows, size: tuple[int, int], frames: int, per_pair: int, seed: int) -> Matches:
    """Make a table of rows in both directions, with at most ``per_pair`` rows per ordered pair.

    Drops rows that end outside the frame or within ``BORDER`` px of its edge, and rows from a frame to itself. If a
    pair has too many rows, a random part is kept, which depends only on the seed, the pair and its rows. Both
    directions keep the same rows. ``valid_count`` is the number of rows before this choice.

    Args:
        rows: the matches, each in one direction, in index coordinates.
        size: (H, W) of the frames.
        frames: number of frames T.
        per_pair: largest number of rows per pair.
        seed: seed of the random choice.
    """
    height, width = size
    inner = [inside_index(xy - BORDER, height - 2 * BORDER, width - 2 * BORDER) for xy in (rows.xy_i, rows.xy_j)]
    rows = rows[inner[0] & inner[1] & (rows.frame_i != rows.frame_j)]
    swapped = rows.swapped()
    lower = MatchRows.join([rows[rows.frame_i < rows.frame_j], swapped[swapped.frame_i < swapped.frame_j]])
    ends, score = [to_fixed(xy, size) for xy in (lower.xy_i, lower.xy_j)], lower.score.astype(np.float16)
    keys = lower.frame_i.astype(np.int64) * frames + lower.frame_j
    order = np.argsort(keys, kind="stable")
    found, valid = {}, {}
    for part in np.split(order, np.unique(keys[order], return_index=True)[1])[1:]:
        i, j = int(lower.frame_i[part[0]]), int(lower.frame_j[part[0]])
        valid[i, j] = valid[j, i] = len(part)
        if len(part) > per_pair:
            part = part[np.sort(np.random.default_rng([seed, i, j]).permutation(len(part))[:per_pair])]
        found[i, j] = [PairRows(ends[0][part], ends[1][part], lower.flags[part], score[part])]
        found[j, i] = [PairRows(ends[1][part], ends[0][part], lower.flags[part], score[part])]
    return grouped(found, valid, size, frames)


def join_tables(tables: Sequence[Matches], size: tuple[int, int], frames: int) -> Matches:
    """Join several tables of one video. Rows are grouped by pair (i, j) and, within a pair, in the order of the tables.

    Raises :class:`ValueError` if the frame sizes differ.
    """
    if any(tuple(table.size) != tuple(size) for table in tables):
        raise ValueError("the tables belong to videos of different sizes")
    rows: dict[tuple[int, int], list[PairRows]] = defaultdict(list)
    valid = Counter[tuple[int, int]]()
    for table in tables:
        for p, (i, j) in enumerate(table.pairs.tolist()):
            part = slice(*table.offsets[p : p + 2])
            rows[i, j].append(PairRows(*(getattr(table, name)[part] for name in PairRows._fields)))
            valid[i, j] += int(table.valid_count[p])
    return grouped(rows, valid, size, frames)


def alike_rows(
    table: Matches, maps: Callable[[int], FeatureMap], threshold: float, rejections: Rejections
) -> np.ndarray:
    """Which rows of a table have similar features at both ends (cosine above ``threshold``), bool [M]."""
    alike = np.zeros(len(table), bool)
    points = table.xy_i, table.xy_j  # each access decodes the whole table
    for pair, (i, j) in enumerate(table.pairs.tolist()):
        rows = slice(*table.offsets[pair : pair + 2])
        first, second = maps(i), maps(j)
        ends = [torch.from_numpy(xy[rows]).to(first.rows.device) for xy in points]
        alike[rows] = (similarity(first, ends[0], second, ends[1]) > threshold).cpu().numpy()
        rejections.add(abs(i - j), len(ends[0]), unlike=int(np.count_nonzero(~alike[rows])))
    return alike


def chosen_rows(table: Matches, keep: np.ndarray) -> Matches:
    """The table with only the rows marked in ``keep`` bool [M]. All pairs stay."""
    kept = np.bincount(table.rows_pair[keep], minlength=len(table.pairs))
    return dataclasses.replace(
        table,
        offsets=np.cumsum([0, *kept], dtype=np.int64),
        **{name: getattr(table, name)[keep] for name in PairRows._fields},
    )
