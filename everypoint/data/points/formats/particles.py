"""Trajectories of trackpy, Mosaic and MTrackJ. Frames count from 0; the first pixel's centre is (0, 0)."""

from __future__ import annotations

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
ROUNDED = 0.001  # times have three decimals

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
    meta, why, cure = source.meta, f"its t is in {shown(unit)}", "add a column frame, from 0"
    rate = np.nan if meta.assumed_rate else meta.fps * (seconds(unit) or np.nan)
    is_timed = (is_mtrackj or bool(meta.playback_fps)) and _are_frames(times * rate, ROUNDED * rate)
    if is_mtrackj and not meta.playback_fps and rate != 1 and _are_frames(times, ROUNDED):
        fits_rate = is_timed and (source.last_frame is None or round(times.max(initial=0) * rate) <= source.last_frame)
        step = np.gcd.reduce(times.round().astype(int))  # more than 1 may be the interval
        if step == 0 or (step == 1 and not fits_rate):
            log.warning("%s has no frame numbers; a frame is taken as 1 %s", source.name, shown(unit))
            return times
        interval = f"{1 / rate if fits_rate else step:g} {shown(unit)}"
        why += (
            f" and has only whole numbers, so a frame may last 1 {shown(unit)}, as by default in ImageJ, or {interval}"
        )
        cure = f"if they count frames, rename that column to frame; otherwise {cure}"
    elif is_timed:
        log.warning("%s has no frame numbers; a frame is taken as %g %s", source.name, 1 / rate, shown(unit))
        return times * rate
    raise InputError(f"{source.name} cannot be used", why, cure)


def _are_frames(numbers: np.ndarray, tolerance: float) -> bool:
    return bool(((np.abs(numbers - numbers.round()) < tolerance) & (numbers >= 0) & (numbers < 1e9)).all())
