"""The differentiable map of a finished model: it validates arguments, and chooses temporal windows and depths."""

import contextlib
import functools
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import numpy as np
import torch
from torch import Tensor

from everypoint.base.artifacts.points import NO_CORRECTIONS
from everypoint.base.numerics.bounds import CANONICAL, POSITION, VideoBounds, as_points, check_finite_points
from everypoint.base.numerics.reproducible import full_precision
from everypoint.base.track_arrays import TracksWithError, batches
from everypoint.config.cost import POINTS_AT_ONCE
from everypoint.errors import InputError
from everypoint.geometry import queries_to_index
from everypoint.motion.backends.choice import for_inference
from everypoint.motion.inference.confidence import ConfidenceEstimator
from everypoint.motion.inference.pixel_map import PixelMap
from everypoint.motion.inference.readout import model_tracks
from everypoint.motion.model import VideoModel
from everypoint.motion.windows import WindowedModel
from everypoint.trackers.corrections import with_queries
from everypoint.trackers.shots import end_at_cuts, occluded_in
from everypoint.trackers.windows.ranges import Windows


class Mapped(NamedTuple):
    """Points in the frames to which they were mapped."""

    xy: Tensor  # [..., 2] raster pixels of the original frames
    visible: Tensor  # bool [...]
    depth: Tensor  # [...] pseudo-depth


class FittedMap:
    """Implements the methods of the same names of :class:`everypoint.Model`."""

    def __init__(
        self,
        network: VideoModel | WindowedModel,
        bounds: VideoBounds,
        cuts: Sequence[int] = (),
        interruptions: Sequence[Sequence[int]] = (),
    ) -> None:
        self._network, self._bounds, self._size = network, bounds, bounds.size
        self._cuts, self._interruptions = cuts, interruptions
        self._estimator = functools.lru_cache(1)(lambda model: ConfidenceEstimator(model, model.long_tracks))
        if isinstance(network, WindowedModel):
            self.windows = network.windows
        else:
            self.windows = Windows([range(network.frames)])
            network.requires_grad_()

    def map(self, xy: Any, i: Any, j: Any, window: int | None, *, choose_depth: bool) -> Tensor:
        """Positions in frames j."""
        return self._call(PixelMap.map, _points(xy, POSITION), [i, j], window, choose_depth, outputs=2)

    def visible_and_depth(self, xy: Any, i: Any, j: Any, window: int | None) -> tuple[Tensor, Tensor]:
        """The visibility and pseudo-depth in frames j of points of frames i, which :meth:`map` has accepted."""
        points, frames = _points(xy, POSITION), [self._frames(given) for given in (i, j)]
        depth = self._call(_depths, points, frames, window, choose_depth=None, outputs=1)[..., 0]
        if not depth.numel():
            return depth.bool(), depth
        source, x, y = np.broadcast_arrays(frames[0].numpy(), *points.detach().cpu().movedim(-1, 0).numpy())
        queries, targets = np.stack([source, x, y], -1).reshape(-1, 3), frames[1].numpy()
        number, span = self._window_with(frames, window), range(targets.min(), targets.max() + 1)
        blocks = [self._visible(number, queries[rows], span) for rows in batches(len(queries), POINTS_AT_ONCE)]
        visible = np.hstack(blocks)[targets - span.start, np.arange(len(queries)).reshape(source.shape)]
        return torch.as_tensor(visible, device=depth.device), depth

    def _visible(self, number: int, queries: np.ndarray, span: range) -> np.ndarray:
        """Whether a window's model sees queries [N, 3] in the frames ``span``, bool [F, N].

        Without long tracks, a model decides frame by frame, so other frames are not computed.
        """
        model, first = self._model(number), self.windows[number].start
        own = queries_to_index(queries - [first, 0, 0], self._size, model.frame_size)
        frames, labels = range(span.start - first, span.stop - first), with_queries(queries, NO_CORRECTIONS)
        found = self._estimator(model).track(own) if model.calibrated else model_tracks(model, own, frames)
        end_at_cuts(tracks := TracksWithError.of(found), labels, self._cuts, first)
        return occluded_in(tracks, labels, self._interruptions, first).visible[frames.start : frames.stop]

    def canonical(self, xy: Any, t: Any, window: int | None, *, choose_depth: bool) -> Tensor:
        """Canonical points."""
        self.require_window(window)
        return self._call(PixelMap.canonical, _points(xy, POSITION), [t], window, choose_depth, outputs=3)

    def from_canonical(self, points: Any, t: Any, window: int | None) -> Tensor:
        """Positions in frames t."""
        self.require_window(window)
        canonical = _points(points, CANONICAL)
        return self._call(PixelMap.from_canonical, canonical, [t], window, choose_depth=False, outputs=2)

    def _frames(self, values: Any) -> Tensor:
        return torch.as_tensor(self._bounds.frame_numbers(values))

    def require_window(self, window: int | None) -> None:
        """Raise :class:`InputError` unless it is clear which canonical space is meant."""
        if window not in (None, *range(len(self.windows))):
            raise InputError(f"the model has no temporal window {window}", cure="pass an index into model.windows")
        if window is None and len(self.windows) > 1:
            what = f"each of this model's {len(self.windows)} temporal windows has its own canonical space"
            raise InputError(what, cure="pass window, an index into model.windows")

    def _call(
        self,
        method: Callable[..., Tensor],
        points: Tensor,
        frames: list[Any],
        window: int | None,
        choose_depth: bool | None,
        outputs: int,
    ) -> Tensor:
        """Run a method of :class:`PixelMap` on the model's device. The result has the type and device of the points.

        With ``choose_depth=None``, points enter the model by their anchors, as for the depths of tracks.
        """
        frames = [self._frames(given) for given in frames]
        try:
            shape = torch.broadcast_tensors(torch.empty(points.shape[:-1]), *frames)[0].shape
        except RuntimeError:
            shapes = " and ".join(str(list(given.shape)) for given in frames)
            what = f"points {list(points.shape)} do not broadcast against frames {shapes}"
            raise InputError(what, cure="give one frame, one per point, or [T, 1] for all points in T frames") from None
        if not shape.numel():
            return points[..., :1].expand(*shape, outputs)
        number = self._window_with(frames, window)
        model = self._model(number)
        device, first = next(model.parameters()).device, self.windows[number].start
        depth = None
        if model.calibrated and choose_depth is not None:
            depth = self._estimator(model).entry_depths if choose_depth else model.depth
        with torch.autocast(device.type, enabled=False), full_precision(), for_inference(model):
            frames = [(given - first).to(device) for given in frames]
            return method(PixelMap(model, self._size, depth), points.to(device), *frames).to(points)

    def _model(self, number: int) -> VideoModel:
        network = self._network
        return network.window(number).requires_grad_() if isinstance(network, WindowedModel) else network

    def _window_with(self, frames: list[Tensor], chosen: int | None) -> int:
        """The window that contains all frames. By default, prefer the window of the earliest source frame."""
        first, last = min(int(given.min()) for given in frames), max(int(given.max()) for given in frames)
        able = [number for number, window in enumerate(self.windows) if first in window and last in window]
        if not able or chosen not in (None, *able):
            which = "one temporal window" if chosen is None else f"the temporal window {chosen}"
            cure = "model.windows lists their frames, and model.track follows points across them"
            raise InputError(f"frames {first} to {last} are not in {which}", cure=cure)
        preferred = int(self.windows.at(int(frames[0].min()))) if chosen is None else chosen
        return preferred if preferred in able else able[0]


def _depths(pixel_map: PixelMap, xy: Tensor, i: Tensor, j: Tensor) -> Tensor:
    return pixel_map.map_with_depth(xy, i, j).z[..., None]


def _points(values: Any, coordinates: Sequence[str]) -> Tensor:
    """Validated points [..., C]. They may lie outside the frame, as mapped ones do."""
    points = _tensor(values, coordinates)
    check_finite_points(points, coordinates)
    return points if points.dtype == torch.float64 else points.float()


def _tensor(values: Any, coordinates: Sequence[str]) -> Tensor:
    """Points as a tensor. Tensors keep their gradients, also in lists, and only arrays and tensors keep 64 bits."""
    if isinstance(values, Tensor) and values.is_floating_point():
        return values
    if _has_gradients(values):
        with contextlib.suppress(RuntimeError):  # rows of unequal length, which as_points refuses
            return torch.stack([_tensor(part, coordinates) for part in values])
    points = torch.from_numpy(as_points(values, coordinates).copy())  # its strides may be negative
    points = points if getattr(values, "dtype", None) == np.float64 else points.float()
    points = points.view(0, len(coordinates)) if points.shape == (0,) else points
    return points.to(values.device) if isinstance(values, Tensor) else points


def _has_gradients(values: Any) -> bool:
    if isinstance(values, (list, tuple)):
        return any(map(_has_gradients, values))
    return isinstance(values, Tensor) and values.requires_grad
