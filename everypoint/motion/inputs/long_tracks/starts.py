"""Where long tracks start: more densely on things that move, and evenly spread within each of them."""

from __future__ import annotations

import cv2
import numpy as np

from everypoint.base.host.threads import in_threads
from everypoint.trackers.chaining.evidence import Evidence

EVERY = 2  # frames between those in which tracks start
MOVING_SHARE = 0.6  # of the tracks, which start on things that move against the camera
SPACING = 4  # px between the places where they may start
CAMERA_POINTS = 2000  # about so many flow vectors determine the camera's motion
FAST = 4.0  # px per frame against the camera; faster places are not preferred any further


def start_queries(
    evidence: Evidence, window: range, starting: range, per_frame: int, random: np.random.Generator, threads: int
) -> np.ndarray:
    """Queries float32 [n, 3] in the frames ``starting``, whose times count from the start of the window."""
    times = [t - window.start for t in starting if t % EVERY == 1] or [starting.start - window.start]
    places = _places(*evidence.size)
    count = min(EVERY * per_frame, len(places))
    chances = in_threads(lambda t: _start_chances(evidence, t, len(window), places), times, threads)
    chosen = (systematic_sample(chance, count, random.random()) for chance in chances)
    return np.concatenate([np.insert(places[rows], 0, t, axis=1) for t, rows in zip(times, chosen, strict=True)])


def _places(height: int, width: int) -> np.ndarray:
    """The index points float32 [n, 2] of a grid along a Z-order curve, so that successive ones are mostly close."""
    y, x = np.mgrid[:height:SPACING, :width:SPACING].reshape(2, -1)
    bits = [(coordinate >> bit) & 1 for bit in range(max(height, width).bit_length()) for coordinate in (x, y)]
    centres = np.column_stack([x, y])[np.lexsort(bits)] + (SPACING - 1) / 2
    return np.minimum(centres, [width - 1, height - 1]).astype(np.float32)


def systematic_sample(weights: np.ndarray, count: int, offset: float) -> np.ndarray:
    """Choose ``count`` different items in proportion to their positive ``weights``; ``offset`` is random in [0, 1).

    Every run of successive items gets its expected number of them, rounded up or down (Madow, 1949). Independent draws
    would leave gaps, and a small thing that falls into them is lost to the model.

    >>> systematic_sample(np.array([1, 1, 1, 1, 20, 1, 1]), 3, 0.5).tolist()
    [1, 4, 5]
    """
    # An item cannot be chosen twice, so the heaviest ones are certain, and the others share the rest of the count.
    without_heaviest = np.cumsum(np.sort(weights))[::-1]  # the sum without the 0, 1, 2, ... heaviest
    scale = np.max((count - np.arange(len(weights))) / without_heaviest)
    expected = np.cumsum(np.minimum(scale * weights, 1))
    return np.searchsorted(expected[:-1], np.arange(count) + offset, side="right")


def _start_chances(evidence: Evidence, t: int, frames: int, places: np.ndarray) -> np.ndarray:
    """The probability [n] that a track starts at each place [n, 2]. It is high where the flow is not the camera's."""
    energy = np.full(len(places), 1e-6)  # the squared speed against the camera
    other = next((s for s in (t + 1, t - 1) if 0 <= s < frames and evidence.both_ways(t, s)), None)
    if other is not None and len(places) >= 4:
        there = places + np.nan_to_num(evidence.store.sample(t, other, places))
        stride = len(places) // CAMERA_POINTS | 1  # odd, so that it seldom picks whole columns
        camera = cv2.findHomography(places[::stride], there[::stride], cv2.RANSAC, 1.5)[0]
        expected = places if camera is None else cv2.perspectiveTransform(places[None], camera)[0]
        energy += np.fmin(np.linalg.norm(expected - there, axis=-1), FAST) ** 2
    moving_share = min(MOVING_SHARE, energy.sum())  # near 0 if nothing moves, so that the queries spread evenly
    return np.asarray(moving_share * energy / energy.sum() + (1 - moving_share) / len(energy))
