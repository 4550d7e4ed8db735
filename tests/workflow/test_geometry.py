"""Geometry through the workflow, Python and the commands, on a rendered room."""

import cv2
import numpy as np
import pytest
import yaml

import everypoint
from tests.unit.applications.reconstruction.room import FOCAL, path, render
from tests.unit.supervision.long_tracks.made import small


@pytest.fixture(scope="module")
def workflow(workspace):
    folder = workspace(methods=["draft"], overrides={}, queries={"grid": 8}, geometry={"enabled": True})
    (images := folder.videos / "room").mkdir(parents=True)
    for t, frame in enumerate(render(path(10)).frames):
        cv2.imwrite(str(images / f"{t:03}.png"), frame[..., ::-1])
    folder.finished()
    folder.keys = folder.config
    return folder


def test_python_gives_the_geometry_and_the_tracks_of_the_run(workflow):
    stored, tracks = (
        everypoint.load_geometry(workflow.results / "room"),
        everypoint.load_tracks(workflow.tracks("room", "draft")),
    )
    own = everypoint.reconstruct(workflow.videos / "room")
    assert own.shots == stored.shots
    assert own.shots[0].verdict == "moves"
    np.testing.assert_array_equal(own.depth, stored.depth)
    assert tracks.at_rest.mean() > 0.7
    for video, geometry in ((workflow.videos / "room", own), (workflow.results / "room", None)):
        found = everypoint.track(video, tracks.queries, preset="draft", geometry=geometry)
        for name in ("xy", "visible", "xyz", "at_rest"):
            np.testing.assert_array_equal(getattr(found, name), getattr(tracks, name))


def test_the_report_has_the_verdict_the_depth_and_the_path(workflow):
    page = (workflow.results / "report.html").read_text("utf-8")
    for part in ("Frames 0 to 9: the camera moves", 'data-layer="depth"', '<div class="scene">'):
        assert part in page
    assert "The reprojection error" in page
    assert 'href="./room/geometry/depth.npy"' in page


@pytest.mark.slow
def test_the_command_exports_all_formats(workflow):
    for kind, source, out, written in (
        ("colmap", "results/room", "colmap", "colmap/sparse/0/points3D.txt"),
        ("nerfstudio", "results/room/geometry", "nerf", "nerf/images/000009.jpg"),
        ("blender-camera", "results/room/geometry/geometry.npz", "camera.py", "camera.py"),
        ("tapvid3d", "results/room/tracks/draft/tracks.npz", "room.npz", "room.npz"),
    ):
        done = workflow.command("export", source, out, "--format", kind)
        assert done.returncode == 0, done.stderr
        assert (workflow.folder / written).stat().st_size
    assert (
        "--ids does not apply"
        in workflow.command("export", "results/room", "x", "--format", "colmap", "--ids", "1").stderr
    )


@pytest.mark.slow
def test_a_lens_beside_the_video_counts_and_switching_off_tracks_again(workflow):
    lens = {"focal": [FOCAL, FOCAL], "centre": [63.5, 47.5], "distortion": []}
    (workflow.videos / "room.measure.yaml").write_text(yaml.safe_dump({"lens": lens}))
    assert {"geometry", "tracks"} < set(workflow.finished().rules)
    assert everypoint.load_geometry(workflow.results / "room").intrinsics[0, 0, 0] == FOCAL
    workflow.configure(**workflow.keys | {"geometry": {"enabled": False}})
    workflow.finished()
    assert everypoint.load_tracks(workflow.tracks("room", "draft")).xyz is None
    assert '<div class="scene">' not in (workflow.results / "report.html").read_text("utf-8")


@pytest.mark.slow
def test_geometry_fits_no_finished_model_again(workflow):
    keys = workflow.keys | {"methods": ["motion-model"], "overrides": {"motion-model": small("motion-model", 10)}}
    workflow.configure(**keys | {"geometry": {"enabled": False}})
    workflow.finished()
    done = workflow.command("run", "--geometry", "-n")
    assert done.returncode == 0, done.stderr
    workflow.configure(**keys)
    assert set(workflow.finished().rules) <= {"geometry", "tracks", "overlay", "measure", "report"}
    assert everypoint.load_tracks(workflow.tracks("room", "motion-model")).at_rest.any()
