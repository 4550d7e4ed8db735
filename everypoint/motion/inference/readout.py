"""Inference: the tracks, depths and pseudo-depth pictures of a motion model."""

import functools
from collections.abc import Callable
from typing import Concatenate

import numpy as np
import torch

from everypoint.base.numerics.reproducible import full_precision
from everypoint.base.numerics.transfers import upload
from everypoint.base.track_arrays import TrackArrays, batches, empty_tracks
from everypoint.geometry import cell_centres, inside_index, small_size
from everypoint.motion.backends.choice import for_inference
from everypoint.motion.model import Anchor, VideoModel

MEMORY = {"cpu": 2**28, "cuda": 2**32}  # bytes of hidden layers in one pass; see :func:`query`
LEAST_MEMORY = 2**24
DOWNLOADED_POINTS = 2**21  # positions that stay on the device until the host fetches them together
LAYERS_ALIVE = 8  # hidden layers and what they are made from that exist at the same time
SIDE, RAY_SIDE = 256, 96  # longer side of a picture; rays cost far more than a look-up
SAMPLED = 3  # frames that set the range of the pictures
CACHED_MAPS = 16  # of depth; the figures of an experiment use several twice
DEPTH_QUANTILES = (0.0, 0.25, 0.75, 1.0)  # of the depths around a query, which it tries besides its own


def points_at_once(model: VideoModel, device: torch.device) -> int:
    """Points of one pass, for which the hidden layers of all their samples fit the device's budget."""
    return max(1, MEMORY.get(device.type, MEMORY["cpu"]) // (LAYERS_ALIVE * model.point_bytes))


def query[**Given, Value](
    function: Callable[Concatenate[VideoModel, Given], Value],
) -> Callable[Concatenate[VideoModel, Given], Value]:
    """Run a function of a model on that model's back end, without gradients and in full precision.

    If it runs out of GPU memory, it is repeated with half of the budget. That budget holds for later queries too.
    """

    @functools.wraps(function)
    def call(model: VideoModel, /, *arguments: Given.args, **options: Given.kwargs) -> Value:
        while True:
            try:
                with torch.no_grad(), full_precision(), for_inference(model):
                    return function(model, *arguments, **options)
            except torch.OutOfMemoryError:
                if MEMORY["cuda"] <= LEAST_MEMORY:
                    raise
            MEMORY["cuda"] //= 2

    return call


@query
def model_tracks(model: VideoModel, queries: np.ndarray, frames: range | None = None) -> TrackArrays:
    """Carry queries [N, 3] (t, x, y index) into successive ``frames`` of the model, by default all.

    Every query's canonical points are found once and placed in all frames, several frames at once where there are few
    queries. A point is occluded where the model says that it is hidden, and outside of the frame. The query itself is
    kept as it was given, and is always seen.
    """
    device = next(model.parameters()).device
    out = empty_tracks(model.frames, queries)
    parts, frames = model.frame_parameters(), frames or range(model.frames)
    limit = points_at_once(model, device)
    for rows in batches(len(queries), limit):
        frame = upload(queries[rows, 0].astype(np.int64), device)
        anchor = model.anchor(upload(queries[rows, 1:].astype(np.float32), device), frame, parts)
        together = min(model.frames_at_once, limit // len(frame))
        for span in _spans(frames, max(together, DOWNLOADED_POINTS // len(frame) // together * together)):
            passes = [_in_frames(model, anchor, targets, parts) for targets in _spans(span, together)]
            found = torch.cat(passes).cpu().numpy()
            out.tracks[span.start : span.stop, rows] = found[..., :2]
            out.confidence[span.start : span.stop, rows] = found[..., 2]
    inside = inside_index(out.tracks, *model.frame_size)
    out.visible[:] = (out.confidence >= 0.5) & inside
    out.confidence[:] *= model.discount(out.visible, inside)
    own = queries[:, 0].astype(int), np.arange(len(queries))
    out.tracks[own], out.visible[own], out.confidence[own] = queries[:, 1:], True, 1.0
    return out


def _spans(frames: range, length: int) -> list[range]:
    """Successive frames in ranges of at most ``length``."""
    return [frames[part] for part in batches(len(frames), length)]


def _in_frames(model: VideoModel, anchor: Anchor, targets: range, parts: object) -> torch.Tensor:
    """The x, y and confidence [F, N, 3] of N anchors in F frames, in one pass."""
    count = len(anchor.points)
    frame = torch.arange(targets.start, targets.stop, device=anchor.points.device).repeat_interleave(count)
    copies = type(anchor)(*(values.repeat(len(targets), *[1] * (values.dim() - 1)) for values in anchor))
    there = model.place(copies, frame, parts)
    confidence = model.seen(copies, there, frame, parts)
    return torch.column_stack([there.xy, confidence]).reshape(len(targets), count, 3)


@query
def model_depths(model: VideoModel, queries: np.ndarray, frames: range | None = None) -> np.ndarray:
    """The depths float32 [F, N] of queries [N, 3] (t, x, y index) in some ``frames``, by default all."""
    device, parts, frames = next(model.parameters()).device, model.frame_parameters(), frames or range(model.frames)
    found = [np.zeros((len(frames), 0), np.float32)]
    for some in torch.from_numpy(queries.astype(np.float32)).to(device).split(points_at_once(model, device)):
        frame = some[:, 0].long()
        anchor = model.anchor(some[:, 1:], frame, parts)
        found.append(torch.stack([model.place(anchor, frame * 0 + t, parts).z for t in frames]).cpu().numpy())
    return np.hstack(found)


@query
def depths_at(model: VideoModel, xy: np.ndarray, frame: np.ndarray) -> np.ndarray:
    """The depths [...] at index points [..., 2] of frames, which broadcast."""
    return torch.cat([model.depth(*given) for given in _passes(model, xy, frame)]).cpu().numpy().reshape(xy.shape[:-1])


def depths_around(model: VideoModel, xy: np.ndarray, frame: np.ndarray, offsets: np.ndarray) -> np.ndarray:
    """Depths [4, N] that points [N, 2] may have besides their own: quantiles of those at ``offsets`` [K, 2]."""
    return np.quantile(depths_at(model, xy + offsets[:, None], frame), DEPTH_QUANTILES, axis=0)


@query
def map_points(
    model: VideoModel, xy: np.ndarray, z: np.ndarray, i: np.ndarray | int, j: np.ndarray | int
) -> tuple[np.ndarray, np.ndarray]:
    """Index points [..., 2] with depths, carried from frames i to frames j; all broadcast.

    A point with several frames j enters the canonical space only once.
    """
    own, parts = np.broadcast_shapes(xy.shape[:-1], z.shape, np.shape(i)), model.frame_parameters()
    shape, z = np.broadcast_shapes(own, np.shape(j)), z.astype(np.float32)
    if shape == own or not _carries_by_canonical(model):
        passes = _passes(model, np.broadcast_to(xy, (*shape, 2)), z, i, j)
        found = [model.carry(at, of, a, b, parts) for at, of, a, b in passes]
    else:
        passes = _passes(model, np.broadcast_to(xy, (*own, 2)), z, i)
        points = torch.cat([model.to_canonical(at, of, a, parts) for at, of, a in passes])
        pairs = np.broadcast_arrays(np.arange(len(points)).reshape(own), j)
        rows, targets = (
            upload(of.flatten(), points.device).split(points_at_once(model, points.device)) for of in pairs
        )
        found = [model.from_canonical(points[some], b, parts) for some, b in zip(rows, targets, strict=True)]
    places, depths = zip(*found, strict=True)
    return torch.cat(places).cpu().numpy().reshape(*shape, 2), torch.cat(depths).cpu().numpy().reshape(shape)


def _carries_by_canonical(model: VideoModel) -> bool:
    """Whether ``carry`` comes with a ``to_canonical`` of its own. A plug-in may define or override ``carry`` alone."""
    return "to_canonical" in next(vars(kind) for kind in type(model).__mro__ if "carry" in vars(kind))


def _passes(model: VideoModel, xy: np.ndarray, *others: np.ndarray | int) -> list[tuple[torch.Tensor, ...]]:
    """Points and their other values on the model's device, in as many pieces as its memory requires."""
    flat = [xy.astype(np.float32).reshape(-1, 2), *(np.broadcast_to(of, xy.shape[:-1]).ravel() for of in others)]
    device = next(model.parameters()).device
    return list(zip(*(upload(of.copy(), device).split(points_at_once(model, device)) for of in flat), strict=True))


@query
def depth_map(model: VideoModel, frame: int, size: tuple[int, int], *, colour: bool = False) -> np.ndarray:
    """Depths float32 [h, w] of cells that tile a frame; larger is farther. With ``colour``, their colours [h, w, 3]."""
    device, values = next(model.parameters()).device, model.colour if colour else model.guide or model.depth
    parts = cell_centres(size, model.frame_size).reshape(-1, 2).to(device).split(points_at_once(model, device))
    found = [values(xy, torch.full((len(xy),), frame, device=device)) for xy in parts]
    return torch.cat(found).unflatten(0, size).float().cpu().numpy()


class Nearness:
    """Small pictures of a model's depth, in which a grey means the same in all frames."""

    def __init__(self, model: VideoModel) -> None:
        side = RAY_SIDE if model.has_rays and not model.guide else SIDE
        size = small_size(model.frame_size, side)
        self.depths = functools.lru_cache(CACHED_MAPS)(functools.partial(depth_map, model, size=size))  # by frame
        frames = sorted(set(np.linspace(0, model.frames - 1, SAMPLED).astype(int).tolist()))
        self._near, self._far = np.percentile(list(map(self.depths, frames)), (0.5, 99.5))

    def __call__(self, frame: int) -> np.ndarray:
        """The picture uint8 [h, w] of a frame; 255 is nearest."""
        depth = self.depths(frame)
        return (255 * np.clip((self._far - depth) / max(self._far - self._near, 1e-6), 0, 1)).round().astype(np.uint8)
