"""The fused read-out: fills what is hidden, keeps what is seen, recovers what both sides vouch for."""

from __future__ import annotations

import numpy as np
import pytest

from everypoint.base.artifacts.flows import FlowStore
from everypoint.base.track_arrays import TrackArrays, empty_tracks
from everypoint.config.tracking.walk import ReadoutOptions, WalkOptions
from everypoint.trackers.chaining.evidence import Evidence
from everypoint.trackers.chaining.intervals import walk_tracks
from everypoint.trackers.quick.refinement import steps as module
from everypoint.trackers.quick.refinement.steps import refine_tracks
from everypoint.trackers.quick.refinement.support_points import Block
from tests.unit.trackers.worlds import constant_store, exact_store, object_features, queries_of, scene, truth_of

CHAIN = WalkOptions(cycle_threshold=3.0, intervals=(1, 2, 4, 8), step_cost=0.1)
READOUT = ReadoutOptions(agreement=3.0, recover_support=1, recover_error=5.0)
FRAMES = 12


@pytest.fixture(scope="module")
def made():
    return scene("occluder", FRAMES)


@pytest.fixture(scope="module")
def store(made, tmp_path_factory) -> FlowStore:
    return exact_store(made, tmp_path_factory.mktemp("flows") / "flow")


@pytest.fixture(scope="module")
def queries(made) -> np.ndarray:
    return queries_of(made, 90)


@pytest.fixture(scope="module")
def fused(made, store, queries) -> tuple[TrackArrays, TrackArrays]:
    evidence = walk_tracks(Evidence(store, CHAIN), queries, FRAMES)
    return evidence, refine_tracks(evidence, Evidence(store, CHAIN), queries, READOUT)


@pytest.mark.slow
def test_never_moves_the_query(fused, queries):
    rows = queries[:, 0].astype(int), np.arange(len(queries))
    np.testing.assert_array_equal(fused[1].tracks[rows], queries[:, 1:])
    assert fused[1].visible[rows].all()


@pytest.mark.slow
def test_nothing_is_visible_outside_the_frame(store, queries, monkeypatch):
    monkeypatch.setattr(module, "adjust", lambda found, *_: found._replace(tracks=found.tracks - 200))
    evidence = walk_tracks(Evidence(store, CHAIN), queries, FRAMES)
    assert not refine_tracks(evidence, Evidence(store, CHAIN), queries, READOUT).visible.any()


@pytest.mark.slow
def test_keeps_what_is_seen(fused, made, queries):
    evidence, result = fused
    tracks, visible = truth_of(made, queries)
    both = visible & evidence.visible & result.visible
    before, after = (np.linalg.norm(found.tracks - tracks, axis=-1)[both] for found in (evidence, result))
    assert np.median(after) < 0.1
    assert np.quantile(after, 0.95) <= np.quantile(before, 0.95) + 0.1


@pytest.mark.slow
def test_visibility_stays_as_good(fused, made, queries):
    evidence, result = fused
    _, visible = truth_of(made, queries)
    assert (result.visible == visible).mean() >= (evidence.visible == visible).mean() - 0.01
    assert (result.visible == visible).mean() > 0.9


@pytest.mark.slow
def test_the_result_is_of_plain_types(fused):
    _, result = fused
    assert (result.tracks.dtype, result.visible.dtype, result.confidence.dtype) == (np.float32, bool, np.float32)
    assert np.isfinite(result.tracks).all()
    assert result.confidence.min() >= 0
    assert result.confidence.max() <= 1


# ------------------------------------------------------------------------------------------------ small cases


@pytest.fixture
def still(tmp_path) -> FlowStore:
    return constant_store(tmp_path / "flow", 6, (24, 32), (1.0, 0.0))


QUERY = np.array([[0, 5.0, 6.0]], np.float32)
PATH = np.stack([[5.0 + t, 6.0] for t in range(6)])[:, None].astype(np.float32)


def evidence_with(hidden: list[int], tracks: np.ndarray = PATH) -> TrackArrays:
    visible = np.ones((6, 1), bool)
    visible[hidden] = False
    return TrackArrays(tracks.copy(), visible, visible.astype(np.float32))


def test_as_many_arrivals_as_asked_for_are_needed(still):
    options = READOUT.model_copy(update={"recover_support": 99})
    result = refine_tracks(evidence_with([2]), Evidence(still, CHAIN), QUERY, options)
    assert not result.visible[2, 0]


def test_one_position_that_is_off_is_drawn_to_what_all_others_say(still):
    bent = PATH.copy()
    bent[3] += [0.0, 1.5]
    result = refine_tracks(evidence_with([], bent), Evidence(still, CHAIN), QUERY, READOUT)
    assert abs(result.tracks[3, 0, 1] - 6.0) < 0.3
    np.testing.assert_allclose(result.tracks[[0, 1, 2, 4, 5]], PATH[[0, 1, 2, 4, 5]], atol=0.3)


def test_no_queries(still):
    none = np.empty((0, 3), np.float32)
    for features, companions in ((None, None), (np.ones((6, 3, 4, 5), np.float16), [])):
        evidence = Evidence(still, CHAIN, features)
        result = refine_tracks(empty_tracks(6, none), evidence, none, READOUT, companions)
        assert result.tracks.shape == (6, 0, 2)


LOST = slice(5, 9)
FAR_APART = WalkOptions(intervals=(11,))  # flows that are of no help


@pytest.fixture(scope="module")
def lost(made, queries) -> tuple[TrackArrays, TrackArrays, np.ndarray]:
    """True tracks that forget a third of their points over some frames, their companions, and which points."""
    tracks, visible = truth_of(made, queries)
    away = np.zeros_like(visible)
    away[LOST, ::3] = True
    away[queries[:, 0].astype(int), np.arange(len(queries))] = False
    found = TrackArrays(tracks.astype(np.float32), visible & ~away, np.ones(visible.shape, np.float32))
    found.tracks[away] += 25
    others = queries_of(made, 400, seed=7)
    places, seen = truth_of(made, others)
    block = Block(0, TrackArrays(places.astype(np.float32), seen, seen.astype(np.float32)))
    return found, [block], away & visible


@pytest.mark.slow
@pytest.mark.parametrize("features", [True, False], ids=["features", "blind"])
def test_companions_bring_back_what_was_lost(made, store, queries, lost, features):
    found, companions, away = lost
    evidence = Evidence(store, FAR_APART, object_features(made) if features else None)
    result = refine_tracks(found, evidence, queries, READOUT, companions)
    tracks, _ = truth_of(made, queries)
    near = np.linalg.norm(result.tracks - tracks, axis=-1) < 1.5
    assert near[away].mean() > 0.9
    assert result.visible[away].mean() > 0.9 if features else not result.visible[away].any()


@pytest.mark.slow
def test_a_point_on_another_surface_is_put_right(made, store, queries, lost):
    found, companions, away = lost
    wrong = found._replace(visible=found.visible | away)  # seen, but 25 px away
    evidence = Evidence(store, FAR_APART, object_features(made))
    result = refine_tracks(wrong, evidence, queries, READOUT, companions)
    tracks, _ = truth_of(made, queries)
    labels = np.stack(
        [evidence.appearance(queries).similarity(np.arange(len(queries)), wrong.tracks[t], t) for t in range(FRAMES)]
    )
    elsewhere = away & (labels < 0.4)
    assert elsewhere.sum() > 20
    assert (np.linalg.norm(result.tracks - tracks, axis=-1)[elsewhere] < 1.5).mean() > 0.85


RIDING = slice(6, 10)
