"""The tensors of a checkpoint under their published keys, and the layers that both programs make of them."""

import re
from collections.abc import Mapping

import torch
from torch import Tensor, nn

from everypoint.motion.layers.couplings import Chain
from everypoint.motion.layers.linear import dense

UNSTORED_AXES = (1, 0, 2, 1, 0, 2)  # what the published seed 1234 draws; files before June 2024 lack their masks


class Tensors(nn.Module):
    """Tensors by key, which move to a device with their model."""

    def __init__(self, state: Mapping[str, Tensor]) -> None:
        super().__init__()
        self.values = nn.ParameterList(nn.Parameter(value.float(), requires_grad=False) for value in state.values())
        self._places = {key: place for place, key in enumerate(state)}
        self._numbers: dict[str, set[int]] = {}
        for key in state:
            for number in re.finditer(r"\.(\d+)\b", key):
                self._numbers.setdefault(key[: number.start()], set()).add(int(number[1]))

    def __getitem__(self, key: str) -> Tensor:
        return self.values[self._places[key]]

    def __contains__(self, key: str) -> bool:
        return key in self._places or key in self._numbers

    def numbered(self, key: str) -> list[str]:
        """The keys of the members of a list, in their order."""
        return [f"{key}.{number}" for number in sorted(self._numbers[key])]

    def linear(self, key: str, x: Tensor, slope: float | None = None) -> Tensor:
        """One layer, with a rectifier of this ``slope`` unless that is None."""
        key = f"{key}.0" if key in self._numbers else key  # in a list with its rectifier
        return dense(x.float(), self[f"{key}.weight"], self[f"{key}.bias"], slope=slope)

    def network(self, key: str, x: Tensor, slope: float = 0.01) -> Tensor:
        """A list of layers with rectifiers between them."""
        *hidden, last = self.numbered(key)
        for layer in hidden:
            x = self.linear(layer, x, slope)
        return self.linear(last, x)

    def gabor(self, key: str, x: Tensor) -> Tensor:
        """A GaborNet, see :mod:`everypoint.motion.omnimotion.networks`."""
        z = x
        for number, one in enumerate(self.numbered(f"{key}.filters")):
            mu = self[f"{one}.mu"]
            away = x.square().sum(-1, keepdim=True) + dense(x, -2 * mu, mu.square().sum(-1))
            wave = self.linear(f"{one}.linear", x).sin() * (-0.5 * self[f"{one}.gamma"] * away).exp()
            z = wave * self.linear(f"{key}.linear.{number - 1}", z) if number else wave
        return self.linear(f"{key}.output_linear", z)


class Couplings(Chain):
    """The chain ``deform_mlp.layers1`` of rays. Its ``parts`` are codes [T, C] that describe all frames."""

    precision = torch.float64
    times: Tensor

    def __init__(self, tensors: Tensors, frames: int) -> None:
        super().__init__()
        self.tensors = tensors
        self.axes = [
            int(tensors[f"{block}.mask"].argmin()) if f"{block}.mask" in tensors else UNSTORED_AXES[number]
            for number, block in enumerate(tensors.numbered("deform_mlp.layers1"))
        ]
        self.register_buffer("times", torch.arange(1, frames + 1)[:, None] / frames)
