"""The live tracker, for frames that arrive one at a time and for whole videos."""

import functools
from collections import deque
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.array_trees import put
from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.host.threads import for_each
from everypoint.base.track_arrays import even_batches
from everypoint.config.cost import LIVE_POINTS_PER_PASS
from everypoint.geometry import scale_index
from everypoint.trackers import bundled
from everypoint.trackers.causal import Estimates
from everypoint.trackers.live import templates
from everypoint.trackers.live.departure import frames_departed
from everypoint.trackers.live.frames import working_size
from everypoint.trackers.live.networks import CHOICE, DESCRIPTORS, FOLDER, Networks, load_networks
from everypoint.trackers.live.points import Points
from everypoint.trackers.live.revisits import revisit
from everypoint.trackers.live.scene import Observation, Scene
from everypoint.trackers.live.step import Choose, advance
from everypoint.trackers.revisit.memory import ViewMemory
from everypoint.trackers.sweep.checkpoint import Checkpoints, State
from everypoint.trackers.sweep.driver import Sweep, SweepTracker

if TYPE_CHECKING:
    import torch

    from everypoint.config.trackers import LivePreset
    from everypoint.trackers.track_inputs import TrackInputs

POINTS_PER_STEP = 128  # of one thread: more would leave the processor's cache


class LiveTracker:
    """A :class:`.causal.CausalTracker`. ``first`` is the number of its first frame in the video.

    With ``revisits``, doubtful points are also searched by matching whole frames. The network is trained without that.
    """

    def __init__(self, networks: Networks, history: int = 0, first: int = 0, *, revisits: bool = False) -> None:
        self._networks, self._first, self._revisits = networks, first, revisits
        self._observations: deque[Observation] = deque(maxlen=history + 1)
        self._scene: Scene | None = None
        self._memory: ViewMemory | None = None
        self._points: Points | None = None

    def step(self, frame: np.ndarray) -> None:
        """Move all points into the next frame. The first frame decides the working size."""
        self._size = frame.shape[0], frame.shape[1]
        scene = self._scene or self._open_scene(working_size(self._size))
        self._observations.append(scene.observe(frame))
        if self._points is not None:
            self._advance(self._points, self._observations[-1])
            if self._memory:
                self._memory.keep(self._points.views)

    def add(self, xy: np.ndarray, ago: int = 0) -> None:
        """Start points in an earlier frame, and follow them to the newest one."""
        start, *later = list(self._observations)[-1 - ago :]
        new = Points.start(start, scale_index(xy.astype(np.float32), self._size, start.size))
        if self._memory:
            self._memory.add(start.t, start.detail)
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

    def state(self) -> State:
        """All that further steps depend on. The earlier frames in which points could start are left out."""
        parts = {"scene": self._scene, "memory": self._memory, "points": self._points}
        size = np.array(self._observations[-1].size)
        return {"size": size} | {name: part.state() for name, part in parts.items() if part is not None}

    def restore(self, state: State) -> None:
        """The inverse of :meth:`state`, for a tracker with points. The next call must be :meth:`step`."""
        self._open_scene(tuple(state["size"].tolist())).restore(state["scene"])
        self._points = Points.from_state(state["points"])
        if self._memory:
            self._memory.restore(state["memory"])

    def _open_scene(self, size: tuple[int, int]) -> Scene:
        describe, _, fine_flows = self._networks
        self._scene = Scene(size, describe, self._first, fine_flows=fine_flows)
        self._memory = ViewMemory(size) if self._revisits else None
        return self._scene

    def _advance(self, points: Points, seen: Observation) -> None:
        if len(points.xy):
            advance_all(points, seen, self._networks.choose)
            colours = templates.colours(seen, points.xy, points.shape)
            points.departed_frames[:] = frames_departed(points.template.colours, colours, points.departed_frames)
            if self._memory:
                revisit(points, seen, self._memory)


class LiveSweeper:
    """The live tracker as a :class:`.sweep.driver.Sweeper`. It counts steps, and never knows the direction of time."""

    def __init__(self, networks: Networks, inputs: TrackInputs, sweep: Sweep) -> None:
        self._frames, self._queries = inputs.frames, sweep.queries
        first = len(inputs.frames) - len(sweep.frames)
        self._tracker = LiveTracker(networks, first=first, revisits=True)
        self.state, self.restore = self._tracker.state, self._tracker.restore

    def step(self, t: int) -> Estimates:
        """Move the points into a frame."""
        self._tracker.step(self._frames[t])
        return self._tracker.estimates()

    def begin(self, rows: np.ndarray) -> None:
        """Start some points in that frame."""
        self._tracker.add(self._queries[rows, 1:])


def advance_all(points: Points, seen: Observation, choose: Choose, rows: np.ndarray | None = None) -> None:
    """Move all points into the observed frame, or only some ``rows``."""

    def advance_block(block: slice) -> None:
        advance(some := points.of(block if rows is None else rows[block]), seen, choose)
        if rows is not None:  # these were copies
            put(points, rows[block], some)

    for_each(advance_block, even_batches(len(points.xy if rows is None else rows), POINTS_PER_STEP))


def open_causal(preset: LivePreset, device: torch.device | str, history: int) -> LiveTracker:
    """See :class:`.causal.CausalTracker`."""
    return LiveTracker(load_networks(preset.features, device), history, revisits=True)


def open_tracker(preset: LivePreset, inputs: TrackInputs, device: torch.device | str = "cpu") -> SweepTracker:
    """See :func:`everypoint.trackers.base.open_tracker`. It tracks forwards and backwards from each query."""
    networks = load_networks(preset.features, device)
    checkpoints = Checkpoints(inputs.unfinished, weights_digest()) if inputs.unfinished else None
    open_sweeper = functools.partial(LiveSweeper, networks, inputs)
    return SweepTracker(open_sweeper, len(inputs.frames), LIVE_POINTS_PER_PASS, checkpoints)


def weights_digest() -> str:
    """Identifies the weights in use, for a checkpoint."""
    return "".join(sha256_of(bundled.in_use(FOLDER / name)) for name in (DESCRIPTORS, CHOICE))
