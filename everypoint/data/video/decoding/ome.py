"""Which page of an OME-TIFF shows which moment, by the elements TiffData of its OME-XML.

tifffile's series would open the other files by the paths in the XML, and list as many planes as the XML declares.

See https://docs.openmicroscopy.org/latest/ome-model/ome-tiff/specification.html
"""

import collections
import contextlib
import math
from collections.abc import Iterator, Mapping
from typing import NamedTuple
from xml.etree import ElementTree as ET

from everypoint.data.video.units import seconds

Plane = tuple[int, int]  # the channel, and the focal plane unless that counts as time


class Layout(NamedTuple):
    """The pages of one file that belong to its first image."""

    pages: dict[Plane, dict[int, int]]  # the numbers of the pages by their moment
    files: list[str]  # all that continue its first plane in time, itself included, in that order
    images: int  # that have pages in the file, such as several positions of the stage
    moments: int  # that its XML declares
    times: dict[Plane, dict[int, float]]  # the seconds by their moment, as far as they are noted


class _Place(NamedTuple):
    file: str  # empty for the file that is read
    page: int
    plane: Plane
    moment: int


def parsed(xml: bytes) -> ET.Element | None:
    """The root of OME-XML; None if it is malformed or declares entities."""
    try:
        return None if b"<!DOCTYPE" in xml else ET.fromstring(xml.strip())
    except ET.ParseError, ValueError, LookupError:
        return None


def metadata_file(root: ET.Element) -> str:
    """The file that has the metadata in place of this one; empty if it has its own."""
    element = root.find("{*}BinaryOnly")
    return "" if element is None else element.get("MetadataFile", "")


def layout_of(root: ET.Element, name: str, uuid: str, count: int, samples: int) -> Layout | None:
    """The layout of a file with this name, UUID, number of pages and samples per pixel; None without a time axis."""
    named = {(item.get("FileName"), (item.text or "").strip()) for item in root.iterfind(".//{*}TiffData/{*}UUID")}
    own = {file for file in named if file[1] == uuid} or {file for file in named if file[0] == name or len(named) == 1}
    try:
        images = [
            (pixels, list(_places(pixels, own, count, samples))) for pixels in root.iterfind("{*}Image/{*}Pixels")
        ]
    except ValueError, KeyError, ZeroDivisionError:
        return None
    images = [(pixels, places) for pixels, places in images if any(not place.file for place in places)]
    if not images:
        return None
    pixels, places = images[0]
    pages: dict[Plane, dict[int, int]] = collections.defaultdict(dict)
    for place in places:
        if not place.file and place.page < count:
            pages[place.plane][place.moment] = place.page
    first = min(pages, default=None)
    in_time = sorted((place.moment, place.file or name) for place in places if place.plane == first)
    files = list(dict.fromkeys(file for _, file in in_time))
    moments = int(pixels.attrib["SizeT" if int(pixels.attrib["SizeT"]) > 1 else "SizeZ"])
    return Layout(dict(pages), files, len(images), moments, _times(pixels)) if first else None


def axes_of(pixels: Mapping[str, str], samples: int) -> list[tuple[str, int]]:
    """The letters and lengths of the axes along which pages follow each other, by the attributes of Pixels."""
    order = [axis for axis in reversed(pixels.get("DimensionOrder", "")) if pixels.get(f"Size{axis}", "").isdecimal()]
    lengths = {axis: int(pixels[f"Size{axis}"][:9]) // (samples if axis == "C" else 1) for axis in order}
    return [(axis, length) for axis, length in lengths.items() if axis not in "YX" and length > 1]


def _times(pixels: ET.Element) -> dict[Plane, dict[int, float]]:
    """The attribute DeltaT in seconds, by plane and moment."""
    times: dict[Plane, dict[int, float]] = {}
    for element in pixels.iterfind("{*}Plane[@DeltaT]"):
        with contextlib.suppress(ValueError):
            c, z, t = (int(element.get(f"The{axis}", 0)) for axis in "CZT")
            time = float(element.attrib["DeltaT"]) * (seconds(element.get("DeltaTUnit", "s")) or math.nan)
            if int(pixels.attrib["SizeT"]) > 1 and math.isfinite(time):
                times.setdefault((c, z), {})[t] = time
    return times


def _places(pixels: ET.Element, own: set[tuple[str | None, str]], count: int, samples: int) -> Iterator[_Place]:
    """Where the planes of an image are. Of each element about another file, only the first plane is given."""
    sizes = {axis: int(pixels.attrib[f"Size{axis}"]) for axis in "CZT"}
    sizes["C"] = max(1, sizes["C"] // samples)  # RGB is one page
    if sizes["T"] * sizes["Z"] == 1:  # tifffile calls an unnamed axis channels
        return
    order, total = pixels.attrib["DimensionOrder"][2:], sizes["C"] * sizes["Z"] * sizes["T"]
    strides = dict(zip(order, (1, sizes[order[0]], sizes[order[0]] * sizes[order[1]]), strict=True))
    left = count  # no file has more planes than pages, whatever it declares
    for data in pixels.iterfind("{*}TiffData"):
        reference = data.find("{*}UUID")
        file = None if reference is None else (reference.get("FileName"), (reference.text or "").strip())
        other = "" if file is None or file in own else file[0] or file[1]
        start = sum(int(data.get(f"First{axis}", 0)) * strides[axis] for axis in order)
        planes = min(int(data.get("PlaneCount", 1 if "IFD" in data.attrib else count)), total - start)
        planes = min(planes, 1 if other else left)
        left -= 0 if other else planes
        for step in range(planes):
            c, z, t = ((start + step) // strides[axis] % sizes[axis] for axis in "CZT")
            plane, moment = ((c, z), t) if sizes["T"] > 1 else ((c, 0), z)
            yield _Place(other, int(data.get("IFD", 0)) + step, plane, moment)
