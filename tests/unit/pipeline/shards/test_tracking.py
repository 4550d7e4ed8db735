"""The worker uses the objects beside a clip as Python does, and the report draws the start of a long clip."""

import pytest

import everypoint
from everypoint.config.load import parse_config
from everypoint.dataset import report
from everypoint.pipeline.plan.shards.planner import plan_shards
from everypoint.pipeline.shards.tracking import ClipRunner
from tests.unit.applications.segmentation.made import ByColour, saved
from tests.unit.dataset.made import npz_bytes, write_shard
from tests.unit.pipeline.clip.made import BOX, FRAMES, video

pytestmark = pytest.mark.slow


def test_a_refilling_grid_on_objects(tmp_path, monkeypatch):
    monkeypatch.setattr("everypoint.applications.segmentation.sam2.Sam2", ByColour)
    monkeypatch.chdir(tmp_path)
    source, queries = saved(tmp_path / "clip", video()[0]), {"grid": 8, "refill": True}
    everypoint.open_clip(source, "draft", **FRAMES).segment([BOX]).save(tmp_path / "drawn")
    min(tmp_path.glob("drawn/masks/*.png")).rename(tmp_path / "clip.objects.png")
    keys = {"videos": ["clip"], "methods": ["draft"], "frames": FRAMES, "queries": queries, "shards": {"size": 1}}
    (task,) = plan_shards(parse_config(keys), "x").pending["draft", 0].tasks
    runner = ClipRunner(keys, "draft", "cpu", 1, tmp_path / "scratch")
    runner.track(runner.open(task))
    clip = everypoint.open_clip(source, "draft", **FRAMES)
    expected = clip.track(objects=clip.segment(), **queries)
    assert expected.objects is not None
    assert (tmp_path / "scratch" / "tracks.npz").read_bytes() == npz_bytes(expected)
    assert [path.name for path in (tmp_path / "scratch").iterdir()] == ["tracks.npz"]

    monkeypatch.setattr(report, "OVERLAY_FRAMES", 2)
    (tmp_path / "results" / "gone").mkdir(parents=True)
    source.rename(tmp_path / "results" / "gone" / "clip.mp4")  # where the rows of write_shard look for it
    write_shard(tmp_path / "results", 0, {"clip": expected})
    report.write_report(tmp_path / "results", {"title": "T", "totals": {"draft": 1}, "overlays": 1, "overlay": {}})
    assert "data:video/mp4" in (tmp_path / "results" / "report.html").read_text()
