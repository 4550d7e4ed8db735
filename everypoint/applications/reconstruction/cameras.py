"""From a video's frames to the cameras and the points of all its shots."""

import itertools
import logging
from collections.abc import Iterator
from dataclasses import replace

import cv2
import numpy as np

from everypoint import __version__
from everypoint.applications.reconstruction.bundle import Bundle
from everypoint.applications.reconstruction.camera import Camera
from everypoint.applications.reconstruction.corner_tracking import track_corners
from everypoint.applications.reconstruction.corners import MIN_TRACK_FRAMES, CornerTracks
from everypoint.applications.reconstruction.key_frames import breaks_in, solve_on_key_frames
from everypoint.applications.reconstruction.result import Geometry, Shot
from everypoint.applications.reconstruction.verdict import FEW_POINTS, Solution
from everypoint.base.artifacts.long_tracks import Labels
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.host.progress import Progress, counted
from everypoint.config.depth import PARALLAX_SIDE
from everypoint.correspondences.flow.warps import resized
from everypoint.geometry import index_to_raster, resize_nearest, scale_raster, small_size

TRACKED_SIDE = 854  # px of the frames in which corners are tracked, at most
MAX_SPLITS = 3  # how often a range and its parts may be split again
BORDER_PX = 4  # around marked objects and black bars, in which no corner is tracked
AT_REST = 0.1  # the trust from which a track is at rest
MIN_PARALLAX = 10.0  # of a point that gets a position, in units of the noise

logger = logging.getLogger(__name__)


def solve_cameras(
    frames: np.ndarray, meta: VideoMeta, camera: Camera, labels: Labels | None, *, calibrated: bool
) -> Geometry:
    """The geometry of frames uint8 [T, H, W, 3], still without depth. No corner is tracked on the objects ``labels``.

    ``camera`` is a first guess, unless it is ``calibrated``.
    """
    size = small_size(meta.size, TRACKED_SIDE)
    tracks, keys = _corners(frames, meta, size, labels, camera)
    focal_px = camera.focal[0] * size[1] / meta.original_width
    solutions = []
    with Progress(meta.frames, "cameras", unit="frames", logger=logger) as progress:
        for start, stop, solution in _solutions(tracks, keys, camera, focal_px, calibrated=calibrated):
            known = calibrated or solution.focal_known
            solutions.append(
                (Shot(start, stop, solution.verdict, camera, known, reason=solution.reason), solution.bundle)
            )
            progress.advance(stop - start)
    geometry = _unknown(frames, meta, tracks.cut_at([shot.start for shot, _ in solutions]))
    shots = tuple(_stored(geometry, shot, bundle, focal_px) if bundle else shot for shot, bundle in solutions)
    return replace(geometry, shots=shots)


def _unknown(frames: np.ndarray, meta: VideoMeta, tracks: CornerTracks) -> Geometry:
    """The geometry of a video of which only the tracks are known."""
    cells = meta.frames, *small_size(meta.size, PARALLAX_SIDE)
    return Geometry(
        shots=(),
        camera_to_world=np.full((meta.frames, 4, 4), np.nan),
        depth=np.full(cells, np.nan, np.float16),
        moving=np.zeros(cells, bool),
        tracks=tracks,
        at_rest=np.zeros(len(tracks), bool),
        points=np.full((len(tracks), 3), np.nan),
        colours=_colours(frames, meta, tracks),
        frame_size=meta.original_size,
        meta={"everypoint": __version__, "fps": meta.fps / meta.stride, **meta.for_tracks},
    )


def _corners(
    frames: np.ndarray, meta: VideoMeta, size: tuple[int, int], labels: Labels | None, camera: Camera
) -> tuple[CornerTracks, np.ndarray]:
    """Corners in raster pixels of the original frames, as far as the lens can be undone, and the key frames."""
    times = counted(range(meta.frames), "corners", "frames", logger)
    grey = (resized(cv2.cvtColor(np.asarray(frames[t]), cv2.COLOR_RGB2GRAY), size) for t in times)
    tracks, keys = track_corners(grey, _free_areas(meta, size, labels), meta.cuts)
    xy = scale_raster(index_to_raster(tracks.xy), size, meta.original_size)
    outside = np.bincount(tracks.ids, np.isnan(camera.rays(xy)[:, 0]), len(tracks))[tracks.ids] > 0
    return CornerTracks.from_observations(tracks.ids[~outside], tracks.times[~outside], xy[~outside], meta.frames), keys


def _free_areas(meta: VideoMeta, size: tuple[int, int], labels: Labels | None) -> Iterator[np.ndarray]:
    """Per frame a mask uint8 of ``size`` that is 0 on black bars and marked objects."""
    picture, box = np.zeros(size, np.uint8), meta.picture or [0, 0, meta.original_width, meta.original_height]
    (left, top), (right, bottom) = scale_raster(np.reshape(box, (2, 2)), meta.original_size, size).round().astype(int)
    picture[top:bottom, left:right] = 1
    for t in range(meta.frames):
        free = picture * (resize_nearest(labels(range(t, t + 1))[0], size) == 0) if labels else picture
        yield cv2.erode(free, np.ones((2 * BORDER_PX + 1,) * 2, np.uint8))


def _colours(frames: np.ndarray, meta: VideoMeta, tracks: CornerTracks) -> np.ndarray:
    """The colour uint8 [N, 3] of each track in its first frame."""
    colours = np.zeros((len(tracks), 3), np.uint8)
    x, y = scale_raster(tracks.xy[tracks.offsets[:-1]], meta.original_size, meta.size).astype(int).T
    for t, begin, count in zip(*np.unique(tracks.first, return_index=True, return_counts=True), strict=True):
        rows = slice(begin, begin + count)
        colours[rows] = frames[int(t)][y[rows], x[rows]]
    return colours


def _solutions(
    tracks: CornerTracks, keys: np.ndarray, camera: Camera, focal_px: float, *, calibrated: bool
) -> Iterator[tuple[int, int, Solution]]:
    """The start, stop and solution of each range of frames, in order. Unsolved ranges in a row are one."""

    def solved(start: int, stop: int, splits: int) -> Iterator[tuple[int, int, Solution]]:
        own = tracks.part(start, stop)
        breaks = breaks_in(own)
        solution = Solution("unsolved", reason=FEW_POINTS)
        if own.frames >= MIN_TRACK_FRAMES and not len(breaks):
            centred = replace(own, xy=camera.rays(own.xy)[:, :2] * focal_px)
            own_keys = keys[slice(*np.searchsorted(keys, [start, stop]))] - start
            solution = solve_on_key_frames(
                centred, own_keys, focal_px, calibrated=calibrated, undistorted=camera.lens is not None
            )
        edges = sorted({0, *breaks.tolist(), *(t + side for t in solution.weak_frames for side in (0, 1)), own.frames})
        if len(edges) == 2 or not splits:
            yield start, stop, solution
            return
        for first, end in itertools.pairwise(edges):
            yield from solved(start + first, start + end, splits - 1)

    parts = solved(0, tracks.frames, MAX_SPLITS)
    for unsolved, group in itertools.groupby(parts, lambda of: of[2].verdict == "unsolved" and of[2].reason):
        if unsolved:
            ranges = list(group)
            yield ranges[0][0], *ranges[-1][1:]
        else:
            yield from group


def _stored(geometry: Geometry, shot: Shot, bundle: Bundle, focal_px: float) -> Shot:
    """Write the poses and points of a solved shot into ``geometry``, and return the shot with its camera.

    ``focal_px`` is the focal length of ``shot.camera`` in the units of the bundle.
    """
    rows, poses = geometry.tracks.of_part(shot.start, shot.stop), geometry.camera_to_world[shot.frames]
    at_rest, inverse_depths = bundle.trust > AT_REST, bundle.inverse_depths(np.arange(len(rows)), bundle.tracks.first)
    tracks, positions = bundle.tracks, bundle.positions
    baselines = np.linalg.norm(positions[tracks.times] - positions[tracks.first[tracks.ids]], axis=1)
    parallax_px = bundle.focals[0] * np.maximum.reduceat(baselines, tracks.offsets[:-1]) * inverse_depths
    placed = at_rest & (parallax_px > MIN_PARALLAX * bundle.noise_px)
    scale = np.median(inverse_depths[placed]) if placed.any() else 1.0
    poses[:] = np.eye(4)
    poses[:, :3, :3], poses[:, :3, 3] = bundle.rotations.mT, scale * bundle.positions
    geometry.at_rest[rows] = at_rest
    geometry.points[rows[placed]] = scale * bundle.points[placed, :3] / bundle.points[placed, 3:]
    pixel = np.array(shot.camera.focal) / focal_px  # of the bundle, in those of the original frames
    (fx, fy), (cx, cy) = (pixel * bundle.focals[0]).tolist(), (shot.camera.centre + pixel * bundle.centre).tolist()
    camera = Camera((fx, fy), (cx, cy), shot.camera.lens)
    if bundle.radial[0]:
        farthest_corner = np.maximum((cx, cy), np.subtract(geometry.frame_size[::-1], (cx, cy)))
        k1, k2, k3 = bundle.polynomial(np.hypot(*farthest_corner / pixel)).tolist()
        camera = camera.with_distortion((k1, k2, 0.0, 0.0, k3))
    return shot._replace(camera=camera, error_px=bundle.noise_px * pixel[0].item())
