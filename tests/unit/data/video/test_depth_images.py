"""Depth images beside or among the frames are not tracked."""

import cv2
import numpy as np
import pytest

from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.paths import image_files
from everypoint.data.video.sources.discover import discover, only_entry
from everypoint.pipeline.plan.make import make_plan
from tests.unit.data.video.sources.test_folders import AS_IS, files, found

COLOUR = np.full((16, 16, 3), (9, 90, 200), np.uint8)
DEEP = np.random.default_rng(0).integers(500, 5000, (16, 16)).astype(np.uint16)  # its files are the largest
GREY = DEEP.astype(np.uint8)


def series(root, pattern, pixels):
    for t in range(4):
        (path := root / pattern.format(t)).parent.mkdir(parents=True, exist_ok=True)
        assert cv2.imwrite(str(path), pixels)
    return root


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("frame", "suffix", "depth"),
    [
        (COLOUR, ".png", DEEP),
        (COLOUR[..., 0], ".png", DEEP),
        (COLOUR, ".png", np.dstack([GREY] * 3)),
        (COLOUR, ".tif", np.float32(DEEP)),
    ],
)
def test_depth_with_the_names_of_the_frames(frame, suffix, depth, tmp_path):
    series(series(tmp_path, "{}.jpg", frame), "{}" + suffix, depth)
    cv2.imwrite(str(tmp_path / f"4{suffix}"), depth)  # the sensor has recorded one more
    assert [file.name for file in image_files(tmp_path)] == [f"{t}.jpg" for t in range(4)]
    assert f"0{suffix} and 4 more" in read_frames(only_entry(tmp_path), AS_IS)[1].warnings[0]


@pytest.mark.parametrize("preview", [np.dstack([GREY] * 3), COLOUR], ids=["microscope", "thermal camera"])
def test_the_original_of_a_preview_stays_the_video(preview, tmp_path):
    series(series(tmp_path, "{}.jpg", preview), "{}.tif", np.tile(DEEP, (4, 4)))
    assert {file.suffix for file in image_files(tmp_path)} == {".tif"}


@pytest.mark.parametrize(
    ("frames", "depth", "pixels"),
    [
        ("frame-{:06d}.color.png", "frame-{:06d}.depth.png", DEEP),  # 7-Scenes
        ("frame{:06d}.jpg", "depth{:06d}.png", DEEP),  # Replica
        ("{}.jpg", "{}_depth.png", COLOUR),
        ("rgb_{}.jpg", "d_{}.png", DEEP),
        ("rgb/{}.png", "depth/{}.png", DEEP),  # TUM RGB-D
        ("color/{}.jpg", "aligned_depth_to_color/{}.png", DEEP),
        ("JPEGImages/480p/bear/{}.jpg", "depth_anything/480p/bear/{}.png", GREY),
        ("clip/{}.jpg", "clip_disp/{}.png", GREY),
        ("clip/{}.jpg", "depths/clip/{}.png", COLOUR),
        ("{}.jpg", "depth/{}.png", DEEP),
    ],
)
def test_depth_is_no_video_unless_it_is_passed_itself(frames, depth, pixels, tmp_path):
    root = series(series(tmp_path / "data", frames, COLOUR), depth, pixels)
    (entry,) = discover(root)
    assert image_files(entry.path) == [root / frames.format(t) for t in range(4)]
    first = root / depth.format(0)
    assert image_files(only_entry(first if first.parent == root else first.parent).path)[0] == first


def test_the_files_beside_a_folder_belong_to_its_colours(tmp_path, caplog):
    series(series(files(tmp_path, "room.queries.csv"), "room/frame{}.jpg", COLOUR), "room/depth{}.png", DEEP)
    assert [(entry.name, entry.queries.name) for entry in discover(tmp_path)] == [("room-frame", "room.queries.csv")]
    assert "look like depth maps" in caplog.text


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("one", "other"),
    [
        ("dog/{}.jpg", "cells/{}.png"),
        ("rgb/{}.jpg", "thermal/{}.png"),
        ("images/{}.jpg", "gfp/{}.png"),
        ("rgb/{}.jpg", "dispersion/{}.png"),
        ("dive/{}.jpg", "shallow_depth/{}.png"),
        ("rgb_{}.jpg", "ir_{}.png"),
        ("a/{}.jpg", "depth_10m/{}.png"),
    ],
)
def test_other_16_bit_videos_stay(one, other, tmp_path):
    assert len(found(series(series(tmp_path, one, COLOUR), other, DEEP))) == 2


@pytest.mark.parametrize("folder", ["z/{video}", "z/dog"])
def test_a_folder_that_the_configuration_names_is_depth(folder, tmp_path, caplog):
    series(series(tmp_path, "dog/{}.jpg", COLOUR), "z/dog/{}.png", GREY)
    overrides = {"cadex-fast": {"depth": {"kind": "file", "folder": str(tmp_path / folder)}}}
    plan = make_plan({"videos": str(tmp_path), "methods": ["cadex-fast"], "overrides": overrides}, "test")
    assert list(plan.videos.entries) == ["dog"]
    assert "taken as depth" in caplog.text
