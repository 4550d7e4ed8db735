"""Cues from the support points, which are tracked all over a video.

If those at a candidate's place have come from somewhere else, that place shows another surface: the point is occluded,
or the candidate is wrong. This also holds where both surfaces have the same colour.
"""

from collections.abc import Sequence

import numpy as np
from scipy.spatial import cKDTree

from everypoint.base.track_arrays import TrackArrays
from everypoint.geometry import length
from everypoint.trackers.confidence.regression import Predictors

NEAREST = 5  # support points that are compared with a candidate
NEAR_PX = 6.0  # from a candidate, at which one has half of its weight
SAME_MOTION_PX = 8.0  # between two displacements that count as half equal
RECENT_FRAMES = 6
CUES = "agrees recently", "objects recently", "agrees", "objects", "visible", "alike"

# The first frame of some support points, and their tracks. Their confidence is the cosine with their own starts.
SupportBlock = tuple[int, TrackArrays]


class SupportCues:
    """The cues from some ``blocks`` of support points. All batches of queries share its k-d trees."""

    def __init__(self, blocks: Sequence[SupportBlock]) -> None:
        self._blocks, self._trees = blocks, dict[tuple[int, int], cKDTree]()

    def of(self, xy: np.ndarray, own: np.ndarray) -> Predictors:
        """The cues [K, T, N] of candidates [K, T, N, 2] whose queries lie in the frames ``own`` [N].

        Each frame uses the block whose ends are farthest from it. If a query lies outside that block, the first
        candidate at the block's nearer end stands in for it. All cues are 0 in frames without a block.
        """
        cues, times = np.zeros((len(CUES), *xy.shape[:3]), np.float32), np.arange(xy.shape[1])
        ends = [(first, first + len(of.visible) - 1) for first, of in self._blocks]
        margins = np.array([np.minimum(times - first, last - times) for first, last in ends])
        for number, (first, support) in enumerate(self._blocks):
            inside, starts = xy[:, first : first + len(support.visible)], own.clip(*ends[number]) - first
            neighbours = np.empty((len(own), NEAREST), int)  # of the queries
            for t in np.unique(starts):
                neighbours[starts == t] = self._nearest_visible(number, t, inside[0, t, starts == t])[1]
            for t in times[(margins.argmax(0) == number) & (margins[number] >= 0)] - first:
                visible, alike = (4 * of[t, neighbours].mean(1) - 2 for of in (support.visible, support.confidence))
                votes = _votes(support, inside, t, starts, *self._nearest_visible(number, t, inside[:, t]))
                cues[:, :, first + t] = np.broadcast_arrays(*votes, visible, alike)
        return {f"support {name}": values for name, values in zip(CUES, cues, strict=True)}

    def _nearest_visible(self, block: int, t: int, xy: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """The distances and numbers [..., NEAREST] of the support points nearest to points [..., 2] of a block's frame.

        Only visible ones count. Where these are too few, the distance is infinite and the number is 0.
        """
        support = self._blocks[block][1]
        shown = np.flatnonzero(support.visible[t])
        if (block, t) not in self._trees:
            self._trees[block, t] = cKDTree(support.tracks[t, shown], balanced_tree=False)
        distance, index = self._trees[block, t].query(np.nan_to_num(xy), NEAREST)
        return distance, np.append(shown, 0)[index]


def _votes(
    support: TrackArrays, xy: np.ndarray, t: int, starts: np.ndarray, distance: np.ndarray, members: np.ndarray
) -> list[np.ndarray]:
    """The weights [K, N] of the support points near candidates in frame t that have moved like them, and of the others.

    Both come twice, as logarithms: for the motion in the last ``RECENT_FRAMES``, and since the frames ``starts`` [N].
    Those support points are the ``members`` [K, N, NEAREST], at this ``distance``.
    """
    weight = support.confidence[t, members].clip(0.05) ** 2 / (1 + (distance / NEAR_PX) ** 2)
    offsets, votes = support.tracks[t, members] - xy[:, t, :, None], []
    for earlier in (starts.clip(t - RECENT_FRAMES, t + RECENT_FRAMES), starts):
        positions, visible, alike = (of[earlier[:, None], members] for of in support)
        change = positions - xy[:, earlier, np.arange(len(starts)), None] - offsets
        agrees = 1 / (1 + (length(change) / SAME_MOTION_PX) ** 2)
        votes += [np.vecdot(weight * visible * alike.clip(0), share) for share in (agrees, 1 - agrees)]
    return [np.log(0.05 + of) + 1.5 for of in votes]
