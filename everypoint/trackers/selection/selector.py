"""Chooses one steady path through the candidates of each point, and gives its visibility, confidence and error."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from everypoint.base.artifacts.stored_tracks import DOUBTFUL
from everypoint.base.numerics.reproducible import one_thread
from everypoint.base.track_arrays import TracksWithError, batches, cheapest_path, concatenate_tracks
from everypoint.geometry import inside_index, length
from everypoint.trackers import bundled
from everypoint.trackers.alignment.appearance import FeatureVolume
from everypoint.trackers.alignment.templates import SAME_PX
from everypoint.trackers.chaining.cycle import Flows
from everypoint.trackers.confidence.regression import RIGHT_SHARE, Predictors
from everypoint.trackers.selection import network
from everypoint.trackers.selection.candidates import Candidate, at_rest, with_camera
from everypoint.trackers.selection.cues import Cues, unit_px
from everypoint.trackers.selection.network import Ratings
from everypoint.trackers.selection.outline import by_outline
from everypoint.trackers.selection.support import SupportBlock

SWITCH_COST = 0.4  # of the expected share of the thresholds, per logarithm of the units by which a change jumps
BLEND_UNITS = 3.0  # from the chosen candidate, at which another one has half of its weight in their mean
VISIBLE_ABOVE = 0.36  # expected share of the thresholds; a point that is shown then raises the Average Jaccard
TRACKER_VOTE = 0.08  # lowers that where the tracker shows a point, and raises it elsewhere; renderings underrate this
BLOB_VISIBLE_ABOVE = 0.01  # replaces both for the blob of a moving thing, which the network underrates in real videos
TEMPERATURE = 1.3  # of the confidence, whose log-odds are too extreme on real videos
POSITIONS_AT_ONCE = 2**13  # whose cues are in memory, 5 kB each


class Selector:
    """The selection in one video.

    Args:
        images: uint8 [T, H, W, 3].
        camera: as in :func:`with_camera`. None: rest against the camera is no candidate.
        features, flows, support: give further cues, if there are any. With flows, the outline's track is a candidate.
        head_start: is added to the score, from 0 to 1, of the tracker's own track.
        weights: the files of the networks, whose ratings are averaged.
    """

    def __init__(
        self,
        images: np.ndarray,
        camera: np.ndarray | None,
        features: FeatureVolume | None,
        flows: Flows | None = None,
        head_start: float = 0.0,
        support: Sequence[SupportBlock] = (),
        weights: Sequence[Path] = (network.WEIGHTS,),
    ) -> None:
        self.cues, self._camera, self._head_start = Cues(images, features, flows, support), camera, head_start
        self._images, self._flows, self.weights = images, flows, list(map(bundled.in_use, weights))

    def select(self, proposed: Sequence[Candidate], queries: np.ndarray, exact: np.ndarray) -> TracksWithError:
        """The tracks of queries [N, 3] (t, x, y index), given some candidates. The first is the tracker's own track.

        Where a template has measured that one, it is ``exact`` [T, N], and stays unless the selection moves it by
        ``SAME_PX`` or more. That preserves small vibrations.
        """
        if len(exact) == 1:  # a single frame has only the queries
            return TracksWithError.empty(1, queries)._replace(error=np.zeros(exact.shape, np.float32))
        parts = batches(len(queries), max(1, POSITIONS_AT_ONCE // len(exact)))
        found = concatenate_tracks(
            self._select([of.part(np.s_[:, rows]) for of in proposed], queries[rows]) for rows in parts
        )
        keeps = exact & (length(found.tracks - proposed[0].xy) < SAME_PX)
        return found._replace(tracks=np.where(keeps[..., None], proposed[0].xy, found.tracks).astype(np.float32))

    def doubted_on_lines(self, found: TracksWithError, queries: np.ndarray, on_line: np.ndarray) -> TracksWithError:
        """Lower the confidence of points ``on_line`` [N] that have moved against the camera.

        On a bare cable or edge, no cue tells how far a point has slid along it.
        """
        resting = at_rest(queries, len(found.tracks)) if self._camera is None else with_camera(queries, self._camera)
        may_have_slid = on_line & (length(found.tracks - resting.xy) > RIGHT_SHARE * max(self.cues.size))
        return found._replace(confidence=np.where(may_have_slid, DOUBTFUL * found.confidence, found.confidence))

    def completed(self, proposed: Sequence[Candidate], queries: np.ndarray) -> list[Candidate]:
        """The proposed candidates, and those that need no tracker."""
        against_camera = [] if self._camera is None else [with_camera(queries, self._camera)]
        outline = [] if self._flows is None else [by_outline(self._images, self._flows, queries)]
        return [*proposed, at_rest(queries, len(proposed[0].xy)), *against_camera, *outline]

    def score_first(self, proposed: Sequence[Candidate], queries: np.ndarray) -> np.ndarray:
        """The expected share [T, N] of TAP-Vid's thresholds that the first candidate meets; 0 if surely occluded."""
        ratings = self._rated(proposed, queries)[0]
        return (ratings.within[0].sigmoid().mean(-1) * ratings.visible.sigmoid()).numpy()

    def _select(self, proposed: Sequence[Candidate], queries: np.ndarray) -> TracksWithError:
        ratings, xy, named = self._rated(proposed, queries)
        visible_above = VISIBLE_ABOVE - TRACKER_VOTE * named["shown by the tracker"]
        visible_above = np.where(named.get("moving: visible", 0) > 0, BLOB_VISIBLE_ABOVE, visible_above)
        with torch.inference_mode(), one_thread(ratings.within):
            return chosen_tracks(ratings, xy, queries, self.cues.size, self._head_start, visible_above)

    def _rated(self, proposed: Sequence[Candidate], queries: np.ndarray) -> tuple[Ratings, np.ndarray, Predictors]:
        """The ratings of all candidates, their positions [K, T, N, 2] and their cues."""
        candidates = self.completed(proposed, queries)
        named = self.cues.of(candidates, queries)
        xy, own = np.array([of.xy for of in candidates], np.float32), torch.from_numpy(queries[:, 0].astype(np.int64))
        in_units, ratings = torch.from_numpy(xy / self.cues.unit), []
        for rate in map(network.load_network, self.weights):
            cues = torch.from_numpy(network.stacked(named, rate.names))
            with torch.inference_mode(), one_thread(cues):
                ratings.append(rate(cues, in_units, own))
        return network.mean_of(ratings), xy, named


def chosen_tracks(
    ratings: Ratings,
    xy: np.ndarray,
    queries: np.ndarray,
    size: tuple[int, int],
    head_start: float,
    visible_above: np.ndarray,
) -> TracksWithError:
    """The tracks through rated candidates [K, T, N, 2] in frames of ``size`` (H, W).

    A position is visible if its expected share of TAP-Vid's thresholds exceeds ``visible_above`` [K, T, N].
    """
    unit, score = unit_px(size), ratings.within.sigmoid().mean(-1)
    favoured = score.numpy() + head_start * (np.arange(len(xy)) == 0)[:, None, None]
    in_sight = ratings.visible.sigmoid().numpy()  # the scores say little in the other frames
    chosen = torch.from_numpy(steady_path(favoured * in_sight, xy / unit, SWITCH_COST))
    tracks = unit * blended(torch.from_numpy(xy / unit), ratings.weight, chosen).numpy()
    confidence = (ratings.right / TEMPERATURE).sigmoid()
    near, right, error = (of_chosen(of, chosen).numpy() for of in (score, confidence, ratings.error.exp()))
    inside, threshold = inside_index(tracks, *size), torch.tensor(visible_above).expand_as(score)
    is_likely = near * in_sight > of_chosen(threshold, chosen).numpy()
    found = TracksWithError(tracks, inside & is_likely, inside * right, unit * error)
    asked = queries[:, 0].astype(int), np.arange(len(queries))
    found.tracks[asked], found.visible[asked], found.confidence[asked], found.error[asked] = queries[:, 1:], True, 1, 0
    return found


def steady_path(score: np.ndarray, xy: np.ndarray, switch_cost: float) -> np.ndarray:
    """The candidate [T, N] in each frame, such that their scores [K, T, N] are high and changes between them small.

    Their positions ``xy`` [K, T, N, 2] are in units of :func:`unit_px`. A jump of d costs ``switch_cost`` log(1 + d).
    """
    apart = length(xy[:, None] - xy).transpose(2, 3, 0, 1)  # [T, N, K, K]
    jumps = switch_cost * np.log1p(np.minimum(apart[:-1], apart[1:]))
    return cheapest_path(-score.transpose(1, 2, 0), lambda t: jumps[t - 1])


def blended(xy: Tensor, log_weight: Tensor, chosen: Tensor) -> Tensor:
    """The weighted mean [T, N, 2] of those candidates [K, T, N, 2] that are near the ``chosen`` one [T, N]."""
    offsets = xy - of_chosen(xy, chosen)
    share = (log_weight - torch.log1p((offsets.square().sum(-1) / BLEND_UNITS**2) ** 2)).softmax(0)
    return of_chosen(xy, chosen) + (share[..., None] * offsets).sum(0)


def of_chosen(values: Tensor, chosen: Tensor) -> Tensor:
    """The values [T, N, ...] of the ``chosen`` [T, N] among candidates [K, T, N, ...]."""
    return values[chosen, torch.arange(len(chosen))[:, None], torch.arange(chosen.shape[1])]
