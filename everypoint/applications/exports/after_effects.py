"""Keyframes to paste onto a layer of After Effects. Its y goes down, and angles go clockwise."""

from collections.abc import Iterable

import numpy as np

from everypoint.applications.measure.plane import Plane
from everypoint.applications.measure.units import pixel_aspect
from everypoint.base.artifacts.rates import played
from everypoint.base.artifacts.stored_tracks import Tracks

PIXELS, PERCENT = ("\t".join(f"{axis} {unit}" for axis in "XYZ") for unit in ("pixels", "percent"))
Property = tuple[str, str, list[str]]  # its name, the names of its columns, and their cells in each frame


def position(tracks: Tracks, column: int, first: int = 0) -> str:
    """One track as the position of a layer, in each frame in which it is visible."""
    return _text(tracks, first, tracks.seen[:, column], [_place("Position", tracks.xy[:, column])])


def corner_pin(plane: Plane, first: int) -> str:
    """The effect Corner Pin, whose pins are upper left, upper right, lower left and lower right."""
    name = "Effects\tADBE Corner Pin #1\tADBE Corner Pin-"
    pins = [[f"{x:.4f}\t{y:.4f}" for x, y in plane.corners[:, corner]] for corner in (0, 1, 3, 2)]
    properties = [(f"{name}{n:04d}", "X pixels\tY pixels", cells) for n, cells in enumerate(pins, 1)]
    return _text(plane.tracks, first, plane.support > 0, properties)


def transform(plane: Plane, first: int, stabilise: bool = False) -> str:
    """Moves a layer with a picture of the reference frame with the surface, or holds the video's layer still."""
    way = -1 if stabilise else 1
    anchor, place = (np.broadcast_to(plane.position[plane.frame], plane.position.shape), plane.position)[::way]
    properties = [
        _place("Anchor Point", anchor),
        _place("Position", place),
        ("Transform\tScale", PERCENT, [f"{size:.5f}\t{size:.5f}\t100" for size in 100 * plane.scale**way]),
        ("Transform\tRotation", "degrees", [f"{angle:.5f}" for angle in way * plane.rotation]),
    ]
    return _text(plane.tracks, first, plane.support > 0, properties)


def _place(name: str, xy: np.ndarray) -> Property:
    return f"Transform\t{name}", PIXELS, [f"{x:.4f}\t{y:.4f}\t0" for x, y in xy.tolist()]


def _text(tracks: Tracks, first: int, known: np.ndarray, properties: Iterable[Property]) -> str:
    """Pasted keyframes begin at the time indicator, whatever their numbers. So the video's first frame has one."""
    rate, numbers, shown = played(tracks)
    keys = [(first + number, t) for number, t in zip(numbers.tolist(), shown.tolist(), strict=True) if known[t]]
    if keys and keys[0][0] != first:
        keys.insert(0, (first, keys[0][1]))
    aspect = f"{pixel_aspect(tracks):g}"
    head = {
        "Units Per Second": f"{rate:.5f}".rstrip("0").rstrip("."),
        "Source Width": tracks.frame_size[1],
        "Source Height": tracks.frame_size[0],
        "Source Pixel Aspect Ratio": aspect,
        "Comp Pixel Aspect Ratio": aspect,
    }
    lines = ["Adobe After Effects 8.0 Keyframe Data", "", *(f"\t{key}\t{value}" for key, value in head.items()), ""]
    for name, columns, cells in properties:
        lines += [name, f"\tFrame\t{columns}\t", *(f"\t{number}\t{cells[t]}\t" for number, t in keys), ""]
    return "\n".join([*lines, "End of Keyframe Data", ""])
