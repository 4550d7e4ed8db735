"""``everypoint view`` as a command."""

import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import urllib.request
from pathlib import Path

import pytest

from everypoint.__main__ import main
from everypoint.data.video.sources.recorded import RecordedSource, write_sources
from everypoint.interfaces.viewer import cli
from tests.shared import ROOT
from tests.unit.interfaces.viewer import made


@pytest.mark.slow
def test_the_page_answers_until_ctrl_c(tmp_path):
    video = made.make_video(tmp_path / "clip")
    command = [sys.executable, "-m", "everypoint", "view", str(video), "--no-browser"]
    environment = {**os.environ, "PYTHONPATH": str(ROOT)}
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=environment
    ) as running:
        address = re.search(r"http://127[.]0[.]0[.]1:[0-9]+/[A-Za-z0-9_-]{32}/", running.stdout.readline())[0]
        with urllib.request.urlopen(address + "videos") as answer:
            assert b'"clip"' in answer.read()
        running.send_signal(signal.SIGINT)
        _, errors = running.communicate(timeout=60)
    assert running.returncode == 0
    assert errors == ""


@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
@pytest.mark.slow
def test_ctrl_c_ends_the_exact_tracker_too(tmp_path):
    """Also while it prepares itself, when no answer is due for minutes."""
    command = [sys.executable, "-m", "everypoint", "view", str(made.make_video(tmp_path / "clip")), "--no-browser"]
    environment = {**os.environ, "PYTHONPATH": str(ROOT), "EVERYPOINT_ASSETS": str(tmp_path / "cache")}
    point = {"id": "a", "places": [{"t": 0, "x": 20, "y": 20, "visible": True}]}
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environment) as running:
        address = re.search(r"http\S+", running.stdout.readline())[0]
        body = json.dumps({"t": 0, "points": [point]}).encode()
        with urllib.request.urlopen(f"{address}videos/0/follow", body) as answer:  # the draft
            assert json.load(answer)["points"][0]["pieces"]
        children = Path(f"/proc/{running.pid}/task/{running.pid}/children")
        while not (
            found := [int(pid) for task in children.parents[1].glob("*/children") for pid in task.read_text().split()]
        ):
            assert running.poll() is None
        running.send_signal(signal.SIGINT)
        assert running.wait(timeout=60) == 0
    for pid in found:
        while Path(f"/proc/{pid}").exists() and "Z" not in Path(f"/proc/{pid}/stat").read_text().split()[2]:
            pass  # the test hangs here if it goes on


def test_mistakes_are_explained(tmp_path, capsys):
    assert main(["view", str(tmp_path / "none")]) == 1
    assert "none does not exist" in capsys.readouterr().err
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        assert main(["view", str(made.make_video(tmp_path / "clip")), "--no-browser", "--port", str(port)]) == 1
    assert f"port {port} cannot be used" in capsys.readouterr().err


@pytest.fixture
def view(tmp_path, monkeypatch):
    """Runs the command in a project, and returns the folders of results of the videos that it would serve."""
    made.make_results(tmp_path / "project/results", "clip", made.make_video(tmp_path / "project/videos/clip"))
    for name in ("results/report.html", "results/metrics.csv", "workflow_config.yaml"):
        (tmp_path / "project" / name).touch()
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(cli, "serve", lambda _, application, *__: application("", ""))

    def run(*arguments):
        served = []
        monkeypatch.setattr(cli, "_application", lambda videos, *_: served.extend(videos))
        main(["view", *arguments])
        return [video.results and video.results.absolute().relative_to(tmp_path).as_posix() for video in served]

    return run


def test_a_project_and_the_files_of_a_run_open_its_results(view):
    files = "results/report.html", "results/metrics.csv", "results/clip/tracks", "results/clip/tracks/quick/tracks.npz"
    for name in ("", "workflow_config.yaml", *files):
        assert view(f"project/{name}") == ["project/results/clip"]
    assert view("project/videos") == view("project", "--start", "3") == [None]


def test_a_choice_of_frames_and_an_ambiguous_project_get_advice(view, tmp_path, capsys):
    assert view("project/results", "--start", "3") == []
    assert f"view the video itself, such as {tmp_path / 'project/videos/clip'}" in capsys.readouterr().err
    shutil.copytree("project/results", "project/earlier")
    assert view("project") == []
    assert re.search("name one of them: earlier.* results", capsys.readouterr().err)


def test_a_project_with_videos_at_its_top_opens_its_results_and_then_the_untracked_videos(view, tmp_path, monkeypatch):
    (project := tmp_path / "flat").mkdir()
    for name in ("new.mp4", "old.mp4"):
        (project / name).write_bytes(b"a video")
    monkeypatch.chdir(project)
    assert view(".") == [None, None]
    made.make_results(project / "results", "old")
    write_sources(project / "results", {"old": RecordedSource.of([project / "old.mp4"], "")})
    assert view(".") == ["flat/results/old", None]
    assert view("old.mp4") == [None]
