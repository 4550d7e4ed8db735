"""From a published checkpoint to the report."""

import json

import pytest

import everypoint
from everypoint.__main__ import main
from tests.unit.motion.checkpoints import published
from tests.workflow.conftest import Workflow


@pytest.mark.slow
def test_every_later_stage_takes_an_imported_model(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    workflow = Workflow(
        tmp_path, methods=["imported"], exports=["napari"], overlay={"max_side": 64}, dense={"frames": [1], "cell": 4}
    )
    main(["render-scene", "two_planes", "videos", "--size", "48x64", "--frames", "4", "--points", "8"])
    published("model.pth")
    command = ["import", "model.pth", "--video", "videos", "--no-run"]
    assert main(command) == 0
    workflow.finished()
    made = workflow.results / "two_planes"
    tracks = everypoint.load_tracks(made / "tracks/imported/tracks.npz")
    assert abs(everypoint.track("videos", tracks.queries, checkpoint="model.pth").xy - tracks.xy).max() < 1e-3
    assert json.loads((made / "evaluate/imported/metrics.json").read_text())["modes"]["strided"]["average_jaccard"] > 0
    assert (made / "overlay/imported/overlay.mp4").exists()
    assert everypoint.load_dense(made / "dense/imported/frame-1.npz").depth.shape == (4, 12, 16)
    assert "A checkpoint of OmniMotion" in (workflow.results / "report.html").read_text()
    assert main([*command, "--far", "3"]) == 0
    assert "tracks" in workflow.finished("-n").rules
