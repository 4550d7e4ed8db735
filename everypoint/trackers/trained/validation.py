"""Validates what a tracker's function returns, and names the usual mistakes of an adapter."""

import functools
import logging
from typing import Any

import numpy as np

from everypoint.plugins import TrackerError

MAX_QUERY_ERROR = 0.02  # distance of a track from its query, as a share of the frame's longer side
CLEARLY_CLOSER = 10  # factor by which another reading of the positions must be closer to the queries
MIN_QUERIES = 4  # fewer may all be occluded by chance

_warn_once = functools.cache(logging.getLogger(__name__).warning)


def validated(name: str, result: Any, shape: tuple[int, ...], queries: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Positions [T, N, 2] and visibility [T, N] as float32, from a call with frames of ``shape`` and queries [N, 3].

    Raises :class:`TrackerError` if the result has another form.
    """
    what = f"the tracker {name} returned"
    _check_count(what, result, 2, "return positions [T, N, 2] and visibility [T, N]")
    given = f"{shape[0]} frames and {len(queries)} queries"
    xy = _array(result[0], (shape[0], len(queries), 2), f"{what} positions", given)
    visibility = _array(result[1], (shape[0], len(queries)), f"{what} visibility", given)
    _check_values(what, xy, visibility)
    at_queries = queries[:, 0].astype(int), np.arange(len(queries))
    _check_axes(what, xy, at_queries, queries[:, 1:], shape[1:3])
    if len(queries) >= MIN_QUERIES and (visibility[at_queries] < 0.5).all():
        _warn_once(f"{what} points that are all occluded at their queries; return visibility, not occlusion.")
    return xy, visibility


def validated_step(name: str, result: Any, points: int) -> tuple[np.ndarray, np.ndarray, Any]:
    """Positions [N, 2], visibility [N] and the state, from one call of a stateful function.

    The arrays are copies, since the function may change its own in the next call.
    """
    what, given = f"the tracker {name} returned", f"one frame and {points} queries"
    _check_count(what, result, 3, "return positions [N, 2], visibility [N] and the state")
    xy = _array(result[0], (points, 2), f"{what} positions", given)
    visibility = _array(result[1], (points,), f"{what} visibility", given)
    _check_values(what, xy, visibility)
    return xy.copy(), visibility.copy(), result[2]


def _check_count(what: str, result: Any, count: int, cure: str) -> None:
    if not isinstance(result, (tuple, list)):
        raise TrackerError(f"{what} one {type(result).__name__}", cure=cure)
    if len(result) != count:
        raise TrackerError(f"{what} {len(result)} values", cure=cure)


def _check_values(what: str, xy: np.ndarray, visibility: np.ndarray) -> None:
    if (~np.isfinite(xy).all(-1) & (visibility != 0)).any():
        raise TrackerError(f"{what} positions that are not numbers", "only a point with visibility 0 may have none")
    if not ((visibility >= 0) & (visibility <= 1 + 1e-5)).all():  # interpolated probabilities have rounding errors
        span = f"from {visibility.min():.3g} to {visibility.max():.3g}"
        raise TrackerError(f"{what} visibility {span}", cure="return booleans or probabilities, not logits")


def _array(values: Any, shape: tuple[int, ...], what: str, given: str) -> np.ndarray:
    """An array, a tensor on any device or a list as float32, which must have this shape."""
    try:
        array = np.asarray(values.detach().float().cpu() if hasattr(values, "detach") else values, np.float32)
    except (TypeError, ValueError) as error:
        raise TrackerError(f"{what} in a form that is no array", str(error)) from error
    if array.shape == shape:
        return array
    cure = ""
    if array.shape == (*reversed(shape[:2]), *shape[2:]):
        cure = "swap the first two axes"
    elif array.ndim > len(shape) and 1 in array.shape:
        cure = "remove the axis of length 1"
    why = f"{given} need {list(shape)}"
    raise TrackerError(f"{what} of shape {list(array.shape)}", why, cure)


def _check_axes(
    what: str, xy: np.ndarray, at_queries: tuple[np.ndarray, np.ndarray], points: np.ndarray, size: tuple[int, ...]
) -> None:
    """Refuse tracks that pass through their query ``points`` [N, 2] only if they are read in another way."""

    def distance(positions: np.ndarray) -> float:
        return float(np.median(np.linalg.norm(positions - points, axis=-1)))

    found = xy[at_queries]
    if distance(found) <= MAX_QUERY_ERROR * max(size):
        return
    readings = {
        "as (y, x); return (x, y)": found[:, ::-1],
        "from 0 to 1; return pixels": found * size[::-1],
        "relative to the queries; add the queries": found + points,
    }
    if xy.shape[0] == xy.shape[1]:
        readings["as [N, T, 2]; swap the first two axes"] = xy.swapaxes(0, 1)[at_queries]
    mistake = min(readings, key=lambda key: distance(readings[key]))
    if CLEARLY_CLOSER * distance(readings[mistake]) < distance(found):
        raise TrackerError(f"{what} positions {mistake}")
    _warn_once(f"{what} tracks that miss their queries; check its weights, and the size that its positions refer to.")
