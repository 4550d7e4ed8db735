"""The last steps of ``quick`` and ``best``: patches hold the points, signs rate them, original frames place them."""

from __future__ import annotations

import logging
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from everypoint.errors import InputError
from everypoint.geometry import inside_index
from everypoint.tracking.base import Follow, Rated, TrackArrays, beside
from everypoint.tracking.step1_walk.evidence import Evidence
from everypoint.tracking.step4_finish import doubt
from everypoint.tracking.step4_finish.hold import Held, averaged, hold, wins
from everypoint.tracking.step4_finish.last_look import Map, last_look

if TYPE_CHECKING:
    from everypoint.video.originals import Originals

TOGETHER = 160  # points of one thread: more would leave the processor's cache
PER_READING = 1600  # points that share one decoding of the originals: 90 kB each, and 3 kB per frame before a query
SHOWN, HIDDEN = 0.5, 0.2  # confidence from which on a hidden point is visible, and below which a visible one is hidden

logger = logging.getLogger(__name__)


class Finished(NamedTuple):
    """A tracker with these steps after it.

    Args:
        follow: the tracker.
        images: uint8 [T, H, W, 3], its frames.
        evidence: their flows and looks.
        looks: which kind these are, see :func:`everypoint.tracking.step4_finish.doubt.rate`.
        originals: reads the frames at their own size; None if that shows nothing new.
        threads: that align patches.
    """

    follow: Follow
    images: np.ndarray
    evidence: Evidence
    looks: str
    originals: Originals | None
    threads: int

    def track(self, queries: np.ndarray) -> Rated:
        """Follow queries [N, 3] (t, x, y index)."""
        found = self.follow(queries)
        if not len(queries):
            return Rated.of(found)
        with ThreadPoolExecutor(self.threads) as pool:
            return beside(self._finished(*part, pool.map) for part in _parts(found, queries, PER_READING))

    def _finished(self, found: TrackArrays, queries: np.ndarray, each: Map) -> Rated:
        parts = list(_parts(found, queries, TOGETHER))
        held = list(each(lambda part: hold(self.images, part[1], part[0].tracks), parts))
        rated = beside(self._rated(*part, patches) for part, patches in zip(parts, held, strict=True))
        if self.originals is None:
            return rated
        shapes = np.concatenate([patches.warp[..., :2] for patches in held], axis=1)
        try:
            exact = last_look(rated, queries, shapes, self.evidence.size, self.originals, each)
        except (InputError, FileNotFoundError) as error:  # it may have been moved since its frames were read
            logger.warning("tracks are only as exact as the shrunk frames allow: %s", error)
            return rated
        return exact._replace(visible=exact.visible & inside_index(exact.tracks, *self.evidence.size))

    def _rated(self, found: TrackArrays, queries: np.ndarray, held: Held) -> Rated:
        won = wins(held, found, self.evidence.appearance(queries))
        found = TrackArrays(
            np.where(won[..., None], held.warp[..., 2], averaged(held, found.tracks)),
            found.visible | won,
            found.confidence,
        )
        signs = doubt.signs_of(found, queries, self.images, self.evidence, held, won)
        confidence, error = doubt.rate(signs, self.looks)
        confidence *= inside_index(found.tracks, *self.evidence.size)
        asked = queries[:, 0].astype(int), np.arange(len(queries))
        found.tracks[asked], confidence[asked], error[asked] = queries[:, 1:], 1, 0
        return Rated(found.tracks, confidence > np.where(found.visible, HIDDEN, SHOWN), confidence, error)


def _parts(found: TrackArrays, queries: np.ndarray, most: int) -> Iterable[tuple[TrackArrays, np.ndarray]]:
    """Tracks [T, N] with their queries [N, 3], at ``most`` so many at a time."""
    for rows in np.array_split(np.arange(len(queries)), -(-len(queries) // most)):
        yield TrackArrays(*(of[:, rows] for of in found)), queries[rows]
