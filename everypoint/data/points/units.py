"""Units in tables of points, and how large a pixel is in them."""

import math
import re
import unicodedata
from pathlib import Path

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.paths import bytes_of, shown
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.units import MICROMETRES, micrometres
from everypoint.errors import InputError

FROM_1 = "from 1"  # in the place of a unit, behind the name of the column of frames
_TIMES = ("s", "ms", "sec", "second", "seconds", "msec", "minutes", "h", "hours")
_NO_UNIT = re.compile(r"px|pix|frame|from 0|^(index|number|no\.?|#|-|)$")
_BRACKETS = re.compile(r"(.*?)\s*[(\[]([^()\[\]]*)[)\]]")
_LAST_WORD = re.compile(r"(.+?)(?:[\s_/,]+(?:in )?|(?=px$|pixels?$))([^\s_/,]+)")
LONGEST = 80  # characters of a column's name that may have a unit


def name_and_unit(cell: str) -> tuple[str, str]:
    """A cell of a header in lower case, split. Frames and pixels are no unit.

    >>> [name_and_unit(cell) for cell in ("X (mm)", "x_cm", "Y [px]", "track_id")]
    [('x', 'mm'), ('x', 'cm'), ('y', ''), ('track_id', '')]
    """
    text = _folded(cell)
    if len(text) > LONGEST:
        return text, ""
    if match := _BRACKETS.fullmatch(text):
        unit = match[2].strip()
        return match[1], FROM_1 if unit.endswith(FROM_1) else "" if _NO_UNIT.search(unit) else unit
    if (match := _LAST_WORD.fullmatch(text)) and (unit_in(match[2]) or match[2] in ("px", "pixel", "pixels")):
        return match[1], unit_in(match[2])
    return text, ""


def unit_in(cell: str) -> str:
    """The unit in a cell below the header: a known one, or anything in brackets.

    >>> [unit_in(cell) for cell in ("(micron)", "mm", "[pixels]", "horizontal")]
    ['micron', 'mm', '', '']
    """
    text = _folded(cell)
    if text.startswith(("(", "[")):
        return name_and_unit(text)[1]
    return text if _metres(text) or text in (*_TIMES, FROM_1) else ""


def _folded(text: str) -> str:
    return unicodedata.normalize("NFKC", text).strip().casefold()


def _metres(unit: str) -> float | None:
    size = micrometres(_folded(unit))
    return size and size / 1e6


def pixel_in(units: tuple[str, str], file: str, meta: VideoMeta, entry: Entry | None) -> tuple[float, float]:
    """The width and height of a pixel in the units of x and y; raises :class:`InputError` if that is unknown."""
    unit = shown(max(units))
    if not unit:
        return 1.0, 1.0
    what, why = f"{file} cannot be used", f"its x and y are in {unit}"
    across, down = (_metres(name or max(units)) for name in units)
    if across is None or down is None:
        raise InputError(what, f"{why}, which is not a known unit of length", "write them in pixels")
    pixel = _pixel_in_metres(meta, entry)
    if pixel is None:
        cure = "write them in pixels, or draw a line of known length in the viewer (Scale, then Save)"
        raise InputError(what, f"{why}, and the size of a pixel of {meta.name} is unknown", cure)
    return pixel[0] / across, pixel[1] / down


def names_a_length(path: Path) -> bool:
    """Whether the start of a table has a unit of length, so that its points may depend on the video's scale."""
    try:
        start = bytes_of(path, 8192).replace(b"\0", b"").replace(b"\xc2\xb5", b"u").replace(b"\xb5", b"u")
    except InputError:  # its reader explains that
        return False
    cells = re.split(r'[,;|"\t\r\n]', start.decode(errors="ignore"))
    return any(_metres(name_and_unit(cell)[1] or unit_in(cell)) for cell in cells)


def own_pixel(meta: VideoMeta) -> tuple[tuple[float, float], str] | None:
    """The width and height of a pixel and their unit, if the video's file has them."""
    return ((meta.pixel_size[0], meta.pixel_size[1]), meta.unit) if meta.pixel_size else None


def _pixel_in_metres(meta: VideoMeta, entry: Entry | None) -> tuple[float, float] | None:
    """A pixel's width and height in metres, from the video's header or else from the scale in its measure file."""
    if (own := own_pixel(meta)) and (metres := _metres(own[1])):
        return own[0][0] * metres, own[0][1] * metres
    if entry is None or entry.measure is None:
        return None
    from everypoint.config.applications.measure import MeasureOptions
    from everypoint.config.load import checked, read_measure

    options = checked(MeasureOptions, read_measure(entry.measure), shown(entry.measure.name))
    if options.scale is None or len(options.scale.points) != 2 or options.lens:  # pixels then differ in size
        return None
    options.check_fits(meta.original_size)
    size = options.scale.lengths[0] * (MICROMETRES[options.scale.unit] / 1e6) / math.dist(*options.scale.points)
    return size, size
