"""Long-range matches of dense features: mutual nearest neighbours among the cells of two frames, after eight rules.

For two frames i < j at least ``gap`` apart, a cell a of i and a cell b of j match if

1. each is the nearest neighbour of the other by cosine, among all cells of the frame,
2. they are similar (``similarity``),
3. neither has many similar cells in its own frame, as a patch of lawn has,
4. neither is too different from the cells around it, nor too similar (``local_range``),
5. the two nearest other matches of the pair are close in both frames; this rule is applied twice,
6. (each match is placed at the centres of its cells)
7. depth is reliable at both ends, and one cell of the depth mask around them,
8. rule 5 holds again for the remaining matches, in pixels.

Source: Song et al., Track Everything Everywhere Fast and Robustly, ECCV 2024, with the numbers of its program
OmniTrackFast. They suit DINOv2. With RAFT's encoder, whose neighbouring cells differ more, nothing passes rule 4.

Rules 3 and 4 concern single frames, so they are checked once per frame. This makes most comparisons between pairs of
frames unnecessary.
"""

from __future__ import annotations

import logging
import math
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from scipy.ndimage import binary_erosion
from torch import Tensor

from everypoint.base.artifacts.matches import MatchRows
from everypoint.base.host.progress import Progress
from everypoint.config.matches import Mutual
from everypoint.correspondences.filter.rows import long_range_rows
from everypoint.geometry import nearest_cells, raster_to_index
from everypoint.supervision.sources.base import SparseSource, SparseVideo

logger = logging.getLogger(__name__)

SIMILARITY_BYTES = {"cpu": 2**22, "cuda": 2**28}  # similarities computed at once; on a CPU they fit in the cache
BLOCK_BYTES = 2**28  # features of source frames in memory at once
LEAST_TRUSTED = 0.01  # with a smaller share of usable cells, the thresholds probably do not suit the features
WINDOW_BEFORE, WINDOW_AFTER = 5, 4  # rule 4 looks at cells x - 5 to x + 4; not centred, as in the original


class CellMatches(NamedTuple):
    """Matches of one frame with several source frames."""

    source: Tensor  # int64 [M], index of the source frame
    first: Tensor  # int64 [M], cell of the source frame, in row-major order
    second: Tensor  # int64 [M], cell of the other frame
    score: Tensor  # float32 [M]

    def only(self, chosen: Tensor) -> CellMatches:
        """The matches selected by a mask [M]."""
        return CellMatches(*(part[chosen] for part in self))


class Marks(NamedTuple):
    """Which cells of a frame pass the rules for single frames, bool [N]."""

    trusted: Tensor  # rules 3 and 4
    inside: Tensor  # rule 7


def pairs_apart(frames: int, gap: int, stride: int) -> list[tuple[int, int]]:
    """Pairs (i, j) of multiples of ``stride`` with j - i >= ``gap``, sorted."""
    return [(i, j) for i in range(0, frames, stride) for j in range(i + stride, frames, stride) if j - i >= gap]


# ------------------------------------------------------------------------------------------- rules 1 and 2


def similarity_rows(columns: int, device: torch.device) -> int:
    """How many rows of a similarity matrix with this many columns are computed at once."""
    limit = SIMILARITY_BYTES["cpu" if device.type == "cpu" else "cuda"]
    return max(1, limit // (4 * max(columns, 1)))


def mutual_nearest(
    first: Tensor, second: Tensor, least: float, trusted: tuple[Tensor, Tensor] | None = None
) -> tuple[Tensor, Tensor, Tensor]:
    """Mutual nearest neighbours among unit vectors [N, C] and [M, C] with a cosine above ``least``.

    Returns rows of ``first`` (ascending) and of ``second``, int64 [K], and their cosines, float32 [K]. If several
    vectors are equally near, the first one counts. ``trusted`` are masks [N] and [M] of the vectors that may match; the
    others still count as neighbours.
    """
    candidates = torch.arange(len(first), device=first.device)
    if trusted is not None:
        candidates = candidates[trusted[0]]
    if not len(candidates) or not len(second):
        empty = candidates[:0]
        return empty, empty, first.new_empty(0)
    value, nearest, best = _both_ways(first if len(candidates) == len(first) else first[candidates], second)
    good = (value > least) & (value == best[nearest])
    if trusted is not None:
        good &= trusted[1][nearest]
    rows = good.nonzero()[:, 0]
    a, b, value = candidates[rows], nearest[rows], value[rows]
    if len(a) and len(candidates) < len(first):  # a vector that may not match may still be nearer to some b
        rest = first[~trusted[0]]
        parts = [(part @ rest.T).amax(1) for part in second[b].split(similarity_rows(len(rest), first.device))]
        nearer = torch.cat(parts) >= value
        a, b, value = a[~nearer], b[~nearer], value[~nearer]
    lowest = torch.full((len(second),), len(first), dtype=a.dtype, device=a.device).scatter_reduce(0, b, a, "amin")
    only = lowest[b] == a
    a, b = a[only], b[only]
    return a, b, torch.linalg.vecdot(first[a].double(), second[b].double()).float()


def _both_ways(first: Tensor, second: Tensor) -> tuple[Tensor, Tensor, Tensor]:
    """For each row of ``first`` the highest cosine and its index [N]; for each of ``second`` the highest cosine [M]."""
    values, places = [], []
    best = first.new_full((len(second),), -math.inf)
    for part in first.split(similarity_rows(len(second), first.device)):
        similarity = part @ second.T
        value, place = similarity.max(dim=1)
        values.append(value)
        places.append(place)
        best = torch.maximum(best, similarity.amax(dim=0))
    return torch.cat(values), torch.cat(places), best


# ------------------------------------------------------------------------------------------- rules 3 and 4


def distinct(units: Tensor, options: Mutual) -> Tensor:
    """Rule 3: which unit vectors [N, C] have fewer similar cells than ``options.lookalikes``, bool [N]."""
    parts = units.split(similarity_rows(len(units), units.device))
    counts = [((part @ units.T) > options.lookalike).sum(dim=1) for part in parts]
    return torch.cat(counts) < options.lookalikes


def local_sums(units: Tensor) -> Tensor:
    """Rule 4: for each cell, the sum of its cosines with the cells around it; [h, w, C] -> [h, w]."""
    h, w = units.shape[:2]
    size = WINDOW_BEFORE + 1 + WINDOW_AFTER
    padded = F.pad(units, (0, 0, WINDOW_BEFORE, WINDOW_AFTER, WINDOW_BEFORE, WINDOW_AFTER))
    columns = sum(padded[k : k + h] for k in range(size))  # [h, w + 9, C]
    window = sum(columns[:, k : k + w] for k in range(size))  # [h, w, C]
    return torch.linalg.vecdot(units, window)


def trusted_cells(units: Tensor, options: Mutual) -> Tensor:
    """Which unit vectors [h, w, C] pass rules 3 and 4, bool [h * w]."""
    sums = local_sums(units).flatten()
    low, high = options.local_range
    return (sums > low) & (sums < high) & distinct(units.flatten(0, 1), options)


# ------------------------------------------------------------------------------------------- rules 5, 7 and 8


def disc(radius: float, cell: tuple[float, float], grid: tuple[int, int]) -> Tensor:
    """Mask of the neighbours within ``radius`` of a cell of size (height, width), without itself: float32 [odd, odd].

    It is no larger than a ``grid`` (h, w) of cells needs.
    """
    reach = [min(math.ceil(radius / side), count - 1) for side, count in zip(cell, grid, strict=True)]
    dy, dx = (torch.arange(-r, r + 1, dtype=torch.float64) * side for r, side in zip(reach, cell, strict=True))
    inside = dy[:, None] ** 2 + dx**2 < radius**2
    inside[reach[0], reach[1]] = False
    return inside.float()


def supported(matches: CellMatches, sources: int, grid: tuple[int, int], neighbours: Tensor) -> Tensor:
    """Whether at least two other matches of the pair lie within ``neighbours`` (:func:`disc`) in both frames, bool [M].

    No two matches share a cell, so a convolution can count the matches around each cell.
    """
    taken = neighbours.new_zeros(2, sources, grid[0] * grid[1])
    ends = ((0, matches.source, matches.first), (1, matches.source, matches.second))
    for end in ends:
        taken[end] = 1
    padding = (neighbours.shape[0] // 2, neighbours.shape[1] // 2)
    counts = F.conv2d(taken.reshape(-1, 1, *grid), neighbours[None, None], padding=padding).reshape(taken.shape)
    return (counts[ends[0]] > 1.5) & (counts[ends[1]] > 1.5)


def inside_mask(mask: np.ndarray, grid: tuple[int, int]) -> np.ndarray:
    """Rule 7: which cells of a grid (h, w) have their centre in the mask [mh, mw] eroded by 3 x 3, bool [h * w].

    Both cover the frame. The outside of the frame does not erode the mask.
    """
    eroded = binary_erosion(mask, np.ones((3, 3)), border_value=1)
    rows, columns = (nearest_cells(m, n) for m, n in zip(mask.shape, grid, strict=True))
    return eroded[rows[:, None], columns].reshape(-1)


# ------------------------------------------------------------------------------------------- the source


class MutualSource(SparseSource):
    """Mutual nearest neighbours of the features chosen in the preset; published for DINOv2."""

    def describe(self) -> dict[str, Any]:
        return {"source": "mutual"} | self._options.model_dump(mode="json", exclude={"features"})

    @torch.inference_mode()
    def rows(self, video: SparseVideo, seed: int) -> MatchRows:
        """See :class:`everypoint.supervision.sources.base.SparseSource`. ``seed`` has no effect."""
        grid, gap = video.features.shape[1:3], self._options.gap
        pairs = pairs_apart(len(video.features), gap, self._options.stride)
        marks = {t: self._marks(video, t) for t in sorted({frame for pair in pairs for frame in pair})}
        _log_trusted(marks, video.meta.name)
        near = self._near(grid, video.meta.size)
        parts, firsts = [], sorted({i for i, _ in pairs})
        at_once = max(1, BLOCK_BYTES // (4 * video.features[0].size))
        with Progress(len(pairs), "mutual nearest neighbours", unit="pairs", logger=logger) as progress:
            for block in (firsts[k : k + at_once] for k in range(0, len(firsts), at_once)):
                units = {i: self._units(video.features[i]).flatten(0, 1) for i in block}
                for j in sorted({j for i, j in pairs if i in units}):
                    sources = [i for i in block if j - i >= gap]
                    second = units[j] if j in units else self._units(video.features[j]).flatten(0, 1)
                    matches = self._nearest([units[i] for i in sources], second, [marks[i] for i in sources], marks[j])
                    matches = _filtered(matches, [marks[i] for i in sources], marks[j], grid, near)
                    parts.append(_to_rows(matches, sources, j, grid, video.meta.size))
                    progress.advance(len(sources))
        return MatchRows.join(parts)

    def _units(self, features: np.ndarray) -> Tensor:
        """Normalise the features [h, w, C] of one frame to float32 vectors of length 1."""
        return F.normalize(torch.from_numpy(np.array(features, np.float32)).to(self._device), dim=-1)

    def _marks(self, video: SparseVideo, t: int) -> Marks:
        """Apply the rules for single frames: 3, 4 and 7."""
        grid = video.features.shape[1:3]
        inside = np.ones(grid[0] * grid[1], bool)
        if video.depth_mask is not None:
            inside = inside_mask(video.depth_mask[t], grid)
        trusted = trusted_cells(self._units(video.features[t]), self._options)
        return Marks(trusted, torch.from_numpy(inside).to(self._device))

    def _near(self, grid: tuple[int, int], size: tuple[int, int]) -> tuple[Tensor, Tensor]:
        """The neighbours that count in rule 5 and in rule 8."""
        cell = (size[0] / grid[0], size[1] / grid[1])
        near = disc(self._options.support_cells, (1.0, 1.0), grid)
        return near.to(self._device), disc(self._options.support_pixels, cell, grid).to(self._device)

    def _nearest(self, firsts: Sequence[Tensor], second: Tensor, marks: Sequence[Marks], other: Marks) -> CellMatches:
        """Apply rules 1 to 4 between each of several frames and another one."""
        each = [
            mutual_nearest(first, second, self._options.similarity, (mark.trusted, other.trusted))
            for first, mark in zip(firsts, marks, strict=True)
        ]
        source = [torch.full_like(a, k) for k, (a, _, _) in enumerate(each)]
        return CellMatches(torch.cat(source), *(torch.cat(parts) for parts in zip(*each, strict=True)))


def _filtered(
    matches: CellMatches, marks: Sequence[Marks], other: Marks, grid: tuple[int, int], near: tuple[Tensor, Tensor]
) -> CellMatches:
    """Apply rules 5, 7 and 8 to matches between the frames of ``marks`` and another one."""
    for _ in range(2):
        matches = matches.only(supported(matches, len(marks), grid, near[0]))
    inside = torch.stack([mark.inside for mark in marks])
    matches = matches.only(inside[matches.source, matches.first] & other.inside[matches.second])
    return matches.only(supported(matches, len(marks), grid, near[1]))


def _log_trusted(marks: Mapping[int, Marks], name: str) -> None:
    """Log the share of cells that may match at all. A low share means that the thresholds do not suit the features."""
    if marks:
        share = float(torch.stack([mark.trusted for mark in marks.values()]).float().mean())
        level = logging.INFO if share > LEAST_TRUSTED else logging.WARNING
        message = "%s: %.1f %% of the cells pass lookalikes and local_range, whose defaults suit DINOv2"
        logger.log(level, message, name, 100 * share)


def _to_rows(
    matches: CellMatches, sources: Sequence[int], j: int, grid: tuple[int, int], size: tuple[int, int]
) -> MatchRows:
    """Rule 6: convert matches of cells to rows with index coordinates of the cells' centres."""
    source, first, second, score = (part.cpu().numpy() for part in matches)
    cell = np.array([size[1] / grid[1], size[0] / grid[0]])
    centres = [
        raster_to_index((np.stack([ends % grid[1], ends // grid[1]], 1) + 0.5) * cell) for ends in (first, second)
    ]
    return long_range_rows(np.asarray(sources)[source], j, *centres, score)


SOURCE = MutualSource
