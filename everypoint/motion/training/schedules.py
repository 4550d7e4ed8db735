"""Schedules of learning rates, loss weights and samplers, as functions of the step alone.

Published schedules assume 100,000 steps (CaDeX++: 22,000). ``scale`` stretches them to other lengths: with 0.05, a run
of 5,000 steps passes through the same phases.
"""

from __future__ import annotations

import math

PUBLISHED_STEPS = 100_000
WARM_UP = 50  # steps of the linear warm-up before a cosine
FINAL = 0.02  # last rate of a cosine as a share of the first


def scale_of(steps: int, ramp_steps: float | None = None, published: int = PUBLISHED_STEPS) -> float:
    """Factor that stretches the ``published`` steps to a run of ``steps``, or of ``ramp_steps`` if given."""
    return (steps if ramp_steps is None else ramp_steps) / published


def step_of(share: float, steps: int) -> int:
    """The first step (0-based) after ``share`` of a run of ``steps``."""
    return round(share * steps)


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


def _periods(step: int, scale: float, every: int) -> int:
    """Number of completed periods of ``every`` stretched steps, robust to rounding."""
    return math.floor(step / (scale * every) + 1e-9)
