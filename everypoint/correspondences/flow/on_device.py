"""The encoding of stored flows (:mod:`everypoint.base.artifacts.flows`) for tensors on any device."""

import torch
from torch import Tensor

from everypoint.base.artifacts.flows import NOT_REPRESENTABLE, SCALE


def encoded(flow: Tensor) -> Tensor:
    """A flow in pixels as int16. Values that are not finite or too large are marked."""
    steps = (flow * SCALE).round()
    return torch.where(steps.abs() < -int(NOT_REPRESENTABLE), steps, int(NOT_REPRESENTABLE)).short()


def decoded(stored: Tensor) -> Tensor:
    """Its inverse, with NaN for flows that could not be represented."""
    return (stored / SCALE).masked_fill_(stored == int(NOT_REPRESENTABLE), torch.nan)
