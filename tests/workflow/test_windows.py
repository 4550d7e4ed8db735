"""A video with a cut that is fitted in temporal windows, through the whole workflow."""

import cv2
import numpy as np
import pytest
from starlette.testclient import TestClient

import everypoint
from everypoint.base.artifacts import atomic
from everypoint.interfaces.viewer.server import make_server
from everypoint.interfaces.viewer.videos import find_videos
from tests.unit.correspondences.features.test_resnet import random_resnet
from tests.unit.interfaces.viewer.made import open_here
from tests.unit.supervision.long_tracks.made import small
from tests.workflow.conftest import add_mp4, frames_of
from tests.workflow.zygote import RENDERS

pytestmark = pytest.mark.slow  # tests/unit/motion/test_windows.py runs the same stages through `fit`
NAME = "motion-model"


@pytest.fixture(scope="module")
def workflow(workspace):
    folder = workspace()
    features = {"kind": "resnet", "weights": random_resnet(folder.folder)[1]}
    options = small(NAME, 10, features=features, windows={"frames": 10})
    folder.configure(methods=[NAME], overrides={NAME: options}, overlay={"max_side": 128}, jobs={"frames_mb": 0.01})
    add_mp4(folder.videos, "clip", frames_of("two_planes", 14), 255 - frames_of("parallax", 6))
    refused = {"rule": "optimize", "sentence": "an earlier failure", "log": ""}
    atomic.write_json(folder.results / "sources.json", {})
    atomic.write_json(folder.results / f"clip/logs/window.{NAME}.1of1.error.json", refused)
    atomic.write_text(folder.results / f"clip/logs/window.{NAME}.1of1.log", "")
    folder.first = folder.finished(environment={RENDERS: "1"})
    folder.model = folder.results / "clip" / "optimize" / NAME / "model.pt"
    return folder


def test_each_window_is_one_job_and_only_the_model_is_left(workflow):
    assert [job for job in workflow.first.jobs if "window" in job] == [f"window clip {NAME} {n}of3" for n in (1, 2, 3)]
    assert everypoint.load_model(workflow.model).network.windows == [range(8), range(6, 14), range(14, 20)]
    large = {
        path.stat().st_ino: path.name for path in workflow.results.glob("clip/**/*") if path.suffix in (".npy", ".pt")
    }
    assert sorted(large.values()) == ["model.pt", "pseudo_depth.npy"]
    page = (workflow.results / "report.html").read_text()
    assert "Pseudo-depth of clip" in page
    assert "an earlier failure" not in page


def test_python_gives_the_same_model_and_tracks(workflow, tmp_path):
    stored, video = everypoint.load_tracks(workflow.tracks("clip", NAME)), workflow.videos / "clip.mp4"
    fitted = everypoint.fit(video, device="cpu", options=workflow.config["overrides"][NAME])
    for model in (fitted, everypoint.load_model(workflow.model, video)):
        assert np.array_equal(model.track(stored.queries).xy, stored.xy)


def test_the_supervision_of_a_pair_is_that_of_its_window(workflow):
    matches = everypoint.load_matches(workflow.results / "clip")
    _, *ends = everypoint.load_model(workflow.model).network.window(1).long_tracks.shown(3, 6)
    assert len(matches.pair(9, 12).xy_i) == len(ends[0]) > 0
    assert len(matches.pair(2, 12).xy_i) == 0
    assert "temporal windows keep no flows" in (workflow.results / "report.html").read_text()


def test_the_viewer_answers_clicks_and_shows_depth(workflow):
    server = make_server(find_videos(workflow.results), "t", open_video=open_here)
    client = TestClient(server, "http://localhost/t/videos/")
    points = [{"id": "a", "places": [{"t": 12, "x": 40, "y": 20, "visible": True}], "model": NAME}]
    table = client.post("0/export", json={"kind": "csv", "preset": None, "points": points}).text
    assert len(table.splitlines()) == 1 + 20
    picture = client.get(f"0/results/{NAME}/depth/19.png").content
    assert cv2.imdecode(np.frombuffer(picture, np.uint8), 0).shape == (171, 256)  # the fit enlarges the frames


def test_other_points_train_nothing_again_and_other_windows_do(workflow):
    assert workflow.finished("-n").jobs == []
    workflow.configure(**workflow.config | {"queries": {"grid": 3}})
    assert workflow.finished("-n").rules == ["overlay", "queries", "report", "tracks"]
    workflow.config["overrides"][NAME]["windows"]["frames"] = 9
    workflow.configure(**workflow.config)
    assert workflow.finished("-n").rules.count("window") == 3
