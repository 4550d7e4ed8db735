"""The page with its real server: a draft at once, exact tracks later, and everything there when it is opened again."""

import contextlib
import functools
import math
import re
import threading
from pathlib import Path

import cv2
import numpy as np
import pytest
from playwright.sync_api import Page, expect

from everypoint.base.host import progress
from everypoint.interfaces.viewer.opened import Opened
from everypoint.interfaces.viewer.server import make_server
from everypoint.interfaces.viewer.tracking import improving
from everypoint.interfaces.viewer.videos import Video, find_videos
from tests.browser import PATIENCE_MS, serving, until
from tests.unit.interfaces.viewer import made

BELOW = 3.0  # px by which the exact tracker differs from the draft, so that tests see which one answers


@pytest.fixture
def exact(monkeypatch):
    """The exact tracker prepares itself until this event is set."""
    prepared = threading.Event()

    class Slow(made.Moving):
        @functools.cached_property
        def _whole(self):
            prepared.wait()
            follow, scale = super()._whole, self.tracker._size[0] / made.HEIGHT

            def lower(queries):
                found = follow(queries)
                away = np.arange(made.FRAMES)[:, None] != queries[:, 0]
                found.tracks[..., 1] += BELOW * scale * away
                return found

            return lower

    monkeypatch.setattr(improving, "Clip", Slow)
    monkeypatch.setattr("everypoint.pipeline.clip.clip.torch_device", lambda _: "cpu")  # without the import of torch
    yield prepared
    prepared.set()


def make_video(folder: Path) -> Path:
    """A texture that moves to the right by 2 px per frame."""
    folder.mkdir()
    texture = np.random.default_rng(0).integers(0, 256, (made.HEIGHT, 2 * made.WIDTH, 3), np.uint8)
    texture = cv2.GaussianBlur(texture, (0, 0), 1.5)
    for t in range(made.FRAMES):
        left = made.WIDTH - round(made.STEP * t)
        cv2.imwrite(str(folder / f"{t:03d}.png"), texture[:, left : left + made.WIDTH])
    return folder


@contextlib.contextmanager
def page_of(chromium, video: Path):
    """The page of a newly started program."""

    def open_video(video: Video) -> Opened:
        made.OPENED.append(Opened(video, 1, made.in_a_thread))
        return made.OPENED[-1]

    with serving(make_server(find_videos(video), "token", open_video=open_video)) as address:
        page = chromium.new_context(viewport={"width": 900, "height": 700}).new_page()
        page.set_default_timeout(PATIENCE_MS)
        page.goto(f"{address}/token/")
        expect(page.locator("#busy")).to_be_hidden()
        yield page
        page.context.close()
        made.OPENED.pop().close()


def at(page: Page, x: float, y: float) -> tuple[float, float]:
    """Where a pixel of the video is in the window."""
    box = page.locator("#panels canvas").bounding_box()
    assert box is not None
    scale = min(box["width"] / made.WIDTH, box["height"] / made.HEIGHT)
    return box["x"] + box["width"] / 2 + (x - made.WIDTH / 2) * scale, box["y"] + box["height"] / 2 + (
        y - made.HEIGHT / 2
    ) * scale


def expect_place(page: Page, name: str, x: float, y: float) -> None:
    """The chosen point is less than a pixel away from there, at half a pixel."""
    digits = [
        f"(?:{math.floor(value)}[.]\\d|{math.floor(value) + 1}[.][0-4]|{math.floor(value) - 1}[.][6-9])"
        for value in (x, y)
    ]
    expect(page.locator("#chosen p")).to_have_text(re.compile(rf"{name}\s+{digits[0]}, {digits[1]}\s+visible"))


@pytest.mark.slow
def test_zooming_in_shows_the_pixels_of_the_original(window, tmp_path, monkeypatch):
    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path / "cache"))
    frames = np.random.default_rng(0).integers(0, 256, (2, 60, 1200, 3), np.uint8)
    (tmp_path / "clip").mkdir()
    for t, frame in enumerate(frames):
        cv2.imwrite(str(tmp_path / "clip" / f"{t}.png"), frame)
    with page_of(window[0].context.browser, tmp_path / "clip") as page:
        page.keyboard.press("ArrowRight")
        with page.expect_response("**/originals/1.png") as answer:
            page.keyboard.press("+")
        shown = cv2.imdecode(np.frombuffer(answer.value.body(), np.uint8), cv2.IMREAD_COLOR)
    np.testing.assert_array_equal(shown, frames[1])


@pytest.mark.slow
def test_from_the_first_click_to_the_next_start(exact, window, tmp_path, monkeypatch):
    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path / "cache"))
    video = make_video(tmp_path / "clip")
    chromium = window[0].context.browser
    with page_of(chromium, video) as page:
        page.mouse.click(*at(page, 30.5, 20.5))
        for _ in range(4):
            page.keyboard.press("ArrowRight")
        expect_place(page, "point-1", 38.5, 20.5)  # the draft, which knows nothing of the exact tracker
        expect(page.locator("#left")).to_contain_text("Draft")

        page.mouse.move(*at(page, 38.5, 20.5))  # a correction before the end
        page.mouse.down()
        page.mouse.move(*at(page, 38.5, 30.5), steps=3)
        page.mouse.up()
        expect_place(page, "point-1", 38.5, 30.5)
        page.keyboard.press("Escape")
        page.mouse.click(*at(page, 20.5, 12.5))
        expect_place(page, "point-2", 20.5, 12.5)

        exact.set()
        expect(page.locator("#left")).to_have_text("")  # all is final
        page.keyboard.press("ArrowRight")
        expect_place(page, "point-2", 22.5, 12.5 + BELOW)
        until(page, lambda: (made.OPENED[-1].kept.page or {}).get("t") == 5)
    monkeypatch.setattr(improving, "Clip", None)  # nothing is computed again
    with page_of(chromium, video) as page:
        expect(page.locator("#rows .row")).to_have_count(2)
        expect(page.locator("#number")).to_have_text("5 / 11")
        page.locator("#rows .name", has_text="point-2").click()
        expect_place(page, "point-2", 22.5, 12.5 + BELOW)
        expect(page.locator("#left")).to_have_text("")


@pytest.mark.slow
@pytest.mark.parametrize(("share", "text"), [(1, r"Draft, improving \d+ %"), (0, "Draft, preparing 40 %")])
def test_progress_is_shown_before_any_frame_is_final(exact, window, tmp_path, monkeypatch, share, text):
    def wait(wait=exact.wait):
        with progress.within(0, share):
            progress.tell(2, 5)
        wait()

    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path / "cache"))
    monkeypatch.setattr(exact, "wait", wait)
    with page_of(window[0].context.browser, make_video(tmp_path / "clip")) as page:
        page.mouse.click(*at(page, 30.5, 20.5))
        expect(page.locator("#left")).to_have_text(re.compile(text))
        exact.set()
        expect(page.locator("#left")).to_have_text("")
