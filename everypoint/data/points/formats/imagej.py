"""ImageJ's Results table and that of its plug-in Manual Tracking. Frames count from 1.

The first pixel's centre is (0, 0) for point selections, and (0.5, 0.5) for the centroids of areas (``ij.gui.Roi``).
Results are in the unit of a calibrated image, which they do not name.
"""

import logging
from typing import NamedTuple

import numpy as np

from everypoint import geometry
from everypoint.data.points.labels import Cells, Collected, Labels, Source
from everypoint.data.points.ownership import own_rows, own_video
from everypoint.data.points.table import NAMES as OURS
from everypoint.data.points.table import Table
from everypoint.data.points.units import name_and_unit, own_pixel, pixel_in
from everypoint.data.points.visibility import Status
from everypoint.data.video.calibration import printed_pixels

MEASURED = {"Area", "Mean", "Min", "Max", "Ch", "Counter", "XM", "IntDen"}  # columns by which we know its tables
NAMES = {
    "t": ["frame", "slice", "slicen", "slicenumber"],  # in a hyperstack, Slice is the depth
    "x": ["x", "xm"],
    "y": ["y", "ym"],
    "id": ["trackn", *OURS["id"]],
    "own": ["t"],
    "extent": ["area", "perim.", "major", "feret", "stddev"],  # 0 for a point selection
    **{name: [name] for name in ("min", "max", "label", "counter", "trackn")},
}
SINGLE = 0.75  # share of rows that must be left without repeats, for a name to mean one point

log = logging.getLogger(__name__)


class Row(NamedTuple):
    """One measurement."""

    t: int
    x: float
    y: float
    area: bool  # the centre of an area, not a point selection
    names: tuple[str, str, str]  # what may name its track: a column of ids, the selection's name, the counter
    image: str
    status: Status


def read(source: Source) -> Labels | None:
    """Read points or centroids. Without a column of frames, they lie in the first frame."""
    table = source.sheet.find(NAMES, "xy")
    if table is None or not _is_imagej(table):
        return None
    units = name_and_unit(table.header[table.columns["x"]])[1], name_and_unit(table.header[table.columns["y"]])[1]
    rows = _rows(own_rows(source, table))
    if any(row.t < 0 for row in rows):  # it counts from 0, so it only looks like one of ImageJ
        return None
    if len(images := dict.fromkeys(row.image for row in rows if row.image)) > 1 and "t" in table.columns:
        own = own_video(source, images)  # a single title is not compared: ImageJ changes titles
        rows = [row for row in rows if row.image == own]
    if "t" not in table.columns:
        log.warning("%s has no column Slice or Frame, so its points lie in the first frame", source.name)
    pixel = pixel_in(units, source.name, source.meta, source.entry)
    if not any(units) and "trackn" not in table.columns:  # Manual Tracking writes pixels
        pixel = calibration(source, max((row.x for row in rows), default=0), max((row.y for row in rows), default=0))
    places = np.divide([(row.x, row.y) for row in rows] or [(0, 0)], pixel)
    told = table.columns.keys() & {"extent", "max", "counter", "trackn"} or any(row.area for row in rows)
    if not told and (np.abs(places - places.round()) > 0.1).any():
        log.warning("%s has no column Area, so centroids would be half a pixel off; clicks are exact", source.name)
    found, names = Collected(source), _names(rows, source.name, 0 if "trackn" in table.columns else SINGLE)
    last = {(name, row.t): (row, xy) for name, row, xy in zip(names, rows, places, strict=False)}
    if len(last) < len(rows):
        log.warning("%s has several rows of a point in one frame; the last one counts", source.name)
    for (name, t), (row, xy) in last.items():
        x, y = geometry.raster_to_index(xy) if row.area else xy
        found.add(found.point("", name), t, x, y, row.status)
    return found.labels()


def calibration(source: Source, right: float, bottom: float) -> tuple[float, float]:
    """The size of a pixel for a table that names no unit: the video's own, unless the points then leave the frame."""
    sizes = [own] if (own := own_pixel(source.meta)) else printed_pixels(source.entry) if source.entry else []
    for (width, height), unit in sizes:
        if right / width <= source.meta.original_width and bottom / height <= source.meta.original_height:
            log.warning("%s names no unit; x and y are taken in that of the video's file (%s)", source.name, unit)
            return width, height
    if own:
        why = f"since in {own[1]} they would leave the frame"
        log.warning("%s names no unit; x and y are taken as pixels, %s", source.name, why)
    return 1.0, 1.0


def _is_imagej(table: Table) -> bool:
    if "own" in table.columns:
        return False
    if "t" in table.columns and table.header[table.columns["t"]].strip().lower().startswith("slice"):
        return True
    numbered = not table.header[0].strip() and next(table.rows(), (0, [""]))[1][0].strip() == "1"
    measured = bool(MEASURED.intersection(table.header)) and "id" not in table.columns
    return table.header[table.columns["x"]].startswith("X") and (numbered or measured)


def _rows(table: Table) -> list[Row]:
    """The measurements. A row is of an area if it has a centre of mass, an extent, or more than one grey value."""
    rows = []
    has_centres_of_mass = table.header[table.columns["x"]].upper().startswith("XM")
    with Cells(table) as cells:
        for line, own, status in cells.rows():
            if own.get("label") in ("Mean", "SD", "Min", "Max") or status == Status.UNLABELLED:  # Summarize adds these
                continue
            label = own.get("label", "").split(":")  # image, selection, slice
            image = label[0] if len(label) > 1 else ""
            selection = label[1] if len(label) > 2 else ""
            prefix = "track-" if "trackn" in own else ""  # the plug-in Manual Tracking numbers its tracks
            names = prefix + own.get("id", ""), selection, own.get("counter", "")
            numbers = (cells.number(own.get(name, ""), line) for name in ("x", "y", "extent", "min", "max"))
            x, y, extent, darkest, brightest = numbers
            is_area = has_centres_of_mass or extent > 0 or brightest > darkest
            t = cells.frame(own.get("t", "1"), line) - 1
            rows.append(Row(t, x, y, is_area, names, image, status))
    return rows


def _names(rows: list[Row], file: str, least: float) -> list[str]:
    """The track of each row, by the kind of name that repeats least within frames. A few repeats are second clicks."""
    kinds = [
        [prefix + row.names[k] for row in rows]
        for k, prefix in enumerate(("", "", "counter-"))
        if all(row.names[k] for row in rows)
    ]
    counts = [len(set(zip(names, (row.t for row in rows), strict=True))) for names in kinds]
    if counts and max(counts) >= len(rows) * (least if len({row.t for row in rows}) > 1 else 1):
        return kinds[counts.index(max(counts))]
    if len({row.t for row in rows}) > 1:
        cure = "give each point a counter of its own, or add a column name"
        log.warning("%s does not show which rows are the same point, so each is tracked by itself; %s", file, cure)
    return [f"point-{n}" for n in range(1, len(rows) + 1)]
