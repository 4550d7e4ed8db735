"""Continues long tracks beyond the occlusions that ended them, so that a model learns what comes out on the other side.

A track is searched before and after its visible frames. From its best mutual match on, it follows the tracks there.
"""

import functools
from collections.abc import Sequence
from dataclasses import replace

import numpy as np
from scipy.ndimage import uniform_filter1d

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.numerics.reproducible import side_by_side
from everypoint.base.track_arrays import TracksWithError, before_and_after, in_shots_of, rows_of
from everypoint.config.tracking.long_tracks import JOINED_ABOVE
from everypoint.correspondences.features.compact import as_features
from everypoint.geometry import inside_index, length
from everypoint.supervision.long_tracks.by_mutual_match import (
    MUTUAL_PX,
    SMOOTH_FRAMES,
    ByMutualMatch,
    median_track_similarity,
)
from everypoint.supervision.long_tracks.consensus import consensus
from everypoint.supervision.long_tracks.redetection import redetect
from everypoint.trackers.alignment.appearance import Appearance, FeatureVolume

MIN_VISIBLE_FRAMES = 3  # of a track that is searched
NEIGHBOURS, MIN_EVIDENCE = 32, 0.7  # long tracks that a match follows, and their evidence from which it is visible
MIN_RELATIVE_COSINE = 0.8  # of a new position
LOOK_ALIKE_FRAMES = 3  # that show a match away from its track, from which it is a look-alike
AT_ONCE = 3200  # tracks that one thread searches


def rejoined(tracks: LongTracks, count: int, cuts: Sequence[int] = ()) -> LongTracks:
    """The tracks, of which the first ``count`` are continued within their shots. That needs discriminant features."""
    if tracks.frames <= JOINED_ABOVE or tracks.taught is None or (maps := as_features(tracks.taught)) is None:
        return tracks
    features = FeatureVolume(maps, tracks.size)
    out = replace(tracks, xy=tracks.xy.copy(), visible=tracks.visible.copy())
    median, seen = median_track_similarity(features, tracks), tracks.visible[:count].cumsum(1, dtype=np.int16)
    middle = (2 * seen >= seen[:, -1:]).argmax(1)  # of the visible frames; a batch with few of these reads few frames
    order = np.argsort(middle, kind="stable")
    searched = seen[:, -1] >= MIN_VISIBLE_FRAMES
    windows = [searched & (tracks.first[:count] == first) for first in np.unique(tracks.first[:count])]

    def join(rows: np.ndarray) -> None:
        first = int(tracks.first[rows[0]])
        found = _unrated(tracks.xy[rows].swapaxes(0, 1), tracks.visible[rows].T)
        queries = np.column_stack([middle[rows], tracks.xy[rows, middle[rows]]]).astype(np.float32)
        in_shot = in_shots_of(queries, np.subtract(cuts, first), tracks.span)
        lost = np.isinf(before_and_after(found.visible)).any(0) & in_shot
        search = _BeyondEnds(found, queries, lost, features.since(first), median)
        found = redetect(search, functools.partial(_with_neighbours, tracks, first))
        out.xy[rows], out.visible[rows] = found.tracks.swapaxes(0, 1), found.visible.T

    list(side_by_side(join, [order[some] for own in windows for some in rows_of(own[order], AT_ONCE)], "cpu"))
    return out


def _unrated(xy: np.ndarray, visible: np.ndarray) -> TracksWithError:
    return TracksWithError(xy, visible, *np.zeros((2, *visible.shape), np.float32))


def _with_neighbours(tracks: LongTracks, first: int, matches: np.ndarray) -> TracksWithError:
    """The consensus of the long tracks around matches [k, 3], whose frames are counted from ``first``."""
    places = matches + np.array([first, 0, 0], np.float32)
    votes = consensus(tracks, places, np.full(len(places), first), tracks.span, NEIGHBOURS)
    xy = np.nan_to_num(votes.xy).swapaxes(0, 1)
    return _unrated(xy, (votes.evidence.T > MIN_EVIDENCE) & inside_index(xy, *tracks.size))


class _BeyondEnds(ByMutualMatch):
    """A long track has no positions where it is lost, so a new one cannot be compared with it there."""

    def verify(self, gaps: np.ndarray, again: TracksWithError) -> tuple[TracksWithError, np.ndarray]:
        old = self.found.columns(self.rows[gaps])
        apart = again.visible & old.visible & (length(again.tracks - old.tracks) > MUTUAL_PX)
        cosine = Appearance(self.features, self.queries[gaps]).like_queries(again.tracks)
        similar = uniform_filter1d(cosine, SMOOTH_FRAMES, 0) > MIN_RELATIVE_COSINE * self.median
        return again, self.lost[:, gaps] & again.visible & similar & (apart.sum(0) < LOOK_ALIKE_FRAMES)
