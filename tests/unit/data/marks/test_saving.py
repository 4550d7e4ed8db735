"""Saving changes only what was changed."""

import random

import pytest

from everypoint.data.marks.mark import Mark
from everypoint.data.marks.reading import read_marks
from everypoint.data.marks.saving import update_marks
from everypoint.errors import InputError
from tests.unit.data.marks.conftest import META

DETECTED = [f"{t},1,5,5,9,9,0.9\n" for t in range(2, 12)] + [f"{t},2,50,5,9,9,0.8\n" for t in (4, 5)]


def test_other_rows_and_columns_and_the_form_of_the_file_stay(read, tmp_path):
    text = "Versuch\nName;Frame;X;Y;Notiz\nBär;0;1,50;2;groß\nb;2;3;4;alt\nc;3;5;6;weg\n"
    first, second, _ = before = read(text.encode("cp1252"))
    read((text + "d;4;7;8;neu\n").encode("cp1252"))
    after = [first, second._replace(object="=B"), Mark("e", 5, 1.125, 2), Mark("e", 9, ends=True)]
    assert update_marks(tmp_path / "clip.objects.csv", before, after, META).read_text("cp1252").splitlines() == [
        *("Versuch", "Name;Frame;X;Y;Notiz;ends", "Bär;0;1,50;2;groß;", "'=B;2;3;4;alt;"),
        *("d;4;7;8;neu;", "e;5;1,1250;2;;0", "e;9;;;;1"),
    ]


def test_a_detectors_table_is_converted_with_its_own_columns_and_kept(read, tmp_path):
    before = read(text := "frame,track_id,left,top,w,h,score\n" + "".join(DETECTED))
    lines = update_marks(tmp_path / "clip.objects.csv", before, before[1:], META).read_text().splitlines()
    assert lines[:2] == ["object,t,x,y,inside,x2,y2,answer,track_id,score,ends", "1,3,5,5,1,14,14,1,1,0.9,0"]
    assert (tmp_path / "clip.objects.csv").read_text() == text
    assert read_marks(tmp_path / "clip.objects.edited.csv") == before[1:]


def test_a_new_name_changes_no_other_byte(read, tmp_path):
    text = '"object", t, x, y, note\r\n"a", 0, 1.50, 2.0,"one"\r\n\r\n"b", 2, 3, 4, two'
    first, second = before = read(text.encode())
    path = update_marks(tmp_path / "clip.objects.csv", before, [first._replace(object="dog"), second], META)
    assert path.read_bytes() == text.replace('"a"', '"dog"').encode()


def test_deleted_marks_of_another_program_do_not_come_back(read, tmp_path):
    path = update_marks(tmp_path / "clip.objects.txt", read(DETECTED[0], "clip.objects.txt"), [], META)
    assert (path.name, read_marks(path)) == ("clip.objects.csv", [])
    assert (tmp_path / "clip.objects.txt").read_text() == DETECTED[0]


def test_a_file_that_cannot_be_read_stays(tmp_path):
    (path := tmp_path / "a.csv").write_text("t,x,y\n0,1,")
    with pytest.raises(InputError, match="line 2"):
        update_marks(path, [], [Mark("a", 0, 1, 2)])
    assert path.read_text() == "t,x,y\n0,1,"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "name"),
    [
        ("t;x;y\n0;1,5;2", "clip.objects.tsv"),
        ("frame,track_id,x1,y1,x2,y2,score\n" + "".join(DETECTED[:10]), "clip.objects.csv"),
        ("t,class,cx,cy,w,h\n0,a,.2,.2,.1,.1\n0,a,.5,.5,.1,.1", "clip.objects.csv"),
        ("".join(DETECTED), "clip.objects.txt"),
        ("0 .1 .1 .5 .1 .3 .4", "clip.objects/clip_1.txt"),
    ],
    ids=range(5),
)
def test_random_edits_are_read_back_in_their_order(text, name, read, tmp_path):
    draw = random.Random(0)
    path = tmp_path / name.split("/")[0]
    marks = read(text, name)
    for _ in range(12):
        click = Mark(draw.choice("1ab"), draw.randrange(30), draw.uniform(2, 50), 7.125, draw.random() < 0.5)
        new = draw.choice([click, click._replace(x2=60, y2=20), Mark(*click[:2], ends=True)])
        after = [mark for mark in marks if draw.random() < 0.9]
        after.insert(draw.randint(0, len(after)), new)
        update_marks(path, marks, after, META)
        marks = read_marks(update_marks(path, marks, after, META), META)  # as by a second tab
        assert marks == after


def test_an_object_that_is_added_to_a_detectors_does_not_end(read, tmp_path):
    before = read("frame,id,x1,y1,x2,y2,score\n" + "".join(DETECTED[:10]))
    after = [*before, Mark("dog", 5, 20, 20, x2=30, y2=30)]
    assert read_marks(update_marks(tmp_path / "clip.objects.csv", before, after, META)) == after
