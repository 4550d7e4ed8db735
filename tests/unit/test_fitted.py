"""``everypoint.fit`` and ``everypoint.load_model``, on a square that slides over a background."""

import gc
import logging
import signal
import subprocess
import sys
import tempfile

import cv2
import numpy as np
import pytest
import torch

import everypoint
from everypoint.config.presets import load_preset
from everypoint.data.video.writing.encode import write_mp4
from everypoint.errors import ConfigError, EverypointError, InputError, TrainingError
from everypoint.motion.training.on_tracks import TrackTrainer
from everypoint.pipeline.plan import in_process
from everypoint.trackers.base import TrackInputs, open_tracker
from tests.shared import shared
from tests.unit.supervision.long_tracks import made
from tests.unit.supervision.long_tracks.made import small

INDEX = np.float32([[0, 27, 31], [0, 56, 28], [4, 60, 5]])  # on the square; soon behind it; far from it
POINTS, FRAMES = INDEX + np.float32([0, 0.5, 0.5]), made.images()


def fit(video=FRAMES, name="motion-model", steps=10, options=None, **more):
    return everypoint.fit(video, name, "cpu", options=small(name, steps, **options or {}), **more)


@pytest.fixture(scope="module")
def model():
    return fit(steps=200, options={"flow": {"quality": "medium"}})


def test_tracks_and_depths_are_the_true_ones(model):
    xy, visible, _ = made.truth(INDEX)
    for refine, most in ((True, 0.15), (False, 1.0)):
        found = model.track(POINTS, refine=refine)
        error = np.linalg.norm(found.xy - 0.5 - xy.swapaxes(0, 1), axis=-1)
        assert np.median(error[visible.T]) < most
        assert (found.visible[:, [0, 2]]).all()
        assert (found.depth[:, 0] < found.depth[:, 2]).all()
    depth = model.depth(0)
    assert depth.shape == made.SIZE
    assert depth[31, 27] == pytest.approx(found.depth[0, 0], abs=1e-3)
    assert found.select(np.array([2])).depth.tolist() == found.depth[:, 2:].tolist()


def test_every_pixel_goes_where_its_point_does(model):
    dense, tracks = model.dense(0, cell=2), model.track([(0, 27, 31), (0, 71, 9)], refine=False)  # the middles of cells
    np.testing.assert_allclose(dense.track(tracks.queries[:, 1:])[0], tracks.xy, atol=0.05)
    with pytest.raises(InputError, match="has no frame 10"):
        model.dense(10)


def test_a_saved_model_answers_alone_and_with_its_video(model, tmp_path, caplog):
    model.save(path := tmp_path / "model.pt")
    assert np.array_equal(everypoint.load_model(path).track(POINTS).xy, model.track(POINTS, refine=False).xy)
    assert np.array_equal(everypoint.load_model(path, FRAMES).track(POINTS).xy, model.track(POINTS).xy)
    assert np.array_equal(everypoint.track(FRAMES, POINTS, checkpoint=path).xy, model.track(POINTS).xy)
    everypoint.load_model(path, FRAMES ^ 1)  # as a copy in another format
    assert not caplog.text
    with pytest.raises(InputError, match="is not a model of .* which show other things"):
        everypoint.load_model(path, FRAMES[::-1])
    with pytest.raises(InputError, match="10 frames of 96x64, not 5 of 96x64"):
        everypoint.track(FRAMES[:5], POINTS, checkpoint=path)
    path.write_bytes(path.read_bytes()[:500])
    with pytest.raises(InputError, match="is not a model of everypoint"):
        everypoint.load_model(path)


@pytest.mark.slow
@pytest.mark.parametrize("start", [0, 2])
def test_a_model_answers_only_for_its_own_range(start, tmp_path):
    """The camera pans steadily, so the model's tracks agree with most of the flow in every range."""
    write_mp4(video := tmp_path / "clip.mp4", FRAMES, 25.0)
    (folder := tmp_path / "images").mkdir()
    for t, frame in enumerate(FRAMES):
        cv2.imwrite(str(folder / f"{t}.jpg"), frame[..., ::-1])
    (fitted := fit(video, options={"features": None}, start=start, max_frames=4)).save(path := tmp_path / "model.pt")
    write_mp4(copy := tmp_path / "copy.mp4", FRAMES[: start + 4], 25.0, crf=28)
    for same in (video, folder, FRAMES, iter(FRAMES), copy):
        found = everypoint.load_model(path, same).track(POINTS[:2], refine=False)
        assert np.array_equal(found.xy, fitted.track(POINTS[:2], refine=False).xy)
    for whole in (video, folder, FRAMES):
        for other in ({"start": start + 1}, {"stride": 2}):
            with pytest.raises(InputError, match=f"fitted to frames {start} to {start + 3}, not to frames"):
                everypoint.open_clip(whole, checkpoint=path, **other)
    for other in (FRAMES[1:], FRAMES[4:]):
        with pytest.raises(InputError, match="which show other things"):
            everypoint.load_model(path, other)
    with pytest.raises(InputError, match="needs the whole video" if start else "which show other things"):
        everypoint.load_model(path, FRAMES[2:6])


@pytest.mark.slow
def test_a_model_remembers_which_frames_it_has_and_their_size(tmp_path):
    write_mp4(video := tmp_path / "clip.mp4", (cv2.resize(frame, (192, 128)) for frame in FRAMES), 25.0, crf=5)
    fit(video, steps=100, start=1, stride=2, max_frames=3, max_side=96).save(tmp_path / "model.pt")
    for found in (
        everypoint.track(video, [(0, 160, 12)], checkpoint=tmp_path / "model.pt"),
        everypoint.load_model(tmp_path / "model.pt").track([(0, 160, 12)]),
    ):
        assert found.source_frames.tolist() == [1, 3, 5]
        np.testing.assert_allclose(found.xy[:, 0], [[160, 12], [156, 14], [152, 16]], atol=1.5)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["cadex-fast", "omnimotion-fast"])
def test_track_fits_any_preset_and_leaves_nothing_behind(name, tmp_path, monkeypatch):
    """Every point moves by more than 1 px per frame."""
    steps = 100 if name == "omnimotion-fast" else 20  # after 20, its field still moves all points with the square
    options = small(name, steps)
    monkeypatch.setattr("everypoint.config.variants.load_preset", lambda name, *_: load_preset(name, {name: options}))
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    threads = torch.get_num_threads()
    queries = made.random_queries(60, 4)
    found = everypoint.track(FRAMES[:4], queries + np.float32([0, 0.5, 0.5]), preset=name, device="cpu")
    assert found.meta["preset"] == name
    xy, visible, _ = made.truth(queries, frames=4)
    error = np.linalg.norm(found.xy.swapaxes(0, 1) - 0.5 - xy, axis=-1)[visible & (np.arange(4) != queries[:, :1])]
    assert (error < 1).mean() > 0.7  # 0.85 to 0.92 are seen, and 0.1 with the untrained field
    assert torch.get_num_threads() == threads
    del found
    gc.collect()
    assert not list(tmp_path.glob("everypoint-*"))


@pytest.mark.slow
def test_tracks_of_a_file_teach_without_any_flow(tmp_path):
    true = made.exact_tracks()
    np.savez(tmp_path / "given.npz", tracks=true.xy.swapaxes(0, 1), visibility=true.visible.T)
    model = fit(steps=200, options={"flow": None, "sparse": {"tracks": {"file": str(tmp_path / "given.npz")}}})
    assert model.network.long_tracks.visible.sum() == true.visible[true.visible.sum(1) > 1].sum()
    found, (xy, visible, _) = model.track(POINTS), made.truth(INDEX)
    np.testing.assert_allclose(found.xy - 0.5, xy.swapaxes(0, 1), atol=1.0)  # also behind the square
    assert (found.visible == visible.T).mean() > 0.9 > visible.mean()


def save_still_tracks(path, count):
    xy = np.random.default_rng(0).uniform(5, 60, (count, 2))
    np.savez(path, tracks=np.tile(xy, (10, 1, 1)), visibility=np.ones((10, count), bool))


@pytest.mark.slow
def test_a_changed_file_of_tracks_gives_a_new_model_in_the_same_folder(tmp_path):
    counts = []
    options = {"flow": None, "sparse": {"tracks": {"file": str(tmp_path / "given.npz"), "check": False}}}
    for kept in (50, 80, 80):
        save_still_tracks(tmp_path / "given.npz", kept)
        counts.append(len(fit(steps=2, options=options, folder=tmp_path / "work").network.long_tracks.xy))
    assert counts == [50, 80, 80]
    assert len(list(tmp_path.glob("work/optimize/*/model.pt"))) == 2


def test_the_file_of_tracks_beside_a_video_is_found_as_in_the_workflow(tmp_path):
    write_mp4(tmp_path / "clip.mp4", FRAMES, 10)
    save_still_tracks(tmp_path / "clip.tracks.npz", 50)
    model = fit(tmp_path / "clip.mp4", steps=2, options={"flow": None, "sparse": {"tracks": {"check": False}}})
    assert len(model.network.long_tracks.xy) == 50


@pytest.mark.slow
def test_matches_of_a_sparse_source_teach_too(tmp_path):
    true = made.exact_tracks(count=300)
    np.savez(tmp_path / "given.npz", tracks=true.xy.swapaxes(0, 1), visibility=true.visible.T)
    options = {
        "long_tracks": None,
        "flow": None,
        "refine": False,
        "sparse": {"tracks": {"file": f"{tmp_path}/given.npz"}},
    }
    found = fit(name="cadex-fast", steps=300, options=options | {"model": {"losses": {"depth": 1}}}).track(POINTS[2:])
    np.testing.assert_allclose(found.xy[:, 0] - 0.5, made.truth(INDEX)[0][2], atol=2.0)


@pytest.mark.slow
def test_an_interrupted_fit_continues_to_the_same_model(tmp_path, monkeypatch):
    step, taken = TrackTrainer.step, []

    def interrupted(self, number):
        taken.append(number)
        if taken == [0, 1, 2, 3]:
            signal.raise_signal(signal.SIGINT)
        return step(self, number)

    fit(FRAMES[:4]).save(tmp_path / "whole.pt")
    monkeypatch.setattr(TrackTrainer, "step", interrupted)
    with pytest.raises(KeyboardInterrupt):
        fit(FRAMES[:4], folder=tmp_path)
    for _ in range(2):
        fit(FRAMES[:4], folder=tmp_path).save(tmp_path / "parts.pt")
    assert taken == list(range(10))
    assert (tmp_path / "parts.pt").read_bytes() == (tmp_path / "whole.pt").read_bytes()


@pytest.mark.slow
@pytest.mark.parametrize("name", ["motion-model", "cadex-fast", "omnimotion-fast"])
@pytest.mark.parametrize("video", [FRAMES[[0, 0]], np.zeros((3, 20, 30, 3), np.uint8)], ids=["two still", "blank"])
def test_where_nothing_moves_points_stay(name, video):
    found = fit(video, name).track([(0, 12, 9)])
    np.testing.assert_allclose(found.xy[:, 0], [[12, 9]] * len(video), atol=0.5)


@pytest.mark.slow
def test_what_cannot_be_fitted_gets_one_sentence(tmp_path):
    np.savez(tmp_path / "none.npz", tracks=np.zeros((10, 3, 2), "f"), visibility=np.zeros((10, 3), bool))
    for check, cause in ((True, "are never visible"), (False, "has no long track")):
        with pytest.raises(InputError, match=cause):
            fit(options={"flow": None, "sparse": {"tracks": {"file": str(tmp_path / "none.npz"), "check": check}}})
    with pytest.raises(TrainingError, match="diverges"):
        fit(FRAMES[:3], options={"optimize": {"learning_rate": 1e38}})
    with pytest.raises(ConfigError, match="quick has no model"):
        everypoint.fit(FRAMES, "quick")
    with pytest.raises(EverypointError, match="frame"):
        fit(FRAMES[:1])


def test_a_published_preset_warns_before_it_starts(monkeypatch, caplog):
    monkeypatch.setattr(in_process.Runner, "made", lambda *_: sys.exit())
    with caplog.at_level(logging.WARNING), pytest.raises(KeyboardInterrupt):
        everypoint.fit(FRAMES, "omnimotion", "cpu")
    assert "omnimotion needs a GPU: on a CPU its optimisation takes about 1000 hours. omnimotion-fast" in caplog.text


@pytest.mark.parametrize("release", ["b5fb520", "0d68d41"])
@pytest.mark.slow
def test_models_of_earlier_releases_load(release):
    results = shared(f"promises/results-{release}/results/two_planes")
    for path in results.glob("optimize/*/model.pt"):
        stored = everypoint.load_tracks(results / "tracks" / path.parent.name / "tracks.npz")
        found = everypoint.load_model(path).track(stored.queries)
        refined = path.parent.name == "motion-model"  # by flows, which a model's file lacks
        assert np.median(np.abs(found.xy - stored.xy)) < (2.0 if refined else 1e-3)


@pytest.mark.slow
def test_the_default_presets_load_no_motion_model():
    code = (
        "import sys, everypoint.api, everypoint.interfaces.viewer.server; sys.exit('everypoint.motion' in sys.modules)"
    )
    assert subprocess.run([sys.executable, "-c", code]).returncode == 0


@pytest.mark.slow_repeats
@pytest.mark.parametrize("refine", [False, True])
def test_some_frames_alone_give_the_tracks_of_all(model, refine):
    preset = model._clip.preset.model_copy(update={"refine": refine})
    follow = open_tracker(preset, TrackInputs(FRAMES, model=model.network))
    queries = np.float32([[5, 47, 31], [4, 60, 5], [6, 20, 55]])
    whole, part = follow(queries), follow.within(queries, range(3, 8))
    np.testing.assert_allclose(part.tracks, whole.tracks[3:8], atol=0.3)
    assert np.array_equal(part.visible, whole.visible[3:8])


@pytest.mark.slow
def test_depth_is_stored_with_the_tracks(model, tmp_path):
    (found := model.track(POINTS)).save(tmp_path / "tracks.npz")
    assert np.array_equal(everypoint.load_tracks(tmp_path / "tracks.npz").depth, found.depth)
    assert found.depth[0, 2] == pytest.approx(model.depth(0)[5, 64], abs=0.1)
