"""The patch search after RAFT."""

import threading

import numpy as np
import pytest

from everypoint.base.artifacts.flows import decode_flow, encode_flow
from everypoint.base.numerics.reproducible import threads
from everypoint.correspondences.flow.compiled_dis import CompiledDis
from everypoint.correspondences.flow.pairs import plan_pairs
from everypoint.correspondences.flow.raft.refined import RefinedSession
from tests.unit.supervision.long_tracks.made import SIZE, images

PAN = np.array([20.25, -3.0], np.float32)  # too far for one level of a patch search


class RoughFlows:
    """Flows that are a pixel off, with one unknown vector."""

    group_size = 1

    def flows(self, source, targets):
        found = np.array([np.tile((target - source) * PAN + 0.75, (*SIZE, 1)) for target in targets])
        found[:, 0, 0] = np.nan
        return found

    def group_flows(self, plan, advance):
        return ((source, encode_flow(self.flows(source, targets))) for source, targets in plan.items())


@pytest.mark.parametrize("grouped", [False, True])
def test_it_keeps_the_large_motion_and_removes_the_small_error(grouped):
    session = RefinedSession(RoughFlows(), images([(-999, -999, 9999, 9999, *PAN)], frames=3))
    flows = decode_flow(dict(session.group_flows({1: [0, 2]}, print))[1]) if grouped else session.flows(1, [0, 2])
    in_both_frames = flows[:, 8:-8, 26:-26]
    assert np.median(np.abs(in_both_frames - np.stack([-PAN, PAN])[:, None, None])) < 0.1
    assert np.isnan(flows).any(-1).sum((1, 2)).tolist() == [1, 1]


def test_the_network_goes_on_during_a_search_even_with_one_thread(monkeypatch):
    continued = threading.Event()

    class Network(RoughFlows):
        def group_flows(self, plan, advance):
            for found in super().group_flows(plan, advance):
                yield found
                continued.set()

    def search(self, first, second, flow):
        assert continued.wait(60)
        return flow

    monkeypatch.setattr(CompiledDis, "calc", search)
    session, plan = RefinedSession(Network(), np.zeros((4, *SIZE, 3), np.uint8)), plan_pairs(4, 2)
    with threads(1):
        assert [source for source, _ in session.group_flows(plan, print)] == list(plan)


@pytest.mark.slow
def test_threads_give_the_flows_of_one_search_after_another():
    session, plan = RefinedSession(RoughFlows(), images([(-999, -999, 9999, 9999, *PAN)], frames=5)), plan_pairs(5, 2)
    with threads(4):
        for source, found in session.group_flows(plan, print):
            np.testing.assert_array_equal(found, encode_flow(session.flows(source, plan[source])))
