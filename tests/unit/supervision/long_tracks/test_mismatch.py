"""A still picture with twins, whose long flows exchange the two."""

import numpy as np
import pytest

from everypoint.config.tracking.walk import WalkOptions
from everypoint.supervision.long_tracks.checks.evidence import CheckedEvidence
from everypoint.trackers.chaining.intervals import chain_flows

FRAMES, POINT, TWIN = 9, 16, 48  # x of both


class Flows:
    """Flows over 4 frames and more lead to the other half. Short ones fail at x in the frames ``covered[x]``."""

    size = (64, 64)

    def __init__(self, covered):
        self.covered = covered

    def has(self, i, j):
        return True

    def sample(self, i, j, xy):
        flow = np.zeros_like(xy)
        for x, frames in self.covered.items():
            flow[(xy[:, 0] == x) & (np.isin(i, frames) | np.isin(j, frames))] = np.nan
        across = np.where(xy[:, :1] < 32, 1, -1) * np.float32([TWIN - POINT, 0])
        return np.where((np.abs(i - j) >= 4)[:, None], across, flow)


def walked(covered, start=0):
    evidence = CheckedEvidence(Flows(covered), WalkOptions(), images=np.zeros((FRAMES, *Flows.size, 3), np.uint8))
    found = chain_flows(evidence, np.float32([[start, POINT, 30]]), FRAMES)
    return found.tracks[:, 0, 0], found.visible[:, 0]


@pytest.mark.slow_repeats
@pytest.mark.parametrize("start", [0, 4, 8])
def test_a_point_in_sight_does_not_leap_to_its_twin(start):
    x, visible = walked({TWIN: [2, 6]}, start)
    assert x.tolist() == [POINT] * FRAMES
    assert visible.all()


def test_a_covered_point_is_not_found_on_a_twin_that_was_there_all_along():
    _, visible = walked({POINT: range(3, FRAMES)})
    assert visible.tolist() == [True] * 3 + [False] * 6


def test_a_point_that_comes_out_elsewhere_is_found_there():
    x, visible = walked({POINT: range(3, FRAMES), TWIN: range(4)})
    assert x[4:].tolist() == [TWIN] * 5
    assert visible[4:].all()
