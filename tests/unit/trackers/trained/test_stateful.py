"""A plug-in that takes one frame at a time, on files and on streams. Its points move with a blob."""

import weakref

import cv2
import numpy as np
import pytest
import torch

import everypoint
from everypoint.config.cost import Size
from everypoint.errors import ConfigError
from everypoint.pipeline.jobs import costs
from everypoint.plugins import Tracker, TrackerError
from everypoint.trackers.clip import ClipTracker
from everypoint.trackers.track_inputs import TrackInputs
from tests.unit.supervision.depth.videos import frames_and_meta
from tests.unit.trackers.trained import test_plugin
from tests.unit.trackers.trained.test_plugin import FRAMES, PATH, QUERIES, TRUTH, centres

installed = test_plugin.installed
ROUNDING_PX = 0.05  # the blob has 8 bits
STATES = weakref.WeakSet()  # those in memory


class State:
    def __init__(self, queries):
        self.t, self.xy, self.centre = 0, queries[:, 1:].copy(), 0
        STATES.add(self)


def stateful(change=lambda *result: result, **traits):
    @Tracker(stateful=True, **traits)
    def step(frame, queries, state):
        assert not torch.is_grad_enabled()
        state, (centre,) = state or State(queries), centres([frame])
        state.xy[queries[:, 0] < state.t] += centre - state.centre  # in the array that it has returned before
        state.t, state.centre = state.t + 1, centre
        frame[:] = queries[:] = 0  # which must harm no other call
        return change(state.xy, np.ones(len(queries)), state)

    return step


class FramesOnDemand:
    """Gives out single frames only, and fails if the earlier ones are still in memory."""

    shape = FRAMES.shape

    def __init__(self):
        self._last = lambda: None

    def __len__(self):
        return len(FRAMES)

    def __getitem__(self, t):
        assert self._last() is None
        frame = FRAMES[int(t)].copy()
        self._last = weakref.ref(frame)
        return frame


@pytest.mark.slow_repeats
@pytest.mark.parametrize("traits", [{}, {"first_frame_only": True}, {"size": (80, 32), "points_at_once": 2}], ids=str)
def test_a_video_is_tracked_both_ways_with_one_frame_in_memory(installed, traits):
    preset, meta = installed(stateful(**traits)), frames_and_meta(6, (40, 64))[1]
    found = ClipTracker(TrackInputs(FramesOnDemand()), meta, preset, "mine").track(QUERIES, list("abcde"))
    assert np.abs(found.xy - TRUTH).max() < ROUNDING_PX
    short, long = (costs.tracks(Size(frames, 480, 854), preset, 5).megabytes for frames in (10, 10_000))
    assert long < 1.01 * short


@pytest.mark.parametrize("traits", [{}, {"size": (80, 32), "coordinates": "raster", "points_at_once": 1}], ids=str)
def test_a_stream_takes_late_points_and_other_sizes_and_frees_its_states(installed, traits):
    installed(stateful(**traits))
    STATES.clear()
    stream, buffer = everypoint.Stream("mine"), np.empty_like(FRAMES[0])
    for t, frame in enumerate(FRAMES[:5]):
        buffer[:] = frame  # as a camera reuses its memory
        stream.step(buffer)
        if t == 0:
            stream.add([(5, 5), (20, 10)])
    stream.add([(30, 8)], frame=1)
    stream.remove([0])
    found = stream.step(cv2.resize(FRAMES[5], None, fx=2, fy=2))
    assert found.ids.tolist() == [1, 2]
    assert np.abs(found.xy / 2 - ([(20, 10), (30, 8)] + PATH[5] - PATH[:2])).max() < ROUNDING_PX
    assert found.visible.all()
    assert len(STATES) == 2
    stream.remove([1, 2])
    assert not STATES
    assert stream.step(FRAMES[0]).xy.shape == (0, 2)


def test_a_lost_point_of_a_stream_stays_where_it_was(installed):
    installed(stateful(lambda xy, seen, state: (xy * np.nan, 0 * seen, state) if state.t > 2 else (xy, seen, state)))
    stream = everypoint.Stream("mine", grid=1)
    _, last_seen, lost = map(stream.step, FRAMES[:3])
    assert np.array_equal(lost.xy, last_seen.xy)
    assert (last_seen.visible[0], lost.visible[0]) == (True, False)


@pytest.mark.parametrize(
    ("mistake", "message"),
    [
        (lambda xy, seen, state: (xy, seen), "2 values; return .* and the state"),
        (lambda xy, seen, state: (xy, seen[None], state), "remove the axis of length 1"),
        (lambda xy, seen, state: (xy[:, ::-1], seen, state), r"as \(y, x\)"),
        (lambda xy, seen, state: (xy, 4 * seen, state), "not logits"),
    ],
)
def test_a_mistake_is_named_on_files_and_streams(installed, mistake, message):
    installed(stateful(mistake))
    with pytest.raises(TrackerError, match=message):
        everypoint.track(FRAMES, QUERIES, preset="mine")
    stream = everypoint.Stream("mine")
    stream.step(FRAMES[0])
    with pytest.raises(TrackerError, match=message):
        stream.add(QUERIES[:, 1:])
    assert not len(stream.positions.xy)


def test_a_stream_does_not_go_on_after_a_step_that_failed_halfway(installed):
    installed(stateful(lambda xy, seen, state: (xy, seen * state.t, state)))
    stream = everypoint.Stream("mine", grid=1)
    stream.step(FRAMES[0])
    for message in ("not logits", "start a new stream"):
        with pytest.raises(TrackerError, match=message):
            stream.step(FRAMES[1])


def test_a_function_without_a_state_is_explained(installed):
    with pytest.raises(TrackerError, match="frame, queries and state"):
        installed(Tracker(stateful=True)(lambda frame, queries: None))
    installed(Tracker(causal=True)(lambda frames, queries: None))
    with pytest.raises(ConfigError, match="make it stateful"):
        everypoint.Stream("mine")
