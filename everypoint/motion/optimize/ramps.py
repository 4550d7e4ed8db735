"""Schedules of learning rates, loss weights and samplers, as functions of the step alone.

Published schedules assume 100,000 steps (CaDeX++: 22,000). ``scale`` stretches them to other lengths: with 0.05, a run
of 5,000 steps passes through the same phases.
"""

from __future__ import annotations

import math

from everypoint.config.models import CadexLosses, FieldLosses, PixelLosses

PUBLISHED_STEPS, CADEX_STEPS = 100_000, 22_000
WARM_UP = 50  # steps of the linear warm-up before a cosine
FINAL = 0.02  # last rate of a cosine as a share of the first
LONG_DEPTH, LONG_DEPTH_PRIOR, LONG_DEPTH_SLOPE = 100, 10, 100  # relative to the weight of all long-range terms


def scale_of(steps: int, ramp_steps: float | None = None, published: int = PUBLISHED_STEPS) -> float:
    """Factor that stretches the ``published`` steps to a run of ``steps``, or of ``ramp_steps`` if given."""
    return (steps if ramp_steps is None else ramp_steps) / published


def step_of(share: float, steps: int) -> int:
    """The first step (0-based) after ``share`` of a run of ``steps``."""
    return round(share * steps)


def colour(step: int, scale: float = 1.0, weight: float = 10.0) -> float:
    """Weight of the colour terms: step / 5000, at most 10 (from step 50,000); ``weight`` replaces that 10."""
    return min(step / scale / 5000, 10) * weight / 10


def flow_difference(step: int, scale: float = 1.0, weight: float = 0.1) -> float:
    """Weight of the flow differences: step / 500,000, at most 0.1 (from step 50,000)."""
    return min(step / scale / 500_000, 0.1) * weight / 0.1


def distortion(step: int, scale: float = 1.0, weight: float = 10.0) -> float:
    """Weight of the distortion: nothing before step 40,000, then evenly up to 10 at step 60,000."""
    return min(max(step / scale - 40_000, 0) / 2000, 10) * weight / 10


def loss_weights(step: int, steps: int, options: FieldLosses | PixelLosses) -> dict[str, float]:
    """Weights of all terms at a step of a run of ``steps``."""
    scale = scale_of(steps, options.ramp_steps)
    schedules = {"colour": colour, "flow_difference": flow_difference, "distortion": distortion}
    weights = options.model_dump(exclude={"ramp_steps", "mask_near"})
    return weights | {name: ramp(step, scale, weights[name]) for name, ramp in schedules.items() if name in weights}


def cosine(step: int, steps: int) -> float:
    """Multiplier of the learning rate at ``step`` (0-based): linear warm-up, then a cosine down to ``FINAL``."""
    rise = min(1.0, (step + 1) / WARM_UP)
    fall = 0.5 * (1 + math.cos(math.pi * step / max(steps, 1)))
    return rise * (FINAL + (1 - FINAL) * fall)


def grown(step: int, start: int, by: int, every: int, scale: float = 1.0) -> int:
    """``start``, plus ``by`` for every ``every`` stretched steps that have passed."""
    return start + by * _periods(step, scale, every)


def rate(step: int, scale: float = 1.0, every: int = 20_000, factor: float = 0.5) -> float:
    """Multiplier of the learning rates, which falls by ``factor`` after every ``every`` stretched steps."""
    return factor ** _periods(step, scale, every)


def long_range(step: int, scale: float = 1.0, weight: float = 1.0) -> float:
    """CaDeX++: weight of long-range matches. 1 before step 1000, 0.1 before 2000, 0.01 before 24,000, then 0."""
    at = step / scale + 1e-6  # as _periods
    return weight * (1.0 if at < 1000 else 0.1 if at < 2000 else 0.01 if at < 24_000 else 0.0)


def long_cut(step: int, scale: float = 1.0) -> bool:
    """CaDeX++: whether long-range matches far from the median are ignored, which starts at step 2000."""
    return step / scale + 1e-6 >= 2000


def cadex_weights(step: int, steps: int, options: CadexLosses) -> dict[str, float]:
    """Weights of all terms at a step of a run of ``steps``, by the names of :class:`CadexLosses`."""
    scale = scale_of(steps, options.ramp_steps, CADEX_STEPS)
    far = long_range(step, scale, options.long_range)
    return {
        "flow": options.flow,
        "flow_difference": flow_difference(step, scale, options.flow_difference),
        "depth": options.depth,
        "depth_prior": options.depth_prior,
        "depth_slope": options.depth_slope,
        "long_range": far,
        "long_depth": far * LONG_DEPTH,
        "long_depth_prior": far * LONG_DEPTH_PRIOR,
        "long_depth_slope": far * LONG_DEPTH_SLOPE,
    }


def near_masked(step: int, steps: int, share: float) -> bool:
    """Whether the nearest samples of each ray are empty, in the first ``share`` of a run (published: 0.04)."""
    return step < step_of(share, steps)


def code_frozen(step: int, steps: int, share: float | None) -> bool:
    """Whether the frames' codes are frozen, after ``share`` of a run (omnimotion-lite: 0.4); None: never."""
    return share is not None and step >= step_of(share, steps)


def _periods(step: int, scale: float, every: int) -> int:
    """Number of completed periods of ``every`` stretched steps, robust to rounding."""
    return math.floor(step / (scale * every) + 1e-9)
