"""Tells held-out matches that move against the camera from still ones. A median of all would hide a small subject."""

import numpy as np
from torch import Tensor

from everypoint.motion.inference.missed import own_motion
from everypoint.motion.training.batches import Batch

LEAST_MATCHES, LEAST_SHARE = 20, 0.02  # fewer moving matches are probably wrong ones


def errors_by_motion(batch: Batch, error: Tensor, camera: np.ndarray, size: tuple[int, int]) -> dict[str, float]:
    """The median errors of moving and of still matches, and how far the former move against the camera, all in px.

    It is empty unless there are enough of both kinds.

    Args:
        batch: the matches.
        error: [R] of the model's predictions.
        camera: affine maps [T, 3, 3] from index points of every frame into one plane.
        size: (H, W).
    """
    i, j, xy_i, xy_j, errors = (of.cpu().numpy() for of in (batch.i, batch.j, batch.xy_i, batch.xy_j, error))
    motion = own_motion(camera, size, i, j, xy_i, xy_j)
    moving = motion > 0
    if min(moving.sum(), (~moving).sum()) < max(LEAST_MATCHES, LEAST_SHARE * len(moving)):
        return {}
    parts = {"error_moving": errors[moving], "error_still": errors[~moving], "motion": motion[moving]}
    return {name: float(np.median(values)) for name, values in parts.items()}
