"""``everypoint live`` in a real browser, with a file as the camera."""

import contextlib
import os
import re
import signal
import subprocess
import sys

import numpy as np
import pytest
from playwright.sync_api import expect

import everypoint
from tests.shared import ROOT
from tests.unit.data.video.clips import encode
from tests.unit.trackers.live.scenes import SIZE, panning

pytestmark = pytest.mark.slow
FRAMES = panning(20)


@contextlib.contextmanager
def command(window, folder, fps, *options):
    """The process and its page, which shows a frame."""
    page, errors = window
    errors.clear()
    video = encode(folder / "pan.mkv", FRAMES, fps=str(fps))
    line = [sys.executable, "-m", "everypoint", "live", str(video), "--no-browser", *options]
    environment = os.environ | {"PYTHONPATH": str(ROOT)}
    with subprocess.Popen(line, cwd=folder, stdout=subprocess.PIPE, text=True, env=environment) as process:
        try:
            page.goto(re.search(r"http\S+", process.stdout.readline())[0])
            expect(page.locator("#counts")).to_contain_text("Frame")
            yield process, page
        finally:
            process.kill()
            page.unroute_all()
            page.goto("about:blank")
    assert not errors


def click(page, x, y, **how):
    box = page.locator("canvas").bounding_box()
    sides = np.array([box["width"], box["height"]])
    offset = ((x, y) - np.divide(SIZE[::-1], 2)) * min(sides / SIZE[::-1])
    page.mouse.click(*((box["x"], box["y"]) + sides / 2 + offset), **how)


def test_points_are_added_removed_and_recorded_until_the_file_ends(window, tmp_path):
    with command(window, tmp_path, 500, "--paused", "--start", "2") as (_, page):
        counts = page.locator("#counts")
        page.click("#grid")
        expect(counts).to_have_text("Frame 2 · 1 tracked, 0 skipped · 108 points")
        page.click("#clear")
        expect(counts).to_contain_text(" 0 points")
        click(page, 150, 100)
        click(page, 60, 60)
        expect(counts).to_contain_text(" 2 points")
        click(page, 61, 62, button="right")
        expect(counts).to_contain_text(" 1 point")
        page.click("#record")
        expect(page.locator("#record")).to_have_text("Stop and save")
        page.keyboard.press("Space")
        expect(page.locator("figcaption")).to_contain_text("The video has ended. Saved the tracks in recordings")
        tracks = everypoint.load_tracks(tmp_path / "recordings/pan-001/tracks-0001.npz")
        skipped = tracks.meta["skipped_frames"]
        expect(counts).to_have_text(f"Frame 19 · {18 - len(skipped)} tracked, {len(skipped)} skipped · 1 point")
    assert tracks.source_frames.tolist() == list(range(2, 20))
    np.testing.assert_allclose(tracks.queries, [(0, 150, 100)], atol=0.5)  # a pixel of the screen is 0.3
    (stream := everypoint.Stream()).step(FRAMES[2])
    stream.add(tracks.queries[:, 1:])
    for t in np.setdiff1d(range(3, 20), skipped):
        np.testing.assert_allclose(tracks.xy[t - 2], stream.step(FRAMES[t]).xy, atol=1e-3)


def test_a_click_starts_in_the_frame_on_screen_and_ctrl_c_saves_the_recording(window, tmp_path):
    with command(window, tmp_path, 4, "--loop") as (process, page):
        page.click("#record")
        expect(page.locator("#record")).to_have_text("Stop and save")
        page.route("**/state/*", lambda route: route.abort())  # the picture freezes while the source runs on
        expect(page.locator("#offline")).to_contain_text("run everypoint live again")
        on_screen, version = int(page.inner_text("#counts").split()[1]), 0
        while (state := page.request.get(f"{page.url}state/{version}").json())["frame"]["number"] < on_screen + 2:
            version = state["version"] + 1
        click(page, 150, 100)
        page.unroute_all()
        expect(page.locator("#counts")).to_contain_text(" 1 point")
        expect(page.locator("#offline")).to_be_hidden()
        process.send_signal(signal.SIGINT)
        process.send_signal(signal.SIGTERM)
        assert "Saved the tracks" in process.communicate(timeout=60)[0]
        assert process.returncode == 0
    tracks = everypoint.load_tracks(tmp_path / "recordings/pan-001/tracks-0001.npz")
    np.testing.assert_allclose(tracks.queries, [(on_screen - tracks.source_frames[0], 150, 100)], atol=0.5)
    np.testing.assert_allclose(np.add(tracks.times, tracks.meta["start_time"]), tracks.source_frames / 4)
    assert np.isfinite(tracks.xy[-1]).all()
