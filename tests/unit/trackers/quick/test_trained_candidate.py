"""A trained tracker as evidence for the preset ``quick``, without its network.

A stand-in knows the exact motion of rendered scenes, but adds noise to it and is often wrong about visibility.
"""

import functools

import numpy as np
import pytest

from everypoint.base.track_arrays import TrackArrays
from everypoint.config.presets import load_preset
from everypoint.correspondences.flow.live import LiveFlows
from everypoint.correspondences.flow.pairs import plan_pairs
from everypoint.data.scenes.render import render
from everypoint.trackers.base import TrackInputs, open_tracker
from everypoint.trackers.trained.alltracker import tracker as alltracker
from tests.unit.trackers.worlds import object_features, queries_of, scene, truth_of

FRAMES, SIZE = 12, (64, 64)
QUICK = {"features": None, "flow": {"quality": "medium"}}
NOISE = {"good": (0.5, 0.05), "poor": (3.0, 0.3)}  # px, and the share of frames with the wrong visibility


@functools.cache
def prepared(name: str) -> tuple[TrackInputs, np.ndarray, np.ndarray, np.ndarray]:
    """What the tracker reads, queries, their true tracks and visibility."""
    made = scene(name, FRAMES, SIZE)
    frames, queries = render(made, samples=2), queries_of(made, 60)
    flow = load_preset("quick", {"quick": QUICK}).flow
    flows = LiveFlows(frames, flow, plan_pairs(FRAMES, flow.gaps))
    return TrackInputs(frames, flows=flows, features=object_features(made)), queries, *truth_of(made, queries)


def stand_in(truth: np.ndarray, visible: np.ndarray, noise: str) -> TrackArrays:
    random, (px, wrong) = np.random.default_rng(0), NOISE[noise]
    seen = visible ^ (random.random(visible.shape) < wrong)
    return TrackArrays((truth + random.normal(0, px, truth.shape)).astype(np.float32), seen, seen.astype(np.float32))


def score(found: TrackArrays, truth: np.ndarray, visible: np.ndarray) -> float:
    """Mean of TAP-Vid's Jaccard index for 1, 2 and 4 px."""
    error, scores = np.linalg.norm(found.tracks - truth, axis=-1), []
    for threshold in (1, 2, 4):
        right = found.visible & visible & (error < threshold)
        scores.append(right.sum() / (visible | (found.visible & ~right)).sum())
    return float(np.mean(scores))


@functools.cache
def alone(name: str) -> float:
    """The score without a trained tracker."""
    inputs, queries, *truth = prepared(name)
    return score(open_tracker(load_preset("quick", {"quick": QUICK}), inputs)(queries), *truth)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "noise", "gain"), [("occluder", "good", 0.01), ("occluder", "poor", -0.01), ("rotation", "poor", -0.01)]
)
def test_a_good_tracker_helps_and_a_poor_one_costs_less_than_a_point(monkeypatch, name, noise, gain):
    """Nearly all points of the scene rotation are easy, so there is nothing to gain in it."""
    inputs, queries, *truth = prepared(name)
    every = stand_in(*truth, noise)

    def follow(some):
        return every.columns(np.abs(some[:, None] - queries).sum(-1).argmin(1))

    monkeypatch.setattr(alltracker, "open_tracker", lambda *_: follow)
    preset = load_preset("quick", {"quick": {**QUICK, "alltracker": {}}})
    found = open_tracker(preset, inputs)(queries)
    assert score(found, *truth) >= alone(name) + gain
    own = queries[:, 0].astype(int), np.arange(len(queries))
    np.testing.assert_array_equal(found.tracks[own], queries[:, 1:])
