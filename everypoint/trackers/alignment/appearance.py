"""How alike a point looks in two frames: cosine similarity of per-frame features."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from everypoint.base.numerics.lookups import features_at, per_point, readable
from everypoint.base.track_arrays import batches
from everypoint.config.tracking.walk import WalkOptions

ALIKE_COSINE = 0.6  # with its query, at which no step before a point can have led it to another surface
POINTS_AT_ONCE = 2048  # points whose features are read at once: more would leave the processor's cache
SEARCHED_AT_ONCE = 128  # likewise, for points that are compared with every cell of a frame


Places = tuple[np.ndarray, np.ndarray]  # frames int [n] and points [n, 2]


class Compared(NamedTuple):
    """How points [n] look after a step."""

    similarity: np.ndarray  # cosine with their queries
    fall: np.ndarray  # by how much that is less than before the step; 0 for points that are still ``ALIKE_COSINE``
    same_surface: np.ndarray  # bool, whether they may still be the same surface


class FeatureVolume:
    """The appearance features of all frames of a video.

    Args:
        features: float16 [T, h, w, C]. Cells tile the frame.
        frame_size: (H, W) of the frames.
        first: the frame from which frames are counted.
    """

    def __init__(self, features: np.ndarray, frame_size: tuple[int, int], first: int = 0) -> None:
        self.size, self._first = frame_size, first
        self._features = np.ascontiguousarray(features, np.float16)
        self._size = np.array(frame_size[::-1])  # (W, H)
        self._cells = np.array(features.shape[2:0:-1])  # (w, h)

    def since(self, first: int) -> FeatureVolume:
        """The same, with frames counted from the frame ``first``."""
        return FeatureVolume(self._features, self.size, self._first + first)

    def at(self, t: int | np.ndarray, xy: np.ndarray) -> np.ndarray:
        """Unit features float32 [n, C] at index points [n, 2] of frames, one or int [n]: bilinear, edges extended."""
        t, xy = per_point(t + self._first, xy)
        if len(t) and not 0 <= t.min() <= t.max() < len(self._features):
            raise IndexError("there are no features of this frame")
        found = np.empty((len(xy), self._features.shape[3]), np.float32)
        features_at(readable(self._features.view(np.uint16)), self._cells / self._size, t, xy, found)
        return found

    def cells(self, t: int) -> np.ndarray:
        """The features float16 [h, w, C] of frame t."""
        return self._features[t + self._first]

    def most_alike(self, t: int, features: np.ndarray, count: int) -> tuple[np.ndarray, np.ndarray]:
        """The places [n, count, 2] of frame t that are most like unit features [n, C], and their cosines [n, count].

        They are the middles of cells, with two cells or more between them.
        """
        import torch

        w, h = self._cells
        cells = torch.tensor(self.cells(t)).flatten(0, 1).float().T
        places, cosines = np.empty((len(features), count, 2), np.float32), np.empty((len(features), count), np.float32)
        down, across = np.mgrid[-2:3, -2:3].reshape(2, -1, 1)
        for part in batches(len(features), SEARCHED_AT_ONCE):
            alike = (torch.from_numpy(features[part]) @ cells).numpy()
            rows = np.arange(len(alike))
            for k in range(count):
                y, x = divmod(alike.argmax(1), w)
                places[part, k], cosines[part, k] = np.column_stack([x, y]), alike[rows, y * w + x]
                alike[rows, (y + down).clip(0, h - 1) * w + (x + across).clip(0, w - 1)] = -1
        return (places + 0.5) * (self._size / self._cells) - 0.5, cosines


class Appearance:
    """Compares points with their queries' own features. Without features everything is alike.

    Args:
        features: of the frames, or None.
        queries: [N, 3] (t, x, y index).
        own: their unit features [N, C], if these are known from other frames.
    """

    def __init__(self, features: FeatureVolume | None, queries: np.ndarray, own: np.ndarray | None = None) -> None:
        self._features = features
        self.own = self.at(queries[:, 0].astype(int), queries[:, 1:]) if own is None else own

    def similarity(self, rows: np.ndarray, xy: np.ndarray, t: int | np.ndarray) -> np.ndarray:
        """Cosine similarity [n] of index points ``xy`` [n, 2] in frame t with the queries ``rows`` [n]; 1 without."""
        if self._features is None:
            return np.ones(len(xy), np.float32)
        return np.vecdot(self.own[rows], self.at(t, xy))

    def like_queries(self, places: np.ndarray) -> np.ndarray:
        """The cosine similarity [T, N] of index points [T, N, 2] with their queries; 1 without features."""
        frames, count = places.shape[:2]
        t, n = np.divmod(np.arange(frames * count), count)
        parts = [self.similarity(n[of], places[t[of], n[of]], t[of]) for of in batches(len(t), POINTS_AT_ONCE)]
        return np.concatenate(parts).reshape(frames, count)

    def compare(
        self, rows: np.ndarray, before: Places, after: Places, options: WalkOptions, holds: np.ndarray | bool = True
    ) -> Compared:
        """How points look after a step, compared with their queries and with themselves before it.

        A point's appearance changes over a video, so one that is unlike its query passes if it is like itself one step
        before; what is unlike both has stepped onto another surface.

        Args:
            rows: [n], queries.
            before, after: the frames int [n] and the index points [n, 2] where the steps start and end.
            options: the thresholds.
            holds: bool [n], which steps are asked about; of the others only the similarity is computed.
        """
        if self._features is None:
            return Compared(np.ones(len(rows), np.float32), np.zeros(len(rows), np.float32), np.ones(len(rows), bool))
        there = self.at(*after)
        similarity, fall = np.vecdot(self.own[rows], there), np.zeros(len(rows), np.float32)
        same = similarity >= options.appearance_threshold
        unsure = np.flatnonzero(holds & (similarity < max(ALIKE_COSINE, options.appearance_threshold)))
        here = self.at(*(of[unsure] for of in before))
        fall[unsure] = np.vecdot(self.own[rows[unsure]], here) - similarity[unsure]
        same[unsure] |= np.vecdot(here, there[unsure]) >= options.step_appearance_threshold
        return Compared(similarity, fall, same)

    def at(self, t: int | np.ndarray, xy: np.ndarray) -> np.ndarray:
        """Unit features [n, C] at index points of frames, see :meth:`FeatureVolume.at`. Without features C is 0."""
        return np.zeros((len(xy), 0), np.float32) if self._features is None else self._features.at(t, xy)
