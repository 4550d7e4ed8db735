"""Tables of boxes as scripts write them and spreadsheets save them."""

import pytest

from everypoint.data.marks.mark import Mark
from everypoint.errors import InputError

BOX = Mark("7", 2, 20, 10, x2=60, y2=40)


@pytest.mark.parametrize(
    "text",
    [
        "frame,track_id,x1,y1,x2,y2\n2.0,7.0,20,10,60,40",
        "object,t,x0,y0,x1,y1\n-,frames,px,px,px,px\n7,2,20,10,60,40",
        "frame,object,track_id,x1,y1,x2,y2\n2,dog,7,20,10,60,40",
        "frame,id,left,top,width,height\n2,7,20,10,40,30\n3,7,,,,\n4,7,nan,nan,nan,nan",
        "frame,id,bb_left,bb_top,bb_width,bb_height\n3,7,21,11,40,30",
        "Frame (from 1),ID,X center,Y center,W,H\n3,7,40,25,40,30",
        "frame_idx,obj_id,cx,cy,w,h\n2,7,0.2,0.25,0.2,0.3",
        "x_min,y_min,x_max,y_max,class_id,confidence,tracker_id,frame\n0.1,0.1,0.3,0.4,0,0.1,7,2",
        "filename,id,xmin,ymin,xmax,ymax\nframe_0002.jpg,7,20,10,60,40",
        "video,frame,id,xtl,ytl,xbr,ybr\nclip.mp4,2,7,20,10,60,40\nother.mp4,2,7,1,2,3,4",
    ],
)
def test_the_usual_columns_give_the_same_box_however_they_are_saved(text, read, caplog):
    german = text.replace(",", ";").replace("0.", "0,").replace(".0", ",0").replace("\n", "\r\n")
    for saved in (text, german.encode("utf-8-sig"), ("Boxes\n\n" + text.replace(",", "\t")).encode("utf-16")):
        assert read(saved) == [BOX]
    assert not caplog.text


@pytest.mark.parametrize(
    ("text", "mark", "warning"),
    [
        ("id,t,cx,cy,w,h,angle\n7,2,40,25,40,30,5", BOX, "from cx,cy,w,h, without angle"),
        ("id,t,x,y,radius,note\n7,2,20,10,5,a", Mark("7", 2, 20, 10), "x,y is read as a click, without radius;"),
        ("t,xmin,ymin,breite,hoehe\n2,1,2,3,4", Mark("1", 2, 1, 2), "xmin,ymin is read as a click"),
        ("id,frame,x1,y1,x2,y2\n7,1,20,10,60,40", BOX._replace(t=1), "taken as the second frame"),
        ("t,x1,y1,x2,y2,score\n2,1,1,5,5,0.1\n2,20,10,60,40,0.9", BOX._replace(object="1"), "below 0.25"),
    ],
)
def test_nothing_is_assumed_or_dropped_silently(text, mark, warning, read, caplog):
    assert read(text) == [mark]
    assert warning in caplog.text


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("id,t,x,y,w,h\n7,2,20,10,40,30", "x,y,w,h may start with a corner or a centre; call"),
        ("t,x,y,w,h\n2,.2,.2,.1,.1", "x,y,w,h may start with a corner or a centre; call"),
        ("t,left,top,breite,height\n2,1,2,3,4", "it has height beside left,top"),
        ("t,x1,y1,x2,y2,x3,y3,x4,y4\n2,1,2,3,4,5,6,7,8", "x3,y3,x4,y4"),
        ('frame,bbox\n2,"[1, 2, 3, 4]"', "its columns are frame,bbox; call"),
        ("id,x1,y1,x2,y2\n2,1,2,3,4", "add a column frame"),
        ("t (s),x,y\n2,1,2", "its t is in s"),
        ("t,left,top,w (mm),h (mm)\n2,1,2,3,4", r"w \(mm\),h \(mm\) beside"),
        ("t,x (mm),y (mm)\n2,1,2", "its x is in mm"),
        ("t,left,top,w,h\n2,1,2,,", "line 2 .* w is ''"),
        ("t,x1,y1,x2,y2\n2,300,2,400,9", "outside the frame of 200x100"),
        ("t,x,y,x2,y2\n0,1,2,3,4\n0,5,6,7,8\n0,2,3,,", "frame 0 has 2 boxes without an identity"),
    ],
)
def test_an_ambiguous_table_gets_a_sentence(text, sentence, read):
    with pytest.raises(InputError, match=sentence):
        read(text)
