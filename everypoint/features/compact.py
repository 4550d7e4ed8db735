"""Features of any kind, reduced to a few bytes per cell by the principal components of their own video.

The components are half whitened: what all of the video has in common then counts less than what tells its surfaces
apart, and one threshold of the cosine suits every kind of features.
"""

from __future__ import annotations

import numpy as np
import torch
import torch.nn.functional as F

from everypoint.numerics import one_thread

CHANNELS = 32  # more do not check tracks any better
LENGTH = 127  # of a vector
SAMPLES = 20_000  # cells from which the components are estimated, at least


def compact(features: np.ndarray) -> np.ndarray:
    """Features int8 [T, h, w, CHANNELS] of length ``LENGTH``, from maps [T, h, w, C]."""
    cells = features.reshape(-1, features.shape[-1])
    some = torch.from_numpy(cells[:: max(1, len(cells) // SAMPLES) | 1].astype(np.float64))
    found = np.zeros((*features.shape[:3], CHANNELS), np.int8)
    with one_thread(some):  # the last bits depend on their number
        mean = some.mean(0)
        variance, directions = torch.linalg.eigh((some - mean).T @ (some - mean) / len(some))
        basis = (directions / variance.clamp(min=1e-10) ** 0.25)[:, -CHANNELS:].float()
        for t, maps in enumerate(features):
            reduced = F.normalize((torch.from_numpy(np.array(maps)).float() - mean.float()) @ basis, dim=-1)
            found[t, ..., : basis.shape[1]] = (LENGTH * reduced).round().numpy()
    return found


def as_features(appearance: np.ndarray) -> np.ndarray | None:
    """Compact features as ordinary ones, float16 [T, h, w, C]; None if they have no channels."""
    return torch.from_numpy(appearance).half().div_(LENGTH).numpy() if appearance.shape[-1] else None
