"""A pass of the live tracker through the key frames, on the flows and features that are already there."""

import functools
from collections import defaultdict
from collections.abc import Callable, Iterator
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.base.array_trees import copied, overwrite
from everypoint.base.host.threads import in_threads
from everypoint.geometry import Scaling, length, scale_index
from everypoint.trackers.alignment.patches import warps
from everypoint.trackers.chaining.cycle import Flows
from everypoint.trackers.live.cues import margin_of
from everypoint.trackers.live.descriptors import DescriptorMap, unit
from everypoint.trackers.live.frames import resized, working_size
from everypoint.trackers.live.networks import FEATURE_LENGTH, load_networks
from everypoint.trackers.live.points import Points
from everypoint.trackers.live.revisits import SEARCH_EVERY_FRAMES, revisit
from everypoint.trackers.live.scene import Observation, overall_motion
from everypoint.trackers.live.templates import without_shear
from everypoint.trackers.live.tracker import advance_all
from everypoint.trackers.quick.memory import VIEWS
from everypoint.trackers.quick.past import KeyPast
from everypoint.trackers.revisit.memory import ViewMemory
from everypoint.trackers.selection.candidates import Candidate
from everypoint.trackers.track_inputs import TrackInputs, needed

KIND = "fine pass"  # the name by which the networks know its candidate
WORKING_SIDE_PX = 320
GAPS = (4, 16, 8, 16)  # frames that the long flow bridges, one after another
FEATURE_CHANNELS = 48  # of the whitened features, whose strongest components come last
SCALE = f"{KIND} scale"  # a name in the memory
MAY_BE_TWIN = "may be twin"  # a cue
FAR_OUTSIDE_PX = 12.0  # of a pass, beyond the edge of the frame
REGION_VIEWS = 2**32  # numbers of views that are reserved for each step's region
OBSERVED_AHEAD = 8  # frames whose descriptors are in memory
MAX_ZOOM = 1.3  # from one region to another, beyond which descriptors no longer match


class Passed(NamedTuple):
    """The points of a pass in the frame ``t``."""

    t: int
    rows: np.ndarray  # of those that have begun
    points: Points
    shapes: np.ndarray  # since their queries


class LivePass:
    """The live tracker in the key frames of some ``inputs``."""

    def __init__(self, inputs: TrackInputs) -> None:
        self._inputs, self._networks = inputs, load_networks()
        self._flows = needed(inputs.flows, "flows")
        self._size = working_size(self._flows.size, WORKING_SIDE_PX)

    def candidate(self, past: KeyPast, given: Candidate, rows: np.ndarray) -> Candidate:
        """Follow some ``rows`` of the points in the step's directions. The others stay as in the ``given`` candidate.

        A lost point is followed only from its saved state.
        """
        xy, times = given.xy.copy(), range(len(given.xy))
        cues = defaultdict[str, np.ndarray](lambda: np.zeros(xy.shape[:2], np.float32))
        cues |= {name: values.copy() for name, values in (given.cues or {}).items()}
        shape = (
            np.tile(np.eye(2, dtype=np.float32), (*xy.shape[:2], 1, 1)) if given.shape is None else given.shape.copy()
        )
        rows = rows[(past.starts.is_anchored | past.is_current(KIND))[rows]]
        for direction in past.step.directions:
            for t, begun, points, shapes in self._from_memory(times[::direction], past.part(rows)):
                at = t, rows[begun]
                xy[at], shape[at] = scale_index(points.xy, self._size, self._flows.size), shapes
                for name, values in _cues_of(points).items():
                    cues[name][at] = values
        return Candidate(KIND, xy, shape, dict(cues))

    def _from_memory(self, order: range, past: KeyPast) -> Iterator[Passed]:
        """Continue from the points' saved state, and save it again at the handover.

        A point that the pass has skipped or lost starts again at its anchor, and keeps its template and descriptors.
        """
        to_pass = past.to_keys.then(Scaling.between(self._flows.size, self._size))
        memory = ViewMemory(self._size, past.memory.views)
        zoom, is_reused = self._reused(to_pass.zoom, past)
        continues = is_reused & past.start_warps(KIND)[1]

        def start(seen: Observation, xy: np.ndarray, rows: np.ndarray) -> Points:
            new = Points.start(seen, xy, zoom[rows, None, None] * without_shear(past.starts.shapes[rows]))
            past.part(rows).load(KIND, saved := copied(new), is_reused[rows])
            saved = saved.scaled(to_pass)
            overwrite(new, new.with_queries_of(saved), is_reused[rows])
            overwrite(new, saved, continues[rows])
            new.may_be_twin[~past.starts.is_anchored[rows]] = True  # wherever a lost point is found
            return new

        places = np.where(continues[:, None], past.key_queries, past.key_anchors)
        for passed in self._sweep(places, order, memory, past, start):
            if passed.t == past.step.handover:
                _save(
                    passed.points.scaled(to_pass.inverse),
                    to_pass.zoom / zoom[passed.rows],
                    memory,
                    past.part(passed.rows),
                )
            yield passed._replace(shapes=passed.shapes / zoom[passed.rows, None, None])

    def _reused(self, scale: float, past: KeyPast) -> tuple[np.ndarray, np.ndarray]:
        """How much larger each point appears than in its template [n], and whether it keeps that, bool [n].

        The pass sees the whole frames at this ``scale``, which differs from region to region. After a large change,
        a point gets a new template and new descriptors, unless it is lost.
        """
        first_scale, is_saved = np.full(len(past.key_anchors), scale, np.float32), past.has_saved(KIND)
        past.load(SCALE, first_scale, is_saved)
        zoom = scale / first_scale
        is_reused = is_saved & (~past.starts.is_anchored | (np.abs(np.log(zoom)) < np.log(MAX_ZOOM)))
        return np.where(is_reused, zoom, 1), is_reused

    def _sweep(
        self,
        queries: np.ndarray,
        order: range,
        memory: ViewMemory,
        past: KeyPast,
        start: Callable[[Observation, np.ndarray, np.ndarray], Points],
    ) -> Iterator[Passed]:
        """Yield each frame from the first query on. ``start`` makes the points of some positions and rows."""
        starts, begun = np.abs(queries[:, 0].astype(int) - order[0]), np.zeros(0, int)
        xy = scale_index(queries[:, 1:].astype(np.float32), self._flows.size, self._size)
        points: Points | None = None
        steps = range(starts.min(initial=len(order)), len(order))
        observations = in_threads(functools.partial(self._observe, order, past), steps, ahead=OBSERVED_AHEAD)
        for step, seen in zip(steps, observations, strict=True):
            if points is not None:
                self._advance(points, seen)
                revisit(points, seen, memory)
            rows = np.flatnonzero(starts == step)
            if points is None or len(rows):
                new = start(seen, xy[rows], rows)
                points, begun = new if points is None else points.joined(new), np.append(begun, rows)
                memory.add(seen.view, seen.detail)
            yield Passed(order[step], begun, points, points.shape)

    def _advance(self, points: Points, seen: Observation) -> None:
        """Move the points into a frame. In most frames, those far outside the picture only move with the camera."""
        is_far = points.is_absent & (margin_of(points.xy, seen.size) < -FAR_OUTSIDE_PX)
        is_far &= seen.t % SEARCH_EVERY_FRAMES != 1  # the matches of the frame before may have found them
        points.drift(is_far, seen)
        advance_all(points, seen, self._networks.choose, np.flatnonzero(~is_far) if is_far.any() else None)

    def _observe(self, order: range, past: KeyPast, step: int) -> Observation:
        """The frame ``order[step]``. The tracker counts steps, so it cannot tell that time may run backwards."""
        frames, t, before = self._inputs.frames, order[step], order[max(step - 1, 0)]
        elapsed = past.step.elapsed
        view_offset = REGION_VIEWS * (1 + elapsed) if past.frames.placement.is_region else 0
        working, detail = resized(np.ascontiguousarray(frames[t]), self._size)
        cells = unit(self._networks.describe(working, detail))
        if self._inputs.features is not None:
            features = self._inputs.features[t, ..., -FEATURE_CHANNELS:].astype(np.float32)
            cells = np.dstack([cells, FEATURE_LENGTH * unit(np.atleast_3d(cv2.resize(features, cells.shape[1::-1])))])
        earlier = range(max(step - GAPS[(elapsed + step) % len(GAPS)], 0), step)
        far_step = next((other for other in earlier if self._flows.has(order[other], t)), step)
        near, far = (_SharedFlows(self._flows, (source, t), self._size) for source in (before, order[far_step]))
        motion = overall_motion(near, self._size, frames[before], frames[t])
        shared = self._size, detail, DescriptorMap(cells, self._size), near, far
        return Observation(elapsed + step, *shared, elapsed + far_step, *motion, view_offset)


def _save(points: Points, first_scale: np.ndarray, memory: ViewMemory, past: KeyPast) -> None:
    """Save the points of a pass in the coordinates of the whole frames, with the views that they remember."""
    past.save(KIND, points)
    past.save(SCALE, first_scale)
    past.save_warps(KIND, warps(points.xy))
    past.save(VIEWS, points.views)
    past.memory.views |= memory.keypoints(points.views)


def score_and_confidence(candidate: Candidate) -> tuple[np.ndarray, np.ndarray]:
    """Those [T, N] of :class:`Points`, from the cues of a pass. Both are 0 where it has not followed a point."""
    is_followed = candidate.cue("followed") > 0
    return is_followed * (candidate.cue("score") + 2) / 4, is_followed * (1.01 - np.exp(2 * candidate.cue("doubt") - 2))


def _cues_of(points: Points) -> dict[str, np.ndarray]:
    return {
        "followed": np.ones(1),
        "score": 4 * points.score - 2,
        "in sight": 2 * points.in_sight - 1,
        "doubt": np.log(1.01 - points.confidence) / 2 + 1,
        "error": np.log(0.2 + points.error.clip(max=30)),
        "jump": np.log1p(points.jump / 4),
        "was absent": points.was_absent,
        MAY_BE_TWIN: points.may_be_twin,
    }


class _SharedFlows(NamedTuple):
    """The ``flows`` of a ``pair`` of frames, as a :class:`.live.scene.Motion` in frames of ``size`` (H, W)."""

    flows: Flows
    pair: tuple[int, int]
    size: tuple[int, int]

    def follow(self, xy: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        there = self._moved(xy, *self.pair)
        return there, length(self.origin(there) - xy)

    def origin(self, xy: np.ndarray) -> np.ndarray:
        return self._moved(xy, *self.pair[::-1])

    def _moved(self, xy: np.ndarray, source: int, target: int) -> np.ndarray:
        if source == target:
            return xy
        points = scale_index(xy.reshape(-1, 2), self.size, self.flows.size)
        moved = points + np.nan_to_num(self.flows.sample(source, target, points))
        return scale_index(moved, self.flows.size, self.size).reshape(xy.shape)
