"""From pixels to metres, and from frames to seconds."""

import numpy as np

from everypoint.applications.measure.homography import fitted, mapped
from everypoint.applications.measure.lens import undistorted
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.base.artifacts.times import are_repeats, likely_times
from everypoint.config.applications.measure import MeasureOptions
from everypoint.errors import ConfigError


def seconds(tracks: Tracks, capture_fps: float | None) -> np.ndarray:
    """Real time [T] since the first frame, even if it is withheld.

    With ``capture_fps``, the usual step between two pictures is one frame of the camera; gaps stay gaps.
    Without it, a video that has no rate counts frames of the source instead of seconds.
    """
    times = likely_times(tracks.meta, tracks.fps, len(tracks.xy))
    is_new = ~are_repeats(tracks.meta, len(times))
    steps = np.diff(times[is_new])
    if (steps <= 0).any():  # time stamps that do not rise tell nothing
        times, steps = (np.cumsum(is_new) - 1) / tracks.fps, np.full(len(steps), 1 / tracks.fps)
    if capture_fps is None or not len(steps):
        return times * tracks.fps * int(tracks.meta.get("stride", 1)) if tracks.meta.get("assumed_rate") else times
    usual = np.quantile(steps, 0.5, method="lower")
    step = steps[np.abs(steps - usual) <= usual / 4].mean()  # stamps may be rounded to milliseconds
    return times / step * int(tracks.meta.get("stride", 1)) / capture_fps


def pixel_aspect(tracks: Tracks) -> float:
    """The width of a pixel of the tracks' video over its height."""
    return float(tracks.meta.get("pixel_aspect", 1))


def shown_size(size: tuple[int, ...], tracks: Tracks) -> tuple[int, int]:
    """The size (H, W) of a frame of the tracks' video in square pixels of the same height."""
    return size[0], max(1, round(size[1] * pixel_aspect(tracks)))


def unit_of(tracks: Tracks, options: MeasureOptions) -> str:
    """The unit of :func:`in_units`."""
    return options.scale.unit if options.scale else tracks.meta.get("unit", "px")


def in_units(xy: np.ndarray, options: MeasureOptions, tracks: Tracks | None = None) -> np.ndarray:
    """Raster positions [..., 2] in the unit of the scale, from its first point; NaN beyond a plane's horizon.

    With a line, x goes to the right and y up. In a plane, x goes to the second corner, and y to the side of the others.
    Without a scale they are in the unit of the video of ``tracks``, or in square pixels, from its upper left corner.
    """
    pixel = (1.0, 1.0) if tracks is None else tracks.meta.get("pixel_size", (pixel_aspect(tracks), 1.0))
    xy = undistorted(xy.astype(np.float64), options.lens) * pixel
    if options.scale is None:
        return xy
    known, lengths = undistorted(np.array(options.scale.points), options.lens) * pixel, options.scale.lengths
    if not np.isfinite(known).all():
        raise ConfigError("the lens does not fit the scale", "its distortion cannot be undone at the scale's points")
    if len(known) == 2:
        return (xy - known[0]) * (1, -1) * lengths[0] / np.linalg.norm(known[1] - known[0])
    return mapped(fitted(known, _corners(lengths)), xy)


def _corners(lengths: tuple[float, ...]) -> np.ndarray:
    """The corners [4, 2] of a rectangle with two sides, or of a shape with four sides and a diagonal."""
    a, b, c, d, diagonal = lengths if len(lengths) == 5 else (*lengths, *lengths, np.hypot(lengths[0], lengths[1]))
    first, second = (
        np.arccos((near**2 + diagonal**2 - far**2) / (2 * near * diagonal)) for near, far in ((a, b), (d, c))
    )
    corners = np.array([0, a, diagonal * np.exp(1j * first), d * np.exp(1j * (first + second))])
    return np.column_stack([corners.real, corners.imag])
