"""A square slides over a background that moves too. Masks and paint are compared with that exact motion."""

import os
from dataclasses import replace
from types import SimpleNamespace

import cv2
import numpy as np
import pytest
from PIL import Image

import everypoint
from everypoint.__main__ import main
from everypoint.applications.propagate import lookups
from everypoint.applications.propagate.annotations import PALETTE
from everypoint.applications.propagate.masks import Classifier, Objects, propagate_mask
from everypoint.base.host.system import processors
from everypoint.config.presets import load_preset
from everypoint.correspondences.flow.warps import Warp
from everypoint.errors import InputError
from tests.unit.supervision.long_tracks import made

FRAMES, LAYERS = made.images(), (made.BACKGROUND, made.SQUARE)
PIXELS = np.dstack(np.meshgrid(np.arange(96), np.arange(64)))
MASKS = np.uint8([3 * made.shown(PIXELS, t, LAYERS) for t in range(10)])


def stripe(t, left=58):
    """Where frame t shows a stripe of the background, which the square covers in part from frame 4 on."""
    x, y = np.moveaxis(PIXELS - np.multiply(t, made.BACKGROUND[4:]), -1, 0)
    return (abs(x - left - 7.5) < 8) & (abs(y - 27.75) < 20) & (MASKS[t] == 0)


def painted(where, colour=(255, 0, 0)):
    return np.uint8(where[..., None] * [*colour, 255])


def overlap(a, b):
    return (a & b).sum() / (a | b).sum()


def fitted(**options):
    options = made.small("motion-model", 200, flow={"quality": "medium"}, **options)
    return everypoint.fit(FRAMES, "motion-model", "cpu", options=options)


@pytest.fixture(scope="module")
def model():
    return fitted()


@pytest.fixture(scope="module")
def quick():
    clip = everypoint.open_clip(FRAMES, device="cpu")
    clip.preset = load_preset("quick", {"quick": {"features": None}})
    return clip


@pytest.mark.parametrize("tracker", ["model", pytest.param("quick", marks=pytest.mark.slow)])
def test_a_mask_follows_its_object_both_ways(tracker, request):
    found = request.getfixturevalue(tracker).propagate(MASKS[4], 4, mask_method="motion")
    assert np.array_equal(found[4], MASKS[4])
    assert min(overlap(mask == 3, true == 3) for mask, true in zip(found, MASKS, strict=True)) > 0.8


@pytest.mark.parametrize("tracker", ["model", pytest.param("quick", marks=pytest.mark.slow)])
def test_paint_sticks_and_passes_behind_the_square(tracker, request):
    found = request.getfixturevalue(tracker).propagate(painted(stripe(0)))
    assert stripe(9).sum() < 0.5 * stripe(0).sum()
    assert overlap(found[2][..., 3] > 127, stripe(2)) > 0.85
    assert (found[9][..., 3] > 127)[MASKS[9] > 0].mean() < 0.05
    assert (found[9][..., 3] > 127)[stripe(9)].mean() > 0.5
    assert np.abs(found[2][found[2][..., 3] > 30, :3] - np.array([255, 0, 0])).max() < 10  # no dark fringe


@pytest.mark.slow
def test_the_nearest_frame_that_sees_a_pixel_wins(model):
    found = model.propagate({0: painted(stripe(0)), 9: painted(stripe(9), (0, 0, 255))})
    clear = abs(PIXELS[..., 1] - 30.5) > 17  # rows at least 4 px from the square, whose edges the fit blurs
    covered_in_9 = made.shown(PIXELS + np.multiply(4, made.BACKGROUND[4:]), 9, LAYERS) > 0  # of frame 5
    for t, region, channel, least in ((2, clear, 0, 0.8), (7, clear, 2, 0.8), (5, covered_in_9, 0, 0.8)):
        pixels = found[t][stripe(t) & region]
        opaque = pixels[pixels[:, 3] > 127]
        assert len(opaque) > least * len(pixels), t
        assert (opaque[:, channel] > 200).mean() > 0.85, t


@pytest.mark.slow
def test_objects_go_on_through_a_mask_that_shows_only_another(model):
    found = model.propagate({1: MASKS[1], 5: np.uint8(stripe(5, 78)), 8: 0 * MASKS[8]}, mask_method="motion")
    for t in range(7):
        assert overlap(found[t] == 3, MASKS[t] == 3) > 0.8
        assert overlap(found[t] == 1, stripe(t, 78)) > 0.6
    assert np.array_equal(found[5] == 1, stripe(5, 78))
    assert not found[8].any()  # an empty mask ends them all
    assert not found[9].any()


@pytest.mark.slow
def test_hundreds_of_cells_keep_their_ids_in_a_few_channels():
    y, x = np.indices((120, 160))
    cells = np.uint16((1000 + y // 10 * 16 + x // 10) * (y % 10 < 8) * (x % 10 < 8))
    cells[118:, 20:140] = 3  # a thin one
    noise = cv2.GaussianBlur(np.random.default_rng(0).random((120, 160, 3)), (0, 0), 1)
    frames = np.uint8([np.roll(120 * noise + 120 * (cells[..., None] > 0), 2 * t, 1) for t in range(4)])
    still, coarse = np.ones((15, 20), np.float32), np.full((4, 15, 20, 1), 60, np.int8)

    def back(t):
        return Warp.of(np.dstack([-2 * t * still, 0 * still]), cells.shape), still

    window = lookups.Window(0, range(1, 4), back, SimpleNamespace(taught=coarse, appearance=coarse), 0)
    *_, (last, _) = propagate_mask(cells, frames, [window])
    assert (last[:, 6:] == cells[:, :-6]).mean() > 0.98
    assert overlap(last[:, 6:] == 3, cells[:, :-6] == 3) > 0.8
    assert Objects(cells, cells.shape).labels.shape[2] == 12


@pytest.mark.slow
def test_a_small_video_is_enlarged_for_all_its_features():
    frames = np.uint8(0.6 * FRAMES[:5] + MASKS[:5, ..., None] * [33, 0, 0])  # a square that features can tell
    found = everypoint.open_clip(frames, device="cpu").propagate(MASKS[0], mask_method="motion")
    assert overlap(found[4] == 3, MASKS[4] == 3) > 0.8


@pytest.mark.slow
def test_nothing_crosses_a_cut(model, monkeypatch):
    monkeypatch.setattr(model._clip, "meta", replace(model.meta, cuts=[2, 7]))
    assert [mask.any() for mask in model.propagate(MASKS[4], 4, mask_method="motion")] == [False] * 2 + [True] * 5 + [
        False
    ] * 3


@pytest.mark.slow
@pytest.mark.parametrize("name", ["windows", "quick"])
def test_masks_and_paint_pass_from_window_to_window(name, quick, monkeypatch):
    monkeypatch.setattr(lookups, "FAST", 4)
    tracker = quick if name == "quick" else fitted(windows={"frames": 8})
    found = tracker.propagate(MASKS[9], 9, mask_method="motion")  # the paint goes forwards
    assert min(overlap(mask == 3, true == 3) for mask, true in zip(found, MASKS, strict=True)) > 0.7
    assert overlap(tracker.propagate(painted(stripe(0, 78)))[9][..., 3] > 127, stripe(9, 78)) > 0.7


def test_the_classifier_labels_features_that_it_has_not_seen():
    random = np.random.default_rng(0)
    labels = np.float32(np.eye(3)[random.choice(3, (2, 30, 30), p=[0.9, 0.05, 0.05])])
    features = np.float32(labels @ random.normal(size=(3, 16)) + 0.3 * random.normal(size=(2, 30, 30, 16)))
    assert np.array_equal(Classifier(features[0], labels[0])(features[1]).argmax(-1), labels[1].argmax(-1))


@pytest.mark.slow
def test_the_command_writes_the_masks_of_davis_and_a_video(model, tmp_path, capsys):
    (video := tmp_path / "clip").mkdir()
    for t, frame in enumerate(FRAMES):
        Image.fromarray(frame).save(video / f"{t}.png")
    Image.fromarray(MASKS[4]).save(image := tmp_path / "mask.png")
    model.save(tmp_path / "model.pt")
    command = [*map(str, ["propagate", video, image, "--model", tmp_path / "model.pt", "--out", tmp_path / "out"])]
    assert main([*command, "--frame", "10"]) == 1
    assert "clip has no frame 10" in capsys.readouterr().err
    assert main([*command, "--frame", "4"]) == 0
    last = Image.open(tmp_path / "out" / "9.png")
    assert (last.mode, last.getpalette()[:12]) == ("P", PALETTE[:4].ravel().tolist())
    assert overlap(np.array(last) == 3, MASKS[9] == 3) > 0.8
    tinted = everypoint.open_clip(tmp_path / "out" / "video.mp4", "draft").frames[9]
    assert np.abs(tinted[MASKS[9] > 0].mean(0) - [183, 183, 73]).max() < 25  # yellow over grey
    (tmp_path / "out" / "notes.txt").touch()
    assert main([*command, "--frame", "4"]) == 1


@pytest.mark.slow
def test_the_command_takes_names_a_stride_and_cores(tmp_path, monkeypatch, capsys):
    (video := tmp_path / "clip").mkdir()
    for t, frame in enumerate(FRAMES[:5]):
        Image.fromarray(frame).save(video / f"{1001 + t}.png")
    Image.fromarray(85 * MASKS[2]).save(image := tmp_path / "1003.png")
    threads, plain = [], load_preset("quick", {"quick": {"features": None}})
    monkeypatch.setattr("os.environ", dict(os.environ))
    monkeypatch.setattr("everypoint.pipeline.jobs.device.prepare", lambda _, count: threads.append(count))
    monkeypatch.setattr(
        "everypoint.config.variants.load_preset", lambda *_, **__: threads.append(processors()) or plain
    )
    options = ["--method", "quick", "--stride", 2, "--cores", 1, "--out", tmp_path / "out"]
    assert main([*map(str, ["propagate", video, image, *options])]) == 0
    assert "masks of 3 frames from frame 1003" in capsys.readouterr().out
    assert set(threads) == {1}
    found = {file.stem: np.array(Image.open(file)) for file in (tmp_path / "out").glob("*.png")}
    assert sorted(found) == ["1001", "1003", "1005"]
    assert np.array_equal(found["1003"], 85 * MASKS[2])


def test_a_preset_without_dense_tracks_says_so():
    with pytest.raises(InputError, match="chain cannot propagate"):
        everypoint.open_clip(FRAMES, "chain").propagate(MASKS[0], mask_method="motion")
