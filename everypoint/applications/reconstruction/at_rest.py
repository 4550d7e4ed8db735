"""Lets points at rest follow the cameras, and gives tracks their positions in space.

A query at rest has one unknown, its depth, which its own track and the depth map determine. The cameras then say where
it is in every frame. Where the tracker sees it elsewhere, the selection decides between the two places.
Every track is treated by itself, so the result does not depend on the other points.
"""

from dataclasses import replace
from typing import NamedTuple

import numpy as np

from everypoint.applications.reconstruction.result import Geometry, Shot
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.base.numerics import bilinear
from everypoint.base.track_arrays import rows_of
from everypoint.data.video.views import window
from everypoint.geometry import length, raster_to_index, scale_raster, tracks_to_original
from everypoint.trackers.selection.candidates import Candidate, tracked

POINTS_AT_ONCE = 8192  # OpenCV samples fewer than 32,767 rows per call
NEAR_FRAMES = 8  # around the query, in which a track has hardly drifted
FITTING_STEPS = 8
PATCH_SPACINGS_PX = 1, 4  # between the samples of two patches; the wide one reaches the edges of a plain object
PATCHES = np.multiply.outer(PATCH_SPACINGS_PX, np.mgrid[-4:5, -4:5].reshape(2, -1).T)  # [2, P, 2]
# In pixels of the working frames:
TOLERANCE_PX, DRIFT_PX = 1.0, 0.05  # by which a track at rest may be off, and by how much more per frame
DEPTH_MAP_PX = 15.0  # the depth map counts like a frame with this parallax
MIN_PARALLAX_PX = 5.0  # from which a track alone determines its depth
# In grey levels:
MARGIN_LEVELS = 1.0  # by which the tracker's place must match better to show that the point moves from the start
CLEARLY_LEVELS = 4.0  # by which it must match better to show that the point has moved
FOUND_LEVELS = 3.0  # the largest difference at which a lost point is found again
FOUND_CONTRAST = 0.3  # and this share of its patch's standard deviation besides
MAX_MOVED_SHARE = 0.05  # of a track's visible frames
MAX_MASKED_SHARE = 0.25  # of them, in which it lies on something that moves
FOUND_CONFIDENCE = 0.5  # a plain patch also matches a plain occluder
IN_FRONT = 0.85  # a surface whose depth is less than this share of a point's occludes it


class Rays(NamedTuple):
    """The queries as each camera of a shot sees them: with the inverse depth w, at ``directions + w * shifts``."""

    directions: np.ndarray  # [T, N, 3]
    shifts: np.ndarray  # [T, N, 3]

    def points(self, inverse_depths: np.ndarray) -> np.ndarray:
        """The points [T, N, 3] in each camera's coordinates, times their inverse depths [N]."""
        return self.directions + inverse_depths[:, None] * self.shifts


class Prediction(NamedTuple):
    """The positions that the cameras predict for tracks, and the evidence for them."""

    xy: np.ndarray  # [T, N, 2]; NaN behind a camera
    z: np.ndarray  # [T, N]; NaN unless the point is at rest and its depth is determined
    at_rest: np.ndarray  # bool [N], the tracks that are never seen to move
    inside: np.ndarray  # bool [T, N], within the frame
    found: np.ndarray  # bool [T, N], nothing covers the position, and it looks like the query
    shape: np.ndarray  # [T, N, 2, 2], how the surroundings of the points are deformed since their queries


def with_geometry(tracks: Tracks, geometry: Geometry, frames: np.ndarray, free: np.ndarray) -> Tracks:
    """The tracks with ``at_rest`` and ``xyz``. Only the ``free`` [N] ones may change. ``frames`` have working size."""
    found = replace(tracks, **{name: getattr(tracks, name).copy() for name in ("xy", "visible", "confidence", "error")})
    xyz, at_rest = np.full((*tracks.visible.shape, 3), np.nan, np.float32), np.zeros(len(free), bool)
    for shot in geometry.shots:
        if shot.verdict != "unsolved":
            in_shot = (tracks.queries[:, 0] >= shot.start) & (tracks.queries[:, 0] < shot.stop)
            for some in rows_of(free & in_shot, POINTS_AT_ONCE):
                at_rest[some], xyz[shot.frames, some, 2] = ShotPoints(found, some, geometry, shot, frames).settle()
        _lift(xyz[shot.frames], found, geometry, shot)
    return replace(found, xyz=xyz, at_rest=at_rest)


def _lift(xyz: np.ndarray, tracks: Tracks, geometry: Geometry, shot: Shot) -> None:
    """Complete a shot's ``xyz``: visible points without a depth get that of the map, and all depths get x and y."""
    xy, z = tracks.xy[shot.frames], xyz[..., 2]
    mapped = geometry.depth[np.arange(shot.start, shot.stop)[:, None], *geometry.cells_at(xy)]
    z[:] = np.where(np.isnan(z) & tracks.visible[shot.frames], mapped, z)
    if shot.focal_known or shot.verdict in ("turns", "moves"):
        xyz[..., :2] = shot.camera.rays(xy)[..., :2] * z[..., None]


class ShotPoints:
    """Some ``columns`` of tracks whose queries lie in one solved shot. Its arrays [T, N] cover that shot alone."""

    def __init__(self, tracks: Tracks, columns: np.ndarray, geometry: Geometry, shot: Shot, frames: np.ndarray) -> None:
        self._tracks, self._columns, self._geometry, self._shot, self._frames = tracks, columns, geometry, shot, frames
        self._times = np.arange(shot.start, shot.stop)[:, None]
        self._starts, self._queries = tracks.queries[columns, 0].astype(int), tracks.queries[columns, 1:].astype(float)
        self._xy, self._visible = tracks.xy[self._times, columns], tracks.seen[self._times, columns]
        self._gaps, self._px = np.abs(self._times - self._starts), geometry.frame_size[1] / frames.shape[2]
        self._tolerance = (TOLERANCE_PX + DRIFT_PX * self._gaps) * self._px

    def settle(self) -> tuple[np.ndarray, np.ndarray]:
        """Change the tracks that are at rest. Returns which these are, [N], and their depths [T, N] or NaN."""
        prediction = self.prediction()
        # So small a difference may be real motion, like a vibration, and the patches are too coarse to refute it.
        close = length(prediction.xy - self._xy) < TOLERANCE_PX * self._px
        xy = np.where(close[..., None], self._xy, prediction.xy)
        replaced = prediction.at_rest & np.isfinite(xy[..., 0]) & (self._gaps > 0) & ~(close & self._visible)
        if (contested := replaced & self._visible & prediction.inside).any():
            xy[contested] = self._selected(prediction, contested)[contested]
        self._write(replaced, xy, prediction.inside & (self._visible | prediction.found))
        return prediction.at_rest, prediction.z

    def prediction(self) -> Prediction:
        """Where the cameras put the points, with the evidence for it. No track changes."""
        rays = self._rays(self._queries)
        inverse_depths, determined = self._fit(rays)
        points = rays.points(inverse_depths)
        predicted = self._shot.camera.pixels(points)
        beside = (self._rays(self._queries + step).points(inverse_depths) for step in np.eye(2))
        axes = np.nan_to_num(np.stack([self._shot.camera.pixels(points) - predicted for points in beside], axis=-2))
        templates = self._templates()
        own_costs, predicted_costs = self._costs(templates, predicted, axes)
        advantage = (predicted_costs - own_costs).max(0)
        at_rest = self._is_at_rest(predicted, advantage)
        with np.errstate(divide="ignore"):
            z = np.where(at_rest & determined & (points[..., 2] > 0), points[..., 2] / inverse_depths, np.nan)
        inside = np.asarray(((predicted >= 0) & (predicted <= self._geometry.frame_size[::-1])).all(-1))
        cells = self._times, *self._geometry.cells_at(predicted)
        covered = self._geometry.moving[cells] | (self._geometry.depth[cells] < IN_FRONT * z)
        contrast = templates[:, 0].std(1).mean(1)
        found = ~covered & (predicted_costs[0] < FOUND_LEVELS + FOUND_CONTRAST * contrast)
        return Prediction(predicted, z, at_rest, inside, found, axes.swapaxes(-1, -2))

    def _selected(self, prediction: Prediction, contested: np.ndarray) -> np.ndarray:
        """The selection's choice [T, N, 2] among the tracker, the cameras and rest in the image, where contested."""
        from everypoint.applications.reconstruction.selected import (
            selected_positions,  # torch is needed for networks only
        )

        original, working = self._geometry.frame_size, self._frames.shape[1:3]
        predicted = np.where(np.isfinite(prediction.xy), prediction.xy, self._xy)
        own, predicted = (raster_to_index(scale_raster(xy, original, working)) for xy in (self._xy, predicted))
        rivals = [
            tracked("track", own, self._visible)._replace(shape=prediction.shape),
            Candidate("camera", predicted, prediction.shape),
        ]
        frames = window(self._frames, range(self._shot.start, self._shot.stop))
        found = selected_positions(frames, rivals, self._starts - self._shot.start, contested)
        return tracks_to_original(found, working, original)

    def _rays(self, queries: np.ndarray) -> Rays:
        """How the cameras see raster positions [N, 2] of the queries' frames."""
        poses, own = self._geometry.camera_to_world[self._shot.frames], self._geometry.camera_to_world[self._starts]
        in_world = np.matvec(own[:, :3, :3], self._shot.camera.rays(queries))
        return Rays(in_world @ poses[:, :3, :3], (own[:, :3, 3] - poses[:, None, :3, 3]) @ poses[:, :3, :3])

    def _fit(self, rays: Rays) -> tuple[np.ndarray, np.ndarray]:
        """The inverse depths [N] that fit the visible frames, above all those near the query, and which are certain."""
        mapped = 1 / self._geometry.depth[self._starts, *self._geometry.cells_at(self._queries)].astype(float)
        seen, focal = np.nan_to_num(self._shot.camera.rays(self._xy)[..., :2]), self._shot.camera.focal[0]
        slopes = focal * (rays.shifts[..., :2] - seen * rays.shifts[..., 2:])
        offsets = focal * (seen * rays.directions[..., 2:] - rays.directions[..., :2])
        pull = np.nan_to_num((DEPTH_MAP_PX * self._px / mapped) ** 2)
        weights = near = self._visible / (1 + self._gaps / NEAR_FRAMES) ** 2
        for _ in range(FITTING_STEPS):
            information = (weights * np.vecdot(slopes, slopes)).sum(0)
            total = (weights * np.vecdot(slopes, offsets)).sum(0) + pull * np.nan_to_num(mapped)
            inverse_depths = np.maximum(np.nan_to_num(total / (information + pull + 1e-12)), 0)
            weights = near / (1 + (2 * length(inverse_depths[:, None] * slopes - offsets) / self._tolerance) ** 2)
        parallax_px = np.sqrt(information) * inverse_depths / self._px
        return inverse_depths, (inverse_depths > 0) & (np.isfinite(mapped) | (parallax_px > MIN_PARALLAX_PX))

    def _templates(self) -> np.ndarray:
        """The patches [N, 2, P, 3] of the queries."""
        templates = np.zeros((len(self._starts), *PATCHES.shape[:2], 3), np.float32)
        for t in np.unique(self._starts).tolist():
            templates[self._starts == t] = self._patches(t, self._queries[self._starts == t], np.eye(2))
        return templates

    def _costs(self, templates: np.ndarray, predicted: np.ndarray, axes: np.ndarray) -> np.ndarray:
        """How much the query's patches differ from those at the tracker's and at the predicted place, [2, 2, T, N].

        The second axis is that of ``PATCH_SPACINGS_PX``. The patches lie along the rows of ``axes`` [T, N, 2, 2].
        """
        costs = np.empty((2, len(PATCHES), *self._visible.shape), np.float32)
        for k, t in enumerate(range(self._shot.start, self._shot.stop)):
            for cost, xy in zip(costs, (self._xy, predicted), strict=True):
                change = self._patches(t, xy[k], axes[k]) - templates
                brightness = change.mean(2, keepdims=True)  # counts a quarter, since exposure changes
                cost[:, k] = (np.abs(change - brightness).mean((2, 3)) + np.abs(brightness).mean((2, 3)) / 4).T
        return costs

    def _patches(self, t: int, xy: np.ndarray, axes: np.ndarray) -> np.ndarray:
        """The colours [n, 2, P, 3] of frame t around raster positions [n, 2], along the rows of ``axes`` [n, 2, 2]."""
        frame = np.asarray(self._frames[t])
        centres = raster_to_index(scale_raster(np.nan_to_num(xy), self._geometry.frame_size, frame.shape[:2]))
        places = (centres[:, None] + PATCHES.reshape(-1, 2) @ axes).astype(np.float32)
        colours = bilinear.read(frame, places[..., 0], places[..., 1])
        return colours.reshape(len(xy), *PATCHES.shape[:2], 3).astype(np.float32)

    def _is_at_rest(self, predicted: np.ndarray, advantage: np.ndarray) -> np.ndarray:
        """Which tracks [N] are never seen to move. The tracker's place matches better by ``advantage`` [T, N].

        A track that leaves the predicted place may as well have slid along a plain wall, so that alone proves nothing.
        """
        others = self._visible & (self._gaps > 0)
        apart, near = others & ~(length(predicted - self._xy) < self._tolerance), others & (self._gaps <= NEAR_FRAMES)
        leaves_at_once = 2 * (apart & near & (advantage > MARGIN_LEVELS)).sum(0) >= near.sum(0)
        moves_later = (apart & (advantage > CLEARLY_LEVELS)).sum(0) > MAX_MOVED_SHARE * others.sum(0)
        masked = self._visible & self._geometry.moving[self._times, *self._geometry.cells_at(self._xy)]
        return ~leaves_at_once & ~moves_later & (masked.sum(0) <= MAX_MASKED_SHARE * self._visible.sum(0))

    def _write(self, replaced: np.ndarray, xy: np.ndarray, visible: np.ndarray) -> None:
        """Give the tracks these values where they are ``replaced``. A point that is found again has no known error."""
        tracks, (rows, columns) = self._tracks, np.nonzero(replaced)
        at, now, before = (rows + self._shot.start, self._columns[columns]), visible[replaced], self._visible[replaced]
        tracks.xy[at], tracks.visible[at] = xy[replaced], now
        tracks.confidence[at] = np.where(now == before, tracks.confidence[at], FOUND_CONFIDENCE * now)
        tracks.error[at] = np.where(now & before, tracks.error[at], np.nan)
