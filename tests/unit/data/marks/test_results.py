"""Another program's file beside a video gives objects, and all that is written of them marks them again."""

import numpy as np
import pytest

import everypoint
from everypoint.data.marks.reading import read_marks
from tests.unit.applications.segmentation.made import ByColour, car, meta_of, overlap, saved, scene
from tests.unit.interfaces.viewer.test_server import client, put


@pytest.mark.slow
def test_results_of_a_part_of_the_video_are_read_back_for_all_of_it(tmp_path, monkeypatch):
    monkeypatch.setattr("everypoint.pipeline.clip.objects.network_for", lambda _: ByColour())
    frames, parts = scene(range(4, 28, 4))
    video = saved(tmp_path / "clip", frames)
    (tmp_path / "clip.objects").mkdir()
    (tmp_path / "clip.objects" / "003.txt").write_text("0 0.375 0.375 0.25 0.25 7")
    everypoint.segment(video, start=3, stride=2).save(tmp_path / "out", cutouts=False)
    for name in ("objects.csv", "boxes/mot.txt", "boxes/coco.json"):
        marks = read_marks(tmp_path / "out" / name, meta_of(frames))
        assert [(*mark[:2], mark.box) for mark in marks] == [("7", 3, (16, 12, 32, 24)), ("7", 5, (24, 12, 40, 24))]
        found = everypoint.segment(video, tmp_path / "out" / name)
        assert overlap(np.array(list(found)) == 7, car(parts)) > 0.9
    for name in ("mot.txt", "coco.json"):
        found.export(tmp_path / name)
        assert [mark.t for mark in read_marks(tmp_path / name, found.meta)] == list(range(6))


@pytest.mark.slow
def test_the_viewer_saves_beside_another_programs_file(tmp_path, monkeypatch):
    monkeypatch.setattr("everypoint.applications.segmentation.sam2.Sam2", ByColour)
    text = '[{"image_id": 0, "track_id": 7, "segmentation": [[4, 12, 20, 12, 20, 24]]}]'
    (tmp_path / "clip.objects.json").write_text(text)
    browser = client(saved(tmp_path / "clip", scene([4, 6])[0]))
    put(browser, {"kind": "object", "name": "ball", "marks": [{"t": 0, "x": 12, "y": 40}]}, command="save")
    marks = read_marks(tmp_path / "clip.objects.csv")
    assert [(mark.object, bool(mark.segmentation)) for mark in marks] == [("7", True), ("ball", False)]
    assert (tmp_path / "clip.objects.json").read_text() == text
