"""Merges the tracks of a temporal window with those of a sweep from the queries.

The window's tracker is the better one, but knows a point only from where it has entered. The sweep knows the query. So
it brings back the confidence that a doubtful entry has cost, pulls a drift back, and shows points that the other loses.
"""

from __future__ import annotations

import numpy as np

from everypoint.base.track_arrays import TracksWithError
from everypoint.geometry import length

AGREEMENT_UNITS = 2.0  # between two positions that mean the same point; see `unit_px`
MIN_CONFIDENCE = 0.5  # of a sweep's position that is used
MIN_ERROR_PX = 0.01


def merged(own: TracksWithError, swept: TracksWithError, unit: float) -> TracksWithError:
    """One track per point from a window's ``own`` and a sweep's, both [T, N]. ``unit`` is px per unit of length.

    Positions that agree are averaged by their inverse variances, or equally if an error is unknown. They get the higher
    confidence. The sweep fills in occluded positions, but never overrules a visible one: it may lie on a twin.
    """
    is_usable = swept.visible & (swept.confidence >= MIN_CONFIDENCE)
    agrees = is_usable & own.visible & (length(own.tracks - swept.tracks) < AGREEMENT_UNITS * unit)
    fills = is_usable & ~own.visible
    own_variance, swept_variance = (np.maximum(of.error, MIN_ERROR_PX) ** 2 for of in (own, swept))
    share = agrees * np.nan_to_num(own_variance / (own_variance + swept_variance), nan=0.5)
    return TracksWithError(
        np.where(fills[..., None], swept.tracks, own.tracks + share[..., None] * (swept.tracks - own.tracks)),
        own.visible | fills,
        np.where(fills, swept.confidence, np.maximum(own.confidence, agrees * swept.confidence)),
        np.where(fills | (agrees & (swept.error < own.error)), swept.error, own.error),
    )
