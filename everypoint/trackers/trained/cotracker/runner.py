"""Run the user's own installation of CoTracker: follow queries in any frame to both ends of a video.

Sources: Karaev et al., CoTracker (ECCV 2024) and CoTracker3 (2024). everypoint contains no part of CoTracker, because
its code and weights are under CC-BY-NC 4.0 (non-commercial use). This file uses the documented interface of
``cotracker.predictor``.

* CoTracker uses index coordinates in frames resized to 384 x 512 with ``align_corners``. We do that resize here, part
  by part, and convert the tracks back at the end.
* ``cotracker3-offline`` covers all frames in one pass. The other models track only forward in time: for the frames
  before a query, we run them again on the reversed video.
* For ``cotracker3-offline`` we call the inner network, because the predictor reduces visibility and confidence (0..1)
  to a boolean. Like the predictor, we add 6 x 6 support points in frame 0. The other models give a boolean (visibility
  x confidence > 0.6 for version 3 online, visibility > 0.9 for version 2 offline, > 0.6 online), stored as 0 or 1 with
  confidence 1.
* Points in the same call influence each other. So tracks depend slightly on the other queries, their order, and
  ``points_at_once``.
"""

from __future__ import annotations

import functools
import importlib.metadata
import inspect
import logging
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.artifacts.weights import load_tensors
from everypoint.base.networks.reuse import reused
from everypoint.base.numerics.reproducible import full_precision
from everypoint.config.cotracker_cost import ENCODER_FRAMES, call_megabytes
from everypoint.config.matches import CotrackerOptions
from everypoint.data.assets.fetch import locate
from everypoint.errors import AssetError, MissingPackageError
from everypoint.geometry import scale_corners
from everypoint.trackers.trained.cotracker.install import CURE
from everypoint.trackers.trained.point_tracks import PointTracks, untracked

logger = logging.getLogger(__name__)

RESOLUTION = (384, 512)  # (H, W) of the network's input
SUPPORT = 6  # support points per side
ITERATIONS = 6
LONG_VIDEO = 150  # with more frames, offline models need a lot of memory
_RESIZE_AT_ONCE = 16  # frames


class Model(NamedTuple):
    """How to create and run a model."""

    online: bool
    window: int
    arguments: dict[str, Any]  # for the predictor, besides the weights and the window


MODELS = {
    "cotracker3-offline": Model(False, 60, {"offline": True}),
    "cotracker3-online": Model(True, 16, {}),
    "cotracker2": Model(False, 8, {"offline": False, "v2": True}),
    "cotracker2-online": Model(True, 8, {"v2": True}),
}


class CotrackerRunner:
    """One of CoTracker's models with its weights, created on first use."""

    def __init__(self, options: CotrackerOptions, device: torch.device | str = "cpu") -> None:
        self._options, self._device = options, torch.device(device)
        self._model = MODELS[options.model]

    @functools.cached_property
    def weights(self) -> Path:
        """The weight file; raises :class:`everypoint.errors.AssetError` if its licence has not been accepted."""
        return locate(self._options.weights_or_default)

    def describe(self) -> dict[str, Any]:
        """Everything that tracks depend on besides frames and queries."""
        _package()
        try:
            version = importlib.metadata.version("cotracker")
        except importlib.metadata.PackageNotFoundError:  # not installed, but importable
            version = None
        chosen = self._options.model_dump(include={"model", "points_at_once"})
        return {"package": version, "weights": sha256_of(self.weights), **chosen}

    @functools.cached_property
    def predictor(self) -> Any:
        """CoTracker's predictor on the device.

        It loads the weight file with torch.load, which could run code. So we first check that the file contains only
        tensors.
        """
        return reused((CotrackerRunner, self._options.model, self.weights, self._device), self._loaded)

    def _loaded(self) -> Any:
        package, name = _package(), self._options.model
        load_tensors(self.weights, skip_objects=False)
        kind = "CoTrackerOnlinePredictor" if self._model.online else "CoTrackerPredictor"
        arguments = {"checkpoint": str(self.weights), "window_len": self._model.window, **self._model.arguments}
        try:
            predictor = getattr(package, kind)(**arguments)
        except (AttributeError, TypeError) as error:
            raise MissingPackageError(f"the installed cotracker cannot run {name}", str(error), CURE) from error
        except RuntimeError as error:  # load_state_dict: keys or shapes
            why = " ".join(str(error).split())[:200]
            raise AssetError(f"{self.weights} does not fit {name}", why, "use weights made for it") from error
        return predictor.to(self._device).eval()

    def track(
        self, frames: np.ndarray, queries: np.ndarray, *, forward: bool = True, backward: bool = True
    ) -> PointTracks:
        """Follow queries through a video.

        Args:
            frames: uint8 [T, H, W, 3] RGB.
            queries: [N, 3], frame number t and index coordinates x, y.
            forward: whether to track through the frames after each query.
            backward: whether to track through the frames before each query.
        """
        queries = np.asarray(queries, np.float32)
        count, size = len(frames), (frames.shape[1], frames.shape[2])
        out = untracked(count, queries)
        if not len(queries) or count < 2:
            return out
        self._log_memory(count, len(queries))
        scaled = np.column_stack([queries[:, 0], scale_corners(queries[:, 1:], size, RESOLUTION)]).astype(np.float32)
        times = np.arange(count)[:, None]
        for start in range(0, len(queries), self._options.points_at_once):
            part = slice(start, start + self._options.points_at_once)
            query_times = scaled[part, 0]
            if self._options.model == "cotracker3-offline":
                wanted = (forward & (times > query_times)) | (backward & (times < query_times))
                if wanted.any():
                    _copy_result(out, part, self._pass(frames, scaled[part]), size, wanted)
                continue
            if forward and query_times.min() < count - 1:
                found = self._pass(frames, scaled[part])
                _copy_result(out, part, found, size, times > query_times)
            if backward and query_times.max() > 0:
                turned = np.column_stack([count - 1 - query_times, scaled[part, 1:]])
                found = PointTracks(*(array[::-1] for array in self._pass(frames[::-1], turned)))
                _copy_result(out, part, found, size, times < query_times)
        return out

    @torch.no_grad()
    def _pass(self, frames: np.ndarray, queries: np.ndarray) -> PointTracks:
        """Track queries [n, 3] in pixels of ``RESOLUTION``."""
        points = torch.from_numpy(queries.astype(np.float32)).to(self._device)[None]
        with full_precision():
            if self._model.online:
                tracks, visible = self._online(frames, points)
            elif self._options.model == "cotracker3-offline":
                return self._scored(frames, points)
            else:
                tracks, visible = self.predictor(network_input(frames, self._device), queries=points)
        visibility = visible[0].float().cpu().numpy()
        return PointTracks(tracks[0].float().cpu().numpy(), visibility, np.ones_like(visibility))

    def _online(self, frames: np.ndarray, queries: Tensor) -> tuple[Tensor, Tensor]:
        """Process overlapping chunks of two steps. The last result covers all frames."""
        predictor, step = self.predictor, self._model.window // 2
        first = network_input(frames[: 2 * step], self._device)
        predictor(video_chunk=first, is_first_step=True, queries=queries, add_support_grid=True)
        for start in range(0, max(len(frames) - step, 1), step):
            chunk = network_input(frames[start : start + 2 * step], self._device)
            tracks, visible = predictor(video_chunk=chunk, add_support_grid=True)
        return tracks, visible

    def _scored(self, frames: np.ndarray, queries: Tensor) -> PointTracks:
        """Run the inner network of version 3 offline like its predictor, but keep the scores."""
        support = support_points(0).to(self._device)[None]
        video, points = network_input(frames, self._device), torch.cat([queries, support], dim=1)
        network = self.predictor.model
        known = inspect.signature(getattr(network, "forward", network)).parameters  # the package is the user's
        chunks = {"fmaps_chunk_size": ENCODER_FRAMES} if "fmaps_chunk_size" in known else {}
        results = network(video=video, queries=points, iters=ITERATIONS, **chunks)[:3]
        return PointTracks(*(part[0, :, : queries.shape[1]].float().cpu().numpy() for part in results))

    def _log_memory(self, frames: int, points: int) -> None:
        name = self._options.model
        gib = call_megabytes(self._options, frames, points) * 1e6 / 2**30
        points = min(points, self._options.points_at_once) + SUPPORT**2
        logger.info("%s: %d frames, %d points per call: about %.1f GiB", name, frames, points, gib)
        if not self._model.online and frames > LONG_VIDEO:
            logger.warning(
                "%d frames at once are many for %s, which needs about %.0f GiB; lower points_at_once, or use an online "
                "model, which needs memory only for its window",
                *(frames, name, gib),
            )


def network_input(frames: np.ndarray, device: torch.device) -> Tensor:
    """Resize frames uint8 [n, H, W, 3] to float32 [1, n, 3, 384, 512] in 0..255, a few at a time."""
    out = torch.empty(1, len(frames), 3, *RESOLUTION, device=device)
    for first in range(0, len(frames), _RESIZE_AT_ONCE):
        part = slice(first, first + _RESIZE_AT_ONCE)
        pictures = torch.from_numpy(np.array(frames[part])).to(device).permute(0, 3, 1, 2).float()
        out[0, part] = F.interpolate(pictures, RESOLUTION, mode="bilinear", align_corners=True)
    return out


def support_points(frame: int) -> Tensor:
    """Queries [36, 3] (t, x, y) on a regular grid over ``RESOLUTION``, row by row."""
    height, width = RESOLUTION
    margin = width / 64
    ys, xs = (torch.linspace(margin, side - margin, SUPPORT) for side in (height, width))
    y, x = torch.meshgrid(ys, xs, indexing="ij")
    return torch.stack([torch.full_like(x, float(frame)), x, y], dim=-1).reshape(-1, 3)


def _copy_result(out: PointTracks, part: slice, result: PointTracks, size: tuple[int, int], wanted: np.ndarray) -> None:
    """Copy the result of a pass (pixels of ``RESOLUTION``) to ``out`` [:, part] where ``wanted`` [T, n] and finite."""
    xy = scale_corners(result.xy, RESOLUTION, size)
    good = wanted & np.isfinite(xy).all(-1) & np.isfinite(result.visibility) & np.isfinite(result.confidence)
    out.xy[:, part][good] = xy[good]
    out.visibility[:, part][good] = np.clip(result.visibility[good], 0, 1)
    out.confidence[:, part][good] = np.clip(result.confidence[good], 0, 1)


def _package() -> ModuleType:
    """The module ``cotracker.predictor``; raises :class:`MissingPackageError` with installation advice."""
    try:
        from cotracker import predictor
    except ImportError as error:
        raise MissingPackageError(
            "CoTracker is not installed",
            f"it is a network under CC-BY-NC 4.0 (non-commercial use) and not part of everypoint ({error})",
            CURE,
        ) from error
    return predictor
