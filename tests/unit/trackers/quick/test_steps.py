"""How a long video is divided into the steps of a sweep, and the memory between them."""

import numpy as np
import pytest

from everypoint.config.cost import HELD_MB, LARGE_PIXELS, STEP_FRAMES, STEP_MB, Size
from everypoint.config.presets import load_preset
from everypoint.trackers.quick.memory import EARLIER, LAST, NEVER, VIEWS, Memory
from everypoint.trackers.quick.steps import MIN_LAG_FRAMES, Steps

SIZE = 480, 854


@pytest.mark.parametrize("direction", [1, -1])
@pytest.mark.parametrize(("longest_gap", "frame_bytes"), [(1, 1e6), (8, 1e6), (32, 1e6), (32, 25e6)])
def test_each_frame_is_decided_once_and_after_a_look_ahead(direction, longest_gap, frame_bytes):
    times = np.cumsum([0, *np.random.default_rng(0).integers(1, longest_gap + 1, 400)])
    steps, every = Steps(times, SIZE, frame_bytes), np.arange(times[-1] + 1)
    numbers = range(len(steps))[::direction]
    assert np.unique(steps.at(every, direction)).tolist() == sorted(numbers)
    for number in numbers:
        frames, decided = steps.frames(number), every[steps.at(every, direction) == number][::direction]
        keys = times[np.isin(times, frames)]
        assert (decided[0], decided[-1]) == (frames[::direction][0], steps.last_decided(number, direction))
        assert steps.elapsed(number, direction) == (direction * (times - decided[0]) < 0).sum()
        assert len(keys) <= STEP_FRAMES
        assert len(frames) * frame_bytes <= 1e6 * STEP_MB or frame_bytes > 1e6
        if number != numbers[-1]:
            shared = steps.shared_keys(number + direction, direction)
            assert keys[steps.handover(number, direction)] == shared[0] == decided[-1] + direction
            assert len(shared) >= MIN_LAG_FRAMES
            assert set(shared) == set(keys).intersection(steps.frames(number + direction))


def test_a_video_is_one_step_if_its_flows_and_frames_fit_in_memory():
    size = 1000, LARGE_PIXELS // 1000
    assert [len(Steps(np.arange(frames), size, 1)) == 1 for frames in (1, 97, 160, 161)] == [True, True, True, False]
    assert load_preset("quick").live_flow.cost_in_memory(Size(160, *size))[1] < HELD_MB
    assert len(Steps(np.arange(97), (1080, 1920), 1)) > 1
    assert len(Steps(np.arange(0, 3200, 32), SIZE, 1e6)) > 1


def test_what_a_step_saves_counts_from_the_next_one_on():
    memory, rows = Memory(4), np.arange(4)
    memory.save("a", rows[:3], np.array([1, 2, 3]))
    memory.save("b", rows[:2], np.array([1, 2]))
    memory.discard(rows[:1])  # it has left the region, and is tracked again in the whole frames
    memory.save("a", rows[:1], np.array([7]))
    assert (memory.saved_in("a", rows) == NEVER).all()
    memory.end_step()
    assert memory.saved_in("b", rows).tolist() == [NEVER, LAST, NEVER, NEVER]
    memory.save("a", rows[:1], np.array([8]))
    memory.hold(rows[2:])
    memory.load("a", rows[::-1], found := np.zeros(4), np.array([False, True, True, True]))
    assert found.tolist() == [0, 3, 2, 7]
    memory.end_step()
    assert memory.saved_in("a", rows).tolist() == [LAST, EARLIER, LAST, NEVER]


def test_views_that_no_point_remembers_are_forgotten():
    memory = Memory(2)
    memory.views = dict.fromkeys([0, 16, 32, 48])
    memory.save(VIEWS, np.array([1]), np.array([[16, 16, 48]]))
    memory.end_step()
    assert list(memory.views) == [16, 48]
