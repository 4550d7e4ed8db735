"""Fits the selection's thresholds of visibility and the temperature of its confidence, on held-out examples."""

import itertools
from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from scipy.special import logit

from everypoint.base.track_arrays import TracksWithError
from everypoint.evaluate.tapvid import tapvid_metrics
from everypoint.geometry import inside_index, length
from everypoint.trackers.selection import network
from everypoint.trackers.selection.cues import VOTE
from everypoint.trackers.selection.decision import SWITCH_COST, RatedCandidates, decide, of_chosen, steady_path
from everypoint.trackers.selection.network import Calibration, Ensemble
from training.example_files import Example, Listed
from training.fitting import logistic_regression

VISIBLE_ABOVE, TRACKER_VOTES = np.arange(0.2, 0.55, 0.02), np.arange(0, 0.17, 0.02)  # the values that are tried
TOLERANCE = 0.001  # of the Average Jaccard, below which two calibrations count as equally good


class Decided(NamedTuple):
    """What the selection makes of an example, without the candidate that imitates a trained tracker."""

    example: Example
    queries: np.ndarray  # [N, 3], in px
    found: TracksWithError  # in px
    merit: np.ndarray  # [T, N], of the chosen candidates
    vote: np.ndarray  # [T, N]

    @classmethod
    def of(cls, networks: Ensemble, example: Example) -> Decided:
        """Rate and decide."""
        example, unit = example.without("trained"), example.unit
        cues = dict(zip(example.names.tolist(), np.moveaxis(example.cues, -1, 0), strict=True))
        ratings = networks.rate(network.stacked(cues, networks.names), example.xy, example.own)
        rated = RatedCandidates.of(ratings, unit * example.xy, unit, cues[VOTE][0], networks.calibration)
        queries = np.column_stack([example.own, rated.xy[0, example.own, np.arange(len(example.own))]])
        merit = of_chosen(rated.merit, steady_path(rated.merit, example.xy, SWITCH_COST))
        return cls(example, queries, decide(rated, queries, tuple(example.size), unit), merit, cues[VOTE][0])

    def average_jaccard(self, calibration: Calibration) -> float:
        """The score with these thresholds of visibility."""
        example, xy = self.example, self.found.tracks
        shown = self.merit > calibration.visible_above - calibration.tracker_vote * self.vote
        shown &= inside_index(xy, *example.size)
        truth, found = example.truth.swapaxes(0, 1), xy.swapaxes(0, 1) / example.unit
        scores = tapvid_metrics(self.queries, truth, ~example.visible.T, found, ~shown.T, "strided")
        return float(scores["average_jaccard"])


def score(networks: Ensemble, files: Sequence[Listed]) -> float:
    """The mean Average Jaccard of some examples, from 0 to 1."""
    return float(np.nanmean([Decided.of(networks, one.load()).average_jaccard(networks.calibration) for one in files]))


def fit(networks: Ensemble, files: Sequence[Listed]) -> Calibration:
    """The calibration of networks that have none yet.

    Real videos are unlike all of ours, and the networks are overconfident on them. So among the thresholds with
    the best score, those win that rely most on the tracker's vote. And the temperature is that of the kind of video on
    which the networks are most overconfident.
    """
    by_kind = defaultdict[str, list[Decided]](list)
    for one in files:
        by_kind[one.video.partition(".")[0]].append(Decided.of(networks, one.load()))
    decided = list(itertools.chain(*by_kind.values()))
    tried = [Calibration(*np.round(pair, 2).tolist()) for pair in itertools.product(VISIBLE_ABOVE, TRACKER_VOTES)]
    scores = {pair: np.nanmean([one.average_jaccard(pair) for one in decided]) for pair in tried}
    good = [pair for pair in tried if scores[pair] >= max(scores.values()) - TOLERANCE]
    best = max(good, key=lambda pair: (pair.tracker_vote, scores[pair]))
    return best._replace(temperature=round(max(map(temperature_of, by_kind.values())), 2))


def temperature_of(decided: Sequence[Decided]) -> float:
    """The temperature: the factor by which the log-odds of the confidence are too extreme."""
    log_odds, is_right = [], []
    for example, _, found, *_ in decided:
        rated = (found.confidence > 0) & (found.confidence < 1)  # neither outside the frame nor a query
        is_near = length(found.tracks / example.unit - example.truth) < example.right_within
        log_odds.append(logit(found.confidence[rated]))
        is_right.append((example.visible & is_near)[rated])
    return 1 / logistic_regression({"slope": np.concatenate(log_odds)}, np.concatenate(is_right))["slope"]
