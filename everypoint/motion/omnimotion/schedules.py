"""OmniMotion's schedules of loss weights, as functions of the step alone. ``scale`` stretches them."""

from everypoint.config.models import FieldLosses, PixelLosses
from everypoint.motion.training.schedules import (
    scale_of,
    step_of,
)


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


def near_masked(step: int, steps: int, options: FieldLosses) -> bool:
    """Whether the nearest samples of each ray are empty, in the first share of the schedule (published: 0.04)."""
    return step < step_of(options.mask_near, round(options.ramp_steps or steps))


def code_frozen(step: int, steps: int, share: float | None) -> bool:
    """Whether the frames' codes are frozen, after ``share`` of a run (omnimotion-lite: 0.4); None: never."""
    return share is not None and step >= step_of(share, steps)
