"""COCO: a data set, or a detector's list of results. Positions are raster pixels, and each image is a frame.

Its extensions for videos (TAO, CocoVID, YouTube-VIS) add a list of videos, and the frame number of each image.
"""

import logging
from collections.abc import Sequence
from typing import Any

import cv2
import numpy as np

from everypoint.data.marks.formats import youtube_vis
from everypoint.data.marks.formats.coco_images import frames_of, of_own_video
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.shapes import checked_text, mask_of
from everypoint.data.marks.source import MAX_NORMALISED, Detection, MarkSource, boxed, name_in, outlined
from everypoint.errors import InputError

IDENTITIES = ("name", "track_id", "instance_id", "object_id")  # COCO has none; these are the usual extensions
ANGLES = ("rotation", "angle", "theta")  # beside a box, each program means something else by them
TWO_CORNERS = 0  # Detectron2's bbox_mode for x1, y1, x2, y2

log = logging.getLogger(__name__)


def read(source: MarkSource, data: Any) -> list[Detection]:
    """Read the annotations of this video's images, except crowds."""
    if youtube_vis.fits(data):
        data = youtube_vis.as_coco(source, data)
    elif isinstance(data, list):
        ids = dict.fromkeys(one["image_id"] for one in data)
        data = {"annotations": data, "images": [{"id": key, "file_name": f"{key}.jpg"} for key in ids]}
        log.warning("%s has no list of images, so each image_id is read as the name of a frame", source.name)
    source.check_count(len(data["annotations"]))
    images = {image["id"]: image for image in data["images"]}
    frames = frames_of(source, of_own_video(source, data["images"], data.get("videos") or ()))
    annotations = _usable(source, data["annotations"], images, frames)
    categories = {one["id"]: one["name"] for one in data.get("categories", ())}
    if normalised := _are_normalised(annotations):
        log.warning("%s: boxes are read as left, top, width and height in shares of the frame", source.name)
    if angles := [key for key in ANGLES if any(one.get(key) and not one.get("segmentation") for one in annotations)]:
        raise _rotated_boxes(source, f"its boxes have the key {angles[0]}")
    found = []
    for one in annotations:
        image = images[one["image_id"]]
        scale = source.scale_of(image.get("width"), image.get("height"))
        pixels_per_unit = source.size / scale if normalised else np.ones(2)
        category = categories.get(one.get("category_id"), one.get("category_id"))
        mark = _mark(source, one, frames[image["id"]], pixels_per_unit, scale)
        found.append(Detection(mark, name_in(category), float(one.get("score", 1))))
    return found


def _usable(
    source: MarkSource, annotations: Sequence[dict[str, Any]], images: dict[Any, Any], frames: dict[Any, int]
) -> list[dict[str, Any]]:
    """The annotations of the images that have a frame, without crowds."""
    if unknown := [one["image_id"] for one in annotations if one["image_id"] not in images]:
        raise InputError(f"{source.name} cannot be used", f"it lacks the image {unknown[0]!r:.40}")
    own = [one for one in annotations if one["image_id"] in frames]
    # CVAT, which writes attributes, calls each painted mask a crowd.
    single = [one for one in own if not one.get("iscrowd") or "attributes" in one]
    if crowds := len(own) - len(single):
        log.warning("%s: crowds are left out (%d); set iscrowd to 0 for a single thing", source.name, crowds)
    return single


def _are_normalised(annotations: Sequence[dict[str, Any]]) -> bool:
    """Whether positions are shares of the image's width and height."""
    shapes = [shape for one in annotations for shape in _polygons(one) or [one.get("bbox")] if shape]
    return bool(shapes) and all(np.array(shape, float).max() <= MAX_NORMALISED for shape in shapes)


def _polygons(annotation: dict[str, Any]) -> list[Any]:
    """The outlines of an annotation; none if it has only a box or a run-length encoding."""
    segmentation = annotation.get("segmentation")
    return [polygon for polygon in segmentation if polygon] if isinstance(segmentation, list) else []


def _mark(
    source: MarkSource, annotation: dict[str, Any], t: int, pixels_per_unit: np.ndarray, scale: np.ndarray
) -> Mark:
    """The mark of an annotation. Its positions become pixels of its image, and then by ``scale`` those of the video."""
    attributes = annotation.get("attributes") or {}
    fields = annotation | attributes
    name = next((name for key in IDENTITIES if (name := name_in(fields.get(key)))), "")
    segmentation = annotation.get("segmentation")
    rle = segmentation if isinstance(segmentation, dict) else None
    if rle and not annotation.get("bbox"):
        mask = mask_of(checked_text(rle), source.meta.original_size)
        return boxed(name, t, np.reshape(cv2.boundingRect(mask.view(np.uint8)), (2, 2)).cumsum(0), rle)
    polygons = _polygons(annotation)
    if polygons and not _is_box(polygons):
        return outlined(name, t, polygons, pixels_per_unit * scale)
    box = np.array(polygons[0], float).reshape(-1, 2) if polygons else _two_corners(source, annotation)
    degrees = 0.0 if rle else float(attributes.get("rotation") or 0)
    return boxed(name, t, _rotated(box * pixels_per_unit, degrees) * scale, rle)


def _is_box(polygons: Sequence[Any]) -> bool:
    """Whether the outline is one upright rectangle. Converters repeat a box as its polygon."""
    corners = polygons[0]
    return len(polygons) == 1 and len(set(corners[::2])) == len(set(corners[1::2])) == 2 and len(corners) > 6


def _two_corners(source: MarkSource, annotation: dict[str, Any]) -> np.ndarray:
    """The upper left and the lower right corner [2, 2] of an annotation's box."""
    numbers = np.array(annotation["bbox"], float)
    if numbers.size == 5:
        raise _rotated_boxes(source, "its boxes have a fifth number")
    return numbers.reshape(2, 2) if annotation.get("bbox_mode") == TWO_CORNERS else numbers.reshape(2, 2).cumsum(0)


def _rotated_boxes(source: MarkSource, sign: str) -> InputError:
    why = f"{sign}, and programs disagree about the angle and the centre of a rotation"
    return InputError(f"{source.name} cannot be used", why, "write a rotated box as a polygon")


def _rotated(points: np.ndarray, degrees: float) -> np.ndarray:
    """The corners [4, 2] of the box around points [n, 2] after a clockwise rotation about its centre, as in CVAT."""
    if not degrees:
        return points
    cos, sin = np.cos(np.radians(degrees)), np.sin(np.radians(degrees))
    offsets = np.ptp(points, axis=0) / 2 * [[-1, -1], [1, -1], [1, 1], [-1, 1]]
    return (points.min(0) + points.max(0)) / 2 + offsets @ [[cos, sin], [-sin, cos]]
