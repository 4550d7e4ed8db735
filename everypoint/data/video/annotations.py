"""Read a ``NAME.annotations.npz``, and compare its number of frames with that of the video."""

import logging
from pathlib import Path

import numpy as np

from everypoint.base.artifacts.external.tracks import read_external_tracks
from everypoint.base.track_arrays import has_position
from everypoint.data.video.paths import shown
from everypoint.data.video.sources.tapvid import FARTHEST, check_annotations
from everypoint.errors import InputError

MAX_MEDIAN_STEP = 0.05  # share of the frame per frame; real points move much less
MIN_STEP_RATIO = 4.0  # by which the steps along the other axis must be smaller
POINTS_FIRST = "save points as [N, T, 2] and occluded as [N, T], with swapaxes(0, 1)"

logger = logging.getLogger(__name__)


def load_annotations(path: Path, source_frames: int = 0) -> tuple[np.ndarray, np.ndarray]:
    """Points float32 [N, T, 2], raster (x, y) divided by (W, H), and occluded bool [N, T].

    Unknown labels have NaN and are not occluded.
    The arrays may have any name that :mod:`.artifacts.external` knows. Positions may be in pixels if the file
    has a ``frame_size``. ``source_frames`` is the length of the whole video, or 0 if it is unknown.
    Raises :class:`InputError` if the file cannot be used. Another length than the video's causes a warning.
    """
    name, found = shown(path.name), read_external_tracks(path, truth=True)
    if found.visibility is None:
        raise InputError(f"{name} cannot be used", "it has no array occluded")
    points, visible = found.xy, found.visible()
    placed = visible if found.known is None else visible & found.known
    if found.frame_size and np.nanmax(points[placed], initial=0) > FARTHEST:
        points = points / found.frame_size[::-1]
    points, occluded = check_annotations(name, points, ~visible, {"known": found.known})
    visible = has_position(points, occluded)

    count, frames = occluded.shape
    if source_frames and count == source_frames != frames:
        why = f"it has {count} points in {frames} frames, but the video has {source_frames} frames"
        raise InputError(f"{name} seems to have the frames first", why, POINTS_FIRST)
    if frames != source_frames and _jumps_between_frames(points, visible):
        why = f"its {count} points jump across the image from each of its {frames} frames to the next"
        raise InputError(f"{name} seems to have the frames first", why, POINTS_FIRST)
    if source_frames and frames != source_frames:
        message = "%s has %d frames, but the whole video has %d; the scores assume the same first frame and rate"
        logger.warning(message, name, frames, source_frames)
    return points, occluded


def _jumps_between_frames(points: np.ndarray, visible: np.ndarray) -> bool:
    """Whether points [N, T, 2] move implausibly far along the axis T, and much less along N."""
    in_time, across = _median_step(points.swapaxes(0, 1), visible.T), _median_step(points, visible)
    return in_time > MAX_MEDIAN_STEP and in_time > MIN_STEP_RATIO * across


def _median_step(points: np.ndarray, visible: np.ndarray) -> float:
    """The median distance between neighbours along the first axis that are both visible; NaN if there are none."""
    both = visible[1:] & visible[:-1]
    return float(np.median(np.linalg.norm(points[1:][both] - points[:-1][both], axis=-1))) if both.any() else np.nan
