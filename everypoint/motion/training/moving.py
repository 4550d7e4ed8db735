"""Tells held-out matches that move against the camera from still ones. A median of all would hide a small subject."""

from __future__ import annotations

import numpy as np
from torch import Tensor

from everypoint.motion.training.batches import Batch

NOISE = 2.0  # px by which a still match may differ from the camera's motion
DRIFT = 1e-3  # and this share of the frame's longer side per frame of its gap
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
    maps = (np.linalg.inv(camera)[j] @ camera[i])[:, :2]
    motion = np.linalg.norm(np.einsum("rab,rb->ra", maps[..., :2], xy_i) + maps[..., 2] - xy_j, axis=1)
    moving = motion > NOISE + DRIFT * max(size) * np.abs(i - j)
    if min(moving.sum(), (~moving).sum()) < max(LEAST_MATCHES, LEAST_SHARE * len(moving)):
        return {}
    parts = {"error_moving": errors[moving], "error_still": errors[~moving], "motion": motion[moving]}
    return {name: float(np.median(values)) for name, values in parts.items()}
