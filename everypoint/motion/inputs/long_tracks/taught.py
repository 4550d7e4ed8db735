"""Appearance features that a video's own long tracks have taught, by linear discriminant analysis.

Each track is a class. Directions in which a feature changes along a track are damped, and those that tell tracks apart
are kept. A point then looks like itself after a turn or a change of light, and unlike its occluder.
"""

from __future__ import annotations

from collections.abc import Callable

import numpy as np
import torch
import torch.nn.functional as F

from everypoint.artifacts.long_tracks import LongTracks
from everypoint.features.compact import CHANNELS, LENGTH
from everypoint.numerics.reproducible import one_thread

FRAMES = 32  # whose features are in memory at a time
PAIRS = 20_000  # of points on one track, from which the directions are estimated
RIDGE = 0.02  # of the mean variance along tracks, added to that of every direction

Maps = Callable[[np.ndarray], np.ndarray]  # frame numbers [n] -> their features float16 [n, h, w, C]


def taught_features(tracks: LongTracks, maps_of: Maps, channels: int = CHANNELS) -> np.ndarray | None:
    """Features int8 [T, h, w, channels] of length ``LENGTH``; None if too few tracks are visible twice."""
    teaching = np.unique(np.linspace(0, tracks.frames - 1, FRAMES).round().astype(int))
    maps = torch.from_numpy(np.asarray(maps_of(teaching)))
    rows, ends = _pairs(tracks, teaching)
    if len(rows) < 2 * maps.shape[3]:
        return None
    found = np.zeros((tracks.frames, *maps.shape[1:3], min(channels, maps.shape[3])), np.int8)
    others = np.setdiff1d(np.arange(tracks.frames), teaching)
    with one_thread(maps):  # the last bits depend on their number
        a, b = (_at(maps, k, tracks.xy[rows, teaching[k] - tracks.first[rows]], tracks.size) for k in ends)
        mean, basis = a.mean(0), _directions(a, b)[:, -channels:]
    for frames in [teaching, *(others[k : k + FRAMES] for k in range(0, len(others), FRAMES))]:
        maps = maps if frames is teaching else torch.from_numpy(np.asarray(maps_of(frames)))
        with one_thread(maps):
            for t, cells in zip(frames, maps, strict=True):
                found[t] = (LENGTH * F.normalize((cells.float() - mean) @ basis, dim=-1)).round().numpy()
    return found


def _pairs(tracks: LongTracks, frames: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Tracks [P], and for each two places [2, P] in ``frames`` that show it."""
    columns, random = frames - tracks.first[:, None], np.random.default_rng(0)
    shown = np.take_along_axis(tracks.visible, columns % tracks.span, 1) & (columns >= 0) & (columns < tracks.span)
    rows, places = np.nonzero(shown & (shown.sum(1, keepdims=True) > 1))
    drawn = random.permutation(len(rows))[:PAIRS]
    start, count = np.searchsorted(rows, rows[drawn]), shown.sum(1)[rows[drawn]]
    other = start + (drawn - start + random.integers(1, count)) % count
    return rows[drawn], np.stack([places[drawn], places[other]])


def _at(maps: torch.Tensor, frame: np.ndarray, xy: np.ndarray, size: tuple[int, int]) -> torch.Tensor:
    """Bilinear features float32 [P, C] at index points [P, 2] of the maps ``frame`` [P]."""
    grid = torch.from_numpy((2 * (xy + 0.5) / size[::-1] - 1).astype(np.float32))
    found = torch.empty(len(xy), maps.shape[3])
    for k, cells in enumerate(maps):
        own, image = torch.from_numpy(frame == k), cells.permute(2, 0, 1)[None].float()
        found[own] = F.grid_sample(image, grid[own][None, None], padding_mode="border", align_corners=False)[0, :, 0].T
    return found


def _directions(a: torch.Tensor, b: torch.Tensor) -> torch.Tensor:
    """A basis [C, C] from features [P, C] at both ends of pairs; the most telling directions come last."""
    within, total = ((x.T @ x / len(x)).double() for x in (a - b, a - a.mean(0)))
    variance, directions = torch.linalg.eigh(within)
    whiten = directions / (variance + RIDGE * variance.mean() + 1e-9).sqrt()
    variance, directions = torch.linalg.eigh(whiten.T @ total @ whiten)
    return (whiten @ directions / variance.clamp(min=1e-6) ** 0.25).float()
