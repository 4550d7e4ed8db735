"""Depth from a network or from the user's files, aligned with the depth from parallax.

A network sees only key frames, and optical flow carries its depth to the frames between. It has the right shapes but
not the right distances, so each frame's depth is multiplied by a smooth correction that comes from the parallax.
"""

import itertools
import logging
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import cv2
import numpy as np

from everypoint.applications.reconstruction.result import Geometry, Shot
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.host.progress import Progress
from everypoint.config.depth import PARALLAX_SIDE, DepthFiles, DepthMethod
from everypoint.correspondences.flow.warps import Warp, resized, steps, trust_in
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.views import picked
from everypoint.geometry import resize_nearest, small_size

SMOOTHING_CELLS = 12.0  # the radius of the correction
OUTLIER_LOG = 0.1  # the difference from the correction at which a cell counts a quarter
CORNER_CELLS = 100.0  # a triangulated corner counts like so many cells of parallax
MIN_SUPPORT = 0.02  # the weight of the frame's overall correction, relative to that of a cell
MIN_KNOWN_SHARE = 0.02  # of a frame's cells, below which it keeps the correction of the frame before

logger = logging.getLogger(__name__)


class DepthPrior(NamedTuple):
    """Where depth comes from: a network on a device for ``every`` n-th frame, or the files in a folder of a video."""

    method: DepthMethod
    every: int
    device: Any = "cpu"
    folder: Path | None = None
    entry: Entry | None = None

    def read(self, frames: np.ndarray, meta: VideoMeta) -> PriorMaps:
        """The depth of the key frames, which include both ends of every shot."""
        backend, size = self.method.open(self.device), small_size(meta.size, PARALLAX_SIDE)
        if measured := isinstance(self.method, DepthFiles):
            backend.source = self.entry
        keys = range(meta.frames) if measured else _key_frames(meta, self.every)
        maps = np.empty((len(keys), *size), np.float16)
        with Progress(len(keys), f"{self.method.kind} depth", unit="frames", logger=logger) as progress:
            for k, depth in enumerate(backend.maps(picked(frames, keys), meta, self.folder)):
                with np.errstate(over="ignore"):  # too large a depth becomes infinite, which means unknown
                    maps[k] = resize_nearest(depth, size)
                progress.advance()
        backend.finish(maps)
        metric = backend.describe().get("unit") == "metre"
        return PriorMaps(frames, np.array(keys), maps, metric, exact=metric and measured)


def _key_frames(meta: VideoMeta, every: int) -> list[int]:
    shots = itertools.pairwise([0, *meta.cuts, meta.frames])
    spread = (np.linspace(start, stop - 1, -(-(stop - 1 - start) // every) + 1) for start, stop in shots)
    return np.concatenate(list(spread)).round().astype(int).tolist()


@dataclass(frozen=True)
class PriorMaps:
    """The depth [K, h, w] of the frames ``keys``. It is ``exact`` if the user has measured it in metres."""

    frames: np.ndarray
    keys: np.ndarray
    maps: np.ndarray
    metric: bool
    exact: bool

    def align(self, geometry: Geometry, shot: Shot) -> Shot:
        """Replace a shot's depth in ``geometry``, and return the shot. A metric prior also gives it its scale."""
        offsets, offset = [], None
        for t, log_depth, gain in self._log_depths(geometry, shot):
            differences, weights = _differences(geometry, t, log_depth)
            if np.mean(weights > 0) >= MIN_KNOWN_SHARE:
                offset = np.quantile(differences, 0.5, weights=weights, method="inverted_cdf")
                offsets.append(offset + gain)  # from the prior as it was read
            if self.exact:
                geometry.depth[t] = np.exp(log_depth)
                continue
            if offset is None:  # so far without parallax; the median depth of a shot is about 1
                offset = -np.nanmedian(log_depth) if shot.verdict == "moves" or not self.metric else 0.0
            geometry.depth[t] = np.exp(log_depth + offset + _correction(differences - offset, weights))
        if not self.metric or (shot.verdict == "moves" and not offsets):
            return shot
        scale = np.exp(-np.median(offsets)) if offsets else 1.0
        geometry.camera_to_world[shot.frames, :3, 3] *= scale
        geometry.points[geometry.points_of(shot)] *= scale
        geometry.depth[shot.frames] *= 1 if self.exact else scale
        return shot._replace(unit="metre")

    def _log_depths(self, geometry: Geometry, shot: Shot) -> Iterator[tuple[int, np.ndarray, float]]:
        """Each frame of a shot, the logarithm of its depth, and the logarithm of the factor that has been applied.

        A network's scale flickers. So with a solved camera, each key frame is scaled to continue the one before.
        """
        first = int(np.searchsorted(self.keys, shot.start, side="right")) - 1
        last, before, gain = int(np.searchsorted(self.keys, shot.stop - 1)), self._log_map(first), 0.0
        if self.keys[first] == shot.start:
            yield shot.start, before, gain
        for k in range(first + 1, last + 1):
            times, after, gain_before = range(self.keys[k - 1], self.keys[k] + 1), self._log_map(k), gain
            warps = [] if self.exact else self._warps(times)
            forwards = _chained(before, [forth for forth, _ in warps])
            if warps and shot.verdict != "unsolved":
                change = (forwards[-1][..., 0] - after)[~geometry.moving[times[-1]]]
                gain = float(np.nanmedian(change)) if np.isfinite(change).any() else gain
            before = after + gain
            maps = [*_between(forwards, _chained(before, [back for _, back in warps[::-1]])[::-1]), before]
            for t, log_depth, applied in zip(
                times[1:], maps, np.linspace(gain_before, gain, len(times))[1:], strict=True
            ):
                if shot.start <= t < shot.stop:
                    yield t, log_depth, applied

    def _log_map(self, k: int) -> np.ndarray:
        depth = self.maps[k].astype(np.float32)
        return np.log(np.where(np.isfinite(depth) & (depth > 0), depth, np.nan))

    def _warps(self, times: range) -> list[list[tuple[Warp, np.ndarray]]]:
        """For each step from one of these frames to the next: the warp forwards and backwards, with their errors."""
        images = [resized(np.asarray(self.frames[t]), self.maps.shape[1:]) for t in times]
        return [steps(later, earlier) for earlier, later in itertools.pairwise(images)]


def _between(forwards: list[np.ndarray], backwards: list[np.ndarray]) -> Iterator[np.ndarray]:
    """The maps between two key frames, blended from both results of :func:`_chained` by distance and reliability."""
    gap = len(forwards) - 1
    for k in range(1, gap):
        first, second = (gap - k) * trust_in(forwards[k][..., 1:]), k * trust_in(backwards[k][..., 1:])
        yield (first * forwards[k][..., 0] + second * backwards[k][..., 0]) / (first + second)


def _chained(values: np.ndarray, warps: list[tuple[Warp, np.ndarray]]) -> list[np.ndarray]:
    """A map [h, w] before and after each warp, with the two errors of the flows summed beside it, [h, w, 3]."""
    carried = [np.pad(values[..., None], ((0, 0), (0, 0), (0, 2)))]
    for warp, errors in warps:
        carried.append(warp.pull(carried[-1]))
        carried[-1][..., 1:] += errors
    return carried


def _differences(geometry: Geometry, t: int, log_depth: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """The log depth of frame t's parallax and corners minus ``log_depth`` [h, w], and the weight of each cell."""
    measured, weights = geometry.depth[t].astype(np.float32), np.ones_like(log_depth)
    xy, depths = geometry.corners_in(t)
    cells = geometry.cells_at(xy)
    measured[cells], weights[cells] = depths, CORNER_CELLS
    differences = np.log(measured) - log_depth
    known = np.isfinite(differences)
    return np.where(known, differences, 0), weights * known


def _correction(differences: np.ndarray, weights: np.ndarray) -> np.ndarray:
    """A robust local mean [h, w] of weighted differences, which falls to 0 far from them."""
    correction = np.zeros_like(differences)
    for scale in (3 * OUTLIER_LOG, OUTLIER_LOG):
        robust = weights / (1 + ((differences - correction) / scale) ** 2) ** 2
        sums, support = (cv2.GaussianBlur(of, (0, 0), SMOOTHING_CELLS) for of in (robust * differences, robust))
        correction = sums / (support + MIN_SUPPORT)
    return correction
