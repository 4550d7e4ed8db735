"""Files of marks as people save them, and the sentences for those that are wrong."""

import numpy as np
import pytest

from everypoint.applications.segmentation.prompts import objects_of
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.reading import read_marks
from everypoint.data.marks.saving import update_marks
from everypoint.errors import InputError
from tests.unit.applications.segmentation.made import meta_of

META = meta_of(np.zeros((10, 48, 64, 3)))
MARKS = [Mark("Bär", 0, 16.5, 12), Mark("Bär", 0, 8, 6, False), Mark("2", 5, 32, 24, True, 16, 12)]
CLEAN = "object,t,x,y,inside,x2,y2\nBär,0,16.5,12,1,,\nBär,0,8,6,0,,\n2,5,32,24,,16,12\n"


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    "data",
    [
        CLEAN.encode(),
        CLEAN.replace(",", ";").replace(".", ",").replace("\n", "\r\n").encode("cp1252"),
        ("My marks\n\n" + CLEAN.replace(",", "\t").replace("object\tt", "Name\tFrame") + "\n").encode("utf-16"),
    ],
)
def test_a_spreadsheet_gives_the_same_marks(data, tmp_path):
    (tmp_path / "a.csv").write_bytes(data)
    assert read_marks(tmp_path / "a.csv") == MARKS


def test_marks_are_read_as_they_were_written(tmp_path):
    marks = [*MARKS, Mark("=1+1", 12_345_678, 1.25, 2, answer=3), Mark("2", 7, ends=True)]
    path = update_marks(tmp_path / "a.csv", [], marks)
    assert read_marks(path) == marks
    assert "\n=" not in path.read_text("utf-8")
    update_marks(path, marks, [])
    assert not path.exists()


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("a,0,1,2", "must contain object,t,x,y"),
        ("object,t,x,y\na,0,left,2", "line 2 .* x is 'left', but it must be a number"),
        ("object,t,x,y,x2,y2\na,0,1,2,3,", "y2 is ''"),
        ("object,t,x,y,inside\na,0,1,2,maybe", "inside is 'maybe'"),
        ("object,t,x,y,answer\na,0,1,2,4", "1, 2 or 3"),
        ("object,t,x,y\na,0,65,2", r"'a' cannot be marked in frame 0: \(65, 2\) lies outside the frame of 64x48"),
        ("object,t,x,y,x2,y2\na,0,70,2,90,9", "outside the frame"),
        ("object,t,x,y\na,10,1,2", "no frame 10 in which to mark the object 'a': its frames are 0 to 9"),
        ("object,t,x,y\n" + "".join(f"{n},0,1,2\n" for n in range(255)), "up to 254"),
    ],
    ids=range(9),
)
def test_a_mistake_gets_a_sentence(text, sentence, tmp_path):
    (tmp_path / "a.csv").write_text(text)
    with pytest.raises(InputError, match=sentence):
        objects_of(read_marks(tmp_path / "a.csv"), {}, META, 10)


def test_numbers_stay_and_names_get_the_free_ones():
    drawn = {3: np.zeros((48, 64), int), 4: np.eye(48, 64, dtype=int)}
    one, two, named = objects_of([*MARKS, Mark("2", 5, 20, 15)], drawn, META, 10)
    assert [of[:2] for of in (one, two, named)] == [(1, "1"), (2, "2"), (3, "Bär")]
    assert [(t, prompt.drawn.sum()) for t, prompt in one.prompts.items()] == [(4, 48), (3, 0)]
    assert two.prompts[5].points.tolist() == [[0.25, 0.25, 2], [0.5, 0.5, 3], [0.3125, 0.3125, 1]]


def test_frames_count_in_the_source(caplog):
    (found,) = objects_of(MARKS, {}, meta_of(np.zeros((3, 48, 64, 3)), start=1, stride=2), 10)
    assert list(found.prompts) == [2]
    assert "frame 0 are left out" in caplog.text


def test_an_object_is_absent_from_its_end_to_its_next_mark():
    meta = meta_of(np.zeros((10, 48, 64, 3)), stride=2, cuts=(5,))
    marks = [Mark("a", 14, 32, 12), Mark("a", 5, ends=True), Mark("a", 2, 16, 24, False), Mark("a", 19, ends=True)]
    (found,) = objects_of(marks, {}, meta, 20)
    assert found.spans(meta) == [range(3), range(7, 10)]
    assert found.clicks == ((7, 0.5, 0.25, True), (1, 0.25, 0.5, False))
