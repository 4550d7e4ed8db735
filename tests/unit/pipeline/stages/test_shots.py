"""Shots are the frames between cuts."""

import pytest

from everypoint.base.artifacts import atomic
from everypoint.data.video.decoding.cuts.detector import CutDetector
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from everypoint.pipeline.stages import shots
from tests.stages import call
from tests.unit.data.video.clips import encode, pattern


@pytest.mark.parametrize(
    ("cuts", "ranges"), [([], [[0, 5]]), ([2], [[0, 2], [2, 5]]), ([2, 4], [[0, 2], [2, 4]]), ([1, 2, 3, 4], None)]
)
def test_shots_of_two_frames_or_more(tmp_path, monkeypatch, cuts, ranges):
    monkeypatch.setattr(CutDetector, "cuts", lambda self, threshold: cuts)
    path = encode(tmp_path / "a.mkv", pattern(5))
    entry = Entry("a", "video", path)
    if ranges is None:
        with pytest.raises(InputError, match="no shot of two frames"):
            call(shots, entry=entry, options={}, output=str(tmp_path / "shots.json"))
        return
    call(shots, entry=entry, options={}, output=str(tmp_path / "shots.json"))
    assert atomic.read_json(tmp_path / "shots.json") == {"shots": ranges, "frames": 5, "cuts": cuts}
