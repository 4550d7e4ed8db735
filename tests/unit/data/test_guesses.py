"""Readers recognise some files by their looks. Ordinary tables that resemble those files are read as they stand."""

from pathlib import Path

import pytest

from everypoint.data.marks.mark import Mark
from everypoint.data.marks.reading import read_marks
from everypoint.data.points.queries_csv import Place, places_of
from everypoint.data.points.reading import read_labels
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
    "a column of videos": ("file,t,x,y\nnotes.txt,1,30,20\n", Place(1, 30, 20)),
}
BOX = Mark("7", 0, 20, 10, x2=40, y2=30)
MARKS = {
    "shares of the frame": ("a.csv", "t,id,x1,y1,x2,y2\n0,7,0,0,1,1", [Mark("7", 0, 0, 0, x2=1, y2=1)]),
    "MOT's columns": ("a.csv", "frame,id,bbox_left,bbox_top,bbox_width,bbox_height\n0,7,20,10,20,20", [BOX]),
    "our results": ("a.csv", "t,id,left,top,right,bottom,area,number\n0,7,20,10,40,30,400,1", [BOX]),
    "a row of YOLO": ("a.txt", "1,1,21,11,20,20,1", [BOX._replace(object="1")]),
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
