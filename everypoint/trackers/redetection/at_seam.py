"""Points compared with their queries where they enter a temporal window, so that errors do not add up."""

from __future__ import annotations

import functools
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.track_arrays import batches
from everypoint.config.features import FeatureMethod
from everypoint.geometry import length
from everypoint.trackers.alignment.appearance import FeatureVolume
from everypoint.trackers.alignment.texture import surfaces_of
from everypoint.trackers.redetection.by_surroundings import SEARCH_EVERY_FRAMES, Redetector
from everypoint.trackers.redetection.by_template import WIDE_SPACING_PX, recognised

if TYPE_CHECKING:
    import torch


QUERY_FRAMES_AT_ONCE = 32  # that are encoded together
MAX_QUERY_FRAMES = 128  # with the most queries; those of others are not compared, since each frame takes a second
DRIFT_PX = 1.0  # between a track and its query's template; below that, the track may be the more exact
MIN_CELLS_PER_CHANNEL = 8  # of the sample that whitens features; fewer leave their covariance nearly singular
CACHED_FRAMES = 16  # whose features are kept from one window to the next


class SeamSearch:
    """:func:`redetect_at_seam` for one video, with the features that it needs.

    Args:
        images: uint8 [T, H, W, 3].
        features: in which points are compared. None: only templates are tried.
        device: where the networks run.
        maps_of: returns the maps [n, h, w, C] of ``features`` in some frames, if the caller shares its own.
    """

    def __init__(
        self,
        images: np.ndarray,
        features: FeatureMethod | None,
        device: torch.device | str,
        maps_of: Callable[[Sequence[int]], np.ndarray] | None = None,
    ) -> None:
        self._images, self._compares = images, bool(features)
        backend = functools.cache(lambda method: method.open(device))
        one = functools.lru_cache(CACHED_FRAMES)(lambda t: backend(features).features(images[[t]]))  # type: ignore[arg-type]
        self._maps = maps_of or (lambda numbers: np.concatenate([one(t) for t in numbers]))

    def __call__(self, window: Sequence[int], queries: np.ndarray, tracked: np.ndarray) -> np.ndarray:
        """See :func:`redetect_at_seam`."""
        open_redetector = functools.partial(self._redetector, window) if self._compares else None
        return redetect_at_seam(open_redetector, self._images, window, queries, tracked)

    def _redetector(self, window: Sequence[int], numbers: list[int]) -> Redetector:
        """Features are whitened by the window alone, since the other frames depend on which points are tracked."""
        from everypoint.correspondences.features.compact import whitened  # torch is needed for networks only

        maps, sample = self._maps(numbers), self._maps(searched_frames(window))
        if sample[..., 0].size < MIN_CELLS_PER_CHANNEL * sample.shape[-1]:  # small frames, which cost little
            sample = self._maps(window)
        return Redetector.by_correlation(FeatureVolume(whitened(maps, sample), self._images.shape[1:3]))


def searched_frames(window: Sequence[int]) -> Sequence[int]:
    """The frames of a window in which lost points are searched. Even a short shot has one."""
    return window[SEARCH_EVERY_FRAMES // 2 :: SEARCH_EVERY_FRAMES] or [window[len(window) // 2]]


def redetect_at_seam(
    open_redetector: Callable[[list[int]], Redetector] | None,
    images: np.ndarray,
    window: Sequence[int],
    queries: np.ndarray,
    tracked: np.ndarray,
) -> np.ndarray:
    """One place [N, 3] (t, x, y index) of each point in a window, NaN for those that are still lost.

    A point that the template or a match of its query finds near its track is put there if the track has drifted. All
    others are searched in the whole window, and stay where their tracks have led if they are not found. A point that
    still rests at its query has not drifted, and is left there. A point on a plain surface or a bare edge is searched
    in the whole window only if it is lost, since the search often finds a look-alike.

    Args:
        open_redetector: of the frames with these numbers. None: only templates are tried.
        images: uint8 [T, H, W, 3].
        window: its frames, or its key frames.
        queries: [N, 3].
        tracked: [N, 3], where the tracks have led; NaN for lost points.
    """
    places, own = tracked.copy(), queries[:, 0].astype(int)
    frames, count = np.unique(own, return_counts=True)
    asked = np.isin(own, frames[np.argsort(-count, kind="stable")[: MAX_QUERY_FRAMES if open_redetector else None]])
    asked &= ~(length(tracked[:, 1:] - queries[:, 1:]) < DRIFT_PX)
    rows = np.flatnonzero(asked & np.isfinite(tracked[:, 0]))
    xy, known = recognised(images, queries[rows], tracked[rows])
    drifted = length(xy - tracked[rows, 1:]) > DRIFT_PX
    places[rows[drifted], 1:] = xy[drifted]
    if open_redetector is None:
        return places
    asked[rows[known]] = False
    rough = np.isin(np.arange(len(own)), rows[(xy != tracked[rows, 1:]).any(1)])  # placed by their surroundings
    entries = np.unique(tracked[asked & np.isfinite(tracked[:, 0]), 0]).astype(int)  # frames in which points come in
    searched, frames = np.array([*entries, *searched_frames(window)]), np.unique(own[asked])
    for some in (frames[of] for of in batches(len(frames), QUERY_FRAMES_AT_ONCE)):
        rows = np.flatnonzero(asked & np.isin(own, some))
        finder = open_redetector([*some.tolist(), *searched.tolist()])
        given = np.column_stack([np.searchsorted(some, own[rows]), queries[rows, 1:]]).astype(np.float32)
        here = places[rows]  # NaN stays NaN
        here[:, 0] = len(some) + np.searchsorted(entries, here[:, 0])
        here[~np.isfinite(tracked[rows, 0])] = np.nan
        exact = finder.match(given, here)
        sure, near = np.isfinite(exact[:, 0]) | rough[rows], length((exact - here)[:, 1:]) < finder.matcher.error
        exact[np.where(rough[rows], finder.matcher.error >= WIDE_SPACING_PX, near)] = np.nan  # these stay
        stays_near = sure | (np.isfinite(tracked[rows, 0]) & surfaces_of(images, queries[rows]).plain)
        elsewhere = np.arange(len(some) + len(searched)) >= len(some) + len(entries)
        found = np.where(stays_near[:, None], exact, finder.find(given, elsewhere[:, None] & ~stays_near))
        new = np.isfinite(found[:, 0])
        places[rows[new]] = np.column_stack([searched[found[new, 0].astype(int) - len(some)], found[new, 1:]])
    return places
