"""Points that are pushed ahead of an edge: by motions whose effect on a point's surroundings is known."""

from __future__ import annotations

from types import SimpleNamespace

import numpy as np
import pytest

from everypoint.base.track_arrays import TrackArrays
from everypoint.trackers.quick.refinement.squeeze import UNLIKE_COSINE, dragged_by_occluder, widths

FRAMES, OWN = 6, 2
CENTRE = np.float32([50, 40])
TURN = np.array([[0.8, -0.6], [0.6, 0.8]])


class Linear:
    """Flows that map the surroundings of the centre by ``change`` from each frame to the next."""

    def __init__(self, change: np.ndarray) -> None:
        self.change = change

    def has(self, i: int, j: int) -> bool:
        return abs(i - j) == 1

    def sample(self, i: int, j: int, xy: np.ndarray) -> np.ndarray:
        change = self.change if j > i else np.linalg.inv(self.change)
        return ((xy - CENTRE) @ (change - np.eye(2)).T).astype(np.float32)


def still(points: int = 1) -> TrackArrays:
    """Points that stay at the centre, visible in all frames."""
    shape = FRAMES, points
    return TrackArrays(np.broadcast_to(CENTRE, (*shape, 2)).copy(), np.ones(shape, bool), np.ones(shape, np.float32))


def left(found: TrackArrays, change: np.ndarray) -> list[float]:
    evidence = SimpleNamespace(store=Linear(change))
    return widths(found, np.array([OWN]), evidence)[:, 0].tolist()


@pytest.mark.parametrize("turn", [np.eye(2), TURN])
def test_a_squeeze_adds_up_whatever_its_direction(turn):
    change = turn @ np.diag([0.5, 1.0]) @ turn.T
    assert left(still(), change) == pytest.approx([1, 1, 1, 0.5, 0.25, 0.125], abs=1e-5)  # before, it is a stretch


def test_a_turn_leaves_the_width():
    assert left(still(), TURN) == pytest.approx([1] * FRAMES, abs=1e-5)


def test_nothing_is_known_of_hidden_frames():
    found = still()
    found.visible[4] = False
    assert left(found, np.diag([0.5, 1.0])) == pytest.approx([1, 1, 1, 0.5, 0.5, 0.5], abs=1e-5)


def test_only_squeezed_points_that_look_otherwise_are_covered():
    """Thin things are squeezed in the flows too, and stay as they look."""
    likeness = np.tile(np.float32([UNLIKE_COSINE - 0.1, UNLIKE_COSINE + 0.1]), (FRAMES, 1))
    appearance = SimpleNamespace(typical=lambda found: None, likeness=lambda typical, places: likeness)
    evidence = SimpleNamespace(store=Linear(np.diag([0.3, 1.0])))
    queries = np.column_stack([np.full(2, OWN), np.tile(CENTRE, (2, 1))])
    assert dragged_by_occluder(still(2), queries, evidence, appearance).T.tolist() == [
        [False] * 4 + [True] * 2,
        [False] * FRAMES,
    ]
