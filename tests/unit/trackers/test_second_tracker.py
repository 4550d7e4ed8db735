"""A motion model whose tracks are averaged with those of a tracker without a model."""

import numpy as np
import pytest

import everypoint
from everypoint.base.track_arrays import TracksWithError
from everypoint.config.cost import Size
from everypoint.config.presets import load_preset, second_preset
from everypoint.motion.files import save_model
from everypoint.pipeline.clip.models import open_model
from everypoint.pipeline.jobs import costs
from everypoint.trackers.averaged import averaged
from tests.unit.correspondences.features.test_resnet import random_resnet
from tests.unit.motion.inputs.long_tracks.made import images, random_queries, small, trained

SIZE, FRAMES = (256, 256), 12  # in which tracks agree within 3 px


def resting(x, confidence, error=1.0, visible=True):
    """One point at (x, 50). Each value is a number, or one per frame."""
    x, visible, confidence, error = (np.broadcast_to(of, FRAMES)[:, None] for of in (x, visible, confidence, error))
    xy = np.stack([x, np.full(x.shape, 50)], -1)
    return TracksWithError(np.float32(xy), visible, np.float32(confidence), np.float32(error))


def assert_tracks_equal(found, expected):
    for own, other in zip(found, expected, strict=True):
        assert own.dtype == other.dtype
        np.testing.assert_allclose(own, other, rtol=1e-6)


def test_tracks_that_agree_are_averaged():
    assert_tracks_equal(averaged(resting(10, 0.9, 1), resting(12, 0.5, 3), SIZE), resting(11, 0.7, 2))


@pytest.mark.parametrize("order", [1, -1])
def test_otherwise_the_more_confident_one_counts_with_half_of_its_confidence(order):
    both = resting(10, 0.9, 1), resting(40, 0.5, np.nan)
    assert_tracks_equal(averaged(*both[::order], SIZE), resting(10, 0.45, 1))


def test_the_choice_does_not_flicker():
    wavering = np.resize([0.65, 0.45], FRAMES)
    assert (averaged(resting(10, wavering), resting(40, 0.6), SIZE).tracks[..., 0] == 40).all()


def test_a_point_that_either_calls_occluded_is_occluded_and_the_model_places_it():
    frames = np.arange(FRAMES)
    found = averaged(resting(10, 0.1, visible=frames != 2), resting(40, 0.9, visible=frames != 5), SIZE)
    assert np.flatnonzero(~found.visible).tolist() == [2, 5]
    assert np.flatnonzero(found.tracks[:, 0, 0] == 10).tolist() == [5]


def second_of(name, **changes):
    return second_preset(load_preset(name, {name: changes}))


def test_the_second_tracker_is_quick_or_best():
    assert second_of("best-model").depends() == load_preset("best").depends()
    assert second_of("motion-model", second_tracker={}).depends() == load_preset("quick").depends()


def test_it_loads_no_other_weights_than_the_model():
    own = {"features": {"weights": "a.pt"}, "long_tracks": {"raft": {"weights": "b.pt"}}, "semantic": None}
    assert {name for _, name in second_of("best-model", **own).weights_used()} == {"a.pt", "b.pt"}
    assert second_of("best-model", long_tracks={"raft": None}).direct is None


def test_its_own_options_count():
    second = second_of(
        "best-model", second_tracker={"features": {"kind": "resnet", "scale": 1}, "direct": {"anchors": 5}}
    )
    assert (second.features.scale, second.direct.anchors) == (1, 5)


@pytest.mark.parametrize("changes", [{"refine": False}, {"features": None}, {"source": "cotracker"}], ids=str)
def test_it_needs_refinement_features_and_flows(changes):
    assert second_of("best-model", **changes) is None


@pytest.mark.parametrize(("cost_of", "frames"), [(costs.tracks, 80), (costs.tracks_in_windows, 2000)])
def test_its_cost_is_added(cost_of, frames):
    size = Size(frames, 480, 854)
    alone = cost_of(size, load_preset("best-model", {"best-model": {"second_tracker": None}}), 500)
    best, both = costs.tracks(size, load_preset("best"), 500), cost_of(size, load_preset("best-model"), 500)
    assert both.elapsed(1) - both.start == pytest.approx(sum(of.elapsed(1) - of.start for of in (alone, best)))
    assert both.megabytes > max(alone.megabytes, best.megabytes)


@pytest.mark.slow
def test_a_saved_model_can_get_one(tmp_path):
    save_model(tmp_path / "model.pt", trained("motion-model", 1))
    saved = open_model(tmp_path / "model.pt", "cpu", {"refine": True, "second_tracker": {}})
    assert second_preset(saved.preset).depends() == load_preset("quick").depends()


@pytest.mark.slow
@pytest.mark.parametrize("windows", [{}, {"frames": 8}], ids=["whole", "in windows"])
def test_a_model_gives_the_mean_of_both_trackers_also_after_it_is_saved(windows, tmp_path, monkeypatch):
    monkeypatch.setattr("everypoint.config.trackers.PIXELS", 128 * 192)
    shared = {"features": {"weights": random_resnet(tmp_path)[1]}, "semantic": None}
    options = small("motion-model", 30, windows=windows, second_tracker={}) | shared
    model, queries, path = everypoint.fit(images(), options=options), random_queries(30).round(), tmp_path / "model.pt"
    found = model.track(queries)
    model.save(path)
    alone = everypoint.track(images(), queries, checkpoint=path, options={"second_tracker": None})
    quick = everypoint.track(images(), queries, options=shared)
    distance = np.linalg.norm(alone.xy - quick.xy, axis=-1)
    near = (distance > 0.05) & (distance < 0.5)
    assert near.sum() > 20
    np.testing.assert_allclose(found.xy[near], (alone.xy + quick.xy)[near] / 2, atol=1e-3)
    seen = near & found.visible
    np.testing.assert_allclose(found.error[seen], (alone.error + quick.error)[seen] / 2, atol=1e-3)
    np.testing.assert_array_equal(found.visible, alone.visible & quick.visible)
    np.testing.assert_array_equal(everypoint.load_model(path, images()).track(queries).xy, found.xy)
    np.testing.assert_allclose(model.track(queries[:1]).xy, found.xy[:, :1], atol=1e-2)
    assert everypoint.load_model(path).track(queries).xy.shape == found.xy.shape  # without the video, the model alone
