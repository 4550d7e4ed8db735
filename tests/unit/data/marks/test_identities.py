"""Which boxes are one object, and where it ends."""

import numpy as np

from everypoint.data.marks.mark import Mark


def table(rows, identity="class"):
    return f"{identity},t,cx,cy,w,h\n" + "".join(f"{name},{t},{x},{y},10,10\n" for name, t, x, y in rows)


def test_boxes_of_one_class_in_one_frame_are_several_objects(read):
    rows = [("ball", 0, 20, 20), ("ball", 0, 60, 20), ("ball-1", 0, 90, 20), ("dog", 0, 9, 9), ("dog", 9, 150, 90)]
    assert [mark.object for mark in read(table(rows))] == ["ball-2", "ball-3", "ball-1", "dog", "dog"]


def test_things_that_cross_or_are_missed_keep_their_identities(read, caplog):
    rows = [(0, t, 10 + 6 * t, 50) for t in range(30) if not 20 < t < 26] + [(0, t, 184 - 6 * t, 51) for t in range(30)]
    marks = read(table(np.random.default_rng(0).permutation([*rows, (0, 23, 20, 10)])))
    assert len(marks) == len(rows)
    assert len({(mark.object, mark.y) for mark in marks}) == len({mark.object for mark in marks}) == 2
    assert "into 2 objects, without stray boxes (1)" in caplog.text


def test_an_object_ends_where_the_detector_goes_on_without_it(read):
    rows = [(1, t, 20, 20) for t in range(2, 20)] + [(2, t, 60, 20) for t in (5, 6, 9)]
    assert [mark for mark in read(table(rows, "id")) if mark.ends] == [Mark("2", t, ends=True) for t in (0, 10)]
    assert not any(mark.ends for mark in read(table(rows[-6:], "id")))  # as few as a person draws


def test_a_table_of_the_viewer_is_read_as_it_stands(read):
    text = "object,t,x,y,inside,x2,y2,answer\n" + "".join(f"a,{t},1,2,1,3,4,1\n" for t in range(9))
    assert [mark.object for mark in read(text + "a,0,5,6,1,7,8,1\nb,4,1,2,1,3,4,1")] == [*"a" * 10, "b"]
