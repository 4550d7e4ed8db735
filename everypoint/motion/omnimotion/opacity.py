"""The opacity of ``omnimotion-fast``'s canonical volume, as a grid.

A small GaborNet needs far more steps than that preset has to learn thin opaque layers. A grid learns them from a few
rays per cell.
"""

import torch
import torch.nn.functional as F
from torch import Tensor, nn

LEVELS = (40, 80, 112), (20, 20, 28)  # nodes along z, y and x; the coarse level fills the gaps between rays
GAIN = 25.0  # of the nodes, so that they learn at the rate of the field's network
EMPTY = -3.0  # log-odds of the opacity of a sample before training
SPREAD = 3.5  # standard deviations around the mean within which the box lies


class OpacityGrid(nn.Module):
    """Trilinear log-odds of opacity over a box of the canonical space. Outside the box nothing is opaque."""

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

    def forward(self, points: Tensor) -> Tensor:
        """The opacities [...] of samples at canonical points [..., 3]."""
        inside = ((points - self.box[0]) / self.box[1]).reshape(1, 1, 1, -1, 3)
        fine, coarse = (F.grid_sample(nodes, inside, align_corners=True) for nodes in self.levels)
        return torch.sigmoid(GAIN * (fine + coarse) + EMPTY).view(points.shape[:-1])
