"""Compare given tracks with a cheap optical flow, to notice tracks that do not follow the video.

The flow is DIS between a few pairs of small frames, so the cost does not grow with the video. A *step* is the motion of
one track between the frames of such a pair. DIS makes mistakes too, so a step is compared only if:

* the track is visible in both frames, and the flow passes the cycle check there;
* the track or the flow moves, since any tracker is right about a background that stands still;
* the two agree, or the flow leads to a patch that is clearly more similar than the track's.

This finds gross faults, such as untrained weights, swapped axes or another scale. It does not measure accuracy.
"""

import functools
from collections.abc import Callable, Sequence
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.base.artifacts.matches import Matches, coordinate_scale
from everypoint.base.numerics.bilinear import read
from everypoint.config.flow import Dis
from everypoint.correspondences.flow.dis import DisSession
from everypoint.geometry import inside_index, length, scale_index, small_size

SIDE_PX = 320  # the longer side of the reduced frames; the next three lengths are in their pixels
MIN_MOTION_PX = 2.0
MAX_CYCLE_ERROR_PX = 1.0
TOLERANCE_PX, TOLERANCE_SHARE = 1.0, 0.2  # a step agrees within this distance plus this share of the flow's length
GAPS = (1, 4, 16)  # frames; the longer ones show slow motion
PAIRS_PER_GAP = 4
PATCH = np.mgrid[-3:4, -3:4].reshape(2, -1).T.astype(np.float32)  # offsets of its pixels
CLEARLY_WORSE = 1.5, 2.0  # factor and grey levels by which the track's patch difference must exceed the flow's
MAX_STEPS_PER_PAIR = 2048
MIN_STEPS = 30  # fewer prove nothing
MIN_AGREEING_SHARE = 0.5


class Agreement(NamedTuple):
    """How the steps of some tracks compare with the flow."""

    steps: int = 0  # that were compared
    agreeing: int = 0
    track_motion: float = 0.0  # the summed length of these steps, in pixels of the video
    flow_motion: float = 0.0  # the same for the flow

    @property
    def share(self) -> float:
        """The share of the steps that agree, 0..1; 0 if none was compared."""
        return self.agreeing / max(self.steps, 1)

    @property
    def contradicted(self) -> bool:
        """Whether the flow shows that the tracks are wrong. In a still video it can show nothing."""
        return self.steps >= MIN_STEPS and self.share < MIN_AGREEING_SHARE

    @property
    def confirmed(self) -> bool:
        """Whether the flow shows that the tracks follow the video."""
        return self.steps >= MIN_STEPS and not self.contradicted

    def plus(self, other: Agreement) -> Agreement:
        """The agreement of two groups of tracks together."""
        return Agreement._make(mine + theirs for mine, theirs in zip(self, other, strict=True))

    def describe(self) -> str:
        """The figures as a clause for a message."""
        track, flow = (motion / max(self.steps, 1) for motion in (self.track_motion, self.flow_motion))
        return (
            f"{100 * self.share:.0f} % of {self.steps} steps agree with the optical flow, "
            f"and they move {track:.1f} px on average where the flow moves {flow:.1f} px"
        )


class _Pair(NamedTuple):
    """Two frames, reduced, with the flows between them."""

    source: int
    target: int
    greys: list[np.ndarray]  # two of float32 [h, w]
    forward: np.ndarray  # float32 [h, w, 2]
    backward: np.ndarray


class FlowReference:
    """The cheap flows of one video. They are computed once, for any number of comparisons.

    Args:
        frames: uint8 [T, H, W, 3] RGB, or anything with a length that returns such a frame for a number.
        cuts: the first frames of new shots. No pair spans a cut.
    """

    def __init__(self, frames: np.ndarray | Sequence[np.ndarray], cuts: Sequence[int] = ()) -> None:
        self._frames, self._cuts = frames, cuts
        self._size: tuple[int, int] = frames[0].shape[:2]
        self._small = small_size(self._size, SIDE_PX)

    def compare(self, xy: np.ndarray, visible: np.ndarray) -> Agreement:
        """Compare tracks [T, N, 2], in index coordinates of the frames, where they are ``visible``, bool [T, N]."""

        def steps(source: int, target: int) -> np.ndarray:
            return xy[[source, target]][:, visible[source] & visible[target]]

        return self._compare(steps)

    def compare_matches(self, table: Matches) -> Agreement:
        """Compare a table of matches between the frames."""

        def steps(source: int, target: int) -> np.ndarray:
            found = np.flatnonzero((table.pairs == (source, target)).all(1))
            rows = slice(*table.offsets[found[0] : found[0] + 2]) if len(found) else slice(0)
            return np.stack([table.fixed_i[rows], table.fixed_j[rows]]) / coordinate_scale(table.size)

        return self._compare(steps)

    def _compare(self, steps: Callable[[int, int], np.ndarray]) -> Agreement:
        """Sum the agreement over the sampled frame pairs.

        ``steps(source, target)`` returns the tracks' index points [2, N, 2] in these two frames.
        """
        total = Agreement()
        for pair in self._pairs:
            ends = steps(pair.source, pair.target)
            ends = ends[:, inside_index(ends, *self._size).all(0)]
            if count := ends.shape[1]:
                stride = 1 + (count - 1) // MAX_STEPS_PER_PAIR
                ends = ends[:, ::stride]
                start, end = scale_index(ends, self._size, self._small).astype(np.float32)
                total = total.plus(_compare_steps(pair, start, end, max(self._size) / max(self._small)))
        return total

    @functools.cached_property
    def _pairs(self) -> list[_Pair]:
        shots = np.searchsorted(self._cuts, np.arange(len(self._frames)), "right")
        pairs = []
        for gap in GAPS:
            sources = np.flatnonzero(shots[:-gap] == shots[gap:])
            parts = np.array_split(sources, PAIRS_PER_GAP)
            pairs += [self._pair(int(part[len(part) // 2]), gap) for part in parts if len(part)]
        return pairs

    def _pair(self, source: int, gap: int) -> _Pair:
        frames = (np.ascontiguousarray(self._frames[t]) for t in (source, source + gap))
        images = np.stack([cv2.resize(frame, self._small[::-1], interpolation=cv2.INTER_AREA) for frame in frames])
        session = DisSession(images, Dis(quality="medium"))
        greys = [cv2.cvtColor(image, cv2.COLOR_RGB2GRAY).astype(np.float32) for image in images]
        return _Pair(source, source + gap, greys, session.flows(0, [1])[0], session.flows(1, [0])[0])


def _compare_steps(pair: _Pair, start: np.ndarray, end: np.ndarray, scale: float) -> Agreement:
    """Compare steps from ``start`` to ``end`` [N, 2] in the reduced frames, whose pixels are ``scale`` px wide."""
    flow = read(pair.forward, start[None])[0]
    flow_end = start + flow
    track_motion, flow_motion = length(end - start), length(flow)
    consistent = length(flow + read(pair.backward, flow_end[None])[0]) <= MAX_CYCLE_ERROR_PX
    moving = np.maximum(track_motion, flow_motion) >= MIN_MOTION_PX
    agrees = length(end - flow_end) <= TOLERANCE_PX + TOLERANCE_SHARE * flow_motion

    patch = read(pair.greys[0], start[:, None] + PATCH)
    by_track, by_flow = (np.abs(read(pair.greys[1], at[:, None] + PATCH) - patch).mean(1) for at in (end, flow_end))
    factor, grey_levels = CLEARLY_WORSE
    refuted = by_track > factor * by_flow + grey_levels

    compared = consistent & inside_index(flow_end, *pair.greys[0].shape) & moving & (agrees | refuted)
    motions = (scale * float(motion[compared].sum()) for motion in (track_motion, flow_motion))
    return Agreement(int(compared.sum()), int((compared & agrees).sum()), *motions)
