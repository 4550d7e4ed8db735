"""labelme: one JSON file per frame, in raster pixels. Shapes with one label and one ``group_id`` are one thing."""

import base64
import logging
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Any

import cv2
import numpy as np

from everypoint.data.marks.mark import Mark
from everypoint.data.marks.shapes import checked_text, mask_of, rle_of
from everypoint.data.marks.source import Detection, MarkSource, boxed, name_in, outlined
from everypoint.data.video.paths import shown

BOXES = ("rectangle", "oriented_rectangle", "rotation")
CIRCLE_CORNERS = 64

log = logging.getLogger(__name__)


def read(source: MarkSource, data: dict[str, Any], t: int) -> list[Detection]:
    """Read the shapes of one frame."""
    scale = source.scale_of(data.get("imageWidth"), data.get("imageHeight"))
    things = defaultdict(list)
    for index, shape in enumerate(data["shapes"]):
        label = name_in(shape["label"])
        group = name_in(shape.get("group_id"))
        if label not in ("__ignore__", "_background_"):
            things[(f"{label}-{group}", -1) if group else (label, index)].append(shape)
    return [Detection(mark) for (name, _), shapes in things.items() for mark in _marks(source, name, t, shapes, scale)]


def _marks(
    source: MarkSource, name: str, t: int, shapes: Sequence[dict[str, Any]], scale: np.ndarray
) -> Iterator[Mark]:
    """The marks of one object's shapes: its clicks, and its mask or else its box."""
    corners = []
    polygons = []
    patches = []
    for shape in shapes:
        kind = shape.get("shape_type") or "polygon"
        points = np.array(shape["points"], float).reshape(-1, 2)
        if kind == "point":
            yield boxed(name, t, points * scale)._replace(x2=None, y2=None)
        elif kind in BOXES:
            corners.append(points)
        elif kind == "mask":
            patches.append(_placed(shape["mask"], points[0], scale, source.meta.original_size))
        elif kind in ("polygon", "circle"):
            polygons.append(points if kind == "polygon" else _circle(*points))
        else:
            log.warning("%s: the %.20s of %.40r is left out; draw a polygon", source.name, shown(kind), name)
    if patches:
        patches += [mask_of(checked_text([polygon * scale]), source.meta.original_size) for polygon in polygons]
        mask = np.logical_or.reduce(patches)
        yield boxed(name, t, np.reshape(cv2.boundingRect(mask.view(np.uint8)), (2, 2)).cumsum(0), rle_of(mask))
    elif polygons:
        yield outlined(name, t, polygons, scale)
    elif corners:
        yield boxed(name, t, np.concatenate(corners) * scale)


def _circle(centre: np.ndarray, rim: np.ndarray) -> np.ndarray:
    angles = np.linspace(0, 2 * np.pi, CIRCLE_CORNERS, endpoint=False)
    return centre + np.linalg.norm(rim - centre) * np.column_stack([np.cos(angles), np.sin(angles)])


def _placed(png: str, corner: np.ndarray, scale: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Decode a base64 PNG mask, and place it at ``corner`` in a mask bool [H, W] of the whole frame."""
    data = base64.b64decode(png)
    if not data or (patch := cv2.imdecode(np.frombuffer(data, np.uint8), cv2.IMREAD_GRAYSCALE)) is None:
        raise ValueError("a mask is not an image")
    to_frame = np.column_stack([np.diag(scale), (np.trunc(corner) + 0.5) * scale - 0.5])
    return cv2.warpAffine(patch, to_frame, size[::-1], flags=cv2.INTER_NEAREST) > 0
