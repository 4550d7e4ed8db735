"""Folders of masks, as data sets lay them out, belong to their video and are not tracked."""

import pytest

from everypoint.data.video.sources.discover import discover, only_entry
from tests.unit.data.video.sources.test_folders import files


def layout(root, *places):
    """Video files, and folders of three images."""
    return files(root, *(name if name.endswith(".mp4") else f"{name}/{t:05}.png" for name in places for t in range(3)))


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    "video, masks",
    [
        ("JPEGImages/480p/bear", ["Annotations/480p/bear", "Annotations_unsupervised/480p/bear"]),  # DAVIS
        ("train/JPEGImages/bear", ["train/Annotations/bear"]),  # YouTube-VOS
        ("horse/video", ["horse/masks"]),  # DINO-Tracker
        ("video", ["masks"]),
        ("horse/color", ["horse/masks"]),
        ("color", ["masks"]),
        ("horse/horse", ["horse/horse_masks_0", "horse/horse_masks_1"]),  # CoDeF
        ("swan", ["swan_maskrcnn"]),  # layered atlases
        ("swan.mp4", ["Swan_masks"]),
        ("swan.mp4", ["masks/swan"]),
        ("horse/video.mp4", ["horse/masks"]),
    ],
)
def test_masks_belong_to_their_video(tmp_path, video, masks):
    root = layout(tmp_path / "data", video, *masks)
    for entry in (*discover(root), only_entry(root / video.removesuffix("color"))):
        assert (entry.path, entry.mask) == (root / video, root / masks[0])


def test_each_video_has_its_own_masks_and_those_with_its_name_win(tmp_path):
    layout(tmp_path, "images/a", "images/b", "images/c", "masks/a", "masks/b", "images/b.mask")
    assert [entry.mask for entry in discover(tmp_path)] == [tmp_path / "masks/a", tmp_path / "images/b.mask", None]


def test_masks_without_a_video_are_skipped_with_advice(tmp_path, caplog):
    layout(tmp_path, "a", "b", "masks")
    assert [(entry.name, entry.mask) for entry in discover(tmp_path)] == [("a", None), ("b", None)]
    assert "clip.mask" in caplog.text


def test_videos_about_masks_stay_videos(tmp_path):
    files(layout(tmp_path / "a", "party", "masks.mp4"), "party_masks/other.png")
    assert [entry.mask for entry in discover(tmp_path / "a")] == [None] * 3
    assert only_entry(layout(tmp_path / "b", "masks")).name == "masks"


@pytest.mark.parametrize("other", ["face_masks", "masked", "unmasked/party", "party_masquerade"])
def test_a_folder_whose_name_only_resembles_that_of_masks_stays_a_video(tmp_path, other):
    assert [entry.mask for entry in discover(layout(tmp_path, "party", other))] == [None, None]
