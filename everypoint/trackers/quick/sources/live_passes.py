"""Two passes of the live tracker, which renews its templates and so keeps what turns, grows or shrinks.

They read the flows and features that are already there. Each follows only the points on which the others disagree.
The fine one also follows those that leave the picture, and finds them again by matching whole frames.
"""

from __future__ import annotations

import functools
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.base.host.threads import ahead
from everypoint.base.track_arrays import TrackArrays, rows_of
from everypoint.config.cost import LIVE_POINTS_PER_PASS
from everypoint.geometry import inside_index, length, scale_index
from everypoint.trackers.alignment.texture import surfaces_of
from everypoint.trackers.chaining.cycle import Flows
from everypoint.trackers.live.descriptors import DescriptorMap, unit
from everypoint.trackers.live.frames import resized, working_size
from everypoint.trackers.live.networks import FEATURE_LENGTH, Networks, load_networks
from everypoint.trackers.live.points import Points
from everypoint.trackers.live.revisits import revisit
from everypoint.trackers.live.scene import Observation, overall_motion
from everypoint.trackers.live.step import SURE_SCORE
from everypoint.trackers.live.tracker import advance_all
from everypoint.trackers.quick.flow_chains import flow_threads
from everypoint.trackers.quick.sources.base import Source
from everypoint.trackers.quick.video import KeyVideo
from everypoint.trackers.redetection.loop import REDETECTED_CONFIDENCE
from everypoint.trackers.revisit.memory import ViewMemory
from everypoint.trackers.selection.candidates import Candidate, tracked
from everypoint.trackers.selection.cues import unit_px
from everypoint.trackers.selection.twins import on_resting_twin
from everypoint.trackers.track_inputs import TrackInputs, needed

FINE, COARSE = "fine pass", "coarse pass"
WORKING_SIDES = {FINE: 320, COARSE: 192}
GAPS = (4, 16, 8, 16)  # frames that the long flow bridges, one after another
FEATURE_CHANNELS = 48  # of the whitened features, whose strongest components come last
SAME_UNITS = 1.0  # between two candidates that agree; see `unit_px`
OWN_PX = 12.0  # between two places on the same thing
CLEAR_JUMP = 1.0  # of the cue "jump", which means 7 px of a pass
ABSENT_FRAMES = 16  # key frames
UNSURE_SHARE = 0.05  # of its frames, above which a point is followed


def open_source(video: KeyVideo) -> Source:
    """The passes need features; without these, they propose nothing."""
    inputs, networks = video.inputs, load_networks()
    passes = [LivePass(kind, inputs, networks) for kind in WORKING_SIDES if video.preset.features]

    def propose(queries: np.ndarray, others: Sequence[Candidate]) -> list[Candidate]:
        track, candidates = others[0], []
        compared = [of for of in others if of.kind in ("chained", "template")]
        on_line = surfaces_of(inputs.frames, queries).line  # renewed templates would slide along it
        for live in passes:
            is_needed = needs_pass(track, compared, inputs.frames.shape[1:3])
            is_needed |= live.matches_frames & is_often_absent(track.visible)
            compared = [live.candidate(queries, track, np.flatnonzero(is_needed & ~on_line))]
            candidates += compared
        return [
            _withdrawn(one, track, doubtful_jumps(one, other, inputs.frames, queries))
            for one, other in zip(candidates, candidates[::-1], strict=True)
        ]

    return propose


def is_often_absent(visible: np.ndarray) -> np.ndarray:
    """The points, bool [N], that are not ``visible`` [T, N] in many frames, so that they may return anywhere."""
    return np.asarray((~visible).sum(0) >= ABSENT_FRAMES)


def redetected(video: KeyVideo, queries: np.ndarray, found: TrackArrays) -> TrackArrays:
    """Tracks whose occluded positions are filled in where the fine pass is sure, for presets without a selection."""
    if not video.preset.features or not (is_searched := is_often_absent(found.visible)).any():
        return found
    live, out = LivePass(FINE, video.inputs, load_networks()), TrackArrays(*map(np.array, found))
    for rows in rows_of(is_searched, LIVE_POINTS_PER_PASS):
        again = live.candidate(queries[rows], tracked("track", *found.columns(rows)[:2]), np.arange(len(rows)))
        t, n = np.nonzero(~found.visible[:, rows] & (again.cue("score") > _score_cue(SURE_SCORE)))
        for whole, values in zip(out, (again.xy[t, n], True, REDETECTED_CONFIDENCE), strict=True):
            whole[t, rows[n]] = values
    return out


def doubtful_jumps(one: Candidate, other: Candidate, frames: np.ndarray, queries: np.ndarray) -> np.ndarray:
    """Where [T, N] a pass has probably jumped to the wrong thing.

    That is a look-alike at rest, or a place to which the other pass has not jumped, such as an animal's other leg.
    """
    jump, other_jump = (of.cue("jump") if of.cues else 0 for of in (one, other))
    is_alone = (jump > other_jump + CLEAR_JUMP / 2) & (length(one.xy - other.xy) > OWN_PX)
    return is_alone | ((jump > CLEAR_JUMP) & on_resting_twin(frames, one.xy, queries, OWN_PX))


def _withdrawn(live: Candidate, track: Candidate, where: np.ndarray) -> Candidate:
    """A pass that keeps to the track in some places [T, N], as if it had not followed the points there."""
    cues = {name: values * ~where for name, values in (live.cues or {}).items()}
    return live._replace(xy=np.where(where[..., None], track.xy, live.xy), cues=cues)


def needs_pass(track: Candidate, others: Sequence[Candidate], size: tuple[int, int]) -> np.ndarray:
    """The points, bool [N], whose track is often occluded or away from one of the ``others``, inside the frame."""
    differs = np.any([length(of.xy - track.xy) > SAME_UNITS * unit_px(size) for of in others], axis=0)
    return ((differs | ~track.visible) & inside_index(track.xy, *size)).mean(0) > UNSURE_SHARE


class LivePass:
    """The live tracker at the working size of one ``kind`` of pass."""

    def __init__(self, kind: str, inputs: TrackInputs, networks: Networks) -> None:
        self.kind, self._inputs, self._networks = kind, inputs, networks
        self._flows = needed(inputs.flows, "flows")
        self._size = working_size(self._flows.size, WORKING_SIDES[kind])
        self.matches_frames = kind == FINE

    def candidate(self, queries: np.ndarray, track: Candidate, rows: np.ndarray) -> Candidate:
        """Follow some ``rows`` of the queries both ways in time. The others keep to the ``track``, with cues of 0."""
        xy, times = track.xy.copy(), range(len(track.xy))
        cues = defaultdict[str, np.ndarray](lambda: np.zeros(xy.shape[:2], np.float32))
        shape = np.tile(np.eye(2, dtype=np.float32), (*xy.shape[:2], 1, 1))
        for order in (times, times[::-1]):
            for t, begun, points in self._sweep(queries[rows], order):
                at = t, rows[begun]
                xy[at], shape[at] = scale_index(points.xy, self._size, self._flows.size), points.shape
                for name, values in _cues_of(points).items():
                    cues[name][at] = values
        return Candidate(self.kind, xy, shape, dict(cues))

    def _sweep(self, queries: np.ndarray, order: range) -> Iterator[tuple[int, np.ndarray, Points]]:
        """Yield each frame from the first query on, with the rows and the state of the points that have begun."""
        starts, begun = np.abs(queries[:, 0].astype(int) - order[0]), np.zeros(0, int)
        points: Points | None = None
        memory = ViewMemory(self._size) if self.matches_frames else None
        steps, threads = range(starts.min(initial=len(order)), len(order)), flow_threads(self._inputs)
        for step, seen in zip(steps, ahead(functools.partial(self._observe, order), steps, threads), strict=True):
            new = np.flatnonzero(starts == step)
            if points is not None:
                advance_all(points, seen, self._networks.choose, threads)
                if memory:
                    revisit(points, seen, memory)
            if points is None or len(new):
                xy = scale_index(queries[new, 1:].astype(np.float32), self._flows.size, self._size)
                points = Points.start(seen, xy) if points is None else points.joined(Points.start(seen, xy))
                begun = np.append(begun, new)
                if memory:
                    memory.add(seen.t, seen.detail)
            yield order[step], begun, points

    def _observe(self, order: range, step: int) -> Observation:
        """The frame ``order[step]``. The tracker counts steps, so it cannot tell that time may run backwards."""
        frames, t, before = self._inputs.frames, order[step], order[max(step - 1, 0)]
        working, detail = resized(np.ascontiguousarray(frames[t]), self._size)
        own = unit(self._networks.describe(working, detail))
        features = needed(self._inputs.features, "features")[t, ..., -FEATURE_CHANNELS:].astype(np.float32)
        cells = np.dstack([own, FEATURE_LENGTH * unit(np.atleast_3d(cv2.resize(features, own.shape[1::-1])))])
        earlier = range(max(step - GAPS[step % len(GAPS)], 0), step)
        far_step = next((other for other in earlier if self._flows.has(order[other], t)), step)
        near, far = (_SharedFlows(self._flows, (source, t), self._size) for source in (before, order[far_step]))
        motion = overall_motion(near, self._size, frames[before], frames[t])
        return Observation(step, self._size, detail, DescriptorMap(cells, self._size), near, far, far_step, *motion)


def _cues_of(points: Points) -> dict[str, np.ndarray]:
    return {
        "followed": np.ones(1),
        "score": _score_cue(points.score),
        "in sight": 2 * points.in_sight - 1,
        "doubt": np.log(1.01 - points.confidence) / 2 + 1,
        "error": np.log(0.2 + points.error.clip(max=30)),
        "jump": np.log1p(points.jump / 4),
        "was absent": points.was_absent,
    }


def _score_cue(score: np.ndarray | float) -> np.ndarray:
    return 4 * np.asarray(score) - 2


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
