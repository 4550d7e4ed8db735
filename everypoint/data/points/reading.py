"""Read the points of a video from a file of any known format."""

import itertools
import logging
import re
from collections.abc import Callable
from pathlib import Path

import numpy as np

from everypoint import geometry
from everypoint.base.artifacts.points import NO_RANGE
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.formats import deeplabcut, imagej, particles, sleap, trackmate
from everypoint.data.points.labels import Labels, Source
from everypoint.data.points.ownership import VIDEO_COLUMN, own_rows
from everypoint.data.points.query_rows import check_rows, read_rows, units_of, warn_of, warn_of_alike
from everypoint.data.points.roles import roles_in
from everypoint.data.points.table import NAMES, SOURCE_FRAME, Table, plain
from everypoint.data.points.units import FROM_1, name_and_unit, pixel_in
from everypoint.data.points.visibility import MEANINGS, Status, Visibility, bare
from everypoint.data.video.paths import shown
from everypoint.data.video.sources.beside import WORKBOOKS
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError

# A reader returns None for a file that is not of its format. They are asked in this order; then the file is ours.
READERS: list[Callable[[Source], Labels | None]] = [
    sleap.read_slp,
    sleap.read_h5,
    trackmate.read_xml,
    deeplabcut.read,
    sleap.read_csv,
    trackmate.read,
    particles.read,
    imagej.read,
]

NAPARI = ["track", "t", "y", "x"]  # the header of a tracks layer, in which the first pixel's centre is (0, 0)

log = logging.getLogger(__name__)


def read_labels(
    path: Path, meta: VideoMeta, entry: Entry | None = None, text: str | None = None, *, predictions: bool = False
) -> Labels:
    """The points that a file has for a video, in all frames. See :class:`Source` for the other arguments.

    Raises:
        InputError: the file is of no known format or too large, or it does not fit the video.
        MissingPackageError: its reader needs a package of the extra ``all``.
    """
    source = Source(path, meta, entry, text, predictions)
    last = source.last_frame
    for read in READERS:
        if (labels := read(source)) is not None:
            if last is not None and (latest := labels.rows.t.max()) > last:
                why = f"it has labels in frame {latest}, counted from 0, but the last frame of the video is {last}"
                raise InputError(f"{source.name} does not fit {meta.name}", why)
            warn_of_alike(source.name, labels.rows.ids)
            return labels
    return _read_ours(source, last)


def _read_ours(source: Source, last: int | None) -> Labels:
    table = own_rows(source, source.sheet.points())
    if _is_tracker(table):
        why = "it seems to be a table of Tracker, whose x and y are in metres or another unit, along its own axes"
        cure = "export Tracker's columns frame, pixelx and pixely, and call them frame, x and y"
        raise InputError(f"{table.name} cannot be used", why, cure)
    time, across, down = units_of(table)
    if time not in ("", FROM_1):
        raise InputError(f"{table.name} cannot be used", f"its t is in {shown(time)}", "add a column frame, from 0")
    header = list(map(plain, table.header))
    if "xsd" in header:  # which are smoothed, and may be undistorted or count from the scale's first point
        raise InputError(
            f"{table.name} cannot be used", f"it has measures in {shown(across or 'px')}", "use tracks.csv"
        )
    if "times" in header and header[table.columns["t"]] == "t" and (source.meta.start, source.meta.stride) != (0, 1):
        why = "its t may count the frames of the source, or only those in use, as in tracks.csv"
        raise InputError(f"{table.name} is ambiguous", why, "number the frames of the source in a column source_frame")
    width, height = pixel_in((across, down), table.name, source.meta, source.entry)
    rows = read_rows(table, visibility := Visibility(table))
    first = first_frame(table, rows.t, rows.line, time, last)
    rows = rows._replace(t=rows.t - first, x=rows.x / width, y=rows.y / height)
    rows.until[rows.until != NO_RANGE] -= first
    if header == NAPARI:
        rows = rows._replace(x=geometry.index_to_raster(rows.x), y=geometry.index_to_raster(rows.y))
    if across or down:
        size = f"{width:g} {shown(across or down)}"
        log.warning("%s: x and y are measured from the upper left corner, and a pixel is %s wide", table.name, size)
    visibility.warn()
    check_rows(table, rows, source.meta, last)
    warn_of(table, rows)
    warn_of_alike(table.name, rows.ids)
    converted = bool(across or down or header == NAPARI or source.path.suffix.lower() in WORKBOOKS)
    return Labels(table.name, rows, roles_in(table), converted, table, first)


def own_cells(labels: Labels) -> dict[str, dict[int, dict[str, str]]]:
    """The filled cells of the user's own columns in the rows of some labels, by id, frame and title."""
    found: dict[str, dict[int, dict[str, str]]] = {}
    if (table := labels.table) and (own := own_columns(table)):
        rows, cells = labels.rows, dict(table.rows())
        for track, t, line in zip(rows.track.tolist(), rows.t.tolist(), rows.line.tolist(), strict=True):
            if filled := {table.header[column]: cells[line][column] for column in own if cells[line][column].strip()}:
                found.setdefault(rows.ids[track], {})[t] = filled
    return found


def own_columns(table: Table) -> list[int]:
    """The indices of the user's columns in a table of ours: those that decide neither a label nor how it is read."""
    known = {*itertools.chain(*NAMES.values()), "times", "xsd", "step"}
    ours = {*table.columns.values(), *Visibility(table).columns}
    names = (plain(name_and_unit(title)[0]) for title in table.header)
    free = (k for k, name in enumerate(names) if name not in known and not VIDEO_COLUMN.fullmatch(name))
    return [k for k in free if k not in ours and plain(table.header[k]) not in known]


def unkept_columns(labels: Labels) -> list[str]:
    """The titles of the filled columns that neither the labels nor :func:`own_cells` give back, such as ``status``."""
    if (table := labels.table) is None:
        return []
    flags = [k for k, title in enumerate(table.header) if MEANINGS.get(bare(title), [None])[0] == Status.OCCLUDED]
    others = set(range(len(table.header))) - {*table.columns.values(), *own_columns(table), *flags}
    filled = {column for _, cells in table.rows() for column in others if cells[column].strip()} if others else set()
    return [table.header[column].strip() for column in sorted(filled)]


def _is_tracker(table: Table) -> bool:
    """Whether a table starts with seconds, and has the name of a track above it or a column ``step``."""
    if "id" in table.columns or name_and_unit(table.header[0])[0] != "t":
        return False
    if re.search(r"\bmass[ _][A-Z]\b", table.above):
        return True
    marked = bool(table.above.strip()) or "step" in table.header
    return marked and any(re.search(r"[.,]0*[1-9]|E-", cells[0]) for _, cells in table.rows())


def first_frame(table: Table, frames: np.ndarray, lines: np.ndarray, unit: str, last: int | None) -> int:
    """The number that a table gives to the video's first frame."""
    if not len(frames):
        return 0
    if unit == FROM_1:
        if not frames.min():
            raise table.wrong(lines[frames.argmin()], "its frame is 0, but the header counts frames from 1")
        return 1
    if frames.min() != 1:
        return 0
    if last is not None and frames.max() == last + 1:
        log.warning("%s: its frames go from 1 to %d, so 1 is taken as the first frame", table.name, last + 1)
        return 1
    cell = table.header[table.columns["t"]]
    if plain(name_and_unit(cell)[0]) not in ("t", SOURCE_FRAME) and "from 0" not in cell.lower():
        cure = f"call the column 'frame ({FROM_1})' if 1 is the first frame, else 'frame (from 0)'"
        log.warning("%s starts at frame 1, which is taken as the second frame; %s", table.name, cure)
    return 0
