"""Depth from parallax, and what moves, in one frame after another.

The triangulated corners give a first depth map. Other frames are warped onto this one by that map, and the optical flow
that is left corrects it. A plain wall has no flow of its own, so it stays between the corners around it.

All of this happens in small, undistorted frames. Positions are index coordinates of their cells.
"""

import contextlib
import functools
from typing import NamedTuple

import cv2
import numpy as np
from scipy.interpolate import griddata
from scipy.ndimage import binary_fill_holes
from scipy.spatial import QhullError

from everypoint.applications.reconstruction.camera import Camera
from everypoint.applications.reconstruction.result import Geometry, Shot
from everypoint.config.flow import Dis
from everypoint.correspondences.flow.dis import DisSession
from everypoint.correspondences.flow.warps import resized
from everypoint.geometry import index_to_raster, length, raster_to_index, scale_raster

# Two baselines: the parallax at the usual depth as a share of the longer side, and how many frames away it may be.
SHORT_BASELINE, LONG_BASELINE = (0.01, 3), (0.08, 32)
REACH_FRAMES = LONG_BASELINE[1]
OUTSIDE = -1e4  # the position of a cell that lies behind a camera
MIN_STEP = 0.001  # of the camera, relative to the shot's median depth; with less it pauses
MAX_WIDENING = 1.5  # of the undistorted frames; more would cost too much resolution
FLOW_SHARE = 0.85  # of the difference in colour that the best depth leaves, below which the flow shows motion
OTHER_DEPTHS = 0.7, 1.0, 1.4, 2.0, 2.8  # factors of the corners' inverse depth; a road is nearer than any corner
FLOW_ERROR = 0.2  # relative to the parallax that the corners predict
# In cells:
FIRST_DEPTH_CELLS = 2.0  # the first map counts like a view with this parallax
MIN_PARALLAX_CELLS = 1.0  # for a known depth
MOVING_CELLS = 0.6  # the flow that no depth explains
TEXTURE_CELLS = 8.0  # the radius within which a cell needs some texture
POOLING_CELLS = 2.0  # the radius over which flows are averaged
CLOSING_CELLS = 7  # the radius of the gaps that are closed in what moves
# In grey levels:
MATCH_LEVELS = 8.0  # the difference at which a view counts a quarter
MOVING_LEVELS = 4.0  # the difference that no point at rest explains
EXPOSURE_LEVELS = 10.0  # the largest change of exposure or vignetting
MIN_TEXTURE_LEVELS = 0.4  # per cell; a clear sky has less
CONTRAST_LEVELS = 8.0  # per cell, at which its flow counts half


class View(NamedTuple):
    """Where another frame shows the cells of this one, in homogeneous coordinates: at ``far + w * epipole``."""

    frame: int
    far: np.ndarray  # [3, h, w], for cells at infinity
    epipole: np.ndarray  # [3, 1, 1]

    def places(self, inverse_depth: np.ndarray) -> np.ndarray:
        """The positions [2, h, w] of cells with these inverse depths w."""
        points = self.far + inverse_depth * self.epipole
        return np.where(points[2] > 0, points[:2] / np.maximum(points[2], 1e-6), np.float32(OUTSIDE))

    def triangulated(self, seen: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """The normal equation ``weight * w = total`` of the inverse depths w of cells that are ``seen`` at [2, h, w].

        The projection ``seen = (far[:2] + w * epipole[:2]) / (far[2] + w * epipole[2])`` gives ``slope * w = offset``
        for x and for y. Returns the weight and the total of their least squares, which add up over several views.
        """
        slope, offset = self.epipole[:2] - seen * self.epipole[2], seen * self.far[2] - self.far[:2]
        return (slope * slope).sum(0), (slope * offset).sum(0)


class ShotParallax:
    """The parallax in a solved shot of frames uint8 [T, H, W, 3]. Ask for its frames in their order."""

    def __init__(self, frames: np.ndarray, geometry: Geometry, shot: Shot) -> None:
        self._frames, self._geometry, self._shot, self._size = frames, geometry, shot, geometry.depth.shape[1:]
        self._cells = np.mgrid[: self._size[0], : self._size[1]][::-1].astype(np.float32)
        xy = scale_raster(index_to_raster(self._cells.transpose(1, 2, 0)), self._size, geometry.frame_size)
        self._pinhole = _covering_pinhole(shot.camera, xy)
        self._matrix = np.diag([*np.divide(self._size, geometry.frame_size)[::-1], 1]) @ self._pinhole.matrix
        self._matrix[:2, 2] = raster_to_index(self._matrix[:2, 2])
        ways = (self._pinhole, shot.camera), (shot.camera, self._pinhole)
        through_lens = (self._to_cells(target.pixels(source.rays(xy))) for source, target in ways)
        self._in_frame, self._in_undistorted = (
            np.nan_to_num(of, nan=OUTSIDE).transpose(2, 0, 1) for of in through_lens
        )
        self._filled, self._distinct = _inside(self._in_frame), self._distinct_frames()
        self._times = np.arange(shot.start, shot.stop)
        self._image = functools.lru_cache(4 * REACH_FRAMES)(self._undistorted_image)

    def at(self, t: int) -> tuple[np.ndarray, np.ndarray]:
        """The inverse depth [h, w] of frame t, NaN where it is unknown, and the mask [h, w] of what moves."""
        _, later = _neighbours(self._distinct, t, REACH_FRAMES)
        for ahead in [t, *later.tolist()]:  # so a long video is decoded in order
            self._image(ahead)
        first, usual = self._from_corners(t)
        near = self._views(self._times, t, usual, *SHORT_BASELINE)
        weights, sums, seen = self._measured(t, near, first)
        moving = self._moving(t, near, seen, np.maximum(sums / (weights + 1e-6), 0), first)
        inverse_depth = np.full(self._size, np.nan, np.float32)
        if self._shot.verdict == "moves":
            more_weights, more_sums, _ = self._measured(t, self._views(self._distinct, t, usual, *LONG_BASELINE), first)
            inverse_depth = self._fused(
                t, first, usual, (weights + more_weights) * ~moving, (sums + more_sums) * ~moving
            )
        if self._shot.camera.lens is None:
            return inverse_depth, moving
        inverse_depth, moving = (_pulled(of, self._in_undistorted) for of in (inverse_depth, moving.view(np.uint8)))
        inside = _inside(self._in_undistorted)
        return np.where(inside, inverse_depth, np.nan), inside & (moving > 0)

    def _undistorted_image(self, t: int) -> np.ndarray:
        image = resized(np.asarray(self._frames[t]), self._size)
        return _pulled(image, self._in_frame) if self._shot.camera.lens else image

    def _from_corners(self, t: int) -> tuple[np.ndarray, float]:
        """The inverse depth [h, w] that is linear between the frame's triangulated corners, and its median there."""
        corners, depths = self._geometry.corners_in(t)
        if not len(depths):
            return np.full(self._size, self._shot.verdict == "moves", np.float32), 1.0
        xy = np.nan_to_num(self._to_cells(self._pinhole.pixels(self._shot.camera.rays(corners))), nan=OUTSIDE)
        grid = tuple(self._cells[:, 2::4, 2::4])
        found = griddata(xy, 1 / depths, grid, "nearest")
        with contextlib.suppress(QhullError):  # too few corners, or all on one line
            linear = griddata(xy, 1 / depths, grid, "linear")
            found = np.where(np.isnan(linear), found, linear)
        return resized(found.astype(np.float32), self._size), float(np.median(1 / depths))

    def _distinct_frames(self) -> np.ndarray:
        """The frames in which the camera has left the position of the last such frame; all, unless it moves."""
        positions, frames = self._geometry.camera_to_world[:, :3, 3], [self._shot.start]
        for t in range(self._shot.start + 1, self._shot.stop):
            if self._shot.verdict != "moves" or np.linalg.norm(positions[t] - positions[frames[-1]]) > MIN_STEP:
                frames.append(t)
        return np.array(frames)

    def _views(self, frames: np.ndarray, t: int, usual: float, share: float, reach: int) -> list[View]:
        """On each side of t: the nearest frame with this parallax at the ``usual`` inverse depth, or the most."""
        poses, views = self._geometry.camera_to_world, []
        baseline = share * max(self._size) / (self._matrix[0, 0] * usual)
        for others in _neighbours(frames, t, reach):
            if len(others):
                lengths = np.linalg.norm(poses[others, :3, 3] - poses[t, :3, 3], axis=1)
                other = int(others[np.minimum(lengths, baseline).argmax()])
                projection = self._matrix @ np.linalg.solve(poses[other], poses[t])[:3]
                turn = (projection[:, :3] @ np.linalg.inv(self._matrix)).astype(np.float32)[..., None, None]
                far = turn[:, 0] * self._cells[0] + turn[:, 1] * self._cells[1] + turn[:, 2]
                views.append(View(other, far, projection[:, 3, None, None].astype(np.float32)))
        return views

    def _measured(
        self, t: int, views: list[View], first: np.ndarray
    ) -> tuple[np.ndarray, np.ndarray, list[np.ndarray]]:
        """The sums of :meth:`View.triangulated` by how well the views match, and where each view shows the cells."""
        (weights, sums), seen, image = np.zeros((2, *self._size), np.float32), [], self._image(t)
        for view in views:
            places = view.places(first)
            warped = _pulled(self._image(view.frame), places)
            rest = self._cells + _flow(image, warped)
            seen.append(np.stack([_pulled(axis, rest) for axis in places]))
            match = self._shown(seen[-1]) / (1 + (_difference(image, _pulled(warped, rest)) / MATCH_LEVELS) ** 2) ** 2
            weight, weighted = view.triangulated(seen[-1])
            weights, sums = weights + match * weight, sums + match * weighted
        return weights, sums, seen

    def _fused(self, t: int, first: np.ndarray, usual: float, weights: np.ndarray, sums: np.ndarray) -> np.ndarray:
        """The first inverse depth, corrected where the frame has contrast; NaN without parallax or texture."""
        grey = cv2.cvtColor(self._image(t), cv2.COLOR_RGB2GRAY)
        contrast = cv2.morphologyEx(grey, cv2.MORPH_GRADIENT, np.ones((3, 3), np.uint8)).astype(np.float32) / 2
        share = contrast**2 / (contrast**2 + CONTRAST_LEVELS**2)
        change, support = _blurred(share * (sums - weights * first)), _blurred(share * weights)
        inverse_depth = first + change / (support + (FIRST_DEPTH_CELLS / usual) ** 2)
        texture = _blurred(contrast.clip(0, 4 * MIN_TEXTURE_LEVELS), TEXTURE_CELLS)
        known = (np.sqrt(_blurred(weights)) * inverse_depth > MIN_PARALLAX_CELLS) & (texture > MIN_TEXTURE_LEVELS)
        return np.where(known, inverse_depth, np.nan)

    def _moving(
        self, t: int, views: list[View], seen: list[np.ndarray], inverse_depth: np.ndarray, first: np.ndarray
    ) -> np.ndarray:
        """Where no view shows what a point at rest would: both its flow and its colours differ.

        Where the flow has failed, or has slid along a line, the depth that comes from it is wrong too. With a moving
        camera, the flow must therefore match better in some view than any of several depths around the ``first``.
        """
        moving, has_evidence = np.ones(self._size, bool), np.zeros(self._size, bool)
        for view, there in zip(views, seen, strict=True):
            places, image, other = view.places(inverse_depth), self._image(t), self._image(view.frame)
            changed = _difference(image, _pulled(other, places)) > MOVING_LEVELS
            inside = self._shown(places) & self._shown(there)
            parallax = cv2.magnitude(*(view.places(first) - view.places(np.zeros_like(first))))
            tolerance = np.maximum(MOVING_CELLS, FLOW_ERROR * parallax)
            moving &= ~inside | (changed & (cv2.magnitude(*(places - there)) > tolerance))
            if self._shot.verdict == "moves":
                by_flow, *at_rest = _mismatches(
                    image, other, [there, places, *(view.places(first * of) for of in OTHER_DEPTHS)]
                )
                has_evidence |= inside & (by_flow < FLOW_SHARE * np.min(at_rest, axis=0))
            else:
                has_evidence |= inside
        mask = cv2.morphologyEx((moving & has_evidence).view(np.uint8), cv2.MORPH_OPEN, np.ones((3, 3), np.uint8))
        disc = cv2.getStructuringElement(cv2.MORPH_ELLIPSE, (2 * CLOSING_CELLS + 1,) * 2)
        return binary_fill_holes(cv2.morphologyEx(mask, cv2.MORPH_CLOSE, disc))

    def _shown(self, places: np.ndarray) -> np.ndarray:
        """Whether both the cells and their ``places`` [2, h, w] in another frame lie within the picture."""
        if self._shot.camera.lens is None:
            return _inside(places)
        return _inside(places) & self._filled & (_pulled(self._filled.view(np.uint8), places) > 0)

    def _to_cells(self, xy: np.ndarray) -> np.ndarray:
        return raster_to_index(scale_raster(xy, self._geometry.frame_size, self._size)).astype(np.float32)


def _neighbours(frames: np.ndarray, t: int, reach: int) -> tuple[np.ndarray, np.ndarray]:
    """So many of the ascending ``frames`` before t and after t, the nearest first."""
    before, after = frames.searchsorted([t, t + 1])
    return frames[:before][::-1][:reach], frames[after:][:reach]


def _covering_pinhole(camera: Camera, xy: np.ndarray) -> Camera:
    """A camera without distortion that is wide enough to show the raster positions [h, w, 2] of a wide lens."""
    if camera.lens is None:
        return camera
    stretch = length(camera.rays(xy)[..., :2] * camera.focal) / (length(xy - camera.centre) + 1e-6)
    widening = float(np.clip(np.nan_to_num(stretch).max(), 1, MAX_WIDENING))
    return Camera((camera.focal[0] / widening, camera.focal[1] / widening), camera.centre)


def _flow(image: np.ndarray, other: np.ndarray) -> np.ndarray:
    """The flow [2, h, w] from an image to another."""
    return DisSession(np.stack([image, other]), Dis(quality="lean")).flows(0, [1])[0].transpose(2, 0, 1)


def _pulled(image: np.ndarray, places: np.ndarray) -> np.ndarray:
    """An image [h, w, ...] sampled bilinearly at positions [2, h, w]."""
    x, y = np.ascontiguousarray(places)
    return cv2.remap(image, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)


def _inside(places: np.ndarray) -> np.ndarray:
    """Whether positions [2, h, w] lie in a frame of h x w cells."""
    (x, y), (height, width) = places, places.shape[1:]
    return (x > -0.5) & (y > -0.5) & (x < width - 0.5) & (y < height - 0.5)


def _difference(a: np.ndarray, b: np.ndarray) -> np.ndarray:
    """The local mean difference [h, w] of two images uint8 [h, w, 3] in grey levels, whatever their exposures."""
    change = a.astype(np.float32) - b
    change -= cv2.blur(change.clip(-EXPOSURE_LEVELS, EXPOSURE_LEVELS), (15, 15))
    return cv2.blur(cv2.cvtColor(np.abs(change), cv2.COLOR_RGB2GRAY), (5, 5))


def _mismatches(image: np.ndarray, other: np.ndarray, candidates: list[np.ndarray]) -> list[np.ndarray]:
    """The local mean difference [h, w] in grey between an image and another at each of several places [2, h, w]."""
    image, other = (cv2.cvtColor(of, cv2.COLOR_RGB2GRAY).astype(np.float32) for of in (image, other))
    return [cv2.blur(np.abs(image - _pulled(other, places)), (5, 5)) for places in candidates]


def _blurred(values: np.ndarray, radius: float = POOLING_CELLS) -> np.ndarray:
    return cv2.GaussianBlur(values, (0, 0), radius)
