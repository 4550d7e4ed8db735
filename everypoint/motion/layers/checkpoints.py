"""The tensors of a checkpoint under their published keys, and how they become the parameters of our layers."""

import re
from collections.abc import Mapping, Sequence

import torch
from torch import Tensor, nn

from everypoint.motion.layers.linear import DrawnLinear

UNSTORED_AXES = (1, 0, 2, 1, 0, 2)  # what the published seed 1234 draws; files before June 2024 lack their masks


class Tensors(dict[str, Tensor]):
    """Tensors in float32, by keys such as ``deform_mlp.layers1.0.mask``."""

    def __init__(self, state: Mapping[str, Tensor]) -> None:
        super().__init__({key: value.float() for key, value in state.items()})

    def members(self, key: str) -> list[str]:
        """The keys of the members of a list of modules, in their order; none if there is no such list."""
        numbers = {int(found[1]) for name in self if (found := re.match(rf"{re.escape(key)}\.(\d+)\b", name))}
        return [f"{key}.{number}" for number in sorted(numbers)]

    def linear(self, key: str) -> DrawnLinear:
        """One layer, which may stand in a list with its rectifier."""
        key = f"{key}.0" if self.members(key) else key
        return linear_of(self[f"{key}.weight"], self[f"{key}.bias"])

    def linears(self, key: str) -> list[DrawnLinear]:
        """The layers of a list."""
        if not (members := self.members(key)):
            raise KeyError(key)
        return [self.linear(member) for member in members]

    def axes(self) -> Tensor:
        """The coordinate that each coupling changes."""
        masks = (self.get(f"{block}.mask") for block in self.members("deform_mlp.layers1"))
        return torch.tensor([UNSTORED_AXES[k] if mask is None else int(mask.argmin()) for k, mask in enumerate(masks)])


def linear_of(weight: Tensor, bias: Tensor | None, columns: Sequence[int] | None = None) -> DrawnLinear:
    """A layer with these parameters. ``columns`` tells where each of our inputs is among those of ``weight``."""
    layer = DrawnLinear(1, 1, torch.Generator(), bias=bias is not None)
    layer.weight = nn.Parameter(weight if columns is None else weight[:, columns])
    layer.out_features, layer.in_features = layer.weight.shape
    if bias is not None:
        layer.bias = nn.Parameter(bias)
    return layer
