"""OmniMotion's networks: GaborNet for the field and the frames' codes, and the perceptrons of the bijection.

GaborNet: Fathony et al., Multiplicative Filter Networks, ICLR 2021, in the form of OmniMotion (Wang et al., ICCV 2023).
"""

from __future__ import annotations

import math
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.config.models import NvpOptions
from everypoint.motion.layers.gabor import Gabor, gabor_filter
from everypoint.motion.layers.linear import DrawnLinear, Layer, hidden_layer, perceptron
from everypoint.motion.layers.operations import operation

FREQUENCY_SCALE = 256.0
ENCODED_SCALE = 4.0  # the same for periodically encoded inputs
POINT = 3  # number of inputs for which the distribution of widths was chosen
SLOPE = 0.01  # of the couplings' leaky rectifiers
AFFINE_HIDDEN = 256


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

    @operation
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


class Conditioner(nn.Module):
    """(s, t) of one coupling from the two kept coordinates and the frame's code.

    Published: 18 -> 256, then with the projected code 384 -> 256 -> 256 -> 256 -> 2 (``layers`` = 3); 235,522
    parameters and 33,024 of the projector. The published form concatenates the code to every sample. Here its half of
    the first layer is evaluated once per frame, and added to the samples of a ray.
    """

    def __init__(self, options: NvpOptions, encode: Any, generator: torch.Generator) -> None:
        super().__init__()
        code, hidden = options.code_features, options.hidden
        self.code_features, self.encode = code, encode
        self.point = DrawnLinear(self.encode.width(2), hidden, generator)
        self.project = nn.Sequential(
            DrawnLinear(code, code, generator), nn.LeakyReLU(SLOPE), DrawnLinear(code, code, generator)
        )
        self.first = DrawnLinear(code + hidden, hidden, generator)  # columns: code, then point
        self.middle = nn.ModuleList(DrawnLinear(hidden, hidden, generator) for _ in range(options.layers - 1))
        self.last = DrawnLinear(hidden, 2, generator)

    def frame_part(self, codes: Tensor) -> Tensor:
        """The code's half of the first layer [T, hidden] from codes [T, C]."""
        return F.linear(self.project(codes), self.first.weight[:, : self.code_features], self.first.bias)

    def layers(self) -> list[Layer]:
        """The layers that a point passes. The frame part takes the place of the second one's bias."""
        first = Layer(self.first.weight[:, self.code_features :], None)
        return [self.point.layer, first, *(linear.layer for linear in self.middle), self.last.layer]

    def forward(self, kept: Tensor, part: Tensor) -> Tensor:
        """(s, t) [R, K, 2] from kept coordinates [R, K, 2] and each ray's frame part [R, hidden]."""
        return perceptron(self.encode(kept), self.layers(), SLOPE, part)


class PlanarAffine(nn.Module):
    """The five numbers of the 2-D affine map, from the time and the sample's depth z.

    The network gets t and the encoding of z (4 frequencies) and has ReLU layers: 10 -> 256 ... -> 5 numbers
    (theta, a, tx, b, ty). ``large`` has 398,853 parameters.
    """

    def __init__(self, layers: int, frequencies: int, generator: torch.Generator) -> None:
        super().__init__()
        self.encode = Periodic(frequencies, scale_pi=True)
        self.first = DrawnLinear(1 + self.encode.width(1), AFFINE_HIDDEN, generator)  # columns: t, then z
        self.middle = nn.ModuleList(DrawnLinear(AFFINE_HIDDEN, AFFINE_HIDDEN, generator) for _ in range(layers - 2))
        self.last = DrawnLinear(AFFINE_HIDDEN, 5, generator)

    def frame_part(self, times: Tensor) -> Tensor:
        """The time's half of the first layer [T, 256] from times [T, 1]."""
        return F.linear(times, self.first.weight[:, :1], self.first.bias)

    def forward(self, z: Tensor, part: Tensor) -> Tensor:
        """(theta, a, tx, b, ty) [R, K, 5] from depths [R, K] and each ray's frame part [R, 256]."""
        layers = [Layer(self.first.weight[:, 1:], None), *(linear.layer for linear in self.middle), self.last.layer]
        return perceptron(self.encode(z[..., None]), layers, 0.0, part)
