"""Trajectories of trackpy, Mosaic and MTrackJ. Frames count from 0; the first pixel's centre is (0, 0)."""

import logging

import numpy as np

from everypoint.data.points.labels import Cells, Collected, Labels, Source
from everypoint.data.points.ownership import own_rows
from everypoint.data.points.query_rows import units_of
from everypoint.data.points.table import NAMES as OURS
from everypoint.data.points.table import plain
from everypoint.data.points.units import FROM_1, pixel_in
from everypoint.data.video.paths import shown
from everypoint.data.video.units import seconds
from everypoint.errors import InputError

NAMES = OURS | {"track": ("particle", "trajectory", "tid"), "cluster": ("cid",)}
ROUNDED = 0.001  # times have three decimals by default
CURE = "add a column frame, from 0"

log = logging.getLogger(__name__)


def read(source: Source) -> Labels | None:
    """Read each trajectory as one point. A table that also has ids is ours."""
    table = source.sheet.find(NAMES, ("t", "x", "y", "track"))
    if table is None or "id" in table.columns:
        return None
    (time, across, down), found, rows = units_of(table), Collected(source), []
    with Cells(own_rows(source, table)) as cells:
        for line, own, status in cells.rows():
            name = "track-" + own["track"].removesuffix(".0")  # pandas may store the numbers as floats
            point = found.point(f"cluster-{own['cluster']}" if "cluster" in own else "", name)
            t = cells.number(own["t"], line) if time else cells.frame(own["t"], line)
            rows.append((point, t, cells.number(own["x"], line), cells.number(own["y"], line), status))
    is_mtrackj = plain(table.header[table.columns["track"]]) == "tid"
    frames = _frames(source, np.array([row[1] for row in rows]), time, is_mtrackj=is_mtrackj)
    for (point, _, x, y, status), t in zip(rows, frames, strict=True):
        found.add(point, round(t), x, y, status)
    return found.labels(pixel=pixel_in((across, down), source.name, source.meta, source.entry))


def _frames(source: Source, times: np.ndarray, unit: str, *, is_mtrackj: bool) -> np.ndarray:
    """Convert a column of times to frame numbers. Raises :class:`InputError` unless exactly one reading fits.

    Times follow the interval of a calibrated stack. For any other video, MTrackJ uses the interval that is set in
    ImageJ, which is 1 s by default and is not written.
    """
    if unit in ("", FROM_1) and _are_frames(times - (unit == FROM_1), ROUNDED):
        return times - (unit == FROM_1)
    meta, is_calibrated_stack = source.meta, bool(source.meta.playback_fps)
    rate = np.nan if meta.assumed_rate else meta.fps * (seconds(unit) or np.nan)  # frames per unit
    fits_rate = (is_mtrackj or is_calibrated_stack) and _are_frames(times * rate, ROUNDED * rate)
    if is_mtrackj and not is_calibrated_stack and rate != 1 and _are_frames(times, ROUNDED):
        _require_default_interval(source, times, unit, rate if fits_rate else None)
        rate = 1
    elif not fits_rate:
        raise InputError(f"{source.name} cannot be used", f"its t is in {shown(unit)}", CURE)
    elif _last_digit(times) * rate > 1:
        why = f"its t has too few decimals to tell frames of {1 / rate:g} {shown(unit)} apart"
        raise InputError(f"{source.name} cannot be used", why, CURE)
    log.warning("%s has no frame numbers; a frame is taken as %g %s", source.name, 1 / rate, shown(unit))
    return times * rate


def _require_default_interval(source: Source, times: np.ndarray, unit: str, rate: float | None) -> None:
    """Raise :class:`InputError` if whole times also fit the video's ``rate``, or a longer interval than 1."""
    last, step = source.last_frame, np.gcd.reduce(times.round().astype(int))
    is_in_video = rate and (last is None or round(times.max(initial=0) * rate) <= last)
    if step > 1 or (step == 1 and is_in_video):
        other, unit = 1 / rate if rate and is_in_video else step, shown(unit)
        lengths = f"1 {unit}, as by default in ImageJ, or {other:g} {unit}"
        why = f"its t is in {unit} and has only whole numbers, so a frame may last {lengths}"
        cure = f"if they count frames, rename that column to frame; otherwise {CURE}"
        raise InputError(f"{source.name} cannot be used", why, cure)


def _last_digit(times: np.ndarray) -> float:
    """The value of the last decimal place that times use, which is the third or a later one."""
    places = next((places for places in range(3, 9) if np.array_equal(times, times.round(places))), 9)
    return 10.0**-places


def _are_frames(numbers: np.ndarray, tolerance: float) -> bool:
    return bool(((np.abs(numbers - numbers.round()) < tolerance) & (numbers >= 0) & (numbers < 1e9)).all())
