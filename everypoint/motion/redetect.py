"""Joins the pieces of a track that a long occlusion has broken, by the features that the video has taught.

A model learns nothing across an occlusion that ends all long tracks. So a point that is lost inside the frame is
searched, before and after its query. Its best mutual match is tracked like a query, and fills the lost frames.
"""

from __future__ import annotations

from collections.abc import Callable

import numpy as np
from scipy.ndimage import uniform_filter1d
from scipy.special import expit

from everypoint.artifacts.stored_tracks import DOUBTFUL
from everypoint.geometry import length
from everypoint.motion.confidence import SHOWN, Judge
from everypoint.tracking.base import Rated
from everypoint.tracking.parts import FOUND_AGAIN
from everypoint.tracking.step1_walk.appearance import Appearance, Looks
from everypoint.tracking.step3_search.matcher import FeatureMatcher

# Cosines are in units of the video's usual cosine along a track.
EVERY = 3  # frames of which one is searched
LOST = 8  # frames that a new piece must add
ALIKE, GAIN = 0.9, 0.1  # the cosine that a match needs, and by how much its piece must beat the old track
SAME, SOFT = 1.0, 0.05  # cosine at which a piece is as likely the point as not, and the width of that step
MUTUAL = 16.0  # px from the query within which the match back must land
AWAY, PEAKS = 48.0, 12  # px from the query at which its look-alikes begin, and places that are tried for one
DISTINCT = 0.1  # plain cosine by which a match must beat them; grass and asphalt match anywhere


def redetected(found: Rated, queries: np.ndarray, judge: Judge, track: Callable[[np.ndarray], Rated]) -> Rated:
    """The tracks of queries [N, 3] (t, x, y index), with what ``track`` follows from where they are found again."""
    if (looks := judge.looks) is None:
        return found
    own, frames = queries[:, 0].astype(int), np.arange(len(found.tracks))[:, None]
    lost = ~found.visible & judge.possible(queries, found.tracks)
    asked = np.hstack([lost & (frames < own), lost & (frames > own)])  # [T, 2 N]
    columns = np.flatnonzero(asked.sum(0) >= LOST)
    matches = _matches(looks, queries[columns % len(own)], asked[:, columns], ALIKE * judge.usual)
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
    out, (t, k) = Rated(*(of.copy() for of in found)), np.nonzero(take)
    for whole, piece in zip(out, pieces, strict=True):
        whole[t, rows[k]] = piece[t, k]
    return out


def _matches(looks: Looks, queries: np.ndarray, asked: np.ndarray, least: float) -> np.ndarray:
    """The best match [n, 3] of each query in the ``asked`` frames [T, n]; NaN if none has a cosine of ``least``."""
    own, searched = queries[:, 0].astype(int), np.arange(1, len(asked), EVERY)
    features = looks.at(own, queries[:, 1:])
    xy, cosine = np.zeros((len(asked), len(own), 2), np.float32), np.zeros(asked.shape)
    for t in searched[asked[searched].any(1)]:
        xy[t, asked[t]], cosine[t, asked[t]] = (of[:, 0] for of in looks.most_alike(t, features[asked[t]], 1))
    for frame in np.unique(own):
        rows = np.flatnonzero(own == frame)
        places, cosines = looks.most_alike(frame, features[rows], PEAKS)
        alike = np.where(length(places - queries[rows, None, 1:]) > AWAY, cosines, cosines[:, -1:]).max(1)
        cosine[:, rows] *= cosine[:, rows] > alike + DISTINCT
        t, n = np.nonzero((cosine > least) & (own == frame))
        back = looks.most_alike(frame, looks.at(t, xy[t, n]), 1)[0][:, 0]
        cosine[t, n] *= length(back - queries[n, 1:]) < MUTUAL
    n = np.flatnonzero(cosine.max(0) > least)
    t, matches = cosine[:, n].argmax(0), np.full(queries.shape, np.nan, np.float32)
    matches[n] = np.column_stack([t, FeatureMatcher(looks).match(own[n], t, queries[n, 1:], xy[t, n])])
    matches[n[length(matches[n, 1:] - xy[t, n]) > MUTUAL]] = np.nan
    return matches
