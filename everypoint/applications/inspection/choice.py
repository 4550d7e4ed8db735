"""Chooses the few pairs of frames whose supervision the report shows."""

import numpy as np

from everypoint.applications.inspection.supervision import Supervision
from everypoint.errors import EverypointError

LONG_GAPS, SEARCHED_GAPS = (16, 8, 4, 2), (8, 4, 2)  # in frames, by preference; the filter checks powers of two
CANDIDATES = 8  # pairs among which the largest error is searched
SEARCH_SHARE = 1 / 16  # of the points that a model can map in a second, for each of these pairs

Pair = tuple[int, int]


def chosen_pairs(supervision: Supervision) -> dict[Pair, str]:
    """Up to three pairs (i, j), each with the reason why it was chosen."""
    pairs = supervision.source.pairs
    if not len(pairs := pairs[pairs[:, 0] < pairs[:, 1]]):
        return {}
    chosen = {_middle(_with_gap(pairs, ())): "a short gap"}
    chosen.setdefault(_middle(_with_gap(pairs, LONG_GAPS)), "a longer gap")
    candidates = _with_gap(pairs, SEARCHED_GAPS)
    spread = np.unique(np.linspace(0, len(candidates) - 1, CANDIDATES).round().astype(int))
    try:
        missed = {(i, j): _moving_error(supervision, i, j) for i, j in candidates[spread].tolist()}
    except EverypointError:  # the model cannot be loaded, which the pictures of the other pairs explain
        return chosen
    if missed[worst := max(missed, key=missed.__getitem__)] > 0:
        chosen[worst] = f"the largest error of moving points among {len(missed)} pairs with this gap"
    return chosen


def _with_gap(pairs: np.ndarray, preferred: tuple[int, ...]) -> np.ndarray:
    """The pairs [n, 2] with the first of the preferred gaps that occurs, or else with the shortest one."""
    gaps = pairs[:, 1] - pairs[:, 0]
    return np.asarray(pairs[gaps == next((gap for gap in preferred if gap in gaps), gaps.min())])


def _middle(pairs: np.ndarray) -> Pair:
    i, j = pairs[len(pairs) // 2].tolist()
    return i, j


def _moving_error(supervision: Supervision, i: int, j: int) -> float:
    """The median error of a pair's moving points times their share, so that a few wrong matches do not win."""
    errors = supervision.errors(i, j, SEARCH_SHARE)
    if errors is None or not errors.moving.any():
        return 0.0
    return float(np.median(errors.error[errors.moving])) * errors.moving_share
