"""The live tracker, for frames that arrive one at a time and for whole videos."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.host.progress import Progress
from everypoint.base.track_arrays import Follow, TracksWithError, batches
from everypoint.config.cost import LIVE_POINTS_PER_PASS
from everypoint.geometry import scale_index
from everypoint.trackers.causal import Estimates
from everypoint.trackers.live import templates
from everypoint.trackers.live.departure import frames_departed
from everypoint.trackers.live.frames import working_size
from everypoint.trackers.live.networks import Networks, load_networks
from everypoint.trackers.live.points import Points
from everypoint.trackers.live.scene import Observation, Scene
from everypoint.trackers.live.step import Choose, advance

if TYPE_CHECKING:
    import torch

    from everypoint.config.trackers import LivePreset
    from everypoint.trackers.track_inputs import TrackInputs

POINTS_PER_STEP = 128  # more would leave the processor's cache


class LiveTracker:
    """A :class:`.causal.CausalTracker`. ``first`` is the number of its first frame in the video."""

    def __init__(self, networks: Networks, history: int = 0, threads: int = 1, first: int = 0) -> None:
        self._networks, self._threads, self._first = networks, threads, first
        self._observations: deque[Observation] = deque(maxlen=history + 1)
        self._scene: Scene | None = None
        self._points: Points | None = None

    def step(self, frame: np.ndarray) -> None:
        """Move all points into the next frame. The first frame decides the working size."""
        self._size = frame.shape[0], frame.shape[1]
        if self._scene is None:
            describe, _, fine_flows = self._networks
            self._scene = Scene(working_size(self._size), describe, self._threads, self._first, fine_flows=fine_flows)
        self._observations.append(self._scene.observe(frame))
        if self._points is not None:
            self._advance(self._points, self._observations[-1])

    def add(self, xy: np.ndarray, ago: int = 0) -> None:
        """Start points in an earlier frame, and follow them to the newest one."""
        start, *later = list(self._observations)[-1 - ago :]
        new = Points.start(start, scale_index(xy.astype(np.float32), self._size, start.size))
        for seen in later:
            self._advance(new, seen)
        self._points = new if self._points is None else self._points.joined(new)

    def keep(self, kept: np.ndarray) -> None:
        """End all other points."""
        if self._points is not None:
            self._points = self._points.of(kept)

    def estimates(self) -> Estimates:
        """The points in the newest frame."""
        if (points := self._points) is None:
            return Estimates(np.zeros((0, 2), np.float32), np.zeros(0, bool), *np.zeros((2, 0), np.float32))
        seen = self._observations[-1]
        xy, error = scale_index(points.xy, seen.size, self._size), points.error * (max(self._size) / max(seen.size))
        is_present = points.departed_frames == 0
        return Estimates(xy, points.visible & is_present, points.confidence * is_present, error)

    def _advance(self, points: Points, seen: Observation) -> None:
        if len(points.xy):
            advance_all(points, seen, self._networks.choose)
            colours = templates.colours(seen, points.xy, points.shape)
            points.departed_frames[:] = frames_departed(points.template.colours, colours, points.departed_frames)


def advance_all(points: Points, seen: Observation, choose: Choose) -> None:
    """Move any number of points into the observed frame."""
    count = len(points.xy)
    for rows in batches(count, POINTS_PER_STEP):
        advance(points.of(rows) if count > POINTS_PER_STEP else points, seen, choose)


def open_causal(preset: LivePreset, device: torch.device | str, history: int, threads: int) -> LiveTracker:
    """See :class:`.causal.CausalTracker`."""
    return LiveTracker(load_networks(preset.features, device), history, threads)


def open_tracker(preset: LivePreset, inputs: TrackInputs, device: torch.device | str = "cpu") -> Follow:
    """See :func:`everypoint.trackers.base.open_tracker`. It tracks forwards and backwards from each query."""
    networks, times = load_networks(preset.features, device), range(len(inputs.frames))

    def sweep(queries: np.ndarray, order: range, found: TracksWithError) -> None:
        """Fill in the frames that come after each query in this order."""
        starts = np.abs(queries[:, 0].astype(int) - order[0])
        if (first := int(starts.min(initial=len(order)))) >= len(order) - 1:
            return
        tracker, columns = LiveTracker(networks, threads=inputs.threads, first=first), np.zeros(0, int)
        with Progress(len(order) - first, "tracks", unit="frames") as progress:
            for number, t in enumerate(order[first:], first):
                tracker.step(inputs.frames[t])
                for whole, estimate in zip(found, tracker.estimates(), strict=True):
                    whole[t, columns] = estimate
                if len(new := np.flatnonzero(starts == number)):
                    tracker.add(queries[new, 1:])
                    columns = np.append(columns, new)
                progress.advance()

    def follow(queries: np.ndarray) -> TracksWithError:
        found = TracksWithError.empty(len(times), queries)
        found.error[:] = 0
        for some in batches(len(queries), LIVE_POINTS_PER_PASS):
            for order in (times, times[::-1]):
                sweep(queries[some], order, found.columns(some))
        return found

    return follow
