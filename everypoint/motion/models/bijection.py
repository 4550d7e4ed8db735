"""The bijection between a frame's local space and the canonical space: a chain of couplings."""

from __future__ import annotations

import torch
from torch import Tensor, nn

from everypoint.config.models import Cadex, Planes
from everypoint.motion.models.couplings import Chain, MonotonePiecewiseLinear
from everypoint.motion.models.gabor import DrawnLinear
from everypoint.motion.models.planes import Plane, TimeGrid


class PlaneConditioner(nn.Module):
    """A small network that computes a coupling's parameters from two coordinates and the frame.

    Its inputs are features of planes and of the time. The time half of the first layer (``time``) is evaluated once per
    frame, not once per point.
    """

    def __init__(
        self, outputs: int, resolutions: tuple[int, ...], channels: int, time_channels: int, generator: torch.Generator
    ) -> None:
        super().__init__()
        self.planes = nn.ModuleList(Plane(size, channels, generator) for size in resolutions)
        spatial = channels * len(resolutions)
        inputs = spatial + time_channels
        width = inputs // 2
        self.spatial = DrawnLinear(spatial, width, generator, fan_in=inputs)
        self.time = DrawnLinear(time_channels, width, generator, fan_in=inputs, bias=False)
        self.middle = DrawnLinear(width, width // 2, generator)
        self.last = DrawnLinear(width // 2, outputs, generator)
        with torch.no_grad():  # so that the chain starts close to the identity
            self.last.weight.mul_(0.1)
            self.last.bias.zero_()

    def forward(self, kept: Tensor, time_part: Tensor) -> Tensor:
        """Raw parameters [N, outputs] from kept coordinates [N, 2] and the gathered time part [N, width]."""
        ab = torch.tanh(kept)
        features = torch.cat([plane(ab) for plane in self.planes], -1)
        hidden = nn.functional.leaky_relu(self.spatial(features) + time_part)
        hidden = nn.functional.leaky_relu(self.middle(hidden))
        return self.last(hidden)


class Bijection(Chain):
    """Piecewise-linear couplings on feature planes.

    ``time`` may replace the :class:`TimeGrid` by another module with features of all frames.
    """

    def __init__(
        self,
        frames: int,
        options: Planes | Cadex,
        generator: torch.Generator,
        guard: float = 0.1,
        time: nn.Module | None = None,
    ) -> None:
        super().__init__()
        self.draw_axes(options.blocks, generator)
        self.coupling = MonotonePiecewiseLinear(guard)
        self.time = TimeGrid(frames, options.time_channels, generator) if time is None else time
        self.conditioners = nn.ModuleList(
            PlaneConditioner(
                self.coupling.count, options.plane_resolutions, options.plane_channels, self.time.channels, generator
            )
            for _ in range(options.blocks)
        )

    def frame_parts(self) -> list[Tensor]:
        """The time half of each block's first layer for all frames [T, width]; computed once per step."""
        time = self.time()
        return [conditioner.time(time) for conditioner in self.conditioners]

    def couple(self, block: int, value: Tensor, kept: Tensor, frame: Tensor, parts: list, inverse: bool) -> Tensor:
        raw = self.conditioners[block](kept, parts[block].index_select(0, frame))
        return self.coupling.invert(value, raw) if inverse else self.coupling.evaluate(value, raw)
