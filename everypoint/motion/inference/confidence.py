"""Visibility, confidence and expected error of the tracks of any model that has learned from long tracks.

Each is a regression on the same predictors, which come from a round trip through the model, the appearance features,
and the long tracks nearby. ``training/model_calibration.py`` fits their weights.
"""

import functools

import numpy as np
import torch

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.track_arrays import TracksWithError, batches, concatenate_tracks, in_shots_of
from everypoint.correspondences.features.compact import as_features
from everypoint.geometry import inside_index, length
from everypoint.motion.inference.readout import DEPTH_QUANTILES, depths_around, depths_at, map_points
from everypoint.motion.model import VideoModel
from everypoint.supervision.long_tracks.by_mutual_match import median_track_similarity
from everypoint.supervision.long_tracks.consensus import Consensus, consensus
from everypoint.trackers.alignment.appearance import Appearance, FeatureVolume
from everypoint.trackers.confidence.regression import MODEL_VISIBLE_ABOVE, Predictors, Weights, rated, weights_of

SIDE_PX = 854  # in frames with a longer side than this, all lengths grow in proportion
AROUND_PX = np.array([(r * np.cos(a), r * np.sin(a)) for r in (8, 20) for a in np.arange(8) * np.pi / 4])
AGREE_PX = 4.0  # between a track and its neighbours' consensus at which they half agree
MIN_AGREEMENT_GAIN = 0.04  # by which another depth must beat a query's own
ANCHOR_GAPS_FRAMES = (8, -8, 16, -16, 32, -32)  # from a query to the other frames in which it may enter the model
FADE_FRAMES = 8  # over which such a track is bent to pass through its query
RING_PX = 16 * np.array([(1, 0), (0, 1), (-1, 0), (0, -1)])  # places from which a point should stand out
NEIGHBOURS = 16  # long tracks that vote
POSITIONS_AT_ONCE = 2**17  # whose predictors are in memory


class ConfidenceEstimator:
    """Follows points through a model, and collects the evidence for and against them.

    Pass :attr:`median` if it is known.
    """

    def __init__(self, model: VideoModel, tracks: LongTracks, median: float | None = None) -> None:
        self._model, self._tracks, self._px = model, tracks, max(1.0, max(tracks.size) / SIDE_PX)
        self.cuts = model.video.cuts if model.video else []
        maps = as_features(tracks.appearance if tracks.taught is None else tracks.taught)
        self.features = None if maps is None else FeatureVolume(maps, tracks.size)
        self._median = median

    @functools.cached_property
    def median(self) -> float:
        """The video's :func:`median_track_similarity`. Positions do not need it."""
        return self._median or (1.0 if self.features is None else median_track_similarity(self.features, self._tracks))

    def track(self, queries: np.ndarray) -> TracksWithError:
        """The model's own tracks of queries [N, 3] (t, x, y index), at least one."""
        parts = batches(len(queries), max(1, POSITIONS_AT_ONCE // self._tracks.frames))
        return concatenate_tracks(self.rated(queries[rows], *self.observe(queries[rows])) for rows in parts)

    def observe(self, queries: np.ndarray, votes: Consensus | None = None) -> tuple[np.ndarray, Predictors]:
        """The positions [T, N, 2] of queries [N, 3], and the predictors by which they are rated."""
        votes = votes or self.votes(queries)
        xy = self.follow(queries, votes)[0]
        return xy, self.predictors(queries, xy, votes)

    def votes(self, queries: np.ndarray) -> Consensus:
        """Where the long tracks around queries [N, 3] go."""
        return consensus(self._tracks, queries, np.zeros(len(queries), np.int64), self._tracks.frames, NEIGHBOURS)

    def follow(self, queries: np.ndarray, votes: Consensus) -> tuple[np.ndarray, np.ndarray]:
        """The positions [T, N, 2] and depths [T, N] of queries.

        Depth maps are blurred at edges. So a query also tries the depths around it, and takes the one whose track
        agrees best with its neighbours. It enters the model in another frame if that agrees better still.
        """
        places, z, _ = self._at_best_depth(queries, votes)
        if self._tracks.luma is not None:  # else the consensus is as blurred at edges as the model
            self._anchor_elsewhere(queries, votes, places, z)
        return places, z

    def entry_depths(self, xy: torch.Tensor, frame: torch.Tensor) -> torch.Tensor:
        """The depths [N] that :meth:`follow` chooses for index points [N, 2] of frames [N], with gradients."""
        queries = torch.column_stack([frame, xy.detach()]).cpu().numpy()
        pieces = (queries[rows] for rows in batches(len(queries), max(1, POSITIONS_AT_ONCE // self._tracks.frames)))
        best = np.concatenate([self._at_best_depth(some, self.votes(some))[2] for some in pieces])
        depth = self._model.depth(xy, frame)
        if not best.any():
            return depth
        rows, quantile = frame.new_tensor(np.flatnonzero(best)), frame.new_tensor(best[best > 0] - 1)
        ring = xy[rows] + xy.new_tensor(self._px * AROUND_PX)[:, None]
        around = self._model.depth(ring.flatten(0, 1), frame[rows].repeat(len(ring))).view(len(ring), -1)
        candidates = around.quantile(xy.new_tensor(DEPTH_QUANTILES), dim=0)
        return depth.index_copy(0, rows, candidates.gather(0, quantile[None])[0])

    def _at_best_depth(self, queries: np.ndarray, votes: Consensus) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """Positions and depths as in :meth:`follow`, and which depth [N] each query takes.

        0 is its own, and the others are those of :func:`depths_around`. Most queries agree too well to try them.
        """
        start, xy, frames = queries[:, 0].astype(int), queries[:, 1:], np.arange(self._tracks.frames)[:, None]
        places, z = map_points(self._model, xy, depths_at(self._model, xy, start), start, frames)
        to_beat, best = self._agreement(places, votes) + MIN_AGREEMENT_GAIN, np.zeros(len(queries), int)
        if len(rows := np.flatnonzero(votes.support.mean(1) > to_beat)):  # no agreement exceeds that support
            depths = depths_around(self._model, xy[rows], start[rows], self._px * AROUND_PX)
            tried, tried_z = map_points(self._model, xy[rows], depths, start[rows], frames[..., None])  # [T, K, n, ...]
            score = self._agreement(tried.swapaxes(0, 1), Consensus(*(of[rows] for of in votes)))
            better = np.flatnonzero(score.max(0) > to_beat[rows])
            rows, chosen = rows[better], score.argmax(0)[better]
            places[:, rows], z[:, rows], best[rows] = tried[:, chosen, better], tried_z[:, chosen, better], chosen + 1
        return places, z, best

    def _anchor_elsewhere(self, queries: np.ndarray, votes: Consensus, xy: np.ndarray, z: np.ndarray) -> None:
        """Restart each track from its consensus position in other frames, and keep the best one in ``xy`` and ``z``.

        A model may not separate a point from an occluder beside it. Some frames later, the occluder has moved on; a
        slow one needs more of them. The new positions are bent to pass through the query.
        """
        own, frames = queries[:, 0].astype(int), np.arange(len(xy))[:, None]
        to_beat = self._agreement(xy, votes) + MIN_AGREEMENT_GAIN
        agreement_bound = votes.support.mean(1)
        anchor_frames = np.add.outer(ANCHOR_GAPS_FRAMES, own).clip(0, len(xy) - 1)
        for number, t in enumerate(anchor_frames):
            is_new = (anchor_frames[:number] != t).all(0)  # several gaps may end at the video's first or last frame
            shown = votes.support[np.arange(len(t)), t] > 0.5
            if not len(rows := np.flatnonzero(is_new & shown & (agreement_bound > to_beat))):
                continue
            anchors = votes.xy[rows, t[rows]]
            places, depths = map_points(self._model, anchors, depths_at(self._model, anchors, t[rows]), t[rows], frames)
            missed = queries[rows, 1:] - places[own[rows], np.arange(len(rows))]
            places += (1 - np.abs(frames - own[rows]) / FADE_FRAMES).clip(0)[..., None] * missed
            score = self._agreement(places, Consensus(*(of[rows] for of in votes)))
            better = score > to_beat[rows]
            rows = rows[better]
            xy[:, rows], z[:, rows], to_beat[rows] = places[:, better], depths[:, better], score[better]

    def _agreement(self, xy: np.ndarray, votes: Consensus) -> np.ndarray:
        """How well [..., N] tracks [..., T, N, 2] agree with the consensus; at most its mean support."""
        apart = np.nan_to_num(length(votes.xy.swapaxes(0, 1) - xy)) / (AGREE_PX * self._px)
        return (votes.support.T / (1 + apart**2)).mean(-2)

    def predictors(self, queries: np.ndarray, xy: np.ndarray, votes: Consensus) -> Predictors:
        """The predictors [T, N] of queries [N, 3] at positions [T, N, 2]."""
        own, frames = queries[:, 0].astype(int), np.arange(len(xy))[:, None]
        back = map_points(self._model, xy, depths_at(self._model, xy, frames), frames, own)[0]
        inside = inside_index(xy, *self._tracks.size)
        apart = np.log1p(np.nan_to_num(length(votes.xy.swapaxes(0, 1) - xy)) / self._px)
        trip = np.log1p(length(back - queries[:, 1:]) / self._px)
        predictors = {
            "always": np.ones(trip.shape),
            "time": np.log1p(np.abs(frames - own)),
            "round trip": trip,
            "neighbours visible": votes.support.T,
            "apart from neighbours": apart,
            "apart in all frames": np.broadcast_to(_mean(apart, votes.support.T), trip.shape),
        }
        if self.features is None:
            return predictors
        appearance = Appearance(self.features, queries)
        like, *ring = (  # about 0 for strangers, and 1 as along a median track
            appearance.like_queries(at) / self.median for at in (xy, *(xy + self._px * offset for offset in RING_PX))
        )
        return predictors | {
            "like the query": like,
            "like it in all frames": np.broadcast_to(_mean(like, inside), trip.shape),
            "stands out": like - np.max(ring, axis=0),
        }

    def possible(self, queries: np.ndarray, xy: np.ndarray) -> np.ndarray:
        """Whether positions [T, N, 2] are inside the frame, and in the shots of their queries [N, 3]."""
        return inside_index(xy, *self._tracks.size) & in_shots_of(queries, self.cuts, len(xy))

    def weights(self, kind: str) -> Weights:
        """Those of the ``model`` alone or of the ``refined model``, for the features that there are."""
        return weights_of(kind if self.features else f"{kind} without features")

    def rated(self, queries: np.ndarray, xy: np.ndarray, predictors: Predictors) -> TracksWithError:
        """Tracks [T, N, 2] with what their predictors give. Nothing is visible outside the frame or across a cut."""
        found = rated(xy, queries, predictors, self.weights("model"), self.possible(queries, xy), MODEL_VISIBLE_ABOVE)
        return found._replace(error=self._px * found.error)


def _mean(values: np.ndarray, weights: np.ndarray) -> np.ndarray:
    return (values * weights).sum(0) / (weights.sum(0) + 1e-3)
