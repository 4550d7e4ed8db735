"""Cues against a change of identity. A twin looks as right as the point itself, so only the way to it can tell."""

import numpy as np

from everypoint.base.array_trees import by_frame
from everypoint.geometry import length
from everypoint.trackers.alignment.patch_loops import sample
from everypoint.trackers.alignment.patches import warps
from everypoint.trackers.confidence.regression import Predictors

RADIUS_SAMPLES, SPACING_PX = 1, 2.0  # of the patches that are compared
MAX_JOLT_UNITS = 256


def twin_cues(
    images: np.ndarray, xy: np.ndarray, queries: np.ndarray, unit: float, colours: np.ndarray | None = None
) -> Predictors:
    """Cues [K, T, N] of candidates [K, T, N, 2] for queries [N, 3], with a ``unit`` of length in px.

    A resting twin was already in its place in the query's frame. Jumping to a moving twin changes the velocity
    abruptly, which is called a jolt. ``colours`` replace the :func:`colours_at` the queries.
    """
    was_unlike, has_changed = _of_places(images, xy, queries, colours)
    steps = np.pad(np.diff(xy, axis=1), ((0, 0), (1, 1), (0, 0), (0, 0)), "edge")
    jolt = np.log1p((length(np.diff(steps, axis=1)) / unit).clip(max=MAX_JOLT_UNITS))
    worst_jolt = highest_so_far(jolt, queries)
    return {
        "place was unlike the query": was_unlike,
        "place has changed": has_changed,
        "worst jolt": worst_jolt - 1.5,
        "worst jolt above the usual": worst_jolt - np.median(jolt, axis=1, keepdims=True) - 1,
    }


def on_resting_twin(images: np.ndarray, xy: np.ndarray, queries: np.ndarray, own_px: float) -> np.ndarray:
    """Where tracks [T, N, 2] lie on another thing that looked like their query, and has not moved since.

    Within ``own_px`` of the query, that is taken for the query's own thing.
    """
    is_equal = np.maximum(*_of_places(images, xy[None], queries))[0] < 0  # about six levels
    return is_equal & (length(xy - queries[:, 1:]) > own_px)


def colours_at(images: np.ndarray, queries: np.ndarray) -> np.ndarray:
    """The few colours [N, P] at queries [N, 3] by which twins are recognised."""
    return by_frame(queries[:, 0], lambda t, rows: _colours(images[t], queries[rows, 1:]))


def _of_places(
    images: np.ndarray, xy: np.ndarray, queries: np.ndarray, colours: np.ndarray | None = None
) -> list[np.ndarray]:
    """Two cues: how places [K, T, N, 2] in the query's frame differ from the query, and from their own frames."""
    own, now = queries[:, 0].astype(int), np.stack([_colours(images[t], xy[:, t]) for t in range(xy.shape[1])], 1)
    in_query_frame, query_colours = np.empty_like(now), colours_at(images, queries) if colours is None else colours
    for t in np.unique(own):
        in_query_frame[:, :, own == t] = _colours(images[t], xy[:, :, own == t])
    return [np.log1p(np.abs(in_query_frame - other).mean(-1)) - 2 for other in (query_colours, now)]


def _colours(image: np.ndarray, xy: np.ndarray) -> np.ndarray:
    """The flattened patches [..., P] around points [..., 2]."""
    return sample(image, warps(xy.reshape(-1, 2), SPACING_PX * np.eye(2)), RADIUS_SAMPLES).reshape(*xy.shape[:-1], -1)


def highest_so_far(values: np.ndarray, queries: np.ndarray) -> np.ndarray:
    """The maximum of values [..., T, N] from each query's frame to each frame. It is at least 0, and skips NaN."""
    away = np.arange(values.shape[-2])[:, None] - queries[:, 0]
    forwards, backwards = np.where(away > 0, values, 0), np.flip(np.where(away < 0, values, 0), -2)
    return np.fmax.accumulate(forwards, -2) + np.flip(np.fmax.accumulate(backwards, -2), -2)
