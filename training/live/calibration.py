"""Fits the two thresholds of the live tracker's choice on videos that it has not learned from."""

import numpy as np
from scipy.special import expit, logit

from everypoint.geometry import length
from everypoint.trackers.confidence.regression import RIGHT_SHARE
from everypoint.trackers.live.choice import RIGHT, THRESHOLDS_PX, VISIBLE, Choice, Chooser
from everypoint.trackers.live.cues import Cues
from everypoint.trackers.live.frames import WORKING_SIDE
from everypoint.trackers.live.step import VISIBLE_SCORE
from training.live.choice import Examples

OFFSETS = np.linspace(-1.5, 1.5, 31)  # the log-odds that are tried


def calibrated(weights: dict[str, np.ndarray], videos: list[Examples]) -> dict[str, np.ndarray]:
    """The weights with offsets in the log-odds of visibility and confidence.

    Visibility gets the offset with the best mean AJ. Confidence gets the one with the least mean cross-entropy.
    """
    chosen = [(_choice(Chooser(weights), of), of.visible) for of in videos]
    for_visibility = max(OFFSETS, key=lambda offset: np.mean([_jaccard(*of, offset) for of in chosen]))
    for_confidence = min(OFFSETS, key=lambda offset: np.mean([_cross_entropy(*of, offset) for of in chosen]))
    print(f"choice: offsets of visibility {for_visibility:.1f} and confidence {for_confidence:.1f}", flush=True)
    bias = weights["head.bias"].copy()
    bias[[VISIBLE, RIGHT]] += for_visibility, for_confidence
    return weights | {"head.bias": bias}


def _choice(choose: Chooser, examples: Examples) -> Choice:
    """The choice in some examples. Its positions are the offsets from the truth."""
    cues = ({str(k): of[..., k] for k in range(of.shape[-1])} for of in (examples.of_candidates, examples.of_points))
    return choose(Cues(*cues), examples.offsets)


def _jaccard(choice: Choice, visible: np.ndarray, offset: float) -> float:
    is_shown = choice.score / choice.in_sight * expit(logit(choice.in_sight) + offset) > VISIBLE_SCORE
    is_right = visible & (length(choice.xy) < np.array(THRESHOLDS_PX)[:, None])
    return float(np.mean((is_right & is_shown).sum(1) / np.maximum(visible.sum() + (~is_right & is_shown).sum(1), 1)))


def _cross_entropy(choice: Choice, visible: np.ndarray, offset: float) -> float:
    is_right = visible & (length(choice.xy) < RIGHT_SHARE * WORKING_SIDE)
    log_odds = logit(choice.confidence).clip(-20, 20) + offset
    return float(np.logaddexp(0, np.where(is_right, -log_odds, log_odds)).mean())
