"""Objects keep their numbers through edits, undo, Save and a restart."""

import random

import numpy as np
import pytest
from PIL import Image

from everypoint.applications.segmentation.numbering import numbers_of, with_numbers
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.reading import read_marks
from everypoint.errors import InputError
from everypoint.interfaces.viewer.document.items import Change, marks_of
from tests.unit.interfaces.viewer import test_document
from tests.unit.interfaces.viewer.test_document import META, new_item

start = test_document.start


def numbers_by_key(work, drawn):
    items = work.document.of_kind("object")
    numbers = numbers_of(marks_of(items.values()), drawn)
    return {key: numbers[item["name"]] for key, item in items.items()}


def test_a_name_that_is_a_number_comes_first_then_a_free_mask_number_then_the_order():
    marks = [Mark("a", 0), Mark("b", 0), Mark("b", 1, mask_number=2), Mark("c", 0, mask_number=3), Mark("3", 0)]
    assert numbers_of(marks, ["1"]) == {"1": 1, "a": 4, "b": 2, "c": 5, "3": 3}


@pytest.mark.parametrize("name", ["0", "007"])
def test_a_name_of_digits_that_is_no_label_keeps_its_number(name):
    marks = with_numbers([Mark(name, 0), Mark("2", 0)], {name: 3, "2": 2})
    assert numbers_of(marks) == {name: 3, "2": 2}


def test_a_mask_number_must_be_a_whole_number(tmp_path):
    (file := tmp_path / "clip.objects.csv").write_text("object,t,x,y,mask_number\ndog,0,5,5,first\n")
    with pytest.raises(InputError, match="mask_number is 'first', but it must be a whole number"):
        read_marks(file)


@pytest.mark.slow
@pytest.mark.parametrize("drawn", [(), ("2",)])
def test_random_edits_change_the_number_of_no_other_object(start, tmp_path, drawn):
    (file := tmp_path / "clip.objects.csv").write_text("object,t,x,y\na,0,1,1\n4,1,1,1\nb,2,1,1\nc,3,1,1\nb,4,1,1\n")
    if drawn:
        labels = np.zeros(META.original_size, np.uint8)
        labels[:9, :9] = 2
        Image.fromarray(labels).save(tmp_path / "clip.objects.png")
    work, draw = start(), random.Random(0)
    for step in range(5, 65):
        before = numbers_by_key(work, drawn)
        key, item = draw.choice(list(work.document.of_kind("object").items()))
        action = draw.choice(["add", "delete", "rename", "undo", "restart"] if len(before) > 2 else ["add"])
        if action == "add":
            work.document.edit([Change(f"object:{step}", None, new_item(work, "object", f"new-{step}", step))])
        elif action == "undo":
            work.document.undo()
        elif action == "restart":
            saved = numbers_of(marks_of(work.document.of_kind("object").values()), drawn)
            work.document.save()
            assert numbers_of(read_marks(file), drawn) == saved
            work = start()
        else:
            work.document.edit([Change(key, item, item | {"name": f"name-{step}"} if action == "rename" else None)])
        after = numbers_by_key(work, drawn)
        assert all(after[key] == before[key] for key in before.keys() & after.keys()), (step, action)
