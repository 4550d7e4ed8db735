"""Features of any kind, reduced to a few bytes per cell by the principal components of their own video.

The components are whitened, by half or in full: what all of the video has in common then counts less than what tells
its surfaces apart, and one threshold of the cosine suits every kind of features.
"""

from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F

from everypoint.base.host.threads import for_each, in_threads
from everypoint.base.numerics.reproducible import one_thread

CHANNELS = 32  # more do not check tracks any better
MATCHED = 96  # channels of features in which points are also searched
LENGTH = 127  # of a vector
SAMPLES = 20_000  # cells from which the components are estimated, at least


class Projection(NamedTuple):
    """Maps features to their strongest components, which are divided by a power of their variance."""

    mean: torch.Tensor  # [C]
    basis: torch.Tensor  # [C, channels]

    @classmethod
    def fitted(cls, features: np.ndarray, channels: int = MATCHED, power: float = 0.5) -> Projection:
        """That of maps [T, h, w, C]. The defaults whiten in full."""
        cells = features.reshape(-1, features.shape[-1])
        some = torch.from_numpy(cells[:: max(1, len(cells) // SAMPLES) | 1].astype(np.float64))
        with one_thread(some):  # the last bits depend on their number
            mean = some.mean(0)
            variance, directions = torch.linalg.eigh((some - mean).T @ (some - mean) / len(some))
            return cls(mean.float(), (directions / variance.clamp(min=1e-10) ** power)[:, -channels:].float())

    def of(self, maps: np.ndarray) -> torch.Tensor:
        """One map [h, w, C] as unit vectors."""
        with one_thread(self.basis):
            return F.normalize((torch.from_numpy(np.array(maps)).float() - self.mean) @ self.basis, dim=-1)


def compact(features: np.ndarray) -> np.ndarray:
    """Features int8 [T, h, w, CHANNELS] of length ``LENGTH``, from maps [T, h, w, C]."""
    found, projection = np.zeros((*features.shape[:3], CHANNELS), np.int8), Projection.fitted(features, CHANNELS, 0.25)
    for t, reduced in enumerate(in_threads(projection.of, features)):
        found[t, ..., : reduced.shape[-1]] = (LENGTH * reduced).round().numpy()
    return found


def whitened(features: np.ndarray, projection: Projection | None = None) -> np.ndarray:
    """Unit features float16 [T, h, w, MATCHED] from maps [T, h, w, C]. By default, they are whitened in full."""
    projection = projection or Projection.fitted(features)
    found = np.empty((*features.shape[:3], projection.basis.shape[1]), np.float16)
    for_each(lambda t: np.copyto(found[t], projection.of(features[t]).half().numpy()), range(len(features)))
    return found


def as_features(appearance: np.ndarray) -> np.ndarray | None:
    """Compact features as ordinary ones, float16 [T, h, w, C]; None if they have no channels."""
    return torch.from_numpy(appearance).half().div_(LENGTH).numpy() if appearance.shape[-1] else None
