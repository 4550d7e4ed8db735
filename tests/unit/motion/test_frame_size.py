"""A small clip gives the tracks of its enlargement, and a model that was fitted at its small size stays valid."""

import numpy as np
import pytest

import everypoint
from everypoint.config.presets import load_preset
from everypoint.data.video.views import enlarged
from tests.unit.correspondences.features.test_resnet import random_resnet
from tests.unit.supervision.long_tracks.made import images, random_queries, small


@pytest.mark.slow
@pytest.mark.parametrize(
    ("preset", "windows"), [("quick", {}), ("motion-model", {}), ("cadex-fast", {"frames": 8}), ("omnimotion-fast", {})]
)
def test_a_small_clip_gives_the_tracks_of_its_enlargement(preset, windows, tmp_path, monkeypatch):
    monkeypatch.setattr("everypoint.config.trackers.PIXELS", 128 * 192)
    # The rigid templates and the search for moving things read the frames that are not enlarged.
    monkeypatch.setattr("everypoint.trackers.quick.step_tracker.EVERY_FRAME_SOURCES", ())
    monkeypatch.setattr("everypoint.trackers.quick.sources.rigid.open_source", lambda _: lambda *_: [])
    options = {"features": {"weights": random_resnet(tmp_path)[1]}, "semantic": None}

    def track(frames, queries):
        if preset == "quick":
            return everypoint.track(frames, queries, options=options)
        return everypoint.fit(frames, preset, options=small(preset, 10, windows=windows) | options).track(queries)

    queries = random_queries(40).round()
    found, large = track(images(), queries), track(enlarged(images(), (128, 192))[:], queries * (1, 2, 2))
    np.testing.assert_allclose(2 * found.xy, large.xy, atol=1e-3)
    np.testing.assert_allclose(2 * found.error, large.error, atol=1e-3)
    np.testing.assert_array_equal(found.visible, large.visible)
    if preset != "quick":
        np.testing.assert_allclose(found.depth, large.depth, atol=1e-3)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("name", ["motion-model", "cadex-fast", "omnimotion-fast"])
def test_a_model_has_the_same_size_for_all_usual_small_frames(name):
    assert {load_preset(name).fitted_size((side, side)) for side in (128, 224, 256, 512)} == {(512, 512)}


@pytest.mark.parametrize("factor", [1, pytest.param(3, marks=pytest.mark.slow)])
def test_a_model_keeps_the_size_of_its_fit(factor, tmp_path, monkeypatch):
    with monkeypatch.context() as earlier:
        earlier.setattr("everypoint.config.trackers.LARGEST_FOR_MODELS", factor)
        model = everypoint.fit(images(), options=small("motion-model", 5))
        model.save(tmp_path / "model.pt")
        expected = model.track(grid=4)
    np.testing.assert_array_equal(everypoint.load_model(tmp_path / "model.pt", images()).track(grid=4).xy, expected.xy)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("name", ["omnimotion", "omnimotion-lite", "omnimotion-depth", "cadex", "cadex-nomatch"])
def test_the_published_presets_do_not_enlarge(name):
    assert load_preset(name).fitted_size((256, 256)) == (256, 256)


def test_both_small_omnimotions_see_enlarged_frames():
    assert {load_preset(name).fitted_size((256, 256)) for name in ("omnimotion-raft", "omnimotion-fast")} == {
        (512, 512)
    }
