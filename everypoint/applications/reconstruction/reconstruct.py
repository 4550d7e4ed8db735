"""The steps from a video to its geometry."""

import logging
from dataclasses import replace

import numpy as np

from everypoint.applications.reconstruction.camera import Camera
from everypoint.applications.reconstruction.cameras import solve_cameras
from everypoint.applications.reconstruction.parallax import ShotParallax
from everypoint.applications.reconstruction.prior import DepthPrior
from everypoint.applications.reconstruction.result import Geometry, Shot
from everypoint.base.artifacts.long_tracks import Labels
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.host.progress import counted
from everypoint.config.applications.measure import Lens
from everypoint.config.applications.reconstruction import MAX_FRAMES, GeometryOptions
from everypoint.errors import InputError
from everypoint.geometry import resize_nearest

logger = logging.getLogger(__name__)


def reconstruct(
    frames: np.ndarray,
    meta: VideoMeta,
    options: GeometryOptions,
    lens: Lens | None = None,
    labels: Labels | None = None,
    prior: DepthPrior | None = None,
) -> Geometry:
    """The cameras and the depth of frames uint8 [T, H, W, 3]. The objects of ``labels`` count as moving.

    Raises :class:`InputError` for a video that is too long.
    """
    if meta.frames > MAX_FRAMES:
        cure = "choose fewer with --max-frames, --start and --stride"
        raise InputError(f"{meta.name} is too long for geometry", f"it has more than {MAX_FRAMES:,} frames", cure)
    prior_maps = prior.read(frames, meta) if prior else None  # first, so that a missing file ends the work at once
    camera = Camera.assumed(meta, options.focal, lens)
    geometry = solve_cameras(frames, meta, camera, labels, calibrated=bool(options.focal or lens))
    for shot in geometry.shots:
        logger.log(logging.WARNING if shot.verdict == "unsolved" else logging.INFO, "%s", shot)
        if shot.verdict != "unsolved":
            _add_parallax(geometry, shot, frames, labels)
    if prior_maps:
        geometry = replace(geometry, shots=tuple(prior_maps.align(geometry, shot) for shot in geometry.shots))
    return geometry


def _add_parallax(geometry: Geometry, shot: Shot, frames: np.ndarray, labels: Labels | None) -> None:
    """Write the depth and the masks of a shot into ``geometry``."""
    parallax = ShotParallax(frames, geometry, shot)
    for t in counted(range(shot.start, shot.stop), "parallax", "frames", logger):
        inverse_depth, moving = parallax.at(t)
        if labels:
            moving |= resize_nearest(labels(range(t, t + 1))[0], moving.shape) > 0
        geometry.depth[t], geometry.moving[t] = np.where(moving, np.nan, 1 / inverse_depth), moving
