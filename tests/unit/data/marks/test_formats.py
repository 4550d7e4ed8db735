"""Files of MOT, YOLO, COCO and labelme, and those that we write."""

import base64
import json
from dataclasses import replace

import cv2
import numpy as np
import pytest

from everypoint.applications.exports.boxes import BoxWriter
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.reading import read_marks
from everypoint.data.marks.shapes import mask_of
from everypoint.data.video.sources.discover import only_entry
from everypoint.errors import InputError
from tests.unit.applications.segmentation.made import saved
from tests.unit.data.marks.conftest import META

RLE = {"size": [100, 200], "counts": "jn1n0V20002UOi00`Ra0"}  # what pycocotools makes of MASK
MASK = np.zeros((100, 200), bool)
MASK[10:40, 20:23] = MASK[12:15, 23:25] = True
OUTLINE = np.array([[20, 10], [23, 10], [23, 12], [25, 12], [25, 15], [23, 15], [23, 40], [20, 40]])


def box(name, t=2):
    return Mark(name, t, 20, 10, x2=60, y2=40)


def has_the_mask(mark):
    return mark.box == (20, 10, 25, 40) and (mask_of(mark.segmentation, MASK.shape) == MASK).all()


def coco(*annotations, **image):
    return {
        "images": [{"id": 9, "file_name": "frame_000002.jpg", "width": 200, "height": 100} | image],
        "categories": [{"id": 3, "name": "dog"}],
        "annotations": [{"image_id": 9, "category_id": 3} | one for one in annotations],
    }


def shape(kind, points, **more):
    return {"label": "dog", "shape_type": kind, "points": points, "group_id": None} | more


@pytest.mark.parametrize(
    ("text", "name"),
    [
        ("3,7,21,11,40,30,0.1,-1,-1,-1\n", "7"),
        ("Results\r\n3;7,0;21,00;11;40;30;-1;-1;-1;-1\r\n", "7"),
        ("3 -1 21 11 40 30 0.9\n3 -1 5 5 9 9 0.1", "1"),
        ("3,7,21,11,40,30,1,1,0.8\n4,7,21,11,40,30,1,1,0.1\n3,8,5,5,9,9,0,7,1", "7"),
    ],
)
def test_mot_counts_frames_and_pixels_from_1(text, name, read):
    assert read(text, "gt.txt") == [box(name)]


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("rest", "name"), [("", "class0"), (" 0.9", "class0"), (" 7", "7"), (" 0.9 1", "1")])
def test_yolo_rows_may_end_with_a_confidence_and_an_id(rest, name, read, tmp_path):
    assert read(f"0 0.2 0.25 0.2 0.3{rest}\n", "labels/clip_3.txt") == [box(name)]
    assert read(f"0 0.2 0.25 0.2 0.3{' 0.2 0.2 0.9' * 17}{rest}\n", "labels/clip_3.txt") == [box(name)]
    row = "0 " + " ".join(map(str, (OUTLINE / (200, 100)).ravel())) + rest
    (tmp_path / "polygons").mkdir()
    for number in range(2, 9):  # a tracker writes every frame
        (tmp_path / "polygons" / f"clip_{number}.txt").write_text(row)
    mark, *_ = read(row, "polygons/clip_1.txt")
    assert mark[:2] == (name, 0)
    assert has_the_mask(mark)


def test_yolo_labels_are_named_like_their_frames_and_classes(read, tmp_path):
    assert read("", "labels/frame_000000.txt") == read("cat\ndog\n", "labels/classes.txt") == []
    assert read("1 0.2 0.25 0.2 0.3", "labels/frame_000002.txt") == [box("dog")]


def test_coco_boxes(read, caplog):
    one = {"bbox": [20, 10, 40, 30], "segmentation": [[20, 10, 60, 10, 60, 40, 20, 40]]}
    assert read(coco(one, {"iscrowd": 1, "segmentation": RLE}), "a.json") == [box("dog")]
    assert "crowds are left out" in caplog.text
    assert read(coco(one | {"attributes": {"track_id": 7}}), "a.json") == [box("7")]
    resized = coco({"bbox": [10, 10, 20, 30]}, width=100, file_name="clip_mp4-0002_jpg.rf.5d41402abc4b.jpg")
    assert read(resized, "a.json") == [box("dog")]
    assert read([one | {"image_id": 2, "category_id": 3, "score": 0.9}], "a.json") == [box("class3")]
    several = coco(one, {"image_id": 1, "bbox": [1, 2, 3, 4]}, file_name="clip/img1/0002.jpg")
    several["images"].append({"id": 1, "file_name": "other/img1/0002.jpg"})
    assert read(several, "a.json") == [box("dog")]


@pytest.mark.parametrize(
    "segmentation",
    [RLE, RLE | {"counts": [2010, 30, 70, 30, 70, 30, 72, 3, 97, 3, 17585]}, [OUTLINE.ravel().tolist()]],
)
def test_coco_masks(segmentation, read):
    assert has_the_mask(*read(coco({"segmentation": segmentation}), "a.json"))


def test_a_polygon_covers_the_pixels_whose_centres_are_inside():
    for polygon in np.random.default_rng(0).uniform(-5, 25, (10, 7, 2)).astype(np.float32):
        inside = [cv2.pointPolygonTest(polygon, (x + 0.5, y + 0.5), False) > 0 for y, x in np.ndindex(16, 20)]
        assert mask_of(json.dumps([polygon.ravel().tolist()]), (16, 20)).ravel().tolist() == inside


def test_labelme_shapes(read, caplog):
    png = base64.b64encode(cv2.imencode(".png", np.uint8(MASK[10:40, 20:25]))[1]).decode()
    shapes = [
        shape("rectangle", [[60, 40], [20, 10]], label="cat"),
        shape("point", [[30, 20]], label="cat"),
        shape("polygon", OUTLINE[[0, 1, 6, 7]].tolist(), group_id=4),
        shape("polygon", OUTLINE[2:6].tolist(), group_id=4),
        shape("mask", [[20, 10], [24, 39]], mask=png),
        shape("circle", [[50, 50], [56, 58]]),
        shape("line", [[1, 2], [3, 4]]),
    ]
    marks = read({"shapes": shapes, "imagePath": "..\\images\\0002.png"}, "a.json")
    assert marks == read({"shapes": shapes}, "labels/0002.json")
    assert marks[:2] == [box("cat"), Mark("cat", 2, 30, 20)]
    assert [mark.object for mark in marks[2:]] == ["dog-4", "dog-1", "dog-2"]
    assert all(map(has_the_mask, marks[2:4]))
    assert marks[4].box == (40, 40, 60, 60)
    assert "the line of 'dog' is left out" in caplog.text


@pytest.mark.parametrize(
    ("content", "name", "sentence"),
    [
        ("1,1,5,5,9,9,1\n2,1,5,x,9,9,1", "a.txt", "line 2 of a.txt"),
        ("1,1,5,x,9,9,1", "a.txt", "line 1 of a.txt"),
        ("1;1;1.216;5;9,5;9;1", "a.txt", "separators of thousands"),
        ("0,20,10,60,40", "a.csv", "add a line that names the columns"),
        ("0 40 25 40 30", "labels/0.txt", "from 0 to 1"),
        ('{"images": [', "a.json", "not a valid file of COCO or labelme: .* line 1"),
        (coco({}), "a.json", "lacks the key 'bbox'"),
        (coco({"bbox": [1, 2, None, 4]}), "a.json", "not a number"),
        (coco({"segmentation": RLE | {"size": [9, 9]}}), "a.json", "do not add up"),
        (coco({"bbox": [1, 2, 3, 4]}, width=100, height=200), "a.json", "100x200 pixels, but the frames 200x100"),
    ],
)
def test_a_wrong_file_gets_a_sentence(content, name, sentence, read):
    with pytest.raises(InputError, match=sentence):
        read(content, name)


def test_a_folder_beside_a_video_holds_masks_or_marks(tmp_path):
    video = saved(tmp_path / "clip", np.zeros((3, 8, 8, 3), np.uint8))
    folder = saved(tmp_path / "clip.objects", np.zeros((1, 8, 8), np.uint8))
    (folder / "notes.txt").write_text("drawn by hand")
    (folder / "done.txt").touch()
    assert (only_entry(video).objects, only_entry(video).drawn_objects) == (None, folder)
    (folder / "000.json").write_text('{"shapes": []}')
    assert (only_entry(video).objects, only_entry(video).drawn_objects) == (folder, None)


def test_written_files_count_the_frames_of_the_source_and_are_read_back(tmp_path):
    writer = BoxWriter({7: "dog"}, replace(META, start=4, stride=2, frames=3), None)
    writer.add(7, 0, np.zeros_like(MASK))
    writer.add(7, 1, MASK)
    writer.write_mot(tmp_path / "mot.txt")
    writer.write_coco(tmp_path / "coco.json")
    assert (tmp_path / "mot.txt").read_text() == "7,7,21,11,5,30,1,-1,-1,-1\n"
    assert read_marks(tmp_path / "mot.txt", META) == [Mark("7", 6, 20, 10, x2=25, y2=40)]
    (mark,) = read_marks(tmp_path / "coco.json", META)
    assert (mark[:2], json.loads(mark.segmentation)) == (("dog", 6), RLE)
    assert has_the_mask(mark)
