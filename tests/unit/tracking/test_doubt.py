"""Confidence and error of ``quick`` against the truth of a scene that their weights were not fitted to."""

from __future__ import annotations

import json

import numpy as np
from scipy.special import logit

import everypoint
from everypoint.artifacts.tracks import DOUBTFUL
from everypoint.config.presets import load_preset
from everypoint.scenes import truth
from everypoint.scenes.presets import preset
from everypoint.scenes.render import render
from everypoint.tracking.step4_finish import doubt
from tests.unit.flow.weights import things


def test_confidence_and_error_tell_right_from_wrong():
    scene = preset("occluder", (96, 128), 10, seed=5)
    queries = truth.sample_points(scene, 60)
    xy, visible = truth.ground_truth(scene, queries)
    clip = everypoint.open_clip(render(scene))
    clip.preset = load_preset("quick", {"quick": {"points": {"weights": str(things())}}}, "test")
    found = clip.track(queries)
    off = np.linalg.norm(found.xy - xy, axis=-1)
    right, sure = visible & (off < 8 / 854 * 128), found.confidence >= 0.9
    assert sure.mean() > 0.5
    assert right[sure].mean() > 0.95
    assert np.mean(found.confidence[~right] < DOUBTFUL) > 0.7
    assert abs(found.confidence.mean() - right.mean()) < 0.1
    assert 1 / 3 < found.error[sure].mean() / off[sure].mean() < 3
    np.testing.assert_array_equal(np.isfinite(found.error), found.visible)


def test_a_point_that_may_be_lost_is_doubtful_however_likely_it_is_right():
    signs = {"seen": np.ones(3), "risk": logit([0.001, 0.03, 0.2])}
    weights = {what: {"seen": 0.0, "risk": 0.0} for what in ("right", "lost", "error")}
    weights["right"]["seen"], weights["lost"]["risk"] = logit(0.95), 1.0
    confidence = doubt.predicted(signs, weights)[0]
    assert confidence[0] == np.float32(0.95)
    assert DOUBTFUL > confidence[1] > confidence[2] > 0.6


def test_both_presets_weigh_the_same_signs():
    """Other tests run only ``quick``; weights of ``best`` that were not fitted again would go unnoticed."""
    names = {(what, *of) for weights in json.loads(doubt.WEIGHTS.read_text()).values() for what, of in weights.items()}
    assert len(names) == 3
