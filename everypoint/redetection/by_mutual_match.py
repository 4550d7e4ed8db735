"""Finds a lost point anywhere in other frames, by the features that the video has taught."""

from __future__ import annotations

import numpy as np

from everypoint.alignment.appearance import FeatureVolume
from everypoint.artifacts.long_tracks import LongTracks
from everypoint.geometry import length
from everypoint.redetection.matcher import FeatureMatcher

EVERY = 3  # frames of which one is searched
LOST = 8  # frames for which a search is worth while
ALIKE = 0.9  # share of the video's usual cosine that a match needs
MUTUAL = 16.0  # px from the query within which the match back must land
AWAY, PEAKS = 48.0, 12  # px from the query at which its look-alikes begin, and places that are tried for one
DISTINCT = 0.1  # cosine by which a match must beat them; grass and asphalt match anywhere
SAMPLED = 2000  # long tracks that tell the video's usual cosine


def far_matches(looks: FeatureVolume, queries: np.ndarray, asked: np.ndarray, least: float) -> np.ndarray:
    """The best match [n, 3] of each query in the ``asked`` frames [T, n]; NaN if none has a cosine of ``least``."""
    own, searched = queries[:, 0].astype(int), np.arange(1, len(asked), EVERY)
    features = looks.at(own, queries[:, 1:])
    xy, cosine = np.zeros((len(asked), len(own), 2), np.float32), np.zeros(asked.shape)
    for t in searched[asked[searched].any(1)]:
        xy[t, asked[t]], cosine[t, asked[t]] = (of[:, 0] for of in looks.most_alike(t, features[asked[t]], 1))
    hopeful = cosine.max(0) > least
    for frame in np.unique(own[hopeful]):
        rows = np.flatnonzero(hopeful & (own == frame))
        places, cosines = looks.most_alike(frame, features[rows], PEAKS)
        alike = np.where(length(places - queries[rows, None, 1:]) > AWAY, cosines, cosines[:, -1:]).max(1)
        cosine[:, rows] *= cosine[:, rows] > alike + DISTINCT
        t, k = np.nonzero(cosine[:, rows] > least)
        n = rows[k]
        back = looks.most_alike(frame, looks.at(t, xy[t, n]), 1)[0][:, 0]
        cosine[t, n] *= length(back - queries[n, 1:]) < MUTUAL
    n = np.flatnonzero(cosine.max(0) > least)
    t, matches = cosine[:, n].argmax(0), np.full(queries.shape, np.nan, np.float32)
    matches[n] = np.column_stack([t, FeatureMatcher(looks).match(own[n], t, queries[n, 1:], xy[t, n])])
    matches[n[length(matches[n, 1:] - xy[t, n]) > MUTUAL]] = np.nan
    return matches


def median_track_similarity(looks: FeatureVolume, tracks: LongTracks) -> float:
    """The median cosine of the two visible ends of long tracks. It differs between videos and kinds of features."""
    rows = np.flatnonzero(tracks.visible.sum(1) > 1)
    rows = rows[:: max(1, len(rows) // SAMPLED)]
    ends = tracks.visible[rows].argmax(1), tracks.span - 1 - tracks.visible[rows, ::-1].argmax(1)
    first, last = (looks.at(tracks.first[rows] + end, tracks.xy[rows, end]) for end in ends)
    return max(float(np.median((first * last).sum(1))), 0.1) if len(rows) else 1.0
