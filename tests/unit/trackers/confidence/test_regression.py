"""Confidence and error of ``quick`` against the truth of a scene that their weights were not fitted to."""

import numpy as np
import pytest
from scipy.special import expit

import everypoint
from everypoint.base.artifacts.stored_tracks import DOUBTFUL
from everypoint.data.scenes import truth
from everypoint.data.scenes.presets import preset
from everypoint.data.scenes.render import render
from everypoint.trackers.confidence.regression import rated, weights_of


def tracked(scene, queries):
    return everypoint.track(render(scene), queries)


@pytest.mark.slow
def test_confidence_and_error_tell_right_from_wrong():
    scene = preset("occluder", (96, 128), 10, seed=5)
    queries = truth.sample_points(scene, 60)
    (xy, visible), found = truth.ground_truth(scene, queries), tracked(scene, queries)
    off = np.linalg.norm(found.xy - xy, axis=-1)
    right, sure = visible & (off < 8 / 854 * 128), found.confidence >= 0.9
    assert sure.mean() > 0.5
    assert right[sure].mean() > 0.95
    assert np.mean(found.confidence[~right] < DOUBTFUL) > 0.7
    assert abs(found.confidence.mean() - right.mean()) < 0.1
    assert 1 / 3 < found.error[sure].mean() / off[sure].mean() < 3
    np.testing.assert_array_equal(np.isfinite(found.error), found.visible)


@pytest.mark.slow
def test_points_stay_on_a_fixed_cable_and_are_doubted_on_one_that_is_carried():
    scene = preset("cables", (360, 600), 6, seed=5)
    layers = [n for n, layer in enumerate(scene.layers) if layer.name in ("fixed", "carried")]
    grid = np.array([[0, x, y] for x in np.arange(0, 600, 0.5) for y in (130, 160, 190)])
    layer = truth.surface_points(scene, grid)[0]
    middles = [grid[(layer == n) & (grid[:, 2] == y)].mean(0) for n in layers for y in (130, 160, 190)]
    found = tracked(scene, np.array(middles))
    off = np.linalg.norm(found.xy - truth.ground_truth(scene, np.array(middles))[0], axis=-1)
    assert off[:, :3].max() < 1
    assert (found.confidence[2:, 3:] < DOUBTFUL).all()


@pytest.mark.parametrize("kind", ["model", "refined model"])
def test_models_without_features_weigh_the_same_predictors_but_those_of_features(kind):
    of_features = {"like the query", "like it in all frames", "stands out", "plainly like it"}
    full, without = weights_of(kind), weights_of(f"{kind} without features")
    assert {what: set(of) - of_features for what, of in full.items()} == {what: set(of) for what, of in without.items()}
    assert full["right" if kind == "model" else "source"]["like the query"] > 0


def test_confidence_and_error_are_those_of_the_regressions():
    """The query is certain, and an impossible position is not visible however good its predictors are."""
    x = np.float64([[-9], [1], [-1], [9]])
    weights, possible = {"right": {"x": 2.0}, "error": {"x": -0.5}}, np.arange(4)[:, None] < 3
    found = rated(np.zeros((4, 1, 2)), np.float32([[0, 5, 6]]), {"x": x}, weights, possible, 0.25)
    np.testing.assert_allclose(found.confidence[:, 0], [1, expit(2), expit(-2), 0], rtol=1e-6)
    np.testing.assert_allclose(found.error[:, 0], [0, *np.exp([-0.5, 0.5, -4.5])], rtol=1e-6)
    assert found.visible[:, 0].tolist() == [True, True, False, False]
    assert found.tracks[0].tolist() == [[5, 6]]
