"""The flows and features of a video, which carry points from frame to frame and check each such link."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from everypoint.config.tracking.walk import WalkOptions
from everypoint.trackers.alignment.appearance import Appearance, Compared, FeatureVolume, Places
from everypoint.trackers.chaining.cycle import Flows, step


class Links(NamedTuple):
    """M steps along flows, of points that have come so many frames ``away`` from their queries."""

    rows: np.ndarray  # int [M], the numbers of their queries
    before: Places
    after: Places
    away: int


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
        images: uint8 [T, H, W, 3] of the frames.
    """

    def __init__(
        self,
        store: Flows,
        options: WalkOptions,
        features: np.ndarray | FeatureVolume | None = None,
        images: np.ndarray | None = None,
    ) -> None:
        self.store, self.options, self.images = store, options, images
        self.size: tuple[int, int] = store.size
        self.features = features if isinstance(features, FeatureVolume | None) else FeatureVolume(features, self.size)
        self._known: np.ndarray | None = None  # bool [T, gaps]

    def step(self, i: np.ndarray, j: np.ndarray, xy: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Carry index points [N, 2] from frames i [N] to j [N]. Also returns their forward-backward errors in px."""
        return step(self.store, i, j, xy)

    def valid(self, links: Links, compared: Compared, is_consistent: np.ndarray) -> np.ndarray:
        """Which links, bool [M], keep their points visible: those that are consistent and stay on their surface."""
        return np.asarray(is_consistent & compared.same_surface)

    def between(self, first: int, last: int) -> Evidence:
        """The evidence of the frames ``first`` to ``last`` (exclusive) alone, counted from the first."""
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

    def appearance(self, queries: np.ndarray) -> Appearance:
        """Compares points with queries [N, 3] (t, x, y index)."""
        return Appearance(self.features, queries)
