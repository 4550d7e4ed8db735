"""Which columns of a table hold the frame, the identity and the box, under the names that programs give them."""

import logging
import re
from typing import Literal, NamedTuple

from everypoint.data.marks.mark import Mark
from everypoint.data.points.table import FRAME, Sheet, Table, plain
from everypoint.data.points.units import name_and_unit
from everypoint.data.video.paths import shown
from everypoint.errors import InputError

_GEOMETRY = {
    "x": "x",
    "y": "y",
    "x0": "x0",
    "y0": "y0",
    "x1": "x1",
    "y1": "y1",
    "left": "left xmin minx xtl tlx xleft topleftx bx",
    "top": "top ymin miny ytl tly ytop toplefty by",
    "x2": "x2 right xmax maxx xbr brx xright bottomrightx",
    "y2": "y2 bottom ymax maxy ybr bry ybottom bottomrighty",
    "cx": "cx xc xcenter xcentre centerx centrex",
    "cy": "cy yc ycenter ycentre centery centrey",
    "width": "w width",
    "height": "h height",
}
_FORMS = ("bb{}", "bbox{}", "box{}", "bbox.{}", "box.{}", "{}", "{}norm", "{}n")
NAMES = {key: tuple(form.format(of) for form in _FORMS for of in text.split()) for key, text in _GEOMETRY.items()} | {
    "t": (*FRAME, "frameidx", "framenum", "framenr", "t"),
    "image": ("image", "imagename", "imagepath", "imageid", "filename", "file"),
    "object": (
        "object",
        "objectid",
        "objid",
        "trackid",
        "trackerid",
        "trackingid",
        "instanceid",
        "id",
        "track",
        "name",
    ),
    "category": ("classname", "label", "name", "category", "categoryname", "class", "classid", "categoryid", "cls"),
    "track": ("trackid", "trackerid"),
    "score": ("score", "confidence", "conf"),
    **{name: (name,) for name in ("inside", "answer", "ends", "segmentation")},
    "mask_number": ("masknumber",),
}
READ_FIRST = {
    *Mark._fields,
    *(name for key in (*_GEOMETRY, "t", "mask_number") for name in NAMES[key]),
}  # beside or instead of ours
_LOOKS_LIKE_GEOMETRY = re.compile(
    r"(bb|b?box|bounding|rect|roi|poly|coord|xy|tlwh|tlbr|ltwh|ltrb).*|(d|size|start|end)?[xy](\d+|size|start|end)?"
    r"|(?!im|frame|video).*(width|height)|r|radius|diameter|size|angle|rotation|theta"
)
CURE = "call the columns of a box x1,y1,x2,y2 or left,top,width,height or cx,cy,width,height"

log = logging.getLogger(__name__)


class Layout(NamedTuple):
    """How a table gives positions. ``columns`` are keys of :data:`NAMES`: two for a point, four for a box."""

    kind: Literal["corners", "corner and size", "centre and size", "point"]
    columns: tuple[str, ...]


_CORNERS = (("left", "top"), ("x1", "y1"), ("x0", "y0"))
LAYOUTS = (  # the clearest first: beside a whole box, x and y may be its centre
    *(Layout("corners", (*first, "x2", "y2")) for first in (*_CORNERS, ("x", "y"))),
    Layout("corners", ("x0", "y0", "x1", "y1")),
    *(Layout("corner and size", (*first, "width", "height")) for first in _CORNERS),
    Layout("centre and size", ("cx", "cy", "width", "height")),
    Layout("corner and size", ("x", "y", "width", "height")),
    *(Layout("point", first) for first in (("x", "y"), ("cx", "cy"), *_CORNERS)),
)


def find_table(sheet: Sheet) -> tuple[Table, Layout] | None:
    """The table below the first line that names a frame and a position, if there is one."""
    for table in sheet.tables(NAMES):
        for layout in LAYOUTS:
            if table.columns.keys() >= set(layout.columns) and table.columns.keys() & {"t", "image"}:
                return table, layout
    return None


def no_header(sheet: Sheet) -> InputError:
    """The error about a file in which :func:`find_table` finds nothing."""
    best = max(sheet.tables(NAMES), key=lambda table: len(table.columns), default=None)
    if best is None or not best.columns:
        cure = "its first line must contain object,t,x,y, unless it is a file of MOT or YOLO"
        return InputError(f"{sheet.name} has no header", cure=cure)
    why = f"its columns are {shown(','.join(best.header))[:200]}"
    if best.columns.keys() & {"t", "image"}:
        return InputError(f"{sheet.name} has no positions", why, f"{CURE}, and those of a click x,y")
    return InputError(f"{sheet.name} has no frames", why, "add a column frame, from 0")


def is_result(table: Table) -> bool:
    """Whether this is the ``objects.csv`` of our results."""
    return {"number", "times", "area", "left"} <= set(map(plain, table.header))


def named(table: Table, columns: tuple[str, ...]) -> str:
    """The names of these columns as the header spells them, joined by commas for a message."""
    return shown(",".join(table.header[table.columns[key]].strip() for key in columns))


def check_unread(table: Table, layout: Layout) -> None:
    """Warn of unused columns that look like coordinates. Raises :class:`InputError` if they make it ambiguous."""
    names = [plain(name_and_unit(cell)[0]) for cell in table.header]
    known = {name for key in _GEOMETRY for name in NAMES[key]}
    used = {table.columns[key] for key in layout.columns}
    unread = [k for k, name in enumerate(names) if name in known or _LOOKS_LIKE_GEOMETRY.fullmatch(name)]
    listed = shown(",".join(table.header[k].strip() for k in unread if k not in used))[:200]
    read = named(table, layout.columns)
    if not listed and layout.columns in _CORNERS:
        log.warning("%s: %s is read as a click; for boxes, %s", table.name, read, CURE)
    if not listed or is_result(table):
        return
    if "x3" in names or (layout.kind == "point" and layout.columns in _CORNERS):
        raise InputError(f"{table.name} is ambiguous", f"it has {listed} beside {read}", CURE)
    if layout.kind == "point":
        log.warning("%s: %s is read as a click, without %s; for boxes, %s", table.name, read, listed, CURE)
    else:
        log.warning("%s: boxes are read from %s, without %s", table.name, read, listed)
