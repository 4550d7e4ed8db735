"""One state of a motion model as a differentiable map, in raster pixels of the original frames."""

from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor

from everypoint.geometry import index_to_raster, raster_to_index, scale_tensor
from everypoint.motion.model import Anchor, Transported, VideoModel

Frames = Tensor | int


class PixelMap:
    """Maps points [..., 2] between frames, whose numbers broadcast against the points' leading axes.

    It validates nothing, because the host would have to wait for the device. Frame numbers are clamped to the model's.

    Args:
        model: whose present parameters count. Make a new map after they have changed.
        size: (H, W) of the original frames.
        depth: gives the depths at which the model's index points enter it. None: they enter by ``anchor``.
        anchor: replaces :meth:`VideoModel.anchor`.
    """

    def __init__(
        self,
        model: VideoModel,
        size: tuple[int, int],
        depth: Callable[[Tensor, Tensor], Tensor] | None = None,
        anchor: Callable[[Tensor, Tensor, Any], Anchor] | None = None,
    ) -> None:
        self.frames, self.size = model.frames, size
        self._model, self._parts = model, model.frame_parameters()
        self._depth, self._anchor = depth, anchor or model.anchor

    def map(self, xy: Tensor, i: Frames, j: Frames) -> Tensor:
        """The positions [..., 2] in frames j of points of frames i."""
        return self.map_with_depth(xy, i, j).xy

    def map_with_depth(self, xy: Tensor, i: Frames, j: Frames) -> Transported:
        """These positions, and the depths [...] there. Each point enters the model once, however many j it has."""
        shape, points, source = self._flattened(self._to_index(xy), i)
        numbers = torch.arange(len(points), device=xy.device).view(*shape, 1)
        shape, numbers, target = self._flattened(numbers, j)
        rows = numbers[:, 0]
        if self._depth is None:
            anchor = self._anchor(points, source, self._parts)
            there = self._model.place(type(anchor)(*(values[rows] for values in anchor)), target, self._parts)
        else:
            depth = self._depth(points, source)
            there = self._model.carry(points[rows], depth[rows], source[rows], target, self._parts)
        return Transported(self.to_pixels(there.xy).reshape(*shape, 2), there.z.reshape(shape))

    def canonical(self, xy: Tensor, t: Frames) -> Tensor:
        """The canonical points [..., 3] of points of frames t."""
        shape, points, frame = self._flattened(self._to_index(xy), t)
        if self._depth is None:
            found = self._anchor(points, frame, self._parts).centre
        else:
            found = self._model.to_canonical(points, self._depth(points, frame), frame, self._parts)
        return found.float().reshape(*shape, 3)

    def from_canonical(self, points: Tensor, t: Frames) -> Tensor:
        """The positions [..., 2] in frames t of canonical points [..., 3]."""
        shape, points, frame = self._flattened(points.float(), t)
        return self.to_pixels(self._model.from_canonical(points, frame, self._parts).xy).reshape(*shape, 2)

    def depth(self, xy: Tensor, t: Frames) -> Tensor:
        """The pseudo-depths [...] of the surface that frames t show at points."""
        shape, points, frame = self._flattened(self._to_index(xy), t)
        return (self._depth or self._model.depth)(points, frame).reshape(shape)

    def to_pixels(self, xy: Tensor) -> Tensor:
        """Convert the model's index points to raster pixels of the original frames."""
        return scale_tensor(index_to_raster(xy), self._model.frame_size, self.size)

    def _to_index(self, xy: Tensor) -> Tensor:
        return raster_to_index(scale_tensor(xy.float(), self.size, self._model.frame_size))

    def _flattened(self, points: Tensor, t: Frames) -> tuple[torch.Size, Tensor, Tensor]:
        """Broadcast points [..., C] and frames. Returns their common shape, the points [N, C] and the frames [N]."""
        frame = t if isinstance(t, Tensor) else torch.full((), t, device=points.device)
        frame = torch.broadcast_tensors(frame.long().clamp(0, self.frames - 1), points[..., 0])[0]
        return frame.shape, points.expand(*frame.shape, -1).reshape(-1, points.shape[-1]), frame.reshape(-1)
