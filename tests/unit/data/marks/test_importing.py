"""``everypoint import`` with boxes."""

import numpy as np
import pytest

from everypoint.__main__ import main
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.reading import read_marks
from everypoint.data.marks.saving import update_marks
from tests.unit.applications.segmentation.made import saved


@pytest.mark.parametrize(
    ("name", "text", "flags"),
    [
        ("gt.txt", "3,7,17,17,32,32,1,1,1", ()),
        ("labels/002.txt", "0 .5 .5 .5 .5 7", ()),
        ("boxes.csv", "frame,id,x1,y1,x2,y2\n2,7,16,16,48,48", ()),
        ("boxes.csv", "frame,id,x,y,left,top,w,h\n2,7,32,32,16,16,32,32", ("--objects",)),
    ],
)
def test_boxes_join_the_marks_beside_the_video(name, text, flags, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    saved(tmp_path / "clip", np.zeros((3, 64, 64, 3), np.uint8))
    (tmp_path / "clip.objects.csv").write_text("object,t,x,y\ndog,0,5,6\n7,0,8,9\n")
    (tmp_path / "labels").mkdir()
    (tmp_path / name).write_text(text)
    assert not main(["import", name.split("/")[0], "--video", "clip", "--no-run", *flags])
    assert "1 object, marked in 1 frame" in capsys.readouterr().out
    clicks = [Mark("dog", 0, 5, 6), Mark("7", 0, 8, 9)]
    assert read_marks(tmp_path / "clip.objects.csv") == [*clicks, Mark("7", 2, 16, 16, x2=48, y2=48)]


def test_a_second_import_moves_its_boxes_and_keeps_the_clicks(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    saved(tmp_path / "clip", np.zeros((3, 64, 64, 3), np.uint8))
    table, click = tmp_path / "clip.objects.csv", Mark("7", 2, 20, 20)
    for right in (48, 50):
        (tmp_path / "boxes.csv").write_text(f"frame,id,x1,y1,x2,y2\n2,7,16,16,{right},48")
        assert not main(["import", "boxes.csv", "--video", "clip", "--no-run"])
        update_marks(table, [], [click])
    assert set(read_marks(table)) == {Mark("7", 2, 16, 16, x2=50, y2=48), click}
