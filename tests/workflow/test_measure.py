"""Measures of a run follow the configuration and the files beside the video, without tracking again."""

import numpy as np
import pandas as pd

from everypoint.base.artifacts.stored_tracks import load_tracks
from tests.workflow.conftest import add_scene


def test_the_scale_beside_a_video_replaces_that_of_the_configuration(workspace):
    workflow = workspace(measure={"distances": [[1, 2]], "scale": {"points": [[0, 0], [1, 0]], "lengths": [7]}})
    add_scene(workflow.videos, "scene", truth=False)
    (workflow.videos / "scene.queries.csv").write_text("t,x,y,id,group\n0,10,20,1,a\n0,30,20,2,a\n")
    beside = workflow.videos / "scene.measure.yaml"
    beside.write_text("scale: {points: [[0, 0], [10, 0]], lengths: [1], unit: cm}")
    workflow.finished()
    table = pd.read_csv(workflow.results / "scene/measure/chain/measures.csv")
    np.testing.assert_allclose(table["distance_cm"].dropna().iloc[0], 2, atol=0.03)
    assert load_tracks(workflow.tracks("scene")).body_parts == [("a", "1"), ("a", "2")]
    assert "measure/chain/measures.csv" in (workflow.results / "report.html").read_text()
    beside.write_text("window: 5")
    assert workflow.finished("-n").rules == ["measure", "report"]
