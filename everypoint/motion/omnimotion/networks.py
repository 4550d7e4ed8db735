"""GaborNet, OmniMotion's network for frame codes and the canonical field, and the periodic encoding of coordinates.

Source: Fathony et al., Multiplicative Filter Networks, ICLR 2021, in the form of OmniMotion (Wang et al., ICCV 2023).
"""

from __future__ import annotations

import math

import torch
from torch import Tensor, nn

from everypoint.motion.layers.gabor import Gabor, gabor_filter
from everypoint.motion.layers.linear import DrawnLinear, hidden_layer, perceptron
from everypoint.motion.layers.operations import operation

FREQUENCY_SCALE = 256.0
ENCODED_SCALE = 4.0  # the same for periodically encoded inputs
POINT = 3  # number of inputs for which the distribution of widths was chosen


class GaborFilter(nn.Module):
    """g(x) = sin(W x + b) exp(-gamma |x - mu|^2 / 2), with one row of W, b, gamma and centre mu per output.

    Args:
        inputs, outputs: widths.
        shape: shape parameter of the Gamma distribution that the initial gamma are drawn from (rate 1).
        scale: factor of the initial W, besides sqrt(gamma).
        wider: factor of the initial gamma; below 1, filters are wider.
    """

    def __init__(
        self,
        inputs: int,
        outputs: int,
        shape: float,
        scale: float,
        generator: torch.Generator,
        wider: float = 1.0,
    ) -> None:
        super().__init__()
        gamma = _gamma_draws(outputs, shape, generator)
        weight = _uniform((outputs, inputs), inputs**-0.5, generator)
        self.weight = nn.Parameter(weight * scale * gamma.sqrt()[:, None])
        self.bias = nn.Parameter(_uniform((outputs,), math.pi, generator))
        self.mu = nn.Parameter(_uniform((outputs, inputs), 1.0, generator))
        self.gamma = nn.Parameter(gamma * wider)

    def forward(self, x: Tensor, gain: Tensor | None = None) -> Tensor:
        """Filter values [..., outputs] at ``x`` [..., inputs], times ``gain``."""
        return gabor_filter(x, Gabor(self.weight, self.bias, self.mu, self.gamma), gain)


class GaborNet(nn.Module):
    """z = g_0(x); z = g_k(x) * (A_k z + c_k) for k = 1..layers; output B z + d. No activation at the end.

    Args:
        inputs, hidden, outputs: widths.
        layers: multiplications; there are ``layers + 1`` filters.
        alpha: the gamma are drawn from Gamma(alpha / (layers + 1), rate 1).
        generator: source of every initial value.
        encoded: whether the inputs are a periodic encoding. Squared distances grow with the number of inputs, so with
            the usual initial values the filters would be almost zero everywhere. They then start as wide as for three
            inputs, and with low frequencies.
    """

    def __init__(
        self,
        inputs: int,
        hidden: int,
        layers: int,
        outputs: int,
        alpha: float,
        generator: torch.Generator,
        encoded: bool = False,
    ) -> None:
        super().__init__()
        filters = layers + 1
        scale = (ENCODED_SCALE * math.sqrt(inputs / POINT) if encoded else FREQUENCY_SCALE) / math.sqrt(filters)
        wider = POINT / inputs if encoded else 1.0
        self.filters = nn.ModuleList(
            GaborFilter(inputs, hidden, alpha / filters, scale, generator, wider) for _ in range(filters)
        )
        self.linears = nn.ModuleList(DrawnLinear(hidden, hidden, generator) for _ in range(layers))
        self.last = DrawnLinear(hidden, outputs, generator)

    def forward(self, x: Tensor) -> Tensor:
        """Outputs [..., outputs] at ``x`` [..., inputs]."""
        z = self.filters[0](x)
        for linear, gabor in zip(self.linears, self.filters[1:], strict=True):
            z = gabor(x, hidden_layer(z, linear.weight, linear.bias))
        return perceptron(z, [self.last.layer], slope=0.0)


def _uniform(shape: tuple[int, ...], bound: float, generator: torch.Generator) -> Tensor:
    return torch.empty(shape).uniform_(-bound, bound, generator=generator)


def _gamma_draws(count: int, shape: float, generator: torch.Generator) -> Tensor:
    """Draws [count] of Gamma(shape, rate 1), by inverse distribution, because torch's sampler takes no generator."""
    from scipy.special import gammaincinv

    uniform = torch.rand(count, dtype=torch.float64, generator=generator)
    return torch.from_numpy(gammaincinv(shape, uniform.numpy())).float()


class Periodic(nn.Module):
    """u -> [u, sin(u'), cos(u'), sin(2 u'), cos(2 u'), ...] with u' = pi u or u; no parameters.

    The order is that of NeRF: the point, then all sines and all cosines of each frequency.

    Args:
        frequencies: number of frequencies 2^0, 2^1, ...
        scale_pi: multiply the angles by pi.
        damped: divide each wave by its frequency, so that all are equally steep.
    """

    def __init__(self, frequencies: int, *, scale_pi: bool, damped: bool = False) -> None:
        super().__init__()
        self.scale_pi, self._damped = scale_pi, damped
        powers = torch.tensor([2.0**power for power in range(frequencies)])  # exact in every floating type
        self.register_buffer("powers", powers, persistent=False)

    def width(self, inputs: int) -> int:
        """Length of the encoding of ``inputs`` coordinates."""
        return inputs * (2 * len(self.powers) + 1)

    @operation
    def forward(self, values: Tensor) -> Tensor:
        """Encode ``values`` [..., D] -> [..., width(D)]."""
        columns = values.reshape(-1, values.shape[-1]).t().contiguous()  # [D, N]: long rows are faster
        angles = columns * math.pi if self.scale_pi else columns
        angles = angles * self.powers[:, None, None]  # [F, D, N]
        waves = torch.stack([angles.sin(), angles.cos()], 1)
        waves = (waves / self.powers[:, None, None, None] if self._damped else waves).flatten(0, 2)
        return torch.cat([columns, waves]).t().reshape(*values.shape[:-1], -1)
