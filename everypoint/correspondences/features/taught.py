"""Appearance features that a video's own long tracks have taught, by linear discriminant analysis.

Each track is a class. Directions in which a feature changes along a track are damped, and those that tell tracks apart
are kept. A point then looks like itself after a turn or a change of light, and unlike its occluder.
"""

import itertools
from collections.abc import Callable, Iterator

import numpy as np
import torch
import torch.nn.functional as F

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.host.threads import in_threads
from everypoint.base.numerics import bilinear
from everypoint.base.numerics.reproducible import linear, one_thread
from everypoint.correspondences.features.compact import CHANNELS, LENGTH
from everypoint.geometry import scale_index

FRAMES = 32  # that teach; their features are in memory together
AT_ONCE = 4  # frames that are encoded at a time
PAIRS = 20_000  # of points on one track, from which the directions are estimated
RIDGE = 0.02  # of the mean variance along tracks, added to that of every direction

Maps = Callable[[np.ndarray], np.ndarray]  # frame numbers [n] -> their features, of any type and scale, [n, h, w, C]


def taught_features(
    tracks: LongTracks, maps_of: Maps, channels: int = CHANNELS, times: np.ndarray | None = None, seed: int = 0
) -> np.ndarray | None:
    """Features int8 [T, h, w, channels] of length ``LENGTH``; None if too few tracks are visible twice.

    ``times`` are the numbers of the tracks' frames, if these are only the key frames of the video.
    """
    times = np.arange(tracks.frames) if times is None else times
    teaching = np.unique(np.linspace(0, tracks.frames - 1, FRAMES).round().astype(int))
    maps = [*_encoded(maps_of, times[teaching])]
    rows, ends = _pairs(tracks, teaching, seed)
    if len(rows) < 2 * maps[0].shape[2]:
        return None
    found = np.zeros((times[-1] + 1, *maps[0].shape[:2], min(channels, maps[0].shape[2])), np.int8)
    others = np.setdiff1d(np.arange(len(found)), times[teaching])
    threads = torch.get_num_threads()

    def at_end(k: np.ndarray) -> torch.Tensor:
        return _at(maps, k, tracks.xy[rows, teaching[k] - tracks.first[rows]], tracks.size)

    a, b = in_threads(at_end, ends, threads)
    with one_thread(maps[0]):  # the last bits depend on their number
        basis = _directions(a, b).T[-channels:].contiguous()
        offset = -basis @ a.mean(0)

    def project(cells: torch.Tensor) -> np.ndarray:
        return (LENGTH * F.normalize(linear(cells.float(), basis, offset), dim=-1)).round().numpy()

    projected = in_threads(project, itertools.chain(maps, _encoded(maps_of, others)), threads)
    for t, cells in zip([*times[teaching], *others], projected, strict=True):
        found[t] = cells
    return found


def _encoded(maps_of: Maps, frames: np.ndarray) -> Iterator[torch.Tensor]:
    for first in range(0, len(frames), AT_ONCE):
        yield from torch.from_numpy(np.asarray(maps_of(frames[first : first + AT_ONCE])))


def _pairs(tracks: LongTracks, frames: np.ndarray, seed: int) -> tuple[np.ndarray, np.ndarray]:
    """Tracks [P], and for each two places [2, P] in ``frames`` that show it."""
    columns, random = frames - tracks.first[:, None], np.random.default_rng(seed)
    shown = np.take_along_axis(tracks.visible, columns % tracks.span, 1) & (columns >= 0) & (columns < tracks.span)
    rows, places = np.nonzero(shown & (shown.sum(1, keepdims=True) > 1))
    drawn = random.permutation(len(rows))[:PAIRS]
    start, count = np.searchsorted(rows, rows[drawn]), shown.sum(1)[rows[drawn]]
    other = start + (drawn - start + random.integers(1, count)) % count
    return rows[drawn], np.stack([places[drawn], places[other]])


def _at(maps: list[torch.Tensor], frame: np.ndarray, xy: np.ndarray, size: tuple[int, int]) -> torch.Tensor:
    """Bilinear features float32 [P, C] at index points [P, 2] of the maps ``frame`` [P]."""
    h, w, channels = maps[0].shape
    x, y = torch.from_numpy(scale_index(xy, size, (h, w)).astype(np.float32)).T
    (corners, across, down), found = bilinear.tensor_corners(x, y, h, w), torch.empty(len(xy), channels)
    for k, cells in enumerate(maps):
        own = torch.from_numpy(np.flatnonzero(frame == k))
        a, b, c, d = (cells.flatten(0, 1).index_select(0, rows).float() for rows in corners[:, own])
        found[own] = a.lerp_(b, across[own, None]).lerp_(c.lerp_(d, across[own, None]), down[own, None])
    return found


def _directions(a: torch.Tensor, b: torch.Tensor) -> torch.Tensor:
    """A basis [C, C] from features [P, C] at both ends of pairs; the most telling directions come last."""
    within, total = ((x.T @ x / len(x)).double() for x in (a - b, a - a.mean(0)))
    variance, directions = torch.linalg.eigh(within)
    whiten = directions / (variance + RIDGE * variance.mean() + 1e-9).sqrt()
    variance, directions = torch.linalg.eigh(whiten.T @ total @ whiten)
    return (whiten @ directions / variance.clamp(min=1e-6) ** 0.25).float()
