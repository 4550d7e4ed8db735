"""OmniMotion's canonical field with opacities from a grid."""

from functools import partial
from typing import Any, override

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.config.models import FieldOptions
from everypoint.motion.omnimotion.method import CanonicalField
from everypoint.motion.omnimotion.variants.model import VariantField

LEVELS = (40, 80, 112), (20, 20, 28)  # nodes along z, y and x; the coarse level fills the gaps between rays
GAIN = 25.0  # of the nodes, so that they learn at the rate of the field's network
EMPTY = -3.0  # log-odds of the opacity of a sample before training
SPREAD = 3.5  # standard deviations around the mean within which the box lies


class GridField(VariantField):
    """The network gives only the colours, once the field has a grid. Some stored models have none."""

    def __init__(self, options: FieldOptions, generator: torch.Generator) -> None:
        super().__init__(options, generator)
        encode = None if isinstance(self.encode, nn.Identity) else self.encode
        self._untrained = partial(CanonicalField, options, encode=encode)
        self.opacity: OpacityGrid | None = None

    @override
    def forward(self, points: Tensor) -> tuple[Tensor, Tensor]:
        colour, alpha = super().forward(points)
        return colour, alpha if self.opacity is None else self.opacity(points)

    @override
    def grey_net(self) -> dict[str, Tensor]:
        """Beside a grid, the whole network is replaced by an untrained one."""
        if self.opacity is None:
            return super().grey_net()
        return self._untrained(torch.Generator().manual_seed(0)).grey_net()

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
