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
    """Convert a column of times to frame numbers. MTrackJ writes times: calibrated ones, or 1 s per frame."""
    rate = source.meta.fps * (seconds(unit) or np.nan)
    guesses = (1, rate) if is_mtrackj else ()
    for factor in (1,) if unit in ("", FROM_1) else (rate,) if source.meta.playback_fps else guesses:
        frames = times * factor - (unit == FROM_1)
        if ((np.abs(frames - frames.round()) < ROUNDED * factor) & (frames >= 0) & (frames < 1e9)).all():
            if unit not in ("", FROM_1):
                log.warning("%s has no frame numbers; a frame is taken as %g %s", source.name, 1 / factor, shown(unit))
            return frames
    raise InputError(f"{source.name} cannot be used", f"its t is in {shown(unit)}", "add a column frame, from 0")
