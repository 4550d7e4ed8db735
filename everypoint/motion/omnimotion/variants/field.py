"""OmniMotion's canonical field with the variants' options: encoded points, and opacities from a grid."""

from functools import partial
from typing import Any, override

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.config.models import FieldOptions
from everypoint.motion.layers.replaced import PluginEncoding
from everypoint.motion.omnimotion.method import CanonicalField
from everypoint.motion.omnimotion.networks import Periodic

LEVELS = (40, 80, 112), (20, 20, 28)  # nodes along z, y and x; the coarse level fills the gaps between rays
GAIN = 25.0  # of the nodes, so that they learn at the rate of the field's network
EMPTY = -3.0  # log-odds of the opacity of a sample before training
SPREAD = 3.5  # standard deviations around the mean within which the box lies


class VariantField(CanonicalField):
    """The built-in encoding of a contracted point u has 63 numbers: u, then sines and cosines of 2^k u, k = 0..9."""

    def __init__(self, options: FieldOptions, generator: torch.Generator) -> None:
        encode: Periodic | PluginEncoding | None = None
        if options.plugin_encoding:
            encode = PluginEncoding(options.plugin_encoding, 3, generator)
        elif options.encoding != "none":
            encode = Periodic(10, scale_pi=False, damped=options.damp_waves)
        super().__init__(options, generator, encode)
        self._untrained = partial(CanonicalField, options, encode=encode)  # for ``grey_net``
        self.opacity: OpacityGrid | None = None  # replaces the network's in a model that learns from long tracks

    @override
    def forward(self, points: Tensor) -> tuple[Tensor, Tensor]:
        colour, alpha = super().forward(points)
        return colour, alpha if self.opacity is None else self.opacity(points)

    def grey_net(self) -> dict[str, Tensor]:
        """Weights of the network that give the same opacities, but only grey. Beside a grid, they are untrained."""
        net = self.net if self.opacity is None else self._untrained(torch.Generator().manual_seed(0)).net
        state = {name: values.clone() for name, values in net.state_dict().items()}
        state["last.weight"][:3], state["last.bias"][:3] = 0, 0
        return state

    @override
    def _load_from_state_dict(self, state_dict: dict[str, Any], prefix: str, *args: Any, **options: Any) -> None:
        if self.opacity is None and f"{prefix}opacity.box" in state_dict:
            self.opacity = OpacityGrid()
        super()._load_from_state_dict(state_dict, prefix, *args, **options)


class OpacityGrid(nn.Module):
    """Trilinear log-odds of opacity over a box of the canonical space. Outside the box nothing is opaque.

    A small GaborNet needs far more steps than ``omnimotion-fast`` has to learn thin opaque layers. A grid learns them
    from a few rays per cell.
    """

    box: Tensor  # [2, 3]: centre and half-width

    def __init__(self) -> None:
        super().__init__()
        self.levels = nn.ParameterList(torch.zeros(1, 1, *nodes) for nodes in LEVELS)
        self.register_buffer("box", torch.stack([torch.zeros(3), torch.ones(3)]))

    @torch.no_grad()
    def enclose(self, points: Tensor) -> None:
        """Lay the box around canonical points [N, 3], with a margin and without their outliers."""
        mean, reach = points.mean(0), SPREAD * points.std(0)
        low, high = points.amin(0).maximum(mean - reach), points.amax(0).minimum(mean + reach)
        self.box.copy_(torch.stack([(low + high) / 2, 0.52 * (high - low) + 0.1]))

    @override
    def forward(self, points: Tensor) -> Tensor:
        """The opacities [...] of samples at canonical points [..., 3]."""
        inside = ((points - self.box[0]) / self.box[1]).reshape(1, 1, 1, -1, 3)
        fine, coarse = (F.grid_sample(nodes, inside, align_corners=True) for nodes in self.levels)
        return torch.sigmoid(GAIN * (fine + coarse) + EMPTY).view(points.shape[:-1])
