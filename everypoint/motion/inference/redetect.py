"""Joins the pieces of a track that a long occlusion has broken, by the features that the video has taught.

A model learns little across an occlusion that ends most long tracks. So a point that is lost inside the frame is
searched, before and after its query. Its best mutual match is tracked like a query, and fills the lost frames.
"""

from __future__ import annotations

from collections.abc import Callable

import numpy as np
from scipy.ndimage import uniform_filter1d
from scipy.special import expit

from everypoint.alignment.appearance import Appearance
from everypoint.artifacts.stored_tracks import DOUBTFUL
from everypoint.geometry import length
from everypoint.motion.inference.confidence import SHOWN, ConfidenceEstimator
from everypoint.redetection.by_mutual_match import ALIKE, LOST, MUTUAL, far_matches
from everypoint.redetection.matcher import FeatureMatcher
from everypoint.track_arrays import TracksWithError
from everypoint.windows.tracker import FOUND_AGAIN

# Cosines are in units of the video's usual cosine along a track.
GAIN = 0.1  # by how much the cosine of a new piece must beat the old track's
SAME, SOFT = 1.0, 0.05  # cosine at which a piece is as likely the point as not, and the width of that step


def redetected(
    found: TracksWithError,
    queries: np.ndarray,
    judge: ConfidenceEstimator,
    track: Callable[[np.ndarray], TracksWithError],
) -> TracksWithError:
    """The tracks of queries [N, 3] (t, x, y index), with what ``track`` follows from where they are found again."""
    if (looks := judge.looks) is None:
        return found
    own, frames = queries[:, 0].astype(int), np.arange(len(found.tracks))[:, None]
    lost = ~found.visible & judge.possible(queries, found.tracks)
    asked = np.hstack([lost & (frames < own), lost & (frames > own)])  # [T, 2 N]
    columns = np.flatnonzero(asked.sum(0) >= LOST)
    matches = far_matches(looks, queries[columns % len(own)], asked[:, columns], ALIKE * judge.usual)
    known = np.isfinite(matches[:, 0])
    if not known.any():
        return found
    rows, again = columns[known] % len(own), track(matches[known])
    take, at_query = asked[:, columns[known]] & again.visible, (own[rows], np.arange(len(rows)))
    appearance = Appearance(looks, queries[rows])
    old, new = (appearance.like_queries(xy) / judge.usual for xy in (found.tracks[:, rows], again.tracks))
    twin = (again.confidence[at_query] > DOUBTFUL) & (length(again.tracks[at_query] - queries[rows, 1:]) > MUTUAL)
    take &= ~twin & (take.sum(0) >= LOST) & (((new - old - GAIN) * take).sum(0) > 0)
    confidence = FOUND_AGAIN * again.confidence * expit((uniform_filter1d(new, 5, 0) - SAME) / SOFT)
    pieces = again.tracks, confidence > SHOWN, confidence, np.hypot(again.error, FeatureMatcher.error)
    out, (t, k) = TracksWithError(*(of.copy() for of in found)), np.nonzero(take)
    for whole, piece in zip(out, pieces, strict=True):
        whole[t, rows[k]] = piece[t, k]
    return out
