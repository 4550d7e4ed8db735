"""Lost points found by a mutual match in discriminant features, which a video's long tracks have given.

Each point is searched before and after its query. *Relative* cosines are in units of :func:`median_track_similarity`.
"""

import numpy as np
from scipy.ndimage import uniform_filter1d
from scipy.special import expit

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.artifacts.stored_tracks import DOUBTFUL
from everypoint.base.track_arrays import TracksWithError
from everypoint.geometry import length
from everypoint.supervision.long_tracks.matcher import FeatureMatcher
from everypoint.trackers.alignment.appearance import Appearance, FeatureVolume
from everypoint.trackers.confidence.regression import MODEL_VISIBLE_ABOVE, REDETECTED_CONFIDENCE

SEARCH_EVERY_FRAMES, MIN_LOST_FRAMES = 3, 8
MIN_RELATIVE_COSINE = 0.9  # of a match
MUTUAL_PX = 16.0  # from the query, within which the match back must land
LOOK_ALIKE_PX, LOOK_ALIKE_PEAKS = 48.0, 12  # from the query, where its look-alikes begin; places that are tried for one
DISTINCT_COSINE = 0.1  # by which a match must beat them; grass and asphalt match anywhere
MIN_RELATIVE_GAIN = 0.1  # by which a new track must beat the old one
SAME_RELATIVE_COSINE, SOFTNESS = 1.0, 0.05  # at which a new track is as likely the point as not; width of that step
SMOOTH_FRAMES = 5
SAMPLED_TRACKS = 2000


class ByMutualMatch:
    """A :class:`Search` for queries [N, 3] in their ``lost`` frames [T, N]. ``median`` is the video's similarity."""

    def __init__(
        self, found: TracksWithError, queries: np.ndarray, lost: np.ndarray, features: FeatureVolume, median: float
    ) -> None:
        later = np.arange(len(lost))[:, None] - queries[:, 0]
        sides = np.hstack([lost & (later < 0), lost & (later > 0)])
        gaps = np.flatnonzero(sides.sum(0) >= MIN_LOST_FRAMES)
        self.found, self.rows, self.features, self.median = found, gaps % max(len(queries), 1), features, median
        self.queries, self.lost = queries[self.rows], sides[:, gaps]

    def propose(self) -> np.ndarray:
        """The best mutual match in each gap."""
        volume, queries, lost, least = self.features, self.queries, self.lost, MIN_RELATIVE_COSINE * self.median
        own, searched = queries[:, 0].astype(int), np.arange(1, len(lost), SEARCH_EVERY_FRAMES)
        features = volume.at(own, queries[:, 1:])
        xy, cosine = np.zeros((*lost.shape, 2), np.float32), np.zeros(lost.shape)
        for t in searched[lost[searched].any(1)]:
            xy[t, lost[t]], cosine[t, lost[t]] = (of[:, 0] for of in volume.most_alike(t, features[lost[t]], 1))
        hopeful = cosine.max(0) > least
        for frame in np.unique(own[hopeful]):
            rows = np.flatnonzero(hopeful & (own == frame))
            places, cosines = volume.most_alike(frame, features[rows], LOOK_ALIKE_PEAKS)
            alike = np.where(length(places - queries[rows, None, 1:]) > LOOK_ALIKE_PX, cosines, cosines[:, -1:]).max(1)
            cosine[:, rows] *= cosine[:, rows] > alike + DISTINCT_COSINE
            t, k = np.nonzero(cosine[:, rows] > least)
            n = rows[k]
            back = volume.most_alike(frame, volume.at(t, xy[t, n]), 1)[0][:, 0]
            cosine[t, n] *= length(back - queries[n, 1:]) < MUTUAL_PX
        n = np.flatnonzero(cosine.max(0) > least)
        t, matches = cosine[:, n].argmax(0), np.full(queries.shape, np.nan, np.float32)
        matches[n] = np.column_stack([t, FeatureMatcher(volume).match(own[n], t, queries[n, 1:], xy[t, n])])
        matches[n[length(matches[n, 1:] - xy[t, n]) > MUTUAL_PX]] = np.nan
        return matches

    def verify(self, gaps: np.ndarray, again: TracksWithError) -> tuple[TracksWithError, np.ndarray]:
        """A new track must be more similar than the old one, and must not be seen elsewhere in the query's frame."""
        queries, accepted = self.queries[gaps], self.lost[:, gaps] & again.visible
        at_query, appearance = (queries[:, 0].astype(int), np.arange(len(gaps))), Appearance(self.features, queries)
        old = appearance.like_queries(self.found.tracks[:, self.rows[gaps]]) / self.median
        new = appearance.like_queries(again.tracks) / self.median
        twin = (again.confidence[at_query] > DOUBTFUL) & (length(again.tracks[at_query] - queries[:, 1:]) > MUTUAL_PX)
        better = ((new - old - MIN_RELATIVE_GAIN) * accepted).sum(0) > 0
        same = expit((uniform_filter1d(new, SMOOTH_FRAMES, 0) - SAME_RELATIVE_COSINE) / SOFTNESS)
        confidence, error = REDETECTED_CONFIDENCE * again.confidence * same, np.hypot(again.error, FeatureMatcher.error)
        again = TracksWithError(again.tracks, confidence > MODEL_VISIBLE_ABOVE, confidence, error)
        return again, accepted & ~twin & better & (accepted.sum(0) >= MIN_LOST_FRAMES)


def median_track_similarity(features: FeatureVolume, tracks: LongTracks) -> float:
    """The median cosine of the two visible ends of long tracks. It differs between videos and kinds of features."""
    rows = np.flatnonzero(tracks.visible.sum(1) > 1)
    rows = rows[:: max(1, len(rows) // SAMPLED_TRACKS)]
    ends = tracks.visible[rows].argmax(1), tracks.span - 1 - tracks.visible[rows, ::-1].argmax(1)
    first, last = (features.at(tracks.first[rows] + end, tracks.xy[rows, end]) for end in ends)
    return max(float(np.median((first * last).sum(1))), 0.1) if len(rows) else 1.0
