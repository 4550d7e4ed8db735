"""Runs a tracker's function that takes one frame at a time, and keeps a state between its calls."""

import logging
from collections import deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any

import numpy as np

from everypoint.base.track_arrays import batches
from everypoint.data.video.decoding.pixels import resize_frame
from everypoint.geometry import inside_index, scale_index
from everypoint.plugins import Tracker
from everypoint.trackers.causal import Estimates
from everypoint.trackers.trained.validation import validated, validated_step

MANY_STATES = 16  # of one stream, at which its user is warned

# A frame uint8 [H, W, 3], queries [N, 3] and the keyword ``state`` -> positions [N, 2], visibility [N], the next state
StepFunction = Callable[..., Any]

logger = logging.getLogger(__name__)


def track_in_steps(
    name: str, step: StepFunction, frames: Iterable[np.ndarray], queries: np.ndarray
) -> tuple[np.ndarray, np.ndarray]:
    """Positions [T, N, 2] and visibility [T, N] from one call per frame. No frame is kept."""
    positions, visibilities, state = [], [], None
    for frame in frames:
        xy, visibility, state = validated_step(name, step(frame, queries.copy(), state=state), len(queries))
        positions.append(xy)
        visibilities.append(visibility)
    return np.stack(positions), np.stack(visibilities)


@dataclass
class _Group:
    """Points that have started together, and share a state. Positions are in the function's coordinates."""

    queries: np.ndarray  # float32 [n, 3]
    state: Any
    xy: np.ndarray  # float32 [n, 2]
    visibility: np.ndarray  # float32 [n]
    alive: np.ndarray  # int [m], the points that have not been ended; the state still has all


class StreamedFunction:
    """A stateful function as a :class:`everypoint.trackers.causal.CausalTracker`.

    Points cannot join a state that exists, so those of each :meth:`add` get their own. It ends with the last of them.

    Args:
        name: of the tracker, for messages.
        step: does the tracking.
        threshold: the least visibility that counts as visible.
        traits: what the function needs. Without a ``size``, all frames get that of the first one.
        history: frames before the newest in which points may still start.
    """

    def __init__(self, name: str, step: StepFunction, threshold: float, traits: Tracker, history: int) -> None:
        self._name, self._step, self._threshold, self._traits = name, step, threshold, traits
        self._first_centre = 0.5 if traits.coordinates == "raster" else 0.0
        self._frames: deque[np.ndarray] = deque(maxlen=history + 1)  # at the function's size
        self._size = self._input_size = (1, 1)
        self._groups: list[_Group] = []
        self._has_warned = False

    def step(self, frame: np.ndarray) -> None:
        """Move all points into the next frame."""
        self._size = frame.shape[:2]
        if not self._frames:
            self._input_size = self._traits.size or self._size
        self._frames.append(np.array(resize_frame(frame, self._input_size), order="C"))  # the caller may reuse it
        for group in self._groups:
            self._advance(group, self._frames[-1])

    def add(self, xy: np.ndarray, ago: int = 0) -> None:
        """Start points so many frames ago, and track them up to the newest frame."""
        points = scale_index(xy, self._size, self._input_size) + self._first_centre
        at_once = self._traits.points_at_once or len(points)
        self._groups += [self._start(points[rows], ago) for rows in batches(len(points), at_once)]
        if len(self._groups) >= MANY_STATES and not self._has_warned:
            self._has_warned = True
            message = "%s now runs %d times per frame, once for each set of points; add points together, or end some."
            logger.warning(message, self._name, len(self._groups))

    def keep(self, kept: np.ndarray) -> None:
        """End all points but those for which ``kept`` [N] is true."""
        for group in self._groups:
            own, kept = np.split(kept, [len(group.alive)])
            group.alive = group.alive[own]
        self._groups = [group for group in self._groups if len(group.alive)]

    def estimates(self) -> Estimates:
        """The points in the newest frame. Their confidence is the function's visibility."""
        xy = np.concatenate([np.zeros((0, 2), np.float32), *(of.xy[of.alive] for of in self._groups)])
        visibility = np.concatenate([np.zeros(0, np.float32), *(of.visibility[of.alive] for of in self._groups)])
        xy = scale_index(xy - self._first_centre, self._input_size, self._size).astype(np.float32)
        visible = (visibility >= self._threshold) & inside_index(xy, *self._size)
        return Estimates(xy, visible, visibility, np.full_like(visibility, np.nan))

    def _start(self, points: np.ndarray, ago: int) -> _Group:
        first, *later = list(self._frames)[-1 - ago :]
        count = len(points)
        queries = np.column_stack([np.zeros(count), points]).astype(np.float32)
        xy, visibility, state = validated_step(self._name, self._step(first, queries.copy(), state=None), count)
        validated(self._name, (xy[None], visibility[None]), (1, *first.shape), queries)  # which checks the axes
        group = _Group(queries, state, queries[:, 1:], np.ones(count, np.float32), np.arange(count))
        for frame in later:
            self._advance(group, frame)
        return group

    def _advance(self, group: _Group, frame: np.ndarray) -> None:
        result = self._step(frame, group.queries.copy(), state=group.state)
        xy, group.visibility, group.state = validated_step(self._name, result, len(group.queries))
        group.xy = np.where(np.isfinite(xy).all(-1, keepdims=True), xy, group.xy)  # a lost point stays where it was
