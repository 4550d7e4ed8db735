"""Linear layers with rectifiers."""

from collections.abc import Sequence
from typing import NamedTuple, override

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.motion.layers.operations import operation


class Layer(NamedTuple):
    """The parameters of a linear layer."""

    weight: Tensor  # [outputs, inputs]
    bias: Tensor | None  # [outputs]


@operation
def perceptron(x: Tensor, layers: Sequence[Layer], slope: float, part: Tensor | None = None) -> Tensor:
    """Linear layers with leaky rectifiers between them, applied to ``x`` [..., inputs].

    One layer may have no bias. It gets ``part`` [R, outputs] instead, which all samples of rays [R, K, inputs] share.
    """
    for number, (weight, bias) in enumerate(layers, 1):
        x = dense(x, weight, bias, part if bias is None else None, slope if number < len(layers) else None)
    return x


@operation
def hidden_layer(x: Tensor, weight: Tensor, bias: Tensor) -> Tensor:
    """A linear layer without a rectifier, whose result needs no more than 8 significant bits."""
    return dense(x, weight, bias)


@operation
def dense(
    x: Tensor, weight: Tensor, bias: Tensor | None = None, part: Tensor | None = None, slope: float | None = None
) -> Tensor:
    """Linear layer with an optional leaky rectifier.

    Args:
        x: [..., inputs]; with ``part`` [R, K, inputs].
        weight: [outputs, inputs].
        bias: [outputs].
        part: [R, outputs], added to all K rows of each ray.
        slope: of the rectifier for negative values (0: ReLU); None: no rectifier.
    """
    out = F.linear(x, weight, bias)
    if part is not None:
        out = out.add_(part[:, None])  # in place, as the rectifier: the backward pass keeps one tensor per layer
    return out if slope is None else F.leaky_relu_(out, slope)


class DrawnLinear(nn.Linear):
    """A linear layer with torch's default initial values for ``fan_in`` inputs, drawn only from ``generator``."""

    def __init__(
        self, inputs: int, outputs: int, generator: torch.Generator, *, fan_in: int | None = None, bias: bool = True
    ) -> None:
        super().__init__(inputs, outputs, bias)
        bound = (fan_in or inputs) ** -0.5
        with torch.no_grad():
            for parameter in self.parameters():
                parameter.uniform_(-bound, bound, generator=generator)

    @property
    def layer(self) -> Layer:
        """Its parameters, for :func:`perceptron`."""
        return Layer(self.weight, self.bias)

    @override
    def reset_parameters(self) -> None:
        """Does nothing, because torch's own draws would change its global generator."""
