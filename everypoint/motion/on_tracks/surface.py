"""The depth of every pixel while a model learns from long tracks. A step touches only the cells that it reads."""

import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.base.numerics import bilinear

CELLS = (4, 16)  # px per cell of each level
MEMORY = 0.1  # share of a new gradient in the mean of their squares
NOISE = 1e-4  # smaller gradients move a cell less than by the learning rate


class Surface:
    """Depth maps of all frames: the sum of a fine and a coarse level. The coarse one fills the gaps between tracks.

    They have an optimiser of their own, RMSProp over the cells that a step has read. Its time does not depend on the
    size of the maps, its shapes are fixed, and the host never waits for the device.

    Args:
        first: maps [T, h, w] to start from.
        frame_size: (H, W).
        device: of the maps.
    """

    def __init__(self, first: Tensor, frame_size: tuple[int, int], device: torch.device) -> None:
        self._frame_size, self._frames = frame_size, len(first)
        self._sizes = [(max(2, round(frame_size[0] / cell)), max(2, round(frame_size[1] / cell))) for cell in CELLS]
        self._counts = [len(first) * h * w for h, w in self._sizes]
        self.values = torch.cat([_resized(first, self._sizes[0]).ravel(), torch.zeros(sum(self._counts[1:]))]).to(
            device
        )
        self.first = self.values.clone()
        self._square, self._reads, self._sum = (torch.zeros_like(self.values) for _ in range(3))
        self._read: list[tuple[Tensor, Tensor]] = []  # cells and their values, since the last step

    def corners(self, xy: Tensor, frame: Tensor) -> tuple[Tensor, Tensor]:
        """The cells [8 N] that index points [N, 2] of frames [N] read, and their weights [8, N]."""
        (height, width), cells, weights, offset = self._frame_size, [], [], 0
        for (h, w), count in zip(self._sizes, self._counts, strict=True):
            x, y = (xy[:, 0] + 0.5) * (w / width) - 0.5, (xy[:, 1] + 0.5) * (h / height) - 0.5
            corners, across, down = bilinear.tensor_corners(x, y, h, w)
            cells.append(corners + (frame * (h * w) + offset))
            low_right, offset = across * down, offset + count
            weights += [1 - across - down + low_right, across - low_right, down - low_right, low_right]
        return torch.cat(cells).ravel(), torch.stack(weights)

    def at(self, corners: tuple[Tensor, Tensor], values: Tensor | None = None) -> Tensor:
        """Depths [N] at :meth:`corners`, without gradients; ``values`` may be ``first``."""
        cells, weights = corners
        return ((self.values if values is None else values).index_select(0, cells).view_as(weights) * weights).sum(0)

    def learning(self, corners: tuple[Tensor, Tensor]) -> Tensor:
        """Depths [N] at :meth:`corners`, with gradients that the next :meth:`step` follows."""
        cells, weights = corners
        values = self.values.index_select(0, cells).requires_grad_()
        self._read.append((cells, values))
        return (values.view_as(weights) * weights).sum(0)

    @torch.no_grad()
    def step(self, rate: float | Tensor) -> None:
        """Take an RMSProp step on the cells that :meth:`learning` has read. Gradients of repeated cells are summed."""
        read = [(cells, values, values.grad) for cells, values in self._read if values.grad is not None]
        self._read = []
        if not read:
            return
        cells, values, grad = read[0] if len(read) == 1 else map(torch.cat, zip(*read, strict=True))
        grad = self._sum.index_add_(0, cells, grad).index_select(0, cells)
        self._sum.index_fill_(0, cells, 0)
        square = self._square.index_select(0, cells).lerp_(grad * grad, MEMORY)
        reads = self._reads.index_select(0, cells).mul_(1 - MEMORY).add_(MEMORY)  # corrects the mean's bias towards 0
        self._square.scatter_(0, cells, square)
        self._reads.scatter_(0, cells, reads)
        self.values.scatter_(0, cells, values - rate * grad / (square / reads).sqrt_().add_(NOISE))

    def maps(self, size: tuple[int, int]) -> Tensor:
        """All maps [T, h, w] with cells of another size."""
        levels = zip(self.values.split(self._counts), self._sizes, strict=True)
        return torch.stack([_resized(values.view(self._frames, *own), size) for values, own in levels]).sum(0)

    def set_maps(self, maps: Tensor) -> None:
        """Replace the depths by maps [T, h, w]. ``first`` stays."""
        self.values.zero_()
        self.values[: self._counts[0]] = _resized(maps, self._sizes[0]).ravel()

    def state(self) -> dict[str, Tensor]:
        """What the next step depends on; the tensors themselves, not copies."""
        return {"values": self.values, "square": self._square, "reads": self._reads}


def _resized(maps: Tensor, size: tuple[int, int]) -> Tensor:
    return F.interpolate(maps[:, None], size, mode="bilinear", align_corners=False)[:, 0]
