"""Nodes to paste into Nuke. Its origin is the lower left corner of the frame, and angles go anticlockwise."""

import re
from collections.abc import Mapping

import numpy as np

from everypoint.applications.measure.plane import Plane
from everypoint.base.artifacts.rates import played
from everypoint.base.artifacts.stored_tracks import Tracks

COLUMNS = (  # of a Tracker's table, as Nuke saves it: type, whether it can be edited, width; names
    ("5 1 20", "enable"),
    ("3 1 75", "name"),
    ("2 1 58", "track_x track_y"),
    ("2 1 63", "offset_x offset_y"),
    ("4 1 27", "T R S"),
    ("2 0 45", "error"),
    ("1 1 0", "error_min error_max pattern_x pattern_y pattern_r pattern_t search_x search_y search_r search_t"),
    ("2 1 0", "key_track key_search_x key_search_y key_search_r key_search_t"),
    ("2 1 0", "key_track_x key_track_y key_track_r key_track_t key_centre_offset_x key_centre_offset_y"),
)


def tracker(tracks: Tracks, first: int) -> str:
    """One Tracker with all tracks, each disabled where it is hidden."""
    _, numbers, shown = played(tracks)
    numbers, seen, xy = first + numbers, tracks.seen[shown], _upward(tracks, tracks.xy[shown])
    columns = [
        f"{{ {kind} {name} {'e' if name == 'enable' else name} 1 }}"
        for kind, names in COLUMNS
        for name in names.split()
    ]
    rows, zero = [], f"{{curve K x{numbers[0]} 0}}"
    for n, name in enumerate(tracks.query_ids):
        on = seen[:, n]
        changes = np.diff(on, prepend=~on[0])
        plain = re.sub(r"[^\w ./-]", "_", str(name))  # Nuke would run what stands in square brackets
        x, y = (_curve(numbers[on], axis) for axis in xy[on, n].T)
        rest = f"{zero} {zero} 1 1 1 {zero} 0 0 -32 -32 32 32 -22 -22 22 22" + " {}" * 11
        rows.append(f' {{ {_curve(numbers[changes], on[changes], "K ")} "{plain}" {x} {y} {rest} }}')
    table = [f"{{ {{ 1 {len(columns)} {len(rows)} }}", "{ " + "\n".join(columns), "}", "{", *rows, "}", "}"]
    reference = numbers[np.abs(shown - tracks.queries[0, 0]).argmin()]
    middle = _pair(np.array(tracks.frame_size[::-1]) / 2)
    return _node("Tracker4", {"tracks": "\n".join(table), "reference_frame": str(reference), "center": middle})


def corner_pin(plane: Plane, first: int) -> str:
    """A CornerPin2D that lays a picture of the video's size on the surface. Pins go anticlockwise from lower left."""
    height, width = plane.tracks.frame_size
    pins = _upward(plane.tracks, plane.corners[:, ::-1])
    frame = np.array([(0, 0), (width, 0), (width, height), (0, height)])
    knobs = {f"to{n + 1}": _animated(plane, first, pins[:, n]) for n in range(4)} | {"invert": "false"}
    return _node("CornerPin2D", knobs | {f"from{n + 1}": _pair(frame[n]) for n in range(4)})


def transform(plane: Plane, first: int, stabilise: bool = False) -> str:
    """A Transform that moves a picture of the reference frame with the surface, or holds the video still."""
    position = _upward(plane.tracks, plane.position)
    values = {"translate": position - position[plane.frame], "rotate": -plane.rotation, "scale": plane.scale}
    knobs = {name: _animated(plane, first, value) for name, value in values.items()}
    return _node("Transform", knobs | {"center": _pair(position[plane.frame]), "invert_matrix": str(stabilise).lower()})


def _upward(tracks: Tracks, xy: np.ndarray) -> np.ndarray:
    return xy * np.array([1.0, -1.0]) + (0, tracks.frame_size[0])


def _pair(xy: np.ndarray) -> str:
    return f"{{{xy[0]:.4f} {xy[1]:.4f}}}"


def _curve(numbers: np.ndarray, values: np.ndarray, flag: str = "") -> str:
    keys = " ".join(
        f"x{number} {value:.6f}".rstrip("0").rstrip(".") for number, value in zip(numbers, values, strict=True)
    )
    return f"{{curve {flag}{keys}}}"


def _animated(plane: Plane, first: int, values: np.ndarray) -> str:
    _, numbers, shown = played(plane.tracks)
    known = plane.support[shown] > 0
    axes = values.reshape(len(values), -1)[shown[known]].T
    return "{" + " ".join(_curve(first + numbers[known], axis) for axis in axes) + "}"


def _node(kind: str, knobs: Mapping[str, str]) -> str:
    lines = "".join(f" {name} {value}\n" for name, value in knobs.items())
    return f"set cut_paste_input [stack 0]\npush $cut_paste_input\n{kind} {{\n{lines} name everypoint_{kind}_1\n}}\n"
