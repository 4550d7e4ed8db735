"""What the flows, frames and features of a video say of where a point goes in one step."""

from __future__ import annotations

import numpy as np

from everypoint.config.tracking.walk import WalkOptions
from everypoint.trackers.alignment.appearance import Appearance, FeatureVolume
from everypoint.trackers.chaining.boundary import alternatives
from everypoint.trackers.chaining.cycle import Flows, step


class Cut:
    """The flows between some successive frames of a store, counted from the first of them."""

    def __init__(self, store: Flows, first: int) -> None:
        self._store, self._first = store, first
        self.size: tuple[int, int] = store.size

    def has(self, i: int, j: int) -> bool:
        """Whether there is a flow i -> j."""
        return self._store.has(i + self._first, j + self._first)

    def sample(self, i: int | np.ndarray, j: int | np.ndarray, xy: np.ndarray) -> np.ndarray:
        """The flow i -> j at points."""
        return self._store.sample(i + self._first, j + self._first, xy)


class Evidence:
    """Flows of one video, with the frames and features that judge them.

    Args:
        store: flows between frames, both ways.
        options: which of them count, and how.
        features: float16 [T, h, w, C] of the appearance check, or how the frames look; None: all is alike.
        images: uint8 [T, H, W, 3] of the frames; needed where they judge (``boundary_radius``, ``slip_fall``).
    """

    def __init__(
        self,
        store: Flows,
        options: WalkOptions,
        features: np.ndarray | FeatureVolume | None = None,
        images: np.ndarray | None = None,
    ) -> None:
        if (options.boundary_radius or options.slip_fall) and images is None:
            raise ValueError("competing flows and the drift check need the frames")
        self.store, self.options, self.images = store, options, images
        self.size: tuple[int, int] = store.size
        self.features = features if isinstance(features, FeatureVolume | None) else FeatureVolume(features, self.size)
        self._known: np.ndarray | None = None  # bool [T, gaps]
        self._pairs: dict[int, tuple[np.ndarray, np.ndarray]] = {}

    def step(self, i: int | np.ndarray, j: int | np.ndarray, xy: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Carry index points [N, 2] from frames i to j -> (points [N, 2], forward-backward error [N] in pixels).

        The frames are the same for all points or int [N].
        """
        i, j = (t if np.ndim(t) else np.full(len(xy), t) for t in (i, j))
        there, error = step(self.store, i, j, xy)
        if not self.options.boundary_radius or not len(xy):
            return there, error
        better = alternatives(
            self.store, self.images, i, j, xy, there, self.options.boundary_radius, self.options.boundary_gain
        )
        there[better.rows], error[better.rows] = better.xy, better.error
        return there, error

    def between(self, first: int, last: int) -> Evidence:
        """What is said of the frames ``first`` to ``last`` (exclusive) alone, counted from the first."""
        images = None if self.images is None else self.images[first:last]
        features = None if self.features is None else self.features.since(first)
        return Evidence(Cut(self.store, first), self.options, features, images)

    def both_ways(self, i: int, j: int) -> bool:
        """Whether there are flows i -> j and j -> i."""
        return self.store.has(i, j) and self.store.has(j, i)

    def known(self, i: np.ndarray, gap: np.ndarray, frames: int) -> np.ndarray:
        """Whether frames i of ``frames`` have flows to and from those ``gap`` frames later; arrays of any shape."""
        if self._known is None or len(self._known) != frames:
            longest = max(self.options.intervals) + 1
            pairs = [[t + g < frames and self.both_ways(t, t + g) for g in range(longest)] for t in range(frames)]
            self._known = np.array(pairs)
        return self._known[i, gap]

    def neighbours(self, t: int, frames: int) -> list[int]:
        """Frames before and after t, of ``frames``, with flows to and from it at the options' gaps."""
        candidates = [t + sign * gap for gap in self.options.intervals for sign in (-1, 1)]
        return [s for s in candidates if 0 <= s < frames and self.both_ways(s, t)]

    def pairs(self, frames: int) -> tuple[np.ndarray, np.ndarray]:
        """The frames i and j, int [E] each, of all steps between so many frames, in the order of i."""
        if frames not in self._pairs:
            found = [(i, j) for i in range(frames) for j in self.neighbours(i, frames)]
            self._pairs[frames] = tuple(np.array(found, int).reshape(-1, 2).T)
        return self._pairs[frames]

    def appearance(self, queries: np.ndarray) -> Appearance:
        """Compares points with queries [N, 3] (t, x, y index)."""
        return Appearance(self.features, queries)
