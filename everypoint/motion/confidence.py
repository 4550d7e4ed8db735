"""Visibility, confidence and expected error of the tracks of any model that has learned from long tracks.

Each is a regression on the same predictors, which come from the model's depth, a round trip through it, the appearance
features, and the long tracks nearby. ``benchmarks/model_calibration.py`` fits their weights.
"""

from __future__ import annotations

import numpy as np
import torch
from scipy.special import expit

from everypoint.artifacts.long_tracks import LongTracks
from everypoint.features.compact import as_features
from everypoint.geometry import inside_index, length
from everypoint.motion.inputs.long_tracks.consensus import Consensus, consensus
from everypoint.motion.model import VideoModel
from everypoint.motion.readout import points_at_once, retried
from everypoint.tracking.base import Rated, beside, rows_of
from everypoint.tracking.step1_walk.appearance import Looks
from everypoint.tracking.weights import Signs, weighted, weights_of

SIDE = 854  # in frames with a longer side than this, all lengths in px grow in proportion
AROUND = np.array([(r * np.cos(a), r * np.sin(a)) for r in (8, 20) for a in np.arange(8) * np.pi / 4])
QUANTILES = (0.0, 0.25, 0.75, 1.0)  # of the depths around a query, which are tried besides its own
AGREE = 4.0  # px between a track and its neighbours' consensus at which they half agree
OWN = 0.04  # mean agreement by which another depth must beat a query's own
RING = 16 * np.array([(1, 0), (0, 1), (-1, 0), (0, -1)])  # places from which a point should stand out
NEIGHBOURS = 16  # long tracks that vote
SHOWN = 0.2  # confidence from which a point is visible; it is then more often slightly off than occluded
AT_ONCE = 2**17  # positions whose predictors are in memory
SAMPLED = 2000  # long tracks that tell the video's usual cosine


class Judge:
    """Follows points through a model, and collects the evidence for and against them.

    ``usual`` is the usual cosine along a track, if the judge of the whole video has found it.
    """

    def __init__(self, model: VideoModel, tracks: LongTracks, usual: float | None = None) -> None:
        self._model, self._tracks, self._px = model, tracks, max(1.0, max(tracks.size) / SIDE)
        self._device = next(model.parameters()).device
        features = as_features(tracks.appearance if tracks.taught is None else tracks.taught)
        self._looks = None if features is None else Looks(features, tracks.size)
        self.usual = usual or (1.0 if self._looks is None else _usual_cosine(self._looks, tracks))

    def track(self, queries: np.ndarray) -> Rated:
        """The model's own tracks of queries [N, 3] (t, x, y index), at least one."""
        found = []
        for rows in rows_of(np.ones(len(queries), bool), max(1, AT_ONCE // self._tracks.frames)):
            votes = self.votes(some := queries[rows])
            xy, z = self._follow(some, votes)
            found.append(self.rated(some, xy, self.signs(some, xy, z, votes)))
        return beside(found)

    def votes(self, queries: np.ndarray) -> Consensus:
        """Where the long tracks around queries [N, 3] go."""
        return consensus(self._tracks, queries, np.zeros(len(queries), np.int64), self._tracks.frames, NEIGHBOURS)

    @torch.no_grad()
    def _follow(self, queries: np.ndarray, votes: Consensus) -> tuple[np.ndarray, np.ndarray]:
        """The positions [T, N, 2] and depths [T, N] of queries.

        Depth maps are blurred at edges. So a query also tries the depths around it, and takes the one whose track
        agrees best with its neighbours.
        """
        own, xy, columns = queries[:, 0].astype(int), queries[:, 1:], np.arange(len(queries))
        around = np.quantile(self._depth(xy + self._px * AROUND[:, None], own), QUANTILES, axis=0)
        depths = np.concatenate([self._depth(xy, own)[None], around])
        places, z = self._carry(xy, depths, own, np.arange(self._tracks.frames)[:, None, None])  # [T, K, N, ...]
        apart = np.nan_to_num(length(votes.xy.swapaxes(0, 1)[:, None] - places)) / (AGREE * self._px)
        score = (votes.support.T[:, None] / (1 + apart**2)).mean(0)
        best = (score + OWN * (np.arange(len(depths)) == 0)[:, None]).argmax(0)
        return places[:, best, columns], z[:, best, columns]

    @torch.no_grad()
    def signs(self, queries: np.ndarray, xy: np.ndarray, z: np.ndarray, votes: Consensus) -> Signs:
        """The predictors [T, N] of queries [N, 3] at positions [T, N, 2] and depths [T, N]."""
        own, frames = queries[:, 0].astype(int), np.arange(len(xy))[:, None]
        near, far = self._model.depth_range
        surface = self._depth(xy, frames)
        back, behind = self._carry(xy, surface, frames, own)[0], (z - surface) / (far - near)
        inside = inside_index(xy, *self._tracks.size)
        apart = np.log1p(np.nan_to_num(length(votes.xy.swapaxes(0, 1) - xy)) / self._px)
        trip = np.log1p(length(back - queries[:, 1:]) / self._px)
        signs = {
            "always": np.ones(z.shape),
            "time": np.log1p(np.abs(frames - own)),
            "behind the surface": behind.clip(0, 0.2),
            "round trip": trip,
            "neighbours visible": votes.support.T,
            "apart from neighbours": apart,
            "apart in all frames": np.broadcast_to(_mean(apart, votes.support.T), z.shape),
        }
        if self._looks is None:
            return signs
        query = self._looks.at(own, queries[:, 1:])
        like, *ring = (  # about 0 for strangers, and 1 as along a usual track
            np.array([np.einsum("nc,nc->n", self._looks.at(t, at), query) for t, at in enumerate(places)]) / self.usual
            for places in (xy, *(xy + self._px * offset for offset in RING))
        )
        return signs | {
            "like the query": like,
            "like it in all frames": np.broadcast_to(_mean(like, inside), z.shape),
            "stands out": like - np.max(ring, axis=0),
        }

    def rated(self, queries: np.ndarray, xy: np.ndarray, signs: Signs, kind: str = "model") -> Rated:
        """Tracks [T, N, 2] with what their predictors give. Nothing is visible outside the frame or across a cut."""
        weights = weights_of(kind if self._looks else f"{kind} without features")
        own, video = queries[:, 0].astype(int), self._model.video
        shot = np.searchsorted(video.cuts if video else [], np.arange(len(xy)), "right")
        possible = inside_index(xy, *self._tracks.size) & (shot[:, None] == shot[own])
        confidence = (possible * expit(weighted(signs, weights["right"]))).astype(np.float32)
        error = (self._px * np.exp(weighted(signs, weights["error"]))).astype(np.float32)
        found = Rated(xy.astype(np.float32), confidence > SHOWN, confidence, error)
        for values, given in zip(found, (queries[:, 1:], True, 1, 0), strict=True):
            values[own, np.arange(len(own))] = given
        return found

    @retried
    def _depth(self, xy: np.ndarray, frame: np.ndarray) -> np.ndarray:
        """The depths [...] at index points [..., 2] of frames, which broadcast."""
        passes = self._passes(xy, frame)
        return torch.cat([self._model.depth(*given) for given in passes]).cpu().numpy().reshape(xy.shape[:-1])

    @retried
    def _carry(self, xy: np.ndarray, z: np.ndarray, i: np.ndarray, j: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Points [..., 2] with depths, carried from frames i to frames j; all broadcast."""
        shape, parts = np.broadcast_shapes(xy.shape[:-1], z.shape, i.shape, j.shape), self._model.frame_parameters()
        passes = self._passes(np.broadcast_to(xy, (*shape, 2)), z.astype(np.float32), i, j)
        places, depths = zip(*(self._model.carry(at, of, a, b, parts) for at, of, a, b in passes), strict=True)
        return torch.cat(places).cpu().numpy().reshape(*shape, 2), torch.cat(depths).cpu().numpy().reshape(shape)

    def _passes(self, xy: np.ndarray, *others: np.ndarray) -> list[tuple[torch.Tensor, ...]]:
        """Points and their other values on the device, in as many pieces as its memory requires."""
        flat = [xy.astype(np.float32).reshape(-1, 2), *(np.broadcast_to(of, xy.shape[:-1]).ravel() for of in others)]
        limit = points_at_once(self._model, self._device)
        return list(zip(*(torch.tensor(of, device=self._device).split(limit) for of in flat), strict=True))


def _mean(values: np.ndarray, weights: np.ndarray) -> np.ndarray:
    return (values * weights).sum(0) / (weights.sum(0) + 1e-3)


def _usual_cosine(looks: Looks, tracks: LongTracks) -> float:
    """The median cosine of the two visible ends of long tracks. It differs between videos and kinds of features."""
    rows = np.flatnonzero(tracks.visible.sum(1) > 1)
    rows = rows[:: max(1, len(rows) // SAMPLED)]
    ends = tracks.visible[rows].argmax(1), tracks.span - 1 - tracks.visible[rows, ::-1].argmax(1)
    first, last = (looks.at(tracks.first[rows] + end, tracks.xy[rows, end]) for end in ends)
    return max(float(np.median((first * last).sum(1))), 0.1) if len(rows) else 1.0
