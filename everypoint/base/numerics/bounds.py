"""Validates the frame numbers and the points that users pass to clips, models, dense tracks and tracks.

All of these accept Python's numbers, arrays, tensors and iterables of them, and raise the same errors.
"""

import logging
import math
import reprlib
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from everypoint.base.numerics.conversion import to_numpy
from everypoint.errors import InputError

QUERY, POSITION, CANONICAL = ("t", "x", "y"), ("x", "y"), ("x", "y", "z")  # the coordinates of a point
CORNER = 1 / 30  # of the frame; positions in inches or centimetres of a print end up there

logger = logging.getLogger(__name__)


class VideoBounds(NamedTuple):
    """The number of a video's frames in use, and their original ``size`` (H, W). Methods raise :class:`InputError`."""

    name: str
    frames: int
    size: tuple[int, int]

    @classmethod
    def of_result(cls, meta: Mapping[str, Any], frames: int, size: tuple[int, int]) -> VideoBounds:
        """The bounds of tracks with this ``meta``."""
        return cls(meta.get("video", "the video"), frames, size)

    def frame_numbers(self, values: Any) -> np.ndarray:
        """Frame numbers of any shape as int64. They may be whole floats, and never count from the end."""
        numbers = as_numbers(values)
        if numbers is None:
            raise InputError(f"{reprlib.repr(values)} is no frame number", self._frame_range)
        if (wrong := ~self._is_frame(numbers)).any():
            raise InputError(f"{self.name} has no frame {numbers[wrong][0]:.10g}", self._frame_range)
        return numbers.astype(np.int64)

    def frame(self, value: Any) -> int:
        """One frame number."""
        numbers = self.frame_numbers(value)
        if numbers.size != 1:
            raise InputError(f"there are {numbers.size} frame numbers", cure="pass one")
        return int(numbers.item())

    def by_frame[Value](self, values: Mapping[Any, Value]) -> dict[int, Value]:
        """A mapping whose keys are frame numbers, with plain integers as keys."""
        return {self.frame(frame): value for frame, value in values.items()}

    def queries(self, points: Any) -> np.ndarray:
        """Rows (t, x, y) inside the video, as float32 [N, 3]."""
        rows = as_points(points, QUERY)
        if not rows.size:
            return np.zeros((0, 3), np.float32)
        if rows.ndim != 2 or rows.shape[1] != len(QUERY):
            raise _wrong_shape(rows.shape, QUERY)
        (t, x, y), (height, width) = rows.T, self.size
        inside = self._is_frame(t) & (x >= 0) & (x <= width) & (y >= 0) & (y <= height)  # False for NaN
        if not inside.all():
            wrong = ", ".join(f"{value:g}" for value in rows[inside.argmin()])
            why = f"t, x, y must lie in its {self.frames} frames of {width}x{height} pixels"
            raise InputError(f"point ({wrong}) is not in the video", why)
        return rows.astype(np.float32)

    def positions_in(self, frame: int, points: Any) -> np.ndarray:
        """Points inside one frame, as float32 [N, 2], from positions [..., 2] or from rows (t, x, y) of that frame."""
        rows = as_points(points, QUERY)
        if rows.shape[-1:] == (len(POSITION),):
            rows = np.insert(rows.reshape(-1, 2), 0, frame, axis=1)
        queries = self.queries(rows)
        if (others := queries[queries[:, 0] != frame]).size:
            what = f"a point lies in frame {others[0, 0]:g}, but only frame {frame} is tracked"
            raise InputError(what, cure="pass positions [N, 2] of that frame")
        self.check_scale_leniently("these points", queries[:, 1:])
        return queries[:, 1:]

    def check_scale_leniently(self, name: str, xy: np.ndarray) -> None:
        """As :meth:`check_scale`, but a single position only gets a warning, since it may mean the first pixel."""
        if len(xy) and (xy == xy[0]).all() and _is_in_first_pixel(xy):
            logger.warning("(%g, %g) lies in the first pixel; x and y are pixels, and do not go from 0 to 1", *xy[0])
        else:
            self.check_scale(name, xy)

    def check_scale(self, name: str, xy: np.ndarray) -> None:
        """Refuse positions [N, 2] that all lie in the first pixel, and warn of those that all lie near it."""
        height, width = self.size
        if _is_in_first_pixel(xy):
            why = "all points lie in the first pixel, so x and y seem to go from 0 to 1"
            cure = f"multiply x by {width} and y by {height}, or convert their unit"
            raise InputError(f"{name} cannot be used", why, cure)
        if (xy % 1).any() and (xy <= CORNER * max(width, height)).all():
            message = "%s: all points lie in the upper left corner; are x and y in another unit than pixels?"
            logger.warning(message, name)

    def _is_frame(self, numbers: np.ndarray) -> np.ndarray:
        return np.asarray((numbers >= 0) & (numbers < self.frames) & (numbers == np.floor(numbers)))

    @property
    def _frame_range(self) -> str:
        return f"its {self.frames} frames in use are 0 to {self.frames - 1}"


def as_numbers(values: Any) -> np.ndarray | None:
    """Real numbers of any shape as float64; None for anything else, such as truth values or rows of unequal length."""
    try:
        array = to_numpy(list(values) if isinstance(values, Iterator) else values)
        return None if values is None or array.dtype.kind in "bcmM" else array.astype(np.float64)
    except TypeError, ValueError, OverflowError:
        return None


def as_points(points: Any, coordinates: Sequence[str]) -> np.ndarray:
    """Points as float64, in the shape in which they were given. Columns named x and y count by their names."""
    columns = list(getattr(points, "columns", ()))
    if {"x", "y"} <= {str(name).lower() for name in columns}:
        ranks = {"x": 1, "y": 2, "z": 3}
        points = points[sorted(columns, key=lambda name: ranks.get(str(name).lower(), 0))]
    numbers = as_numbers(points)
    if numbers is None:
        raise InputError("points are not rows of numbers", _expected(coordinates))
    return numbers


def check_finite_points(points: Any, coordinates: Sequence[str]) -> None:
    """Validate an array or a tensor [..., C] of points that may lie outside the frame. A tensor is not copied."""
    if tuple(points.shape[-1:]) != (len(coordinates),):
        raise _wrong_shape(points.shape, coordinates)
    if not (abs(points) < math.inf).all():
        raise InputError("some points are NaN or infinite")


def _is_in_first_pixel(xy: np.ndarray) -> bool:
    """Whether positions look as if they went from 0 to 1."""
    return bool((xy % 1).any() and xy.max() <= 1)


def _wrong_shape(shape: Sequence[int], coordinates: Sequence[str]) -> InputError:
    return InputError(f"points have the shape {list(shape)}", _expected(coordinates))


def _expected(coordinates: Sequence[str]) -> str:
    return f"each must be ({', '.join(coordinates)})"
