"""The boundary of the read-out: original raster in, working index inside, original raster out."""

from types import SimpleNamespace

import numpy as np
import pytest
import torch

import everypoint
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.points import NO_CORRECTIONS, Corrections
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.numerics import reproducible
from everypoint.base.track_arrays import TracksWithError, empty_tracks
from everypoint.config.presets import load_preset
from everypoint.config.trackers import ModelPreset
from everypoint.motion.inference import tracker as model_tracker
from everypoint.pipeline.stages import tracks as stage
from everypoint.trackers import clip
from everypoint.trackers.corrections import pin, with_queries
from tests.stages import call
from tests.unit.motion.training.test_run import video


def meta(**changes) -> VideoMeta:
    values = {"name": "clip", "source": "clip.mp4", "source_hash": "ab", "fps": 30.0, "frames": 4, "stride": 3}
    values |= {"height": 50, "width": 80, "original_height": 200, "original_width": 160}
    return VideoMeta(**{**values, **changes})


def test_queries_by_hand():
    """x is halved, y is quartered, then raster becomes index."""
    queries = np.array([[2, 0, 0], [1, 160, 200], [0, 81, 42]], np.float32)
    assert clip.queries_to_index(queries, (200, 160), (50, 80)).tolist() == [
        [2, -0.5, -0.5],
        [1, 79.5, 49.5],
        [0, 40, 10],
    ]


def test_out_is_the_inverse_of_in():
    rng, sizes = np.random.default_rng(0), ((200, 160), (50, 80))
    queries = np.column_stack([np.zeros(50), rng.uniform(0, 160, 50), rng.uniform(0, 200, 50)]).astype(np.float32)
    back = clip.tracks_to_original(clip.queries_to_index(queries, *sizes)[None, :, 1:], *sizes[::-1])[0]
    assert np.abs(back - queries[:, 1:]).max() < 1e-4


def test_the_query_is_returned_exactly_and_visible():
    queries = np.array([[1, 10.125, 20.3], [3, 5, 6]], np.float32)
    positions = np.zeros((4, 2, 2), np.float32)
    visible, confidence = np.zeros((4, 2), bool), np.zeros((4, 2), np.float32)
    pin(
        TracksWithError(positions, visible, confidence, error := np.ones((4, 2))),
        with_queries(queries, NO_CORRECTIONS),
        range(4),
    )
    assert np.array_equal(error, ~visible)
    assert np.array_equal(positions[[1, 3], [0, 1]], queries[:, 1:])
    assert visible.sum() == 2
    assert visible[1, 0]
    assert visible[3, 1]
    assert confidence[1, 0] == confidence[3, 1] == 1


def test_corrections_are_returned_exactly():
    positions, visible, confidence = np.zeros((4, 2, 2)), np.ones((4, 2), bool), np.ones((4, 2))
    places = np.float32([[1, 10.125, 20.3], [3, np.nan, np.nan], [0, 7, 8]])
    given = Corrections(np.array([1, 1, 0]), places, places[:, 0] == 1)
    pin(TracksWithError(positions, visible, confidence, error := np.ones((4, 2))), given, range(4))
    assert np.array_equal(np.isnan(error), ~visible)
    assert positions[1, 1].tolist() == places[0, 1:].tolist()
    assert positions[0, 0].tolist() == [7, 8]
    assert positions[3, 1].tolist() == [0, 0]  # only known to be hidden
    assert visible.tolist() == [[False, True], [True, True], [True, True], [True, False]]
    assert np.array_equal(confidence, visible)


def test_the_description_holds_no_time_and_no_place():
    plain, other = load_preset("chain"), load_preset("chain", {"chain": {"cycle_threshold": 1}})
    one = clip.describe(meta(), "chain", plain, 0)
    assert one == clip.describe(meta(source="/elsewhere/clip.mp4"), "chain", plain, 0)
    assert one["options"] != clip.describe(meta(), "chain", other, 0)["options"]
    assert one["options"] != clip.describe(meta(), "chain", plain, 1)["options"]
    assert "visibility" in clip.describe(meta(), "pips2", load_preset("pips2"), 0)


@pytest.mark.parametrize(("matmul", "within"), [("float32", "ieee"), ("tf32", "tf32")])
def test_a_model_is_read_out_with_the_arithmetic_of_its_training(tmp_path, monkeypatch, matmul, within):
    """As on CUDA, where the choice matters; by the options that the plan gives to this stage."""
    seen, plain = [], reproducible.products_in
    monkeypatch.setattr(model_tracker, "products_in", lambda precision, _: plain(precision, "cuda"))
    model = SimpleNamespace(
        frames=3, frame_size=(20, 30), long_tracks=None, parameters=torch.nn.Linear(1, 1).parameters
    )
    model.calibrated, model.restore_luma = False, lambda frames: None
    monkeypatch.setattr(model_tracker, "load_model", lambda *_: model)
    monkeypatch.setattr("everypoint.motion.files.load_model", lambda *_: model)
    monkeypatch.setattr("everypoint.motion.windows.with_depth", lambda tracks, _: tracks)

    def proposal(_, queries):
        seen.append(torch.backends.cuda.matmul.fp32_precision)
        return empty_tracks(3, queries)

    monkeypatch.setattr(model_tracker, "model_tracks", proposal)
    frames = video(tmp_path / "frames", 3, (20, 30))
    atomic.save_npz(tmp_path / "queries.npz", queries=np.array([[0, 4, 5]], np.float32), query_ids=np.array(["a"]))
    files = {"output": str(tmp_path / "tracks.npz")}
    before = torch.backends.cuda.matmul.fp32_precision
    call(
        stage,
        frames=str(frames / "frames.npy"),
        queries=str(tmp_path / "queries.npz"),
        options=ModelPreset(refine=False, optimize={"matmul": matmul}),
        preset="model",
        seed=0,
        device="cpu",
        threads=torch.get_num_threads(),
        model=str(tmp_path / "model.pt"),
        **files,
    )
    assert seen == [within]
    assert torch.backends.cuda.matmul.fp32_precision == before


def test_a_preset_that_is_replaced_before_the_first_track_counts():
    frames = np.random.default_rng(0).integers(0, 256, (3, 48, 64, 3), np.uint8)
    opened = everypoint.open_clip(frames, "chain", on_cut="ignore")
    opened.preset = opened.preset.model_copy(update={"cycle_threshold": 1e3})
    assert opened.track([(0, 32, 24)]).confidence[1, 0] > 0.999
    assert everypoint.track(frames, [(0, 32, 24)], preset="chain", on_cut="ignore").confidence[1, 0] < 0.999
