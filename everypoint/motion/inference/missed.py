"""Finds the places where a fit has missed what moves, by comparing the model with its own long tracks.

A model that leaves a subject on the background is consistent there, so its round trips reveal nothing.
"""

import functools
from collections.abc import Callable

import numpy as np
from scipy.sparse import csr_array

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.artifacts.runs.fit_log import MISSED
from everypoint.base.track_arrays import TracksWithError
from everypoint.geometry import length
from everypoint.motion.inference.readout import depths_at, map_points
from everypoint.motion.model import VideoModel
from everypoint.supervision.long_tracks.camera import camera_of
from everypoint.supervision.long_tracks.consensus import nearest_tracks
from everypoint.supervision.long_tracks.surfaces import surface_weights
from everypoint.trackers.confidence.regression import RIGHT_SHARE

NOISE = 2.0  # px by which a still match may differ from the camera's motion
DRIFT = 1e-3  # and this share of the frame's longer side per frame of its gap
NEIGHBOURS = 16  # long tracks around a query that are compared
Test = Callable[[np.ndarray, np.ndarray], np.ndarray]  # tracks [n] and their first frames [n] -> bool [n, columns]


def own_motion(
    camera: np.ndarray, size: tuple[int, int], i: np.ndarray, j: np.ndarray, xy_i: np.ndarray, xy_j: np.ndarray
) -> np.ndarray:
    """How far [R] matches move against the camera, in px; 0 for still ones.

    ``camera`` are affine maps [T, 3, 3] from index points of every frame into one plane, and ``size`` is (H, W).
    """
    maps = (np.linalg.inv(camera)[j] @ camera[i])[:, :2]
    motion = np.linalg.norm(np.einsum("rab,rb->ra", maps[..., :2], xy_i) + maps[..., 2] - xy_j, axis=1)
    return np.where(motion > NOISE + DRIFT * max(size) * np.abs(i - j), motion, 0)


class MissedMotion:
    """Lowers the confidence of queries around which a model misses most of its long tracks."""

    def __init__(self, model: VideoModel, tracks: LongTracks) -> None:
        self._model, self._tracks = model, tracks

    def discounted(self, queries: np.ndarray, found: TracksWithError) -> TracksWithError:
        """The tracks of queries [N, 3], with half of their confidence where most of the tracks around are missed.

        A lower factor would misjudge still points beside a subject, which their appearance confirms.
        """
        return found._replace(confidence=np.where(self.shares(queries) > 0.5, found.confidence / 2, found.confidence))

    def shares(self, queries: np.ndarray) -> np.ndarray:
        """The weighted share [T, N] of the long tracks around queries [N, 3] that the model misses in each frame.

        To save time, each neighbour is first tested only in its visible frame that is farthest from the query's.
        Unless the model misses most of them there, the share is 0 in all frames.
        """
        near, weight = nearest_tracks(self._tracks, queries, NEIGHBOURS)
        weight *= surface_weights(self._tracks, np.ascontiguousarray(queries, np.float32), near)
        weight /= weight.sum(1, keepdims=True) + np.float32(1e-30)
        track_and_frame = near * self._tracks.frames + queries[:, :1].astype(int)
        suspects = self._weighted(self._missed_at_ends, track_and_frame, weight, 1)[0] > 0.5
        return self._weighted(self._missed_in_frames, track_and_frame, weight * suspects[:, None], self._tracks.frames)

    def _weighted(self, test: Test, track_and_frame: np.ndarray, weight: np.ndarray, columns: int) -> np.ndarray:
        """The weighted sums [columns, N] of a test over the K neighbours of each query.

        ``track_and_frame`` [N, K] are ``track * T + frame``, so that a neighbour of several queries is tested once.
        """
        sums, is_used = np.zeros((len(track_and_frame), columns), np.float32), weight > 0
        if is_used.any():
            distinct, index = np.unique(track_and_frame[is_used], return_inverse=True)
            weights = csr_array(
                (weight[is_used], (np.nonzero(is_used)[0], index)), (len(track_and_frame), len(distinct))
            )
            sums += weights @ test(*np.divmod(distinct, self._tracks.frames))
        return sums.T.clip(max=1)

    def _shown(self, rows: np.ndarray) -> np.ndarray:
        """In which frames [n, T] some tracks are visible."""
        columns = np.arange(self._tracks.frames) - self._tracks.first[rows, None]
        own = columns.clip(0, self._tracks.span - 1)
        return self._tracks.visible[rows[:, None], own] & (own == columns)

    def _missed_at_ends(self, rows: np.ndarray, i: np.ndarray) -> np.ndarray:
        """Whether [n, 1] the model misses tracks on the way from their frames i to their farther visible ends."""
        gaps = np.abs(np.arange(self._tracks.frames) - i[:, None])
        return self._is_missed(rows, i, (self._shown(rows) * (1 + gaps)).argmax(1))[:, None]

    def _missed_in_frames(self, rows: np.ndarray, i: np.ndarray) -> np.ndarray:
        """The same [n, T] for all frames. An occluded frame takes the verdict of the next visible one towards i."""
        shown, frames = self._shown(rows), np.arange(self._tracks.frames)
        missed, (which, j) = np.zeros_like(shown), np.nonzero(shown)
        missed[shown] = self._is_missed(rows[which], i[which], j)
        last_shown = np.maximum.accumulate(np.where(shown, frames, 0), axis=1)
        next_shown = np.minimum.accumulate(np.where(shown, frames, frames[-1])[:, ::-1], axis=1)[:, ::-1]
        return np.take_along_axis(missed, np.where(frames > i[:, None], last_shown, next_shown), 1)

    def _is_missed(self, rows: np.ndarray, i: np.ndarray, j: np.ndarray) -> np.ndarray:
        """Whether tracks [n] move against the camera from their frames i to j, and the model does not follow."""
        tracks, first = self._tracks, self._tracks.first[rows]
        xy_i, xy_j = tracks.xy[rows, i - first], tracks.xy[rows, j - first]
        error = length(map_points(self._model, xy_i, depths_at(self._model, xy_i, i), i, j)[0] - xy_j)
        motion = own_motion(self._camera, tracks.size, i, j, xy_i, xy_j)
        return (motion > 0) & (error > np.maximum(MISSED * motion, RIGHT_SHARE * max(tracks.size)))

    @functools.cached_property
    def _camera(self) -> np.ndarray:
        return camera_of(self._tracks)
