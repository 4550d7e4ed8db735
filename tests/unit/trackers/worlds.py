"""Rendered scenes as flow stores with exact flows, and the true tracks to compare with. Index coordinates."""

import functools
from pathlib import Path

import numpy as np

from everypoint.base.artifacts.flows import FlowPartWriter, FlowStore
from everypoint.data.scenes.presets import preset
from everypoint.data.scenes.scene import Scene
from everypoint.data.scenes.truth import flow, ground_truth, sample_points
from tests.unit.data.scenes.layers import surfaces

FRAMES, SIZE = 8, (64, 64)
GAPS = (1, 2, 4)


@functools.cache
def scene(name: str, frames: int = FRAMES, size: tuple[int, int] = SIZE) -> Scene:
    return preset(name, size=size, frames=frames)


def exact_store(made: Scene, folder: Path, gaps: tuple[int, ...] | None = None) -> FlowStore:
    """Exact flows between all frames (or those of the given gaps), rounded to 1/32 px as stored."""
    writer = FlowPartWriter(folder, "exact", made.size)
    for i in range(made.frames):
        targets = [j for j in range(made.frames) if j != i and (gaps is None or abs(i - j) in gaps)]
        writer.write(i, targets, np.stack([flow(made, i, j)[0] for j in targets]))
    writer.publish()
    return FlowStore([folder])


def constant_store(folder: Path, frames: int, size: tuple[int, int], step: tuple[float, float]) -> FlowStore:
    """A picture that moves by ``step`` px a frame; flows between all frames."""
    writer = FlowPartWriter(folder, "constant", size)
    for i in range(frames):
        targets = [j for j in range(frames) if j != i]
        writer.write(i, targets, np.stack([np.broadcast_to(np.float32(step) * (j - i), (*size, 2)) for j in targets]))
    writer.publish()
    return FlowStore([folder])


def queries_of(made: Scene, count: int = 60, seed: int = 0) -> np.ndarray:
    """Queries float32 [N, 3] (t, x, y index) spread over objects and frames."""
    queries = sample_points(made, count, seed, margin=3.0)
    queries[:, 1:] -= 0.5
    return queries.astype(np.float32)


def truth_of(made: Scene, queries: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """True tracks [T, N, 2] (index) and visibility [T, N]; a point is visible where its pixel centre area is inside."""
    raster = queries.astype(np.float64) + np.array([0, 0.5, 0.5])
    tracks, visible = ground_truth(made, raster)
    tracks = tracks - 0.5
    height, width = made.size
    inside = (tracks >= 0).all(-1) & (tracks <= [width - 1, height - 1]).all(-1)
    return tracks, visible & inside


def seen_without_a_break(visible: np.ndarray, queries: np.ndarray) -> np.ndarray:
    """Where [T, N] a point has been visible in all frames from its query on, in either direction."""
    frames, count = visible.shape
    whole = np.zeros_like(visible)
    for n in range(count):
        start = int(queries[n, 0])
        for times in (range(start, frames), range(start, -1, -1)):
            for t in times:
                if not visible[t, n]:
                    break
                whole[t, n] = True
    return whole


def object_features(made: Scene) -> np.ndarray:
    """Features float16 [T, h, w, C] that are the same all over an object and orthogonal between objects."""
    names = list(dict.fromkeys(layer.name for layer in made.layers))
    number = np.array([names.index(layer.name) for layer in made.layers])
    return np.stack([np.eye(len(names), dtype=np.float16)[number[surfaces(made, t)]] for t in range(made.frames)])


class TrueMatches:
    """Matches along the true tracks: of a point near one, while both frames show it and the guess is near enough.

    All others lie outside of the frame. ``asked`` lists the frames and the track of each match that was asked for.
    """

    error, alike = 1.0, 0.4

    def __init__(self, tracks: np.ndarray, visible: np.ndarray, reach: float = 30.0) -> None:
        self._tracks, self._visible, self._reach = tracks, visible, reach
        self.asked: list[tuple[int, int, int | None]] = []

    def match(self, i, j, xy, expected):
        there = np.full((len(xy), 2), -100, np.float32)
        for n in range(len(xy)):
            row = self._row(i[n], xy[n])
            self.asked.append((int(i[n]), int(j[n]), row))
            near = row is not None and np.linalg.norm(self._tracks[j[n], row] - expected[n]) < self._reach
            if near and self._visible[j[n], row]:
                there[n] = self._tracks[j[n], row]
        return there

    def _row(self, t, xy):
        """The track that frame t shows at a place."""
        away = np.where(self._visible[t], np.linalg.norm(self._tracks[t] - xy, axis=-1), np.inf)
        return int(np.argmin(away)) if away.min() < 0.5 else None
