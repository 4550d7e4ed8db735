"""Instance norm without parameters (Ulyanov et al., 2016), fast on a CPU for maps in channels_last memory format."""

from __future__ import annotations

import torch
import torch.nn.functional as F
from torch import Tensor, nn

EPS = 1e-5
_ROWS_AT_ONCE = 4096  # pixels per step, so that their channels stay in the cache


def normalise(x: Tensor, *, relu: bool = False) -> Tensor:
    """Normalise maps [B, C, H, W] over their pixels, optionally followed by a ReLU. May change ``x`` without gradients.

    For channels_last maps on a CPU, torch's own function takes as long as the convolution before it.
    """
    rows = x.permute(0, 2, 3, 1)  # contiguous where x is channels_last
    if torch.is_grad_enabled() or x.device.type != "cpu" or x.dtype != torch.float32 or not rows.is_contiguous():
        x = F.instance_norm(x, eps=EPS)
        return F.relu(x, inplace=not torch.is_grad_enabled()) if relu else x
    for pixels in rows.flatten(1, 2):
        _normalise_rows(pixels, relu)
    return x


def _normalise_rows(rows: Tensor, relu: bool) -> None:
    """Normalise the rows of [H * W, C] in place, in steps that fit in the cache."""
    parts = rows.split(_ROWS_AT_ONCE)
    mean = torch.stack([part.sum(0) for part in parts]).sum(0) / len(rows)
    squares = []
    for part in parts:
        part -= mean
        squares.append((part * part).sum(0))
    scale = torch.rsqrt(torch.stack(squares).sum(0) / len(rows) + EPS)
    for part in parts:
        part *= scale
        if relu:
            part.clamp_(min=0)


class InstanceNorm(nn.Module):
    """:func:`normalise` as a module."""

    def forward(self, x: Tensor) -> Tensor:
        return normalise(x)
