"""COCO as annotation tools and video data sets extend it."""

import numpy as np
import pytest

from everypoint.data.marks.mark import Mark
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from tests.unit.data.marks.test_formats import RLE, box, coco, has_the_mask
from tests.unit.data.video.sources.test_folders import files

BOX = {"bbox": [20, 10, 40, 30]}


@pytest.fixture
def clip(tmp_path):
    """A folder of five images, numbered from 0."""
    return Entry("clip", "images", files(tmp_path, *(f"clip/{t:05d}.png" for t in range(5))) / "clip")


@pytest.mark.parametrize(
    ("image", "t", "warning"),
    [
        ({"file_name": "train/clip/frame0004.jpg", "frame_index": 3}, 3, ""),  # TAO
        ({"file_name": "ring_front_315967376.jpg", "frame_index": 3}, 3, ""),
        ({"file_name": "clip/img1/000004.jpg", "frame_id": 3}, 3, ""),  # MMTracking
        ({"file_name": "start.jpg", "frame_id": 3}, 3, "count from 0"),
        ({"file_name": "000004.jpg", "frame_id": 0}, 4, "frame_id is 0"),  # the second half of a video
        ({"file_name": "000004.jpg", "frame_id": 5}, 4, ""),
    ],
)
@pytest.mark.parametrize("folder", [False, True])
def test_frame_numbers(image, t, warning, folder, clip, read, caplog):
    assert read(coco(BOX, **image), "a.json", entry=clip if folder else None) == [box("dog", t)]
    assert warning in caplog.text if warning else not caplog.text


def test_the_name_of_an_image_of_the_video_overrides_its_number(clip, read):
    assert read(coco(BOX, file_name="00004.jpg", frame_index=120), "a.json", entry=clip) == [box("dog", 4)]


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("folder", "videos", "warns"),
    [
        ("horse/", [], True),
        ("", [{"id": 1, "name": "horse"}], True),
        ("images/", [{"id": 1, "file_name": "horse.mp4"}], True),
        ("", [{"id": 1, "name": "train/Clip"}], False),
        ("clip/", [{"id": 1, "name": "first"}], False),
        ("train2017/", [], False),
        ("../images/", [], False),
        ("", [], False),
    ],
)
def test_the_only_video_of_a_file_may_be_another_one(folder, videos, warns, clip, read, caplog):
    data = coco(BOX, file_name=f"{folder}00002.jpg", video_id=1) | {"videos": videos}
    assert read(data, "a.json", entry=clip) == [box("dog")]
    assert "labels are of horse" in caplog.text if warns else not caplog.text


def test_videos_whose_images_have_equal_names_are_told_apart(clip, read):
    data = coco(BOX, {"image_id": 1, "bbox": [1, 2, 3, 4]}, file_name="00002.jpg", video_id=2)
    data["images"].append({"id": 1, "file_name": "00002.jpg", "video_id": 1})
    videos = [{"id": 1, "name": "horse"}, {"id": 2, "name": "clip"}]
    assert read(data | {"videos": videos}, "a.json", entry=clip) == [box("dog")]
    with pytest.raises(InputError, match="does not show which labels belong to clip"):
        read(data, "a.json", entry=clip)
    with pytest.raises(InputError, match="2 of its videos are called clip"):
        read(data | {"videos": [video | {"name": "clip"} for video in videos]}, "a.json", entry=clip)


@pytest.mark.parametrize("degrees", [0, 30, 90, 200, 318.3])
@pytest.mark.parametrize("polygon", [[], [[40, 45, 80, 45, 80, 55, 40, 55]]])
def test_a_rotated_box_is_turned_in_its_image_and_then_scaled(degrees, polygon, read):
    one = {"bbox": [40, 45, 40, 10], "segmentation": polygon, "attributes": {"rotation": degrees}}
    (mark,) = read(coco(one, width=100), "a.json")
    cos, sin = abs(np.cos(np.radians(degrees))), abs(np.sin(np.radians(degrees)))
    across, down = 2 * (20 * cos + 5 * sin), 20 * sin + 5 * cos
    assert mark.box == pytest.approx((120 - across, 50 - down, 120 + across, 50 + down), abs=1e-3)


def test_other_conventions_for_angles_are_refused(read):
    with pytest.raises(InputError, match="the key angle"):
        read(coco(BOX | {"angle": 0.5}), "a.json")
    with pytest.raises(InputError, match="fifth number"):
        read(coco({"bbox": [20, 10, 40, 30, 0.5]}), "a.json")


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    "one",
    [
        {"bbox": [0.1, 0.1, 0.2, 0.3]},
        {"segmentation": [[0.1, 0.1, 0.3, 0.1, 0.2, 0.4]]},
        {"bbox": [0.1, 0.1, 0.3, 0.4], "bbox_mode": 0},
    ],
)
@pytest.mark.parametrize("size", [{}, {"width": 640, "height": 640}, {"width": None}])
def test_normalised_positions(one, size, read, caplog):
    assert read(coco(one, **size), "a.json")[0].box == (20, 10, 60, 40)
    assert "shares of the frame" in caplog.text


def youtube_vis(**more):
    videos = [
        {"id": key, "width": 200, "height": 100, "file_names": [f"{name}/{t:05d}.jpg" for t in (0, 2, 4)]}
        for key, name in enumerate(("horse", "clip"))
    ]
    annotations = [
        {"id": 1, "video_id": 0, "category_id": 3, "bboxes": [[1, 2, 3, 4]] * 3},
        {"id": 2, "video_id": 1, "category_id": 3, "bboxes": [BOX["bbox"], None, BOX["bbox"]]} | more,
        {"id": 3, "video_id": 1, "category_id": 3, "segmentations": [None, RLE, None], "bboxes": [None] * 3},
    ]
    return {"videos": videos, "annotations": annotations, "categories": [{"id": 3, "name": "dog"}]}


def test_youtube_vis(clip, read, caplog):
    *boxes, masked = read(youtube_vis(), "a.json", entry=clip)
    assert boxes == [box("2", 0), box("2", 4)]
    assert masked[:2] == Mark("3", 2)[:2]
    assert has_the_mask(masked)
    assert not caplog.text
    with pytest.raises(InputError, match="one item for each of its 3 images"):
        read(youtube_vis(bboxes=[BOX["bbox"]]), "a.json", entry=clip)
    with pytest.raises(InputError, match="results of YouTube-VIS"):
        read(youtube_vis()["annotations"], "a.json", entry=clip)
