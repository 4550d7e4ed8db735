"""Merges the tracks of a temporal window with those of a sweep from the queries.

The window's tracker is the better one, but knows a point only from where it has entered. The sweep knows the query. So
it brings back the confidence that a doubtful entry has cost, pulls a drift back, and shows points that the other loses.
"""

from __future__ import annotations

import numpy as np

from everypoint.base.track_arrays import TracksWithError
from everypoint.geometry import length

AGREEMENT_UNITS = 2.0  # between two positions that mean the same point; see `unit_px`
FOUND = 0.5  # confidence that a sweep's position needs to count
MIN_ERROR_PX = 0.01


def merged(own: TracksWithError, swept: TracksWithError, unit: float) -> TracksWithError:
    """One track per point from a window's ``own`` and a sweep's, both [T, N]. A ``unit`` of length is so many px.

    Positions that agree are averaged by their inverse variances, and get the higher confidence. The sweep fills in
    occluded positions, but never overrules a visible one: it may have jumped to a twin.
    """
    counts = swept.visible & (swept.confidence >= FOUND)
    agrees = counts & own.visible & (length(own.tracks - swept.tracks) < AGREEMENT_UNITS * unit)
    fills = counts & ~own.visible
    own_variance, swept_variance = (np.fmax(of.error, MIN_ERROR_PX) ** 2 for of in (own, swept))
    share = np.where(agrees, own_variance / (own_variance + swept_variance), 0)
    return TracksWithError(
        np.where(fills[..., None], swept.tracks, own.tracks + share[..., None] * (swept.tracks - own.tracks)),
        own.visible | fills,
        np.where(fills, swept.confidence, np.maximum(own.confidence, agrees * swept.confidence)),
        np.where(fills | (agrees & (swept.error < own.error)), swept.error, own.error),
    )
