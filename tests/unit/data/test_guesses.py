"""Readers recognise some files by their looks. Ordinary tables that resemble those files are read as they stand."""

import dataclasses
import json
from pathlib import Path

import numpy as np
import pytest

from everypoint.data.marks.mark import Mark
from everypoint.data.marks.reading import read_marks
from everypoint.data.points.queries_csv import Place, places_of
from everypoint.data.points.reading import read_labels
from everypoint.errors import InputError
from tests.unit.data.points.test_formats import META

POINTS = {  # by what they resemble
    "Tracker's table": ("Ball, second try\nt,x,y,step\n1,30,20,0\n", Place(1, 30, 20)),
    "napari's layer": ("track,t,x,y\n0,1,30,20\n", Place(1, 30, 20)),
    "SLEAP's table of points": ("t,x,y,node,head.x\n1,30,20,a,5\n", Place(1, 30, 20)),
    "DeepLabCut's table": ("scorer,t,x,y\nann,1,30,20\n", Place(1, 30, 20)),
    "TrackMate's spots": ("t,x,y,position_x,position_y\n1,30,20,3,2\n", Place(1, 30, 20)),
    "tracks.csv": ("t,x,y,time_s\n1,30,20,0.04\n", Place(1, 30, 20)),
    "a row of units": ("id,t,x,y\nmm,1,30,20\n", Place(1, 30, 20)),
    "shares of the frame": ("t,x,y\n0,1,1\n", Place(0, 1, 1)),
    "frames from 1": ("frame,x,y,id\n1,30,20,a\n11,30,20,a\n", Place(1, 30, 20)),
    "DeepLabCut's changed header": ("Scorer: Ann\nt,x,y,bodyparts\n1,30,20,nose\n", Place(1, 30, 20)),
    "a column of videos": ("file,t,x,y\nnotes.txt,1,30,20\n", Place(1, 30, 20)),
}
BOX = Mark("7", 0, 20, 10, x2=40, y2=30)
MARKS = {
    "shares of the frame": ("a.csv", "t,id,x1,y1,x2,y2\n0,7,0,0,1,1", [Mark("7", 0, 0, 0, x2=1, y2=1)]),
    "MOT's columns": ("a.csv", "frame,id,bbox_left,bbox_top,bbox_width,bbox_height\n0,7,20,10,20,20", [BOX]),
    "our results": ("a.csv", "t,id,left,top,right,bottom,area,number\n0,7,20,10,40,30,400,1", [BOX]),
    "a row of YOLO": ("a.txt", "1,1,21,11,20,20,1", [BOX._replace(object="1")]),
    "MOT from frame 0": ("a.txt", "1,0,21,11,20,20,0,-1,-1,-1", [BOX._replace(object="0")]),
    "boxes to be linked": (
        "a.csv",
        "t,class,x1,y1,x2,y2\n0,dog,0,0,4,4\n0,cat,50,40,54,44\n1,dog,50,40,54,44\n1,cat,0,0,4,4",
        [
            Mark(name, t, x, y, x2=x + 4, y2=y + 4)
            for name, t, x, y in [("dog", 0, 0, 0), ("cat", 0, 50, 40), ("dog", 1, 50, 40), ("cat", 1, 0, 0)]
        ],
    ),
    "a detector's low score": ("a.csv", "t,id,x1,y1,x2,y2,score\n0,7,20,10,40,30,0.1", [BOX]),
    "a detector's boxes": (
        "a.csv",
        "t,id,x1,y1,x2,y2\n" + "".join(f"{t},7,20,10,40,30\n" for t in range(7)) + "9,8,20,10,40,30",
        [*(BOX._replace(t=t) for t in range(7)), BOX._replace(object="8", t=9)],
    ),
}


@pytest.mark.parametrize(("text", "expected"), POINTS.values(), ids=POINTS)
def test_points(text, expected):
    (places,) = places_of(read_labels(Path("a.csv"), META, text=text)).values()
    assert places[0] == expected


@pytest.mark.parametrize(("name", "text", "expected"), MARKS.values(), ids=MARKS)
def test_marks(name, text, expected):
    assert read_marks(Path(name), META, text=text) == expected


@pytest.mark.parametrize("meta", [META, dataclasses.replace(META, fps=2.0, playback_fps=25.0)])
def test_frames_of_a_trajectory_are_no_seconds(meta, caplog):
    labels = read_labels(Path("a.csv"), meta, text="TID,t,x,y\n7,0,4,8\n7,2,6,12\n")
    assert (labels.rows.t.tolist(), caplog.text) == ([0, 2], "")


def test_times_of_a_fast_camera_need_enough_decimals():
    meta = dataclasses.replace(META, fps=2000.0, playback_fps=25.0)
    labels = read_labels(Path("a.csv"), meta, text="TID,t [sec],x,y\n7,0.0000,4,8\n7,0.0015,6,12\n")
    assert labels.rows.t.tolist() == [0, 3]
    with pytest.raises(InputError, match="too few decimals to tell frames of 0.0005 sec apart"):
        read_labels(Path("a.csv"), meta, text="TID,t [sec],x,y\n7,0.000,4,8\n7,0.002,6,12\n")


def test_only_mtrackj_counts_a_second_as_a_frame():
    with pytest.raises(InputError, match="its t is in s.*add a column frame"):
        read_labels(Path("a.csv"), META, text="particle,t (s),x,y\n7,0,4,8\n7,2,6,12\n")


@pytest.mark.parametrize(
    "text",
    [
        "ann,scorer,ann\nnose,bodyparts,nose\nx,coords,y\n30,1,20\n",
        "ann;ann;scorer\nnose;nose;bodyparts\ny;x;coords\n20;30;1\n",
        "person,ann,ann\nbodyparts,nose,nose\ncoords,x,y\n1,30,20\n",
        "scorer,ann,ann\nparts,nose,nose\ncoords,x,y\n1,30,20\n",
    ],
)
def test_a_changed_table_of_deeplabcut_is_named(text):
    with pytest.raises(InputError, match="DeepLabCut whose columns were reordered"):
        read_labels(Path("a.csv"), META, text=text)


def yolo(row, folder):
    (path := folder / "clip.objects.txt").write_text(row)
    (mark,) = read_marks(path, META)
    return mark.object, mark.box


@pytest.mark.parametrize(
    "row",
    [
        "0 0.25 0.5 0.5 0.25 0.75 0.5 0.75 0.75 0.6 1 0.4 1 0.25 0.9 0.25 0.7",  # as long as a box with four keypoints
        "0 0.25 1 0.75 1 0.75 0.25 0.25 0.25",  # a corner on the lower edge where a visibility would be
        "0 0.5 0.625 0.5 0.75 0.4 0.5 2",  # a box with one keypoint, whose visibility is no id
        "0 0.5 0.625 0.5 0.75 0.4 0.5 2 0.6 0.7 2",
    ],
)
def test_rows_of_yolo_that_resemble_another_kind(row, tmp_path):
    assert yolo(row, tmp_path) == ("class0", (16, 12, 48, 48))


def test_a_triangle_with_the_id_2_is_no_box_with_a_visible_keypoint(tmp_path):
    assert yolo("0 0.25 0.25 0.75 0.25 0.5 1 2", tmp_path) == ("2", (16, 12, 48, 48))


def row_of(*parts):
    return " ".join(f"{value:.6g}" for value in np.concatenate([np.ravel(part) for part in (0, *parts)]))


@pytest.mark.parametrize("count", [27, 28])
@pytest.mark.parametrize("rest", [(), (0.9,), (7,)])
def test_a_polygon_as_long_as_a_pose_is_a_polygon(count, rest, tmp_path):
    angles = np.linspace(0, 2 * np.pi, count, endpoint=False) + 0.8  # its first corners also make a plausible box
    corners = 0.5 + 0.2 * np.column_stack([np.cos(angles), np.sin(angles)])
    box = yolo(row_of(corners, rest), tmp_path)[1]
    assert box == pytest.approx(np.ravel([corners.min(0), corners.max(0)] * np.array([64, 48])), abs=0.01)


@pytest.mark.parametrize("hidden", [0, 6, 12])
def test_a_pose_as_long_as_a_polygon_is_a_box(hidden, tmp_path):
    random = np.random.default_rng(hidden)
    for _ in range(10):
        centre, size = random.uniform(0.3, 0.7, 2), random.uniform(0.05, 0.6, 2)
        places = centre + size * random.uniform(-0.5, 0.5, (17, 2))
        keypoints = np.column_stack([places, random.uniform(0.5, 1, 17)])
        keypoints[17 - hidden :] *= 0, 0, 0.1
        box = yolo(row_of(centre, size, keypoints, 0.9), tmp_path)[1]
        assert box == pytest.approx(np.ravel([centre - size / 2, centre + size / 2] * np.array([64, 48])), abs=0.01)


def test_a_row_that_is_neither_a_polygon_nor_a_pose_is_refused(tmp_path):
    with pytest.raises(InputError, match="cross themselves, and as poses their keypoints lie far outside"):
        yolo(row_of((0.2, 0.2, 0.1, 0.1), np.random.default_rng(0).uniform(0.5, 1, 50), 0.9), tmp_path)


def test_a_last_corner_on_the_lower_edge_is_not_taken_for_an_id(tmp_path):
    row = "0 0.25 0.25 0.75 0.25 0.5 0.5 0.25 1"
    with pytest.raises(InputError, match="a corner on the lower edge, or a confidence and the id 1"):
        yolo(row, tmp_path)
    assert yolo(f"{row} 1", tmp_path) == ("1", (16, 12, 48, 48))


@pytest.mark.parametrize("boxes", [[[0, 0, 2, 2]], [[0, 0, 1, 1], [20, 10, 20, 20]]])
def test_small_boxes_of_coco_are_no_shares(boxes, tmp_path):
    annotations = [{"image_id": 1, "name": f"dog{n}", "bbox": box} for n, box in enumerate(boxes)]
    data = {"images": [{"id": 1, "file_name": "0.jpg"}], "annotations": annotations}
    (path := tmp_path / "a.json").write_text(json.dumps(data))
    assert [mark.box for mark in read_marks(path, META)] == [(x, y, x + w, y + h) for x, y, w, h in boxes]
