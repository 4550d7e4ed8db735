"""``everypoint view --preset``: the Lucas-Kanade plug-in of docs/plugins.md tracks the clicks."""

import dataclasses
import json
import os
import re
import signal
import subprocess
import sys
import threading

import cv2
import numpy as np
import pytest
from playwright.sync_api import expect
from starlette.testclient import TestClient

import everypoint
from everypoint.__main__ import main
from everypoint.base.track_arrays import TracksWithError
from everypoint.config.load import parse_config
from everypoint.data.points.queries_csv import Place
from everypoint.interfaces.viewer.kept import Kept, identity
from everypoint.interfaces.viewer.opened import Marked, Opened
from everypoint.interfaces.viewer.python_code import python_text
from everypoint.interfaces.viewer.server import make_server
from everypoint.interfaces.viewer.tracking import improving
from everypoint.interfaces.viewer.tracking.board import Board, key_of
from everypoint.interfaces.viewer.videos import find_videos, with_preset
from everypoint.trackers.preview import Rank
from tests.plugins import install_page
from tests.unit.interfaces.viewer import made
from tests.unit.interfaces.viewer.test_page_answers import at

NAME = "lucas-kanade"
PAN = np.array([-2, -1])  # px per frame
POINTS = [Marked("a", [Place(0, 40.5, 30.5)]), Marked("b", [Place(3, 38.5, 21.5), Place(5, 35.5, 19.5)])]


@pytest.fixture
def environment(tmp_path, monkeypatch):
    """Install the plug-in in this process, and return the environment that finds it in others."""
    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path / "cache"))
    (package := tmp_path / "package").mkdir()
    found = install_page(package)
    monkeypatch.syspath_prepend(package)
    yield os.environ | found
    while made.OPENED:  # they need the plug-in to write their cache
        made.OPENED.pop().close()
    sys.modules.pop("my_tracker", None)


@pytest.fixture
def pan(tmp_path, environment):
    """A folder of images in which everything moves by ``PAN``."""
    wall = cv2.resize(np.random.default_rng(0).integers(0, 256, (20, 30, 3), np.uint8), (120, 80))
    (folder := tmp_path / "pan").mkdir()
    for t in range(made.FRAMES):
        cv2.imwrite(str(folder / f"{t}.png"), wall[t : t + made.HEIGHT, 2 * t : 2 * t + made.WIDTH])
    return folder


@pytest.mark.slow
def test_clicks_get_the_tracks_of_the_plugin_and_code_that_repeats_them(pan):
    video = made.open_here(with_preset(find_videos(pan), NAME)[0])
    found = video.track(POINTS)
    assert (video.state()["tracker"], found.meta["preset"]) == (NAME, NAME)
    np.testing.assert_allclose(found.xy[8, 0], (40.5, 30.5) + 8 * PAN, atol=0.2)  # Lucas-Kanade drifts a little
    assert found.xy[5, 1].tolist() == [35.5, 19.5]  # the correction, which is 1 px off the pan
    code, names = python_text(video, POINTS), {}
    assert f", '{NAME}')" in code
    exec(code, names)
    for name in ("xy", "visible", "confidence"):
        np.testing.assert_array_equal(getattr(found, name), getattr(names["tracks"], name))


@pytest.mark.slow
def test_each_preset_has_its_own_cached_tracks(pan):
    (default,) = find_videos(pan)

    def cached(preset):
        made.OPENED.append(video := Opened(dataclasses.replace(default, preset=preset), 1, made.in_a_thread))
        video.kept.load(board := Board(made.FRAMES))
        return video, len(board.final())

    for count, preset in enumerate((NAME, "chain"), 1):
        video, before = cached(preset)
        assert before == 0
        video.track(POINTS[:count])
        video.tracks.close()
    assert [cached(preset)[1] for preset in (NAME, "chain", "quick")] == [1, 2, 0]


def test_cached_tracks_depend_on_the_content_of_weights_and_frames(pan, tmp_path):
    (weights := tmp_path / "resnet.safetensors").write_bytes(b"first")
    config = parse_config({"overrides": {"quick": {"features": {"weights": str(weights)}}}}, "test")
    rows = TracksWithError.empty(made.FRAMES, np.float32([[0, 1, 1]]))

    def opened():
        return Kept(["pan"], 1, lambda: config, lambda: [str(pan)])

    def is_cached():
        opened().load(found := Board(made.FRAMES))
        return bool(found.final())

    (board := Board(made.FRAMES)).write([key_of([Place(0, 1, 1, True)])], 0, rows, Rank.FINAL)
    for path in (weights, next(pan.glob("*.png"))):
        opened().keep_tracks(board)
        path.touch()
        assert is_cached()
        path.write_bytes(path.read_bytes()[::-1])
        assert not is_cached()


def test_a_slow_write_to_the_cache_does_not_replace_newer_tracks(pan):
    board, rows = Board(made.FRAMES), TracksWithError.empty(made.FRAMES, np.float32([[0, 1, 1]]))

    def add_and_keep(x):
        board.write([key_of([Place(0, x, 1, True)])], 0, rows, Rank.FINAL)
        kept.keep_tracks(board)

    def inputs():
        if later.ident is None:
            later.start()
            later.join(1)
        return []

    kept, later = Kept(["pan"], 1, inputs=inputs), threading.Thread(target=add_and_keep, args=[2])
    add_and_keep(1)
    later.join()
    kept.load(found := Board(made.FRAMES))
    assert len(found.final()) == 2


def test_dense_is_still_by_quick(pan, monkeypatch):
    class Clip(everypoint.Clip):
        def dense(self, frame):
            asked.append(self.name)
            return made.moving(frame, self.tracker.made)

    asked = []
    monkeypatch.setattr(improving, "Clip", Clip)
    server = make_server(with_preset(find_videos(pan), NAME), "t", open_video=made.open_here)
    TestClient(server, "http://localhost/t/videos/").get("0/dense/0/8.png").raise_for_status()
    assert asked == ["quick"]


@pytest.mark.parametrize(
    ("preset", "message"),
    [("lucas-kanada", f"did you mean '{NAME}'"), ("motion-model", "needs a motion model"), ("imported", "its panel")],
)
def test_a_preset_that_cannot_track_clicks_is_refused_at_the_start(pan, capsys, preset, message):
    assert main(["view", str(pan), "--preset", preset, "--no-browser"]) == 1
    assert message in capsys.readouterr().err


@pytest.mark.slow
def test_the_command_tracks_a_click_in_the_page(window, pan, environment):
    page, errors = window
    command = [sys.executable, "-m", "everypoint", "view", str(pan), "--preset", NAME, "--no-browser"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environment) as running:
        try:
            address = re.search(r"http\S+", running.stdout.readline())[0]
            page.goto(address)
            expect(page.locator("#panels canvas")).to_have_count(1)
            page.mouse.click(*at(page, 40.5, 30.5))
            expect(page.locator("#chosen p")).to_contain_text(f"by {NAME}", timeout=60_000)
            point = {"id": "a", "places": [{"t": 0, "x": 40.5, "y": 30.5, "visible": True}]}
            expect(page.locator("#left")).to_be_empty()
            asked = json.dumps({"kind": "csv", "preset": None, "points": [point]})
            rows = page.request.post(f"{address}videos/0/export", data=asked).text().splitlines()[1:]
        finally:
            page.goto("about:blank")
            running.send_signal(signal.SIGINT)
    exported = np.array([row.split(",")[3:5] for row in rows], float)
    np.testing.assert_allclose(exported, everypoint.track(pan, [(0, 40.5, 30.5)], preset=NAME).xy[:, 0], atol=1e-3)
    assert not errors


def test_a_dangling_link_does_not_hide_a_changed_frame_from_the_cache(pan):
    (pan / "link").symlink_to("missing")
    before = identity(pan)
    (pan / "0.png").write_bytes(b"other")
    assert identity(pan) != before
