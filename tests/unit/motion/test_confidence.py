"""The common rule of visibility, the taught features, and the paths that keep a followed subject."""

from dataclasses import replace

import numpy as np
import pytest
import torch

from everypoint.base.artifacts.long_tracks import load_long_tracks, save_long_tracks
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.presets import load_preset
from everypoint.correspondences.features import taught
from everypoint.geometry import inside_index
from everypoint.motion.files import load_model, save_model
from everypoint.motion.inference.confidence import ConfidenceEstimator
from everypoint.motion.inference.missed import MissedMotion
from everypoint.motion.inference.readout import depth_map, model_tracks
from everypoint.motion.inference.selection import ModelSelection
from everypoint.motion.inference.tracker import open_tracker
from everypoint.trackers.base import TrackInputs
from tests.unit.supervision.long_tracks import made
from tests.unit.supervision.long_tracks.made import FRAMES, SIZE

QUERIES = np.float32([[0, 27, 31], [0, 56, 28], [0, 3, 50], [6, 80, 8]])  # on the square; behind it; leaves; free


@pytest.fixture(scope="module")
def model():
    return made.trained("motion-model", 250)


def tracked(model, refine=False):
    preset = load_preset("motion-model", {"all": {"refine": refine}})
    return open_tracker(preset, TrackInputs(made.images(), model=model), "cpu")(QUERIES)


@pytest.mark.slow
@pytest.mark.parametrize("refine", [False, True])
def test_occluded_points_are_hidden_and_errors_are_filled(model, refine):
    found, (xy, visible, _) = tracked(model, refine), made.truth(QUERIES)
    assert (found.visible == visible.T).mean() > 0.9 > visible.mean()
    assert not found.visible[6, 1]
    assert not found.confidence[~inside_index(found.tracks, *SIZE)].any()
    off, asked = np.linalg.norm(found.tracks - xy.swapaxes(0, 1), axis=-1), np.arange(FRAMES)[:, None] != QUERIES[:, 0]
    sure = asked & (found.confidence > 0.9)
    assert sure.sum() > 0.5 * (asked & visible.T).sum()
    assert np.mean(off[sure] < 1) > 0.95
    assert not found.error[~asked].any()
    assert off[sure].mean() / 3 < found.error[sure].mean() < 3  # fitted on harder videos
    assert found.error[asked & ~visible.T].mean() > found.error[sure].mean()


@pytest.mark.slow
@pytest.mark.parametrize("refine", [False, True])
def test_nothing_is_visible_across_a_cut(model, refine, monkeypatch):
    monkeypatch.setattr(model, "video", VideoMeta("a", "", "", 24, FRAMES, *SIZE, *SIZE, cuts=[4]))
    found = tracked(model, refine)
    assert found.visible[:, 0].tolist() == [True] * 4 + [False] * 6
    assert found.visible[:, 3].tolist() == [False] * 4 + [True] * 6
    assert not found.confidence[4:, 0].any()


@pytest.mark.slow
@pytest.mark.parametrize("source", ["follow", "votes"])
def test_the_fusion_overrules_a_source_that_is_off(model, source, monkeypatch):
    right, (xy, visible, _) = getattr(ConfidenceEstimator, source), made.truth(QUERIES)

    def off(*arguments):
        found = right(*arguments)
        found[0][...] += 4
        return found

    monkeypatch.setattr(ConfidenceEstimator, source, off)
    monkeypatch.setattr("everypoint.trackers.quick.sources.rigid.open_source", lambda _: lambda *_: [])
    error = np.linalg.norm(tracked(model, True).tracks - xy.swapaxes(0, 1), axis=-1)
    assert np.percentile(error[visible.T], 80) < 0.1 * np.hypot(4, 4)


@pytest.mark.slow
def test_a_refined_model_has_the_tracks_and_ratings_of_the_selection(model, monkeypatch):
    decided, select = [], ModelSelection.select
    monkeypatch.setattr(ModelSelection, "select", lambda *given: decided.append(select(*given)) or decided[-1])
    np.testing.assert_equal(tracked(model, refine=True), *decided)


def test_a_file_without_a_calibration_tracks_by_its_model_alone(model, tmp_path):
    save_model(path := tmp_path / "model.pt", model)
    np.testing.assert_equal(tracked(load_model(path)), tracked(model))
    content = torch.load(path, weights_only=True)
    del content["calibrated"]  # as in the files of earlier releases
    torch.save(content, path)
    np.testing.assert_equal(tracked(load_model(path)), model_tracks(model, QUERIES))
    np.testing.assert_equal(tracked(load_model(path), refine=True), model_tracks(model, QUERIES))


@pytest.mark.slow_repeats
@pytest.mark.parametrize("at_once", [32, 4])
def test_taught_features_ignore_what_changes_along_tracks(at_once, monkeypatch, tmp_path):
    monkeypatch.setattr(taught, "FRAMES", at_once)
    tracks, random = made.exact_tracks(), np.random.default_rng(0)
    flicker = 3 * random.normal(size=(*tracks.appearance.shape[:3], 4))  # far stronger than what tells the layers apart
    maps = np.float16(
        np.concatenate([tracks.appearance / 127, flicker], -1) @ np.linalg.qr(random.normal(size=(8, 8)))[0]
    )
    found = taught.taught_features(tracks, maps.__getitem__, channels=1)[..., 0]
    square = tracks.appearance[..., 1] > 0
    assert ((found == found[0, 15, 13]) == square).mean((1, 2)).min() > 0.98
    save_long_tracks(tmp_path / "a.npz", replace(tracks, taught=found[..., None]))
    np.testing.assert_equal(load_long_tracks(tmp_path / "a.npz").taught[..., 0], found)


def test_too_few_tracks_teach_nothing():
    tracks = made.exact_tracks()
    assert (
        taught.taught_features(replace(tracks, visible=tracks.visible & False), tracks.appearance.__getitem__) is None
    )


@pytest.mark.slow
@pytest.mark.parametrize("name", ["cadex-fast", "omnimotion-fast", "omnimotion-depth"])
@torch.no_grad()
def test_a_subject_that_the_camera_follows_is_kept_from_the_first_step(name):
    layers = (*made.BACKGROUND[:4], -6.0, 0.0), (35, 18, 26, 26, 0.0, 0.0)  # the background moves by 54 px
    run = made.trainer(name, tracks=made.exact_tracks(layers))
    xy, first, last = torch.tensor([[48.0, 31], [85, 55]]), torch.tensor([0, 0]), torch.tensor([9, 9])
    depth = run.middle + run.unit * run.surface.at(run.surface.corners(xy, first))
    there = run.model.carry(xy, depth, first, last, run.model.frame_parameters())
    np.testing.assert_allclose(there.xy, [[48, 31], [31, 55]], atol=3)  # networks start almost at rest


@pytest.mark.slow
def test_the_frames_reveal_an_occluder_that_the_model_has_not_learned(model, monkeypatch):
    """The model has no features, which would show the frames without the occluder."""
    tracks = model.long_tracks
    monkeypatch.setattr(model, "long_tracks", replace(tracks, appearance=tracks.appearance[..., :0], taught=None))
    preset, random = load_preset("motion-model", {"all": {"refine": False}}), np.random.default_rng(0)
    shown, hidden = [], []
    for first in random.integers(1, FRAMES - 3, 12):
        frames, is_covered = made.images(), np.isin(range(FRAMES), range(first, first + 3))
        frames[is_covered] = random.permutation([0, 255, random.integers(256)])
        voted, alone = (
            open_tracker(preset, TrackInputs(frames, model=model, model_alone=is_alone), "cpu")(QUERIES[:1])
            for is_alone in (False, True)
        )
        np.testing.assert_array_equal(voted.tracks, alone.tracks)
        assert alone.visible.all()
        shown.extend(voted.visible[~is_covered])
        hidden.extend(~voted.visible[is_covered])
    assert np.mean(shown) > 0.95
    assert np.mean(hidden) > 0.85


@pytest.mark.slow
def test_a_fit_that_follows_the_square_loses_no_confidence_and_a_still_one_does(model):
    queries = np.float32([[0, 27, 31], [5, 47, 31], [6, 80, 8]])  # twice on the square, and on the background
    assert MissedMotion(model, model.long_tracks).shares(queries).max() < 0.5
    untrained = made.trainer("motion-model").model
    expected = (np.arange(FRAMES)[:, None] != queries[:, 0]) & [True, True, False]
    np.testing.assert_array_equal(MissedMotion(untrained, untrained.long_tracks).shares(queries) > 0.9, expected)
    preset = load_preset("motion-model", {"all": {"refine": False}})
    found = open_tracker(preset, TrackInputs(made.images(), model=untrained, model_alone=True), "cpu")(queries)
    plain = ConfidenceEstimator(untrained, untrained.long_tracks).track(queries)
    np.testing.assert_array_equal(found.confidence, plain.confidence / (1 + expected))


@pytest.mark.slow
def test_a_saved_omnimotion_has_the_same_tracks_but_no_colours(tmp_path):
    fitted = made.trained("omnimotion-fast", 10)
    save_model(tmp_path / "model.pt", fitted)
    loaded = load_model(tmp_path / "model.pt")
    np.testing.assert_array_equal(model_tracks(loaded, QUERIES).tracks, model_tracks(fitted, QUERIES).tracks)
    contrasts = [np.ptp(depth_map(of, 0, (8, 8), colour=True)) for of in (fitted, loaded)]
    assert contrasts[0] > 1 / 255 > 1e-6 > contrasts[1]
