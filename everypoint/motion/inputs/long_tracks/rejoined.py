"""Continues long tracks beyond the occlusions that ended them, so that a model learns what comes out on the other side.

A track is searched before and after its visible frames, by the features that the video has taught. From its best mutual
match on, it follows the long tracks that are there.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

import numpy as np
from scipy.ndimage import uniform_filter1d

from everypoint.alignment.appearance import Appearance, FeatureVolume
from everypoint.artifacts.long_tracks import LongTracks
from everypoint.config.long_tracks import JOINED_ABOVE
from everypoint.features.compact import as_features
from everypoint.geometry import inside_index, length
from everypoint.motion.inputs.long_tracks.consensus import consensus
from everypoint.redetection.by_mutual_match import ALIKE, LOST, MUTUAL, far_matches, median_track_similarity
from everypoint.track_arrays import before_and_after

SHORTEST = 3  # visible frames of a track that is searched
NEIGHBOURS = 32  # long tracks that a match follows
EVIDENCE = 0.7  # of their consensus, from which it is visible
LIKE, SMOOTH = 0.8, 5  # share of the usual cosine that a new position needs, in the mean of so many frames
APART = 3  # frames that show a match away from its track, from which it is a look-alike
AT_ONCE = 8192  # tracks


def rejoined(tracks: LongTracks, count: int, cuts: Sequence[int] = ()) -> LongTracks:
    """The tracks, of which the first ``count`` are continued within their shots. Without taught features none is."""
    if tracks.frames <= JOINED_ABOVE or tracks.taught is None or (features := as_features(tracks.taught)) is None:
        return tracks
    looks, shot = FeatureVolume(features, tracks.size), np.searchsorted(cuts, np.arange(tracks.frames), "right")
    usual, out = (
        median_track_similarity(looks, tracks),
        replace(tracks, xy=tracks.xy.copy(), visible=tracks.visible.copy()),
    )
    rows = np.flatnonzero(tracks.visible[:count].sum(1) >= SHORTEST)
    queries = _middles(tracks, rows)
    order = np.argsort(queries[:, 0], kind="stable")  # a batch then reads few frames
    for start in range(0, len(rows), AT_ONCE):
        some = order[start : start + AT_ONCE]
        found, columns, xy = _continued(tracks, rows[some], queries[some], looks, usual, shot)
        out.xy[found, columns], out.visible[found, columns] = xy, True
    return out


def _middles(tracks: LongTracks, rows: np.ndarray) -> np.ndarray:
    """The middle one [n, 3] (t, x, y index) of each track's visible points."""
    seen = tracks.visible[rows].cumsum(1, dtype=np.int16)
    column = (2 * seen >= seen[:, -1:]).argmax(1)
    return np.column_stack([tracks.first[rows] + column, tracks.xy[rows, column]]).astype(np.float32)


def _continued(
    tracks: LongTracks, rows: np.ndarray, queries: np.ndarray, looks: FeatureVolume, usual: float, shot: np.ndarray
) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Tracks [m], their columns [m] and the points [m, 2] at which they are seen again."""
    asked = np.isinf(np.hstack(before_and_after(tracks.visible[rows].T))).T  # a row for each side of a track
    rows, queries = np.tile(rows, 2), np.tile(queries, (2, 1))
    frames = tracks.first[rows, None] + np.arange(tracks.span)
    asked &= shot[frames] == shot[queries[:, :1].astype(int)]
    rows, asked, queries, frames = (of[asked.sum(1) >= LOST] for of in (rows, asked, queries, frames))
    in_video = np.zeros((tracks.frames, len(rows)), bool)
    np.put_along_axis(in_video, frames.T, asked.T, 0)
    matches = far_matches(looks, queries, in_video, ALIKE * usual)
    known = np.isfinite(matches[:, 0])
    rows, asked, queries, frames, matches = (of[known] for of in (rows, asked, queries, frames, matches))
    votes = consensus(tracks, matches, tracks.first[rows], tracks.span, NEIGHBOURS)
    xy, each = np.nan_to_num(votes.xy), np.arange(len(rows)).repeat(tracks.span)
    like = Appearance(looks, queries).similarity(each, xy.reshape(-1, 2), frames.ravel()).reshape(frames.shape)
    shown = (votes.evidence > EVIDENCE) & inside_index(xy, *tracks.size)
    twin = (shown & tracks.visible[rows] & (length(xy - tracks.xy[rows]) > MUTUAL)).sum(1, keepdims=True) >= APART
    n, columns = np.nonzero(asked & shown & ~twin & (uniform_filter1d(like, SMOOTH, 1) > LIKE * usual))
    return rows[n], columns, xy[n, columns]
