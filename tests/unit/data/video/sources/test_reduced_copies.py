"""Smaller copies of a folder of images are not tracked as further videos."""

import cv2
import numpy as np
import pytest

from everypoint.data.video.sources.discover import discover, only_entry


def save(folder, side, seed=0, count=3):
    folder.mkdir(parents=True)
    for t, coarse in enumerate(np.random.default_rng(seed).integers(0, 256, (count, 4, 4, 3), np.uint8)):
        frame = cv2.resize(coarse, (64, 64))
        cv2.imwrite(folder / f"{t}.png", cv2.resize(frame, (side, side), interpolation=cv2.INTER_AREA))


@pytest.mark.parametrize(
    "names",
    [
        ("poster/images", "poster/images_2", "poster/images_4"),  # nerfstudio
        ("fern/images", "fern/images_32x32"),  # LLFF
        ("rgb/1x", "rgb/2x"),  # Nerfies
        ("JPEGImages/1080p/bear", "JPEGImages/480p/bear"),  # DAVIS
    ],
)
def test_only_the_largest_is_a_video_unless_a_copy_is_passed(tmp_path, caplog, names):
    for number, name in enumerate(names):
        save(tmp_path / name, 64 >> number)
    assert [entry.path for entry in discover(tmp_path)] == [tmp_path / names[0]]
    assert "reduced copies" in caplog.text
    assert names[1] in caplog.text
    assert only_entry(tmp_path / names[1]).path == tmp_path / names[1]


@pytest.mark.parametrize("other", [{"side": 64}, {"side": 32, "seed": 1}, {"side": 32, "count": 4}])
def test_another_take_stays(tmp_path, other):
    save(tmp_path / "take", 64)
    save(tmp_path / "take_2", **other)
    assert len(discover(tmp_path)) == 2


def test_a_copy_with_its_own_points_stays(tmp_path):
    save(tmp_path / "images", 64)
    save(tmp_path / "images_2", 32)
    (tmp_path / "images_2.queries.csv").write_text("t,x,y\n0,5,5\n")
    assert len(discover(tmp_path)) == 2
