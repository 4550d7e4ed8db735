"""The filter of a GaborNet. Source: Fathony et al., Multiplicative Filter Networks, ICLR 2021."""

from typing import NamedTuple

import torch
from torch import Tensor

from everypoint.motion.layers.linear import dense
from everypoint.motion.layers.operations import operation


class Gabor(NamedTuple):
    """The parameters of C filters over D inputs."""

    weight: Tensor  # [C, D]
    bias: Tensor  # [C]
    mu: Tensor  # [C, D]
    gamma: Tensor  # [C]


@operation
def gabor_filter(x: Tensor, gabor: Gabor, gain: Tensor | None = None) -> Tensor:
    """sin(W x + b) exp(-gamma |x - mu|^2 / 2) at ``x`` [..., D], times ``gain`` [..., C] if there is one.

    The exponent is linear in (x, |x|^2), so one matrix product computes it.
    """
    square = torch.cat([x, x.square().sum(-1, keepdim=True)], -1)
    gamma = gabor.gamma[:, None]
    factors = torch.cat([gamma * gabor.mu, -0.5 * gamma], -1)
    exponent = dense(square, factors, -0.5 * gabor.gamma * gabor.mu.square().sum(-1))
    filtered = dense(x, gabor.weight, gabor.bias).sin() * exponent.exp()
    return filtered if gain is None else filtered * gain
