"""TrackMate's CSV and XML. Frames count from 0; positions are calibrated, and the first pixel's centre is (0, 0)."""

import itertools
import logging
import re
from collections import Counter
from typing import NamedTuple
from xml.etree import ElementTree

from everypoint.data.points.formats.imagej import calibration
from everypoint.data.points.labels import Cells, Collected, Labels, Source
from everypoint.data.points.numbers import MISSING
from everypoint.data.points.ownership import own_rows
from everypoint.data.points.table import MOST_MB, Table, too_large
from everypoint.data.points.units import pixel_in, unit_in
from everypoint.data.points.visibility import Status
from everypoint.data.video.paths import bytes_of
from everypoint.errors import InputError, some

NAMES = {"t": ["frame"], "x": ["positionx"], "y": ["positiony"], "track": ["trackid"], "label": ["label"]}
HEADS = 3  # rows below the header since version 7: names, short names, units

log = logging.getLogger(__name__)


class Spot(NamedTuple):
    """One row."""

    t: int
    x: float
    y: float
    label: str


def read(source: Source) -> Labels | None:
    """Read the spots of all tracks. If there are no tracks, each spot is a point."""
    table = source.sheet.find(NAMES)
    return None if table is None else _labels(source, *_tracks(own_rows(source, table)))


def read_xml(source: Source) -> Labels | None:
    """Read a saved session, without the tracks that its filters remove, or exported tracks."""
    if source.path.suffix.lower() != ".xml":
        return None
    if len(data := bytes_of(source.path, MOST_MB * 10**6)) == MOST_MB * 10**6:
        raise too_large(source.name)
    try:
        root = ElementTree.fromstring(data)  # which fetches no external entities
        unit = unit_in(f"({root.get('spaceUnits') or root.findall('Model')[0].attrib['spatialunits']})")
        spots = {of.attrib["ID"]: of for of in root.iter("Spot") if of.get("VISIBILITY") != "0"}
        tracks = {str(n): [_spot(of, "") for of in one] for n, one in enumerate(root.iter("particle"))}
        kept = {of.get("TRACK_ID") for of in root.iterfind("Model/FilteredTracks/TrackID")}
        for one in (one for one in root.iterfind("Model/AllTracks/Track") if one.get("TRACK_ID") in kept):
            ids = dict.fromkeys(edge.attrib[f"SPOT_{end}_ID"] for edge in one for end in ("SOURCE", "TARGET"))
            tracks[one.attrib["TRACK_ID"]] = [_spot(spots[n], one.get("name", "")) for n in ids if n in spots]
        tracks = {n: of for n, of in tracks.items() if of} or {
            "": [_spot(of, of.get("name", "")) for of in spots.values()]
        }
    except (ElementTree.ParseError, LookupError, ValueError) as error:
        raise InputError(f"{source.name} cannot be read", "it is damaged or not a file of TrackMate") from error
    return _labels(source, tracks, (unit, unit))


def _spot(element: ElementTree.Element, label: str) -> Spot:
    t, x, y = (
        element.attrib[key] for key in (("FRAME", "POSITION_X", "POSITION_Y") if element.tag == "Spot" else "txy")
    )
    return Spot(range(10**9).index(int(t)), float(x), float(y), label)  # raises ValueError for other frames


def _labels(source: Source, tracks: dict[str, list[Spot]], units: tuple[str, str] | None) -> Labels:
    alone = tracks.pop("", [])
    named = len({spot.label for spot in alone} - {""}) == len(alone)
    points = {spot.label if named else f"spot-{n}": [spot] for n, spot in enumerate(alone, 1)}
    if tracks:
        points = _points(tracks, source.name)
        if alone:
            log.warning("%s: %d spots are left out, because they belong to no track", source.name, len(alone))
    spots = [spot for own in points.values() for spot in own]
    if units is None:
        pixel = calibration(source, max((of.x for of in spots), default=0), max((of.y for of in spots), default=0))
    else:
        pixel = pixel_in(units, source.name, source.meta, source.entry)
    found = Collected(source)
    for name, own in points.items():
        point = found.point("", name)
        for spot in own:
            found.add(point, spot.t, spot.x, spot.y)
    return found.labels(pixel=pixel)


def _tracks(table: Table) -> tuple[dict[str, list[Spot]], tuple[str, str] | None]:
    """The spots that no filter has removed, by the number of their track; and the units, if the table has them."""
    tracks: dict[str, list[Spot]] = {}
    units, heads = None, []
    for line, row in itertools.islice(table.rows(), HEADS):
        frame, across, down = (row[table.columns[name]].strip() for name in "txy")
        if not any(map(str.isdigit, frame + across)):
            heads.append(line)
            if across.startswith("(") or unit_in(across):
                units = unit_in(across), unit_in(down)
    with Cells(table) as cells:
        for line, own, status in cells.rows(heads):
            if status == Status.VISIBLE:
                track = "" if own.get("track", "").lower() in MISSING else own["track"]
                x, y = cells.number(own["x"], line), cells.number(own["y"], line)
                tracks.setdefault(track, []).append(Spot(cells.frame(own["t"], line), x, y, own.get("label", "")))
    return tracks, units


def _points(tracks: dict[str, list[Spot]], file: str) -> dict[str, list[Spot]]:
    """The spots of each point. Where a track divides, each branch starts a point: the table has no links to follow."""
    points, divided = dict[str, list[Spot]](), []
    for number, spots in tracks.items():
        (label, *others), name = {spot.label for spot in spots}, f"Track_{number}"
        if label and not others and label not in points and not re.fullmatch(r"ID\d+", label):
            name = label
        split = min((t for t, count in Counter(spot.t for spot in spots).items() if count > 1), default=None)
        points[name] = [spot for spot in spots if split is None or spot.t < split]
        points |= {f"{name}.{n}": [spot] for n, spot in enumerate((of for of in spots if of.t == split), 1)}
        divided += [name] * (split is not None)
    if divided:
        log.warning("%s: of tracks that divide or merge, the spots after that are left out: %s", file, some(divided, 3))
    return points
