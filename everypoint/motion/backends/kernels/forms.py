"""Assigns the kernels to the operations that they replace."""

import functools
from collections.abc import Callable, Sequence
from types import ModuleType
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.motion.backends import probe
from everypoint.motion.backends.compiling import run_compiled
from everypoint.motion.backends.kernels import cadex, gabor, omnimotion, perceptron
from everypoint.motion.cadex.method import CadexBijection
from everypoint.motion.layers import linear
from everypoint.motion.layers.couplings import Chain, Pass
from everypoint.motion.layers.gabor import Gabor, gabor_filter
from everypoint.motion.layers.linear import Layer
from everypoint.motion.omnimotion.method import NvpBijection

FIELD_TYPE = torch.bfloat16  # the field gives colours and opacities, but no coordinates
CHAINS = {NvpBijection: omnimotion, CadexBijection: cadex}  # each module has the functions ``suits`` and ``through``


def kernels_of(chain: Chain) -> ModuleType | None:
    """The module whose kernels can run a whole chain, if there is one."""
    return next((module for kind, module in CHAINS.items() if isinstance(chain, kind) and module.suits(chain)), None)


class StepKernels:
    """The kernels of one step. They pack the parameters of each network once, so they must not outlive the step."""

    def __init__(self) -> None:
        self._packed: dict[tuple[Tensor, int, bool], perceptron.PackedLayers] = {}

    def forms(self) -> dict[Any, Callable[..., Tensor]]:
        """The replacement of each operation. That of :meth:`Chain.through` needs a chain that has kernels."""
        return {
            Chain.through: self.through,
            linear.perceptron: self._perceptron,
            linear.hidden_layer: _hidden_layer,
            gabor_filter: _gabor_filter,
        }

    def through(self, chain: Chain, points: Tensor, passes: Sequence[Pass], parts: Any) -> Tensor:
        """Carry points by the :func:`kernels_of` their chain."""
        module: Any = kernels_of(chain)
        return module.through(chain, points, passes, parts, self._pack)

    def _perceptron(self, x: Tensor, layers: Sequence[Layer], slope: float, part: Tensor | None = None) -> Tensor:
        return perceptron.perceptron(x, self._pack(layers), slope, part)

    def _pack(self, layers: Sequence[Layer]) -> perceptron.PackedLayers:
        # The last weight and the length identify the layers, since a chain ends as its last network does.
        # Layers that were packed without gradients would not pass any on.
        key = layers[-1].weight, len(layers), torch.is_grad_enabled()
        if key not in self._packed:
            self._packed[key] = perceptron.PackedLayers(layers)
        return self._packed[key]


def _hidden_layer(x: Tensor, weight: Tensor, bias: Tensor) -> Tensor:
    return F.linear(x.to(FIELD_TYPE), weight.to(FIELD_TYPE), bias.to(FIELD_TYPE))


def _gabor_filter(x: Tensor, filters: Gabor, gain: Tensor | None = None) -> Tensor:
    if x.shape[-1] == 3 and _filter_is_unedited(x.device):  # times and encoded points have other widths
        return gabor.gabor_filter(x, filters, gain, FIELD_TYPE)
    return run_compiled(gabor_filter, x, filters, gain)


@functools.cache
def _filter_is_unedited(device: torch.device) -> bool:
    """Whether the plain filter still computes what its kernel does. The kernel would ignore an edit of it.

    Both results are rounded alike, so nearly all their values are equal.
    """
    draw = functools.partial(torch.rand, generator=torch.Generator().manual_seed(0))
    count = probe.POINTS
    x, gain = draw(count, 3), draw(count, count)
    filters = Gabor(draw(count, 3), draw(count), draw(count, 3), draw(count))
    on_device = Gabor(*(values.to(device) for values in filters))
    found = gabor.gabor_filter(x.to(device), on_device, gain.to(device), FIELD_TYPE).cpu().float()
    true = gabor_filter(x, filters, gain).to(FIELD_TYPE).float()
    return bool((found - true).norm() <= probe.TOLERANCE * true.norm())
