"""Models in temporal windows, on a square that slides over a background."""

import zipfile
from types import SimpleNamespace

import numpy as np
import pytest

import everypoint
from everypoint.base.artifacts.long_tracks import save_long_tracks
from everypoint.base.artifacts.points import Corrections
from everypoint.base.track_arrays import TrackArrays
from everypoint.config.presets import load_preset
from everypoint.errors import ArtifactError
from everypoint.motion.inference import tracker as model_tracker
from everypoint.motion.training.on_tracks import TrackTrainer
from everypoint.trackers.base import TrackInputs
from everypoint.trackers.windows.ranges import Windows, windows_of
from tests.unit.supervision.long_tracks import made
from tests.unit.trackers.live.scenes import texture

COUNT = 20
LAYERS = made.BACKGROUND, (14, 18, 26, 26, 2.0, 0.0)
FRAMES = made.images(LAYERS, COUNT)
INDEX = np.float32([[0, 27, 31], [10, 47, 28], [19, 60, 55], [7, 70, 8]])
POINTS = INDEX + np.float32([0, 0.5, 0.5])


# ------------------------------------------------------------------------------- the seams, with mock models


def tracker(monkeypatch, windows, drift=0.0, align=True, other_shots=()):
    """Each window's model follows the background, with a drift in px per frame. ``opened`` lists the windows."""
    opened = []

    def open_window(number, preset, inputs, _):
        opened.append(number)

        def follow(queries):
            steps = np.arange(len(inputs.frames))[:, None, None] - queries[:, :1]
            xy = np.float32(queries[:, 1:] + steps * np.add(made.BACKGROUND[4:], [drift, 0]))
            return TrackArrays(xy, np.ones(xy.shape[:2], bool), np.ones(xy.shape[:2], np.float32))

        return follow

    monkeypatch.setattr(model_tracker, "_single", open_window)
    model = SimpleNamespace(windows=Windows(windows), frame_size=made.SIZE, window=lambda number: number)
    preset = load_preset("cadex-fast", {"cadex-fast": {"windows": {"align": align}}})
    images = made.images([made.BACKGROUND], windows[-1].stop)
    for shot in other_shots:
        images[shot] = texture(made.SIZE, shot.start)
    return model_tracker._in_windows(model, preset, TrackInputs(images), images), opened


@pytest.mark.slow_repeats
@pytest.mark.parametrize("drift", [0.12, 0.8])
def test_a_drift_is_undone_between_seams_without_a_jump(monkeypatch, drift):
    windows, queries = [range(first, first + 18) for first in (0, 10, 20, 30)], np.float32([[0, 70, 15], [47, 20, 45]])
    true = made.truth(queries, [made.BACKGROUND], 48)[0].swapaxes(0, 1)
    off = {align: tracker(monkeypatch, windows, drift, align)[0](queries).tracks - true for align in (False, True)}
    assert np.abs(off[False]).max() == pytest.approx(47 * drift, abs=0.01)
    assert np.abs(off[True]).max() < 2.0 * drift / 0.12  # the 14 frames beyond the last seam
    assert np.abs(off[True][:35, 0]).max() < 0.2  # up to the last seam
    assert np.abs(off[True][14:, 1]).max() < 0.2
    assert np.abs(np.diff(off[True], axis=0)).max() < 2 * drift


def test_no_track_crosses_a_cut(monkeypatch):
    follow, _ = tracker(
        monkeypatch, [range(20), range(20, 24), range(24, 30)], other_shots=(range(20, 24), range(24, 30))
    )
    found = follow(np.float32([[19, 50, 20], [20, 50, 20]]))
    assert [np.flatnonzero(seen).tolist() for seen in found.visible.T] == [list(range(20)), list(range(20, 24))]
    assert (found.tracks[20:, 0] == [50, 20]).all()
    assert (found.tracks[:20, 1] == [50, 20]).all()


@pytest.mark.parametrize("shot", [range(14, 30), range(19, 28)])
@pytest.mark.slow
def test_a_point_is_found_again_when_its_shot_returns(monkeypatch, shot):
    between = range(8, shot.start)
    follow, _ = tracker(monkeypatch, [range(8), between, shot], other_shots=[between])
    queries = np.float32([[2, x, y] for x in (50, 60, 70) for y in (20, 30)])
    found, true = follow(queries), made.truth(queries, [made.BACKGROUND], shot.stop)[0].swapaxes(0, 1)
    assert found.visible[shot].mean() > 0.6
    assert not found.visible[between].any()
    assert np.abs(found.tracks - true)[found.visible].max() < 1


def test_a_label_opens_only_the_windows_up_to_its_neighbours(monkeypatch):
    follow, opened = tracker(monkeypatch, windows_of(40, 12))
    queries = np.float32([[14, 50, 20]])
    found = follow.within(queries, range(12, 24))
    assert opened == [1, 2]
    assert np.array_equal(found.tracks, follow(queries).tracks[12:24])


# ------------------------------------------------------------------------------------------------ real models


def fit(steps, **more):
    options = made.small("motion-model", steps, windows={"frames": 9}, flow={"quality": "medium"})
    return everypoint.fit(FRAMES, device="cpu", options=options, on_cut="ignore", **more)


@pytest.fixture(scope="module")
def model():
    return fit(100)


@pytest.mark.slow
def test_tracks_depths_and_dense_tracks_are_the_true_ones_in_all_windows(model):
    assert len(model.network.windows) == 3
    xy, visible, _ = made.truth(INDEX, LAYERS, COUNT)
    assert visible.all()
    found = model.track(POINTS)
    assert found.visible.all()
    np.testing.assert_allclose(found.xy - 0.5, xy.swapaxes(0, 1), atol=0.7)  # below a pixel, where a drift is undone
    assert (found.depth[:, 0] < found.depth[:, 3]).all()
    assert model.depth(19)[55, 60] == pytest.approx(found.depth[19, 2], abs=1e-3)
    alone = model.track([(10, 47, 29)], refine=False)  # the middle of a cell
    np.testing.assert_allclose(model.dense(10, cell=2).track(alone.queries[:, 1:])[0], alone.xy, atol=0.05)


@pytest.mark.slow
def test_a_correction_repairs_the_track_around_it(model):
    right = made.truth(INDEX, LAYERS, COUNT)[0][0] + 0.5
    places = np.float32([[t, *right[t]] for t in range(2, COUNT, 2)])
    corrections = Corrections(np.zeros(len(places), int), places, np.ones(len(places), bool))
    np.testing.assert_allclose(model.track([(0, 80, 8)], None, corrections).xy[2:, 0], right[2:], atol=0.7)


@pytest.mark.slow
def test_one_file_answers_for_the_whole_video(model, tmp_path):
    model.save(path := tmp_path / "model.pt")
    alone = everypoint.load_model(path)
    assert np.array_equal(alone.track(POINTS).xy, model.track(POINTS, refine=False).xy)
    assert np.array_equal(everypoint.track(FRAMES, POINTS, checkpoint=path).xy, model.track(POINTS).xy)
    with zipfile.ZipFile(model.network.path) as whole, zipfile.ZipFile(path, "w") as damaged:
        for name in np.delete(whole.namelist(), 2):
            damaged.writestr(name, whole.read(name))
    with pytest.raises(ArtifactError, match="do not cover the video"):
        everypoint.load_model(path)
    path.unlink()
    with pytest.raises(ArtifactError, match="moved or deleted"):
        alone.track(POINTS)


@pytest.mark.slow
def test_an_interrupted_fit_keeps_its_finished_windows(tmp_path, monkeypatch):
    step, taken = TrackTrainer.step, []

    def interrupted(self, number):
        taken.append(number)
        if len(taken) == 4:
            raise KeyboardInterrupt
        return step(self, number)

    monkeypatch.setattr(TrackTrainer, "step", interrupted)
    with pytest.raises(KeyboardInterrupt):
        fit(3, folder=tmp_path)
    fit(3, folder=tmp_path)
    assert taken == [0, 1, 2, 0, 0, 1, 2, 0, 1, 2]
    assert not list(tmp_path.rglob("*.npy"))


def test_long_tracks_of_another_video_are_refused_before_the_training(tmp_path, monkeypatch):
    options = made.small("motion-model", 1)
    everypoint.fit(FRAMES[:4], device="cpu", options=options, folder=tmp_path)
    (path,) = tmp_path.glob("long_tracks/*/long_tracks.npz")
    save_long_tracks(path, made.exact_tracks(count=9))
    for model in tmp_path.rglob("model.pt"):
        model.unlink()
    monkeypatch.setattr(TrackTrainer, "step", None)
    with pytest.raises(ArtifactError, match=r"another video: they cover 10 frames of 96x64, and \S+ has 4 of 96x64"):
        everypoint.fit(FRAMES[:4], device="cpu", options=options, folder=tmp_path)


@pytest.mark.slow
def test_a_model_that_learns_from_matches_has_windows_too():
    changes = {"long_tracks": None, "refine": False, "matches": {"per_pair": 128}, "windows": {"frames": 8}}
    model = everypoint.fit(FRAMES[:12], "cadex-fast", "cpu", options=made.small("cadex-fast", 100, **changes))
    assert len(model.network.windows) == 2
    true = made.truth(INDEX[3:], LAYERS, 12)[0][0] + 0.5
    np.testing.assert_allclose(model.track(POINTS[3:]).xy[:, 0], true, atol=2.0)  # the point moves by 12 px
