"""The filter before long tracks: masks of the flows and tracks that pass the cycle check and the appearance check.

Flows get OmniMotion's checks, see :mod:`.filter`. The flows and tracks themselves stay as their networks gave them, so
another threshold runs no network again.
"""

import collections
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np
import torch
import torch.nn.functional as F

from everypoint.base.artifacts.flows import FlowStore
from everypoint.base.host.progress import Progress
from everypoint.base.track_arrays import batches
from everypoint.config.flow import POWERS
from everypoint.correspondences.filter.appearance import FeatureMap
from everypoint.correspondences.filter.pixel_masks import pixel_masks
from everypoint.correspondences.filter.video import MatchVideo

TRACKS_AT_ONCE = 4096
OUTCOMES = "cycle_rejected", "appearance_vetoed", "kept"  # the shares in filter.json


class UncheckedTracks(NamedTuple):
    """N tracks of a tracker or a file in all T frames."""

    xy: np.ndarray  # [T, N, 2], index points
    visible: np.ndarray  # bool [T, N], by the tracker's own judgement
    cycle_error: np.ndarray  # [T, N], px from the track that leads back; 0 if the tracker has none
    start: np.ndarray  # int [N], the frames of the queries

    @classmethod
    def one_way(cls, xy: np.ndarray, visible: np.ndarray) -> UncheckedTracks:
        """Tracks that were not tracked back. The first visible frame of each counts as that of its query."""
        return cls(xy, visible, np.zeros(visible.shape, np.float32), visible.argmax(0))


class Rejections:
    """Counts the correspondences that each check rejects, by their gap in frames."""

    def __init__(self) -> None:
        # By gap: how many have had each outcome, and below that how many could have had it.
        self._counts: dict[int, np.ndarray] = collections.defaultdict(lambda: np.zeros((2, len(OUTCOMES)), np.int64))

    def add(self, gap: int, tried: int, *, inconsistent: int | None = None, unlike: int | None = None) -> None:
        """Count some correspondences, and those that the cycle check and then the appearance check have rejected.

        None stands for a check that did not run.
        """
        kept = tried - (inconsistent or 0) - (unlike or 0)
        for column, count in enumerate((inconsistent, unlike, kept)):
            if count is not None:
                self._counts[gap][:, column] += count, tried

    def statistics(self) -> dict[str, Any]:
        """The content of ``filter.json``: shares of the correspondences, by gap and in all.

        A check has a share only where it ran, and only of the flows and tracks to which it applies.
        """

        def shares(counts: np.ndarray) -> dict[str, float]:
            return {name: count / tried for name, count, tried in zip(OUTCOMES, *counts.tolist(), strict=True) if tried}

        by_gap = {gap: shares(counts) for gap, counts in sorted(self._counts.items()) if counts.any()}
        return {"by_gap": by_gap, "all": shares(sum(self._counts.values(), np.zeros((2, len(OUTCOMES)))))}


def _pairs(store: FlowStore) -> list[tuple[int, int]]:
    """The pairs of frames whose flows are chained, in the order of their masks."""
    pairs = ((i, j) for i in store.sources() for j in sorted(store.targets(i)))
    return [(i, j) for i, j in pairs if abs(i - j) in POWERS and store.has(j, i)]


def check_flows(video: MatchVideo, rejections: Rejections) -> np.ndarray:
    """The bits of :class:`FlowMasks`, uint8 [pairs, H * W / 8]. A flow that leaves the frame fails the cycle check."""
    pairs = _pairs(video.store)
    bits = np.empty((len(pairs), (len(video.pixels) + 7) // 8), np.uint8)
    with Progress(len(pairs), "filter", unit="pairs") as progress:
        for number, ((i, j), (kept, vetoed)) in enumerate(zip(pairs, pixel_masks(video, pairs), strict=True)):
            bits[number] = np.packbits(kept, bitorder="little")
            unlike = int(np.count_nonzero(vetoed)) if video.checks_appearance(abs(i - j)) else None
            rejections.add(abs(i - j), len(kept), inconsistent=int(np.count_nonzero(~(kept | vetoed))), unlike=unlike)
            progress.advance()
    return bits


class FlowMasks:
    """One bit per pixel and flow of a store, which is set where that flow has passed the filter."""

    def __init__(self, bits: np.ndarray, store: FlowStore) -> None:
        pairs = np.array(_pairs(store), np.int64).reshape(-1, 2)
        self._bits, self._size = bits, store.size
        self._numbers = np.zeros((pairs.max(initial=0) + 1,) * 2, np.int64)  # of the masks, by source and target
        self._numbers[*pairs.T] = np.arange(len(pairs))

    def passed(self, i: int | np.ndarray, j: int | np.ndarray, xy: np.ndarray) -> np.ndarray:
        """Whether the flows i -> j have passed at the pixels nearest to index points [N, 2], bool [N]."""
        nearest = np.rint(np.nan_to_num(xy))
        x, y = nearest.clip(0, np.subtract(self._size[::-1], 1)).astype(np.int64).T
        byte, bit = np.divmod(y * self._size[1] + x, 8)
        return np.asarray((self._bits[self._numbers[i, j], byte] >> bit) & 1, bool)


def check_tracks(
    tracks: UncheckedTracks,
    cycle_threshold: float | None,
    maps: Callable[[int], FeatureMap] | None,
    appearance_threshold: float | None,
    rejections: Rejections,
) -> np.ndarray:
    """Where tracks are visible, return to their queries, and look like them; bool [T, N].

    A check without a threshold does not run. Rejections count by the distance from the query, rounded up to a power of
    two or to the longest gap of the video.
    """
    kept = np.zeros_like(tracks.visible)
    for columns in batches(len(tracks.start), TRACKS_AT_ONCE):
        some = UncheckedTracks._make([*(of[:, columns] for of in tracks[:3]), tracks.start[columns]])
        passed, rejected = some.visible.copy(), {}
        if cycle_threshold is not None:
            rejected["inconsistent"] = passed & ~(some.cycle_error <= cycle_threshold)
            passed &= ~rejected["inconsistent"]
        if maps is not None and appearance_threshold is not None:
            rejected["unlike"] = passed & ~(_cosines_with_queries(some, maps) >= appearance_threshold)
            passed &= ~rejected["unlike"]
        kept[:, columns] = passed
        distance = np.abs(np.arange(len(kept))[:, None] - some.start)
        for gap in (2**power for power in range(len(kept).bit_length() + 1)):
            counted = (distance > gap // 2) & (distance <= gap)
            counts = {check: int(mask[counted].sum()) for check, mask in rejected.items()}
            rejections.add(min(gap, len(kept) - 1), int(some.visible[counted].sum()), **counts)
    return kept


def _cosines_with_queries(tracks: UncheckedTracks, maps: Callable[[int], FeatureMap]) -> np.ndarray:
    """The similarity [T, N] of the features along tracks with those at their queries."""
    xy, start = maps(0).rows.new_tensor(tracks.xy), maps(0).rows.new_tensor(tracks.start)[:, None]
    own = xy.new_zeros(len(start), maps(0).rows.shape[1])
    for t in np.unique(tracks.start).tolist():
        own = torch.where(start == t, maps(t).sample(xy[t]), own)
    return torch.stack([F.cosine_similarity(own, maps(t).sample(at)) for t, at in enumerate(xy)]).cpu().numpy()
