"""What single matches put right, with a stand-in that knows the true motion of a rendered scene."""

from __future__ import annotations

import numpy as np
import pytest

from everypoint.base.track_arrays import TrackArrays
from everypoint.config.tracking.walk import WalkOptions
from everypoint.trackers.chaining.evidence import Evidence
from everypoint.trackers.quick.refinement.by_matching import redetect_by_matching
from tests.unit.trackers.worlds import TrueMatches, exact_store, object_features, queries_of, scene, truth_of


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    made = scene("occluder")
    queries = queries_of(made)
    tracks, visible = truth_of(made, queries)
    store = exact_store(made, tmp_path_factory.mktemp("flows") / "flow", gaps=(1,))
    evidence = Evidence(store, WalkOptions(), object_features(made))
    return queries, TrackArrays(tracks.astype(np.float32), visible, visible.astype(np.float32)), evidence


def rescued(world, found: TrackArrays, matcher) -> TrackArrays:
    queries, _, evidence = world
    return redetect_by_matching(found, queries, matcher, evidence)


@pytest.mark.slow
def test_right_tracks_stay_as_they_are(world):
    _, truth, _ = world
    found = rescued(world, truth, TrueMatches(truth.tracks, truth.visible))
    assert np.array_equal(found.visible, truth.visible)
    assert np.abs(found.tracks - truth.tracks)[truth.visible].max() < 1e-3


@pytest.mark.slow
def test_lost_points_are_found_again(world):
    queries, truth, _ = world
    shown = np.zeros_like(truth.visible)
    shown[queries[:, 0].astype(int), np.arange(len(queries))] = True
    start = np.repeat(queries[None, :, 1:], len(shown), axis=0)
    found = rescued(world, TrackArrays(start, shown, shown * 1.0), TrueMatches(truth.tracks, truth.visible))
    assert (found.visible == truth.visible).mean() > 0.95
    both = found.visible & truth.visible
    assert np.linalg.norm(found.tracks - truth.tracks, axis=-1)[both].max() < 1.0


@pytest.mark.slow
def test_a_match_replaces_a_predicted_position_that_is_less_similar(world):
    queries, truth, evidence = world
    predicted = truth.visible & (np.arange(len(truth.visible))[:, None] != queries[:, 0])
    rough = truth._replace(tracks=truth.tracks + np.float32(6) * predicted[..., None])
    matcher = TrueMatches(truth.tracks, truth.visible)
    rows = np.indices(predicted.shape)[:, predicted][::-1]
    on_another_surface = evidence.appearance(queries).similarity(rows[0], rough.tracks[predicted], rows[1]) < 0.5
    assert on_another_surface.sum() > 10
    off = np.linalg.norm(
        redetect_by_matching(rough, queries, matcher, evidence, predicted).tracks - truth.tracks, axis=-1
    )
    assert np.mean(off[predicted][on_another_surface] < 1.0) > 0.9
    assert np.array_equal(rescued(world, rough, matcher).tracks, rough.tracks)


def test_without_matches_tracks_stay_as_they_are(world):
    _, truth, _ = world
    found = rescued(world, truth, TrueMatches(truth.tracks, truth.visible, reach=0.0))
    assert np.array_equal(found.visible, truth.visible)
    assert np.array_equal(found.tracks[truth.visible], truth.tracks[truth.visible])
