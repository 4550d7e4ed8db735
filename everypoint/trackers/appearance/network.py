"""A network on ResNet-18 with one heat map per point, and its fit to one video."""

import math

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from everypoint.base.artifacts.weights import load_tensors
from everypoint.base.host.progress import Progress
from everypoint.base.numerics.precision import dtype_for
from everypoint.base.numerics.transfers import upload
from everypoint.config.features import ResNet
from everypoint.correspondences.features.resnet import DEVIATION, MEAN, Trunk
from everypoint.trackers.appearance.examples import CROP_PX, Examples

CELL_PX = 4  # cell k of a heat map lies on the pixel 4 k
CHANNELS = 64
FROZEN_GROUPS = 3  # the stem and the first stage keep their weights, which saves a third of a step
BATCH = 6
TRUNK_RATE = 3e-3  # relative to the size of each layer's weights
HEAD_RATE = 4e-3
WARM_UP = 0.1  # share of the steps
PRIOR_ODDS = -4.0  # of each cell before the fit
SPREAD_CELLS = 0.7  # standard deviation of a target


class HeatMaps(nn.Module):
    """Maps images [B, H, W, 3], 0 to 255, to the log odds [B, N, H / 4, W / 4] of each cell against "absent"."""

    def __init__(self, trunk: Trunk, points: int, dtype: torch.dtype) -> None:
        super().__init__()
        self.trunk, self.points, self._dtype = trunk, points, dtype
        self.trunk.groups[FROZEN_GROUPS:].requires_grad_()
        self.lateral = nn.ModuleList(nn.Conv2d(inputs, CHANNELS, 1) for inputs in (64, 128, 256))
        self.head = nn.Sequential(
            nn.GroupNorm(8, CHANNELS),
            nn.ReLU(),
            nn.Conv2d(CHANNELS, CHANNELS, 3, padding=1),
            nn.ReLU(),
            nn.Conv2d(CHANNELS, points, 1),
        )
        self.colours = nn.Buffer(torch.tensor(255 * np.array([MEAN, DEVIATION]), dtype=torch.float32))

    def forward(self, images: Tensor) -> Tensor:
        """See the class."""
        x = ((images - self.colours[0]) / self.colours[1]).permute(0, 3, 1, 2)
        with torch.autocast("cpu", torch.bfloat16, enabled=self._dtype == torch.bfloat16):
            fine, middle, coarse = (lateral(of) for lateral, of in zip(self.lateral, self.trunk(x), strict=True))
            for finer in (middle, fine):
                coarse = finer + F.interpolate(coarse, finer.shape[2:], mode="bilinear")
            return self.head(coarse).float() + PRIOR_ODDS


def untrained(backbone: ResNet, points: int, seed: int, device: torch.device | str) -> HeatMaps:
    """The network before its fit: the backbone's weights, and a random head."""
    weights = backbone.open(device).weights
    with torch.random.fork_rng(devices=[]):
        torch.default_generator.manual_seed(seed)
        trunk = Trunk(load_tensors(weights), str(weights), deep=True)
        network = HeatMaps(trunk, points, dtype_for(backbone.precision, device))
    return network.to(device, memory_format=torch.channels_last, non_blocking=True)  # type: ignore[call-overload]


def fit(network: HeatMaps, examples: Examples, steps: int, random: np.random.Generator) -> None:
    """Train the network on crops of the examples (in place)."""
    device = network.colours.device
    layers = [layer for layer in network.trunk.groups[FROZEN_GROUPS:].modules() if isinstance(layer, nn.Conv2d)]
    rates = (TRUNK_RATE * torch.stack([layer.weight.std() for layer in layers])).tolist()
    groups = [{"params": list(layer.parameters()), "lr": rate} for layer, rate in zip(layers, rates, strict=True)]
    groups.append({"params": [*network.lateral.parameters(), *network.head.parameters()], "lr": HEAD_RATE})
    optimiser = torch.optim.Adam(groups, betas=(0.9, 0.99), fused=True)
    schedule = torch.optim.lr_scheduler.LambdaLR(
        optimiser, lambda step: min((step + 1) / (WARM_UP * steps), (1 + math.cos(math.pi * step / steps)) / 2)
    )
    with Progress(steps, "appearance", unit="steps") as progress:
        for _ in range(steps):
            batch = zip(*(examples.crop(random) for _ in range(BATCH)), strict=True)
            crops, xy, trust = (upload(np.stack(of), device) for of in batch)
            optimiser.zero_grad()
            _loss(network(crops), xy, trust).backward()
            optimiser.step()
            schedule.step()
            progress.advance()


def _loss(odds: Tensor, xy: Tensor, trust: Tensor) -> Tensor:
    """The cross entropy of heat maps with Gaussians at the positions ``xy`` [B, N, 2]. Outside a crop is "absent".

    A position counts while its loss is below its ``trust`` [B, N]. So the network learns the labels first, and then
    the guesses that agree with them, instead of the tracker's mistakes.
    """
    away = (torch.arange(CROP_PX // CELL_PX, device=xy.device) - xy[..., None] / CELL_PX) / SPREAD_CELLS
    along = torch.exp(-away.square().clamp(max=50) / 2) / (SPREAD_CELLS * math.sqrt(2 * math.pi))
    at_positions = (along[..., 1, :, None] * odds * along[..., :1, :]).sum((2, 3))
    losses = F.pad(odds.flatten(2), (0, 1)).logsumexp(2) - at_positions
    belief = (trust - losses.detach()).sigmoid()
    return (belief * losses).sum() / belief.sum().clamp(min=1)
