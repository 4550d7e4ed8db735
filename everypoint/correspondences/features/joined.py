"""Two kinds of features as one: points then look alike only as far as both say so."""

from __future__ import annotations

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.base.numerics.reproducible import one_thread

SPREAD = 0.3  # of the mean variance, added to that of every direction: one in which the features hardly differ is noise


def joined(first: np.ndarray, second: np.ndarray) -> np.ndarray:
    """Join feature maps [T, h, w, A] and [T, y, x, B] of the same frames to unit features float16 [T, h, w, A + B].

    The cosine of two joined features is the mean of both cosines. A vision transformer's features are much alike all
    over an object. So the second ones are whitened: what all of them have in common counts less than what tells them
    apart.
    """
    mean, whiten = whitening(second)
    result = np.empty((*first.shape[:3], first.shape[3] + second.shape[3]), np.float16)
    for t, own in enumerate(first):
        other = (torch.from_numpy(second[t]).float() - mean) @ whiten  # [y, x, B]
        other = F.normalize(other, dim=-1).permute(2, 0, 1)[None]
        other = F.interpolate(other, size=own.shape[:2], mode="bilinear", align_corners=False)[0].permute(1, 2, 0)
        both = F.normalize(torch.from_numpy(own).float(), dim=-1), F.normalize(other, dim=-1)
        result[t] = (torch.cat(both, -1) / 2**0.5).numpy()
    return result


def whitening(features: np.ndarray) -> tuple[Tensor, Tensor]:
    """The mean [C] of features [T, h, w, C], and a matrix [C, C] by which they vary about equally in all directions."""
    total, products = torch.zeros(features.shape[-1]), torch.zeros(features.shape[-1], features.shape[-1])
    for some in features:
        rows = torch.from_numpy(some).float().flatten(0, 1)
        total, products = total + rows.sum(0), products + rows.T @ rows
    mean = total / features[..., 0].size
    with one_thread(products):  # its last bits depend on their number
        variance, directions = torch.linalg.eigh(products / features[..., 0].size - mean[:, None] * mean)
    return mean, directions / (variance + SPREAD * variance.mean()).clamp(min=1e-8).sqrt()
