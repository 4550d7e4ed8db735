"""DINOv2's features of every few frames of a video, computed when they are first needed or stored in a model."""

import functools
import logging
from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

import cv2
import numpy as np

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.host.progress import Progress
from everypoint.base.host.threads import in_threads
from everypoint.config.tracking.semantic import DEFAULT_WEIGHTS, SemanticOptions, without_weights
from everypoint.correspondences.features.cache import FeatureCache
from everypoint.correspondences.features.zoom import Grid, grid_for, own_motion
from everypoint.data.assets.fetch import locate
from everypoint.errors import AssetError

if TYPE_CHECKING:
    import torch

PATCH_PX = 14
SMOOTH_KEYS = 2  # on each side, whose motion also shapes the grid of a key frame
CENTRING = 0.5  # share of a frame's mean feature that is removed, since it tells nothing apart

Network = Callable[[np.ndarray], np.ndarray]  # see everypoint.correspondences.features.dinov2
logger = logging.getLogger(__name__)


def unit(vectors: np.ndarray) -> np.ndarray:
    """Vectors [..., C] with length 1."""
    return vectors / np.sqrt(np.vecdot(vectors, vectors) + 1e-12)[..., None]


class KeyFrame(NamedTuple):
    """One frame. The last channel of its ``cells`` int8 [h, w, C + 1] is their motion against the camera."""

    grid: Grid
    cells: np.ndarray

    @classmethod
    def of(cls, grid: Grid, tokens: np.ndarray, motion: np.ndarray) -> KeyFrame:
        """From the network's tokens [h, w, C] and a map of :func:`own_motion`."""
        features = unit(tokens)
        features -= CENTRING * features.mean((0, 1))
        features /= np.abs(features).max(-1, keepdims=True) + 1e-12
        motion = cv2.resize(motion.astype(np.float32), [int(edges[-1]) for edges in grid])
        return cls(grid, np.rint(127 * np.dstack([features, grid.resample(motion, 1)])).astype(np.int8))

    def features(self) -> np.ndarray:
        """Unit vectors float32 [h, w, C]."""
        return unit(self.cells[..., :-1].astype(np.float32))

    def motion(self) -> np.ndarray:
        """Of each cell [h, w], 0 to 1."""
        return self.cells[..., -1] / 127


class KeyFrames:
    """The frames ``times``, int [K], of a video. ``known`` has their features, by their index in ``times``."""

    def __init__(self, times: np.ndarray, known: dict[int, KeyFrame]) -> None:
        self.times = times
        self.known = known

    @staticmethod
    def from_arrays(key_times: np.ndarray, key_edges: np.ndarray, key_cells: np.ndarray) -> KeyFrames:
        """The inverse of :meth:`arrays`."""
        frames = []
        for edges, cells in zip(key_edges, key_cells, strict=True):
            grid = Grid(*(np.append(0, ends[ends > 0]) for ends in edges))
            h, w = grid.shape
            frames.append(KeyFrame(grid, cells[: h * w].reshape(h, w, -1)))
        return KeyFrames(key_times, dict(enumerate(frames)))

    def provide(self, keys: Iterable[int]) -> bool:
        """Make these key frames known; returns whether that was possible."""
        return True

    def within(self, frames: range) -> KeyFrames:
        """The known ones among some frames, which are counted from 0."""
        inside = [k for k in sorted(self.known) if frames.start <= self.times[k] < frames.stop]
        return KeyFrames(self.times[inside] - frames.start, {new: self.known[k] for new, k in enumerate(inside)})

    def arrays(self) -> dict[str, Any]:
        """The known key frames, as :class:`LongTracks` stores them."""
        keys = sorted(self.known)
        frames = [self.known[k] for k in keys]
        shapes = np.array([frame.cells.shape for frame in frames])
        edges = np.zeros((len(keys), 2, shapes[:, :2].max()), np.int32)
        cells = np.zeros((len(keys), shapes[:, :2].prod(1).max(), shapes[0, 2]), np.int8)
        for k, (frame, (h, w, _)) in enumerate(zip(frames, shapes, strict=True)):
            edges[k, 0, :w] = frame.grid.across[1:]
            edges[k, 1, :h] = frame.grid.down[1:]
            cells[k, : h * w] = frame.cells.reshape(h * w, -1)
        return {"key_times": self.times[keys], "key_edges": edges, "key_cells": cells}


def stored_key_frames(tracks: LongTracks) -> KeyFrames | None:
    """Those that long tracks have within their frames, if any."""
    if tracks.key_times is None or tracks.key_edges is None or tracks.key_cells is None:
        return None
    return KeyFrames.from_arrays(tracks.key_times, tracks.key_edges, tracks.key_cells).within(range(tracks.frames))


class LiveKeyFrames(KeyFrames):
    """Key frames of ``images`` uint8 [T, H, W, 3], at even steps and at both ends.

    ``without_weights`` is called when key frames are needed and the default weights are not available.
    Temporal windows share a ``cache``, in which each image has one of the ``names``. Their steps coincide if they begin
    at the right ``offset``.
    """

    def __init__(
        self,
        images: np.ndarray,
        options: SemanticOptions,
        device: torch.device | str,
        without_weights: Callable[[], None] = lambda: None,
        cache: FeatureCache[KeyFrame] | None = None,
        names: Sequence[Hashable] | None = None,
        offset: int = 0,
    ) -> None:
        super().__init__(np.unique([0, *range(offset, len(images), options.every), len(images) - 1]), {})
        self._cache = cache or FeatureCache(0)
        self._names = names or range(len(images))
        self._without_weights = without_weights
        self._images = images
        self._options = options
        self._device = device
        self._motion: dict[int, np.ndarray] = {}

    def provide(self, keys: Iterable[int]) -> bool:
        if (network := open_network(self._options.weights, str(self._device), self._options.precision)) is None:
            self._without_weights()
            return False
        missing = sorted(set(keys) - self.known.keys())
        names = [self._cache_key(key) for key in missing]
        found = self._cache.get(names, lambda indices: self._encode(network, [missing[index] for index in indices]))
        self.known.update(zip(missing, found, strict=True))
        return True

    def _cache_key(self, key: int) -> Hashable:
        """A key frame depends on the motion in those around it, and that of the last image is measured backwards."""
        around = self._around(key)
        return *(self._names[t] for t in self.times[[key, *around]]), around.stop == len(self.times)

    def _encode(self, network: Network, missing: list[int]) -> list[KeyFrame]:
        from everypoint.base.numerics.reproducible import infer_each  # torch is needed for networks only

        encoded: list[KeyFrame] = []
        with Progress(len(missing), "search for lost points", unit="frames") as progress:
            self._measure_motion({k for key in missing for k in self._around(key)})
            images = ((key, self._images[int(self.times[key])]) for key in missing)
            for frame in infer_each(lambda given: self._encoded(network, *given), images, self._device):
                encoded.append(frame)
                progress.advance()
        return encoded

    def _around(self, key: int) -> range:
        return range(len(self.times))[max(key - SMOOTH_KEYS, 0) : key + SMOOTH_KEYS + 1]

    def _measure_motion(self, keys: set[int]) -> None:
        unknown = sorted(keys - self._motion.keys())
        times = self.times[unknown].tolist()
        pairs = ((self._images[t], self._images[t + 1 if t < self.times[-1] else t - 1]) for t in times)
        self._motion.update(zip(unknown, in_threads(lambda pair: own_motion(*pair), pairs), strict=True))

    def _encoded(self, network: Network, key: int, image: np.ndarray) -> KeyFrame:
        lasting = np.mean([self._motion[k] for k in self._around(key)], axis=0) ** 2
        grid = grid_for(lasting, image.shape[:2], self._options.cells)
        return KeyFrame.of(grid, network(grid.resample(image, PATCH_PX)), self._motion[key])


@functools.lru_cache(1)
def open_network(weights: str, device: str, precision: str = "float32") -> Network | None:
    """DINOv2; None, with one warning, if the default weights are not available. Others raise :class:`AssetError`."""
    from everypoint.correspondences.features.dinov2 import Dinov2

    try:
        path = locate(weights)
    except AssetError as error:
        if weights != DEFAULT_WEIGHTS:
            raise
        logger.warning("%s", without_weights(error))
        return None
    return Dinov2(path, device, precision)
