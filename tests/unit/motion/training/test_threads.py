"""A fit gives equal bits on any number of threads."""

import threading

import pytest

from everypoint.base.host.threads import thread_limit
from everypoint.motion.backends.cpu.parts import PART, in_parts
from tests.unit.motion.training.made import same_state
from tests.unit.supervision.long_tracks.made import trained


@pytest.mark.slow
@pytest.mark.parametrize(("name", "points"), [("cadex-fast", 650), ("omnimotion-fast", 83)])  # five parts and a rest
def test_the_threads_do_not_change_a_model(name, points):
    def state(threads):
        with thread_limit(threads):
            return trained(name, 20, model={"sampler": {"points": points}}).state_dict()

    alone = state(1)
    assert all(same_state(state(threads), alone) for threads in (2, 5))


def test_threads_work_on_whole_parts_at_the_same_time():
    together, found = threading.Barrier(2, timeout=60), []

    def loop(begin, end):
        together.wait()
        found.append((begin, end))

    with thread_limit(2):
        in_parts(loop, 2 * PART + 1)
    assert sorted(found) == [(0, PART), (PART, 2 * PART + 1)]
