"""The Python interface and its results."""

import csv
import dataclasses
from unittest import mock

import cv2
import numpy as np
import pytest
from PIL import Image

import everypoint
from everypoint.__main__ import main
from everypoint.applications.segmentation import sam2
from everypoint.applications.segmentation.objects import Objects
from everypoint.applications.segmentation.views import logits_of, packed
from everypoint.errors import AssetError, ConfigError, InputError, MissingPackageError
from tests.unit.applications.segmentation.made import BALL, ByColour, car, meta_of, overlap, saved, scene

FRAMES, PARTS = scene(range(4, 16, 2))
MARKS = {"=car": [(0, 8, 18)], 5: [(2, 6, 34, 18, 46)]}


@pytest.fixture(autouse=True)
def _mock(monkeypatch):
    monkeypatch.setattr(sam2, "Sam2", ByColour)


@pytest.mark.slow
def test_results_have_the_size_and_the_frames_of_the_source(tmp_path):
    large = FRAMES.repeat(2, 1).repeat(2, 2)
    marks = {"=car": [(0, 20, 36)], 5: [(0, 24, 80)]}
    found = everypoint.segment(large, marks, start=1, stride=2, max_side=64, fps=10)
    found.save(tmp_path)
    labels, cutout, matte = (Image.open(tmp_path / of / "00003.png") for of in ("masks", "cutout", "matte-1"))
    true = PARTS[3].repeat(2, 0).repeat(2, 1)
    assert (labels.mode, cutout.mode, matte.mode) == ("P", "RGBA", "L")
    labels, cutout, matte = map(np.array, (labels, cutout, matte))
    assert overlap(labels == 1, car(true)) > 0.9
    assert overlap(labels == 5, true == BALL) > 0.9
    assert overlap(matte > 127, car(true)) > 0.9
    assert (matte.min(), matte.max()) == (0, 255)
    assert overlap(cutout[..., 3] > 127, true > 0) > 0.9
    assert (cutout[..., :3] == large[3])[cutout[..., 3] == 255].all()
    rows = list(csv.DictReader((tmp_path / "objects.csv").read_text().splitlines()))
    assert [(row["object"], row["time_s"]) for row in rows[2:4]] == [
        ("'=car", f"{4 / found.meta.fps:.4g}"),
        ("5", "0.0"),
    ]


def test_the_table_has_no_times_without_a_rate():
    meta = dataclasses.replace(meta_of(FRAMES[:2]), assumed_rate=True)
    assert np.isnan([row["time_s"] for row in Objects(meta, {1: "a"}, {1: [b"", b""]}).table()]).all()


def test_the_table_has_the_measures_of_an_ellipse():
    mask = cv2.ellipse(np.zeros((48, 64), np.uint8), (30, 20), (20, 6), 30, 0, 360, 1, -1)
    shown, absent = Objects(meta_of(FRAMES[:2]), {1: "a"}, {1: [packed(logits_of(mask)), b""]}).table()
    y, x = np.nonzero(mask)
    assert [shown[key] for key in ("area", "left", "bottom")] == [len(x), x.min(), y.max() + 1]
    assert [shown["x"], shown["y"]] == pytest.approx([x.mean() + 0.5, y.mean() + 0.5])
    assert shown["angle"] == pytest.approx(30, abs=1)  # of a drawn shape
    assert absent["area"] == 0
    assert np.isnan(absent["x"])


def test_the_angle_is_that_on_the_screen():
    shown = cv2.ellipse(np.zeros((48, 128), np.float32), (60, 24), (28, 6), 45, 0, 360, 1, -1)
    stored = packed(logits_of(cv2.resize(shown, (64, 48), interpolation=cv2.INTER_AREA)))
    (row,) = Objects(meta_of(FRAMES[:1], pixel_aspect=2), {1: "a"}, {1: [stored]}).table()
    assert row["angle"] == pytest.approx(45, abs=2)  # in stored pixels it is 65


def test_tracks_know_their_objects(tmp_path):
    clip = everypoint.open_clip(FRAMES, "draft")
    objects = clip.segment(MARKS)
    grid = clip.track(grid=4, objects=objects)  # no node lies on the ball
    t, x, y = grid.queries.astype(int).T
    assert grid.objects.tolist() == ["5" if part == BALL else "=car" for part in PARTS[t, y, x]]
    assert PARTS[t, y, x].all()
    assert set(grid.objects) == {"5", "=car"}
    tracks = clip.track([(0, 8, 18), (1, 50, 40), (3, 12, 40)], objects=objects)
    tracks.save(tmp_path / "tracks.npz")
    assert everypoint.load_tracks(tmp_path / "tracks.npz").select([2, 1]).objects.tolist() == ["5", ""]
    everypoint.base.artifacts.stored_tracks.save_tracks_csv(tmp_path / "tracks.csv", tracks)
    rows = list(csv.DictReader((tmp_path / "tracks.csv").read_text().splitlines()))
    assert [row["object"] for row in rows[::6]] == ["'=car", "", "5"]
    assert clip.track([(0, 8, 18)]).objects is None


@pytest.fixture
def video(tmp_path):
    return saved(tmp_path / "clip", FRAMES)


def test_propagate_needs_no_model_for_masks_and_an_empty_one_ends_them(video, tmp_path):
    masks = saved(tmp_path / "masks", [7 * np.uint8(car(PARTS[0]))])
    Image.fromarray(0 * PARTS[0]).save(masks / "004.png")
    assert main(["propagate", str(video), str(masks), "--out", str(tmp_path / "out")]) == 0
    found = [np.array(Image.open(tmp_path / "out" / f"{t:03d}.png")) for t in range(6)]
    assert min(overlap(found[t] == 7, car(PARTS[t])) for t in range(4)) > 0.9
    assert not np.any(found[4:])


@pytest.mark.slow_repeats
@pytest.mark.parametrize("error", [AssetError, MissingPackageError])
def test_propagate_falls_back_with_a_hint(error, video, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(ByColour, "encode", mock.Mock(side_effect=error("it is missing", cure="get it")))
    monkeypatch.setattr("everypoint.pipeline.plan.in_process.fit", fit := mock.Mock())
    assert main(["propagate", str(video), str(saved(tmp_path / "masks", PARTS[:1]))]) == 0
    assert "SAM 2 is more accurate, but it is missing; get it." in capsys.readouterr().out
    assert fit.call_args.args[1] == "motion-model"
    fit.return_value.carry.return_value.save.assert_called_once()
    with pytest.raises(error):
        everypoint.open_clip(video, "draft").propagate(PARTS[0], mask_method="sam2")


@pytest.mark.usefixtures("video")
def test_marks_and_drawn_masks_beside_a_video_are_found(tmp_path):
    (tmp_path / "clip.objects.csv").write_text("object,t,x,y\nball,1,12,40\n")
    Image.fromarray(np.uint8(car(PARTS[0]))).save(tmp_path / "clip.objects.png")
    found = everypoint.segment(tmp_path / "clip")
    assert found.names == {1: "1", 2: "ball"}
    assert overlap(found[-1] == 1, car(PARTS[-1])) > 0.9


@pytest.mark.parametrize(
    ("marks", "sentence"),
    [
        (None, "no object is marked"),
        ((0, 8, 18), "0 is no mark"),
        ([(-1, 8, 18)], "no frame -1"),
        ([(0, np.nan, 1)], "outside"),
    ],
)
def test_wrong_marks_get_a_sentence(marks, sentence):
    with pytest.raises(InputError, match=sentence):
        everypoint.segment(FRAMES, marks)


def test_wrong_names_get_a_suggestion():
    with pytest.raises(ConfigError, match="max_gap"):
        everypoint.open_clip(FRAMES, "draft").segment(MARKS, max_gaps=1)
    with pytest.raises(InputError, match="did you mean '=car'"):
        everypoint.segment(FRAMES[:3], MARKS).mask("car", 0)
