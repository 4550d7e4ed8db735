"""The page in a real browser: click, step, drag, undo, export, save, and find it all again."""

import contextlib
from pathlib import Path

import cv2
import numpy as np
import pandas as pd
import pytest
from playwright.sync_api import Page, expect

from everypoint.interfaces.viewer.server import make_server
from everypoint.interfaces.viewer.tracking import improving
from everypoint.interfaces.viewer.videos import find_videos
from tests.browser import reload, serving
from tests.unit.interfaces.viewer import made


@pytest.fixture(autouse=True)
def _quick(monkeypatch):
    monkeypatch.setattr(improving, "Clip", made.Moving)
    monkeypatch.setattr("everypoint.pipeline.clip.clip.torch_device", lambda _: "cpu")  # without the import of torch


@pytest.fixture
def visit(window):
    """Opens the page of a path; afterwards no script may have failed."""
    page, errors = window
    errors.clear()
    with contextlib.ExitStack() as stack:

        def open_page(path: Path) -> Page:
            server = make_server(find_videos(path), "token", open_video=made.open_here)
            page.goto(f"{stack.enter_context(serving(server))}/token/")
            expect(page.locator("#busy")).to_be_hidden()
            return page

        yield open_page
        page.goto("about:blank")  # nothing may wait for this server
    assert errors == []


def at(page: Page, x: float, y: float, panel: int = 0) -> tuple[float, float]:
    """Where a pixel of the video is in the window."""
    box = page.locator("#panels canvas").nth(panel).bounding_box()
    scale = min(box["width"] / made.WIDTH, box["height"] / made.HEIGHT)
    middle = box["x"] + box["width"] / 2, box["y"] + box["height"] / 2
    return middle[0] + (x - made.WIDTH / 2) * scale, middle[1] + (y - made.HEIGHT / 2) * scale


@pytest.mark.slow
def test_a_point_is_clicked_corrected_exported_saved_and_found_again(visit, tmp_path):
    video = made.make_video(tmp_path / "clip")
    page = visit(video)
    chosen, rows = page.locator("#chosen p"), page.locator("#rows .row")

    page.mouse.click(*at(page, 20, 24))
    expect(chosen).to_have_text("point-1  20.0, 24.0  visible")
    for _ in range(3):
        page.keyboard.press("ArrowRight")
    expect(page.locator("#number")).to_have_text("3 / 11")
    expect(chosen).to_have_text("point-1  26.0, 24.0  visible")  # 2 px per frame

    page.mouse.move(*at(page, 26, 24))
    page.mouse.down()
    page.mouse.move(*at(page, 30, 30), steps=3)
    page.mouse.up()
    expect(chosen).to_have_text("point-1  30.0, 30.0  visible")
    page.keyboard.press("ArrowRight")
    expect(chosen).to_have_text("point-1  32.0, 30.0  visible")
    page.keyboard.press("h")
    expect(chosen).to_have_text("point-1  32.0, 30.0  occluded")
    page.keyboard.press("Control+z")
    page.keyboard.press("Control+z")
    expect(chosen).to_have_text("point-1  28.0, 24.0  visible")
    page.keyboard.press("Control+Shift+z")
    expect(chosen).to_have_text("point-1  32.0, 30.0  visible")

    page.click("#export")
    page.select_option("#format", "csv")
    with page.expect_download() as download:
        page.click("#export-dialog .main")
    table = [line.split(",") for line in download.value.path().read_text().splitlines()]
    found = [round(float(row[3]), 1) for row in table[1:]]
    assert found in [[20, 22, x, *range(30, 48, 2)] for x in (24, 28)]  # frame 2 follows the click or the correction
    assert not (tmp_path / "clip.queries.csv").exists()

    page.click("#export")
    page.select_option("#format", "stmap")
    expect(page.locator("#which")).to_have_text("every pixel of frame 4")
    with page.expect_download() as download:
        page.click("#export-dialog .main")
    assert download.value.suggested_filename == "clip-stmap-4.zip"

    page.click("#save")
    expect(page.locator("#save")).to_be_disabled()
    expect(page.locator("#message")).to_contain_text("clip.queries.csv")
    reload(page)
    expect(rows).to_have_text(["point-1"])
    page.keyboard.press("End")
    page.click("#rows button")
    expect(chosen).to_have_text("point-1  46.0, 30.0  visible")


@pytest.mark.slow
def test_the_export_and_the_python_code_have_the_frames_between_the_in_and_out_points(visit, tmp_path):
    page = visit(made.make_video(tmp_path / "clip"))
    page.mouse.click(*at(page, 20, 24))
    for frame, key in (("4", "i"), ("7", "o")):
        page.locator("#frame").fill(frame)
        page.keyboard.press(key)
    page.click("#export")
    expect(page.locator("#note")).to_contain_text("Frames 4 to 7")
    with page.expect_download() as download:
        page.click("#export-dialog .main")
    assert download.value.suggested_filename == "clip-4-7-tracks.csv"
    table = pd.read_csv(download.value.path())
    assert table.source_frame.tolist() == [4, 5, 6, 7]
    assert table.x.tolist() == pytest.approx([28, 30, 32, 34], abs=0.1)
    page.click("#python")
    expect(page.locator("#python-dialog pre")).to_contain_text("tracks.between(4, 7)")


@pytest.mark.slow
def test_a_corrected_track_of_a_preset_becomes_a_point_of_the_user(visit, tmp_path):
    page = visit(made.make_results(tmp_path / "results", "clip", made.make_video(tmp_path / "clip")))
    expect(page.locator("#presets")).to_have_text("quick50.0")
    for _ in range(5):
        page.keyboard.press("ArrowRight")
    page.mouse.click(*at(page, 42, 24))
    expect(page.locator("#chosen p")).to_have_text("strided-0-0  42.0, 24.0  visible")
    expect(page.locator("#rows output")).to_have_text("10.0 px")  # the truth stays in the middle
    page.mouse.move(*at(page, 42, 24))
    page.mouse.down()
    page.mouse.move(*at(page, 32, 24), steps=3)
    page.mouse.up()
    expect(page.locator("#chosen p")).to_have_text("point-1  32.0, 24.0  visible")
    expect(page.locator("#rows output")).to_have_text("0.0 px")
    page.keyboard.press("Delete")
    expect(page.locator("#rows .row")).to_have_count(0)


@pytest.mark.slow
def test_saved_points_show_the_tracks_of_the_presets(visit, tmp_path, monkeypatch):
    results = made.make_results(tmp_path / "results", "clip", made.make_video(tmp_path / "clip"))
    (tmp_path / "clip.queries.csv").write_text("t,x,y,id\n0,20,10,nose\n0,50,10,ear\n")
    made.track_saved(results, {"chain": 5, "quick": 20})
    with monkeypatch.context() as patched:
        patched.setattr(improving, "Clip", None)  # nothing is tracked while people look
        page = visit(results)
        page.click("#presets button[value=chain]")
        expect(page.locator("#disagreement")).to_be_visible()  # so the tracks of both have arrived
        for number, y in ((0, 15), (1, 30)):
            page.mouse.click(*at(page, 20, y, number))
            expect(page.locator("#chosen p")).to_have_text(f"nose  20.0, {y}.0  visible")
    page.keyboard.press("ArrowRight")
    page.keyboard.press("h")  # from now on the point is tracked here, and shown instead of both
    expect(page.locator("#chosen p")).to_have_text("nose  22.0, 10.0  occluded")
    page.keyboard.press("Delete")
    expect(page.locator("#rows .name")).to_have_text(["quick · ear"])
    page.mouse.click(*at(page, 20, 30, 1))  # there is no track any more
    expect(page.locator("#chosen p")).to_have_text("point-1  20.0, 30.0  visible")


@pytest.mark.slow
def test_a_box_and_a_mask_give_grids(visit, tmp_path):
    video = made.make_video(tmp_path / "clip")
    mask = np.zeros((made.HEIGHT, made.WIDTH), np.uint8)
    mask[10:20, 30:50] = 255  # holds 5 x 10 of the points that lie 2 px apart
    cv2.imwrite(str(tmp_path / "clip.mask.png"), mask)
    page = visit(made.make_results(tmp_path / "results", "clip", video))
    page.keyboard.press("b")
    page.mouse.move(*at(page, 8, 30))
    page.mouse.down()
    page.mouse.move(*at(page, 40, 38), steps=3)
    page.mouse.up()
    expect(page.locator("#chosen p")).to_have_text("16 tracks")  # 8 x 2
    page.click("#mask")
    expect(page.locator("#chosen p")).to_have_text("50 tracks")
    page.keyboard.press("Control+z")
    expect(page.locator("#rows .row")).to_have_count(16)


@pytest.mark.slow
def test_the_video_plays_and_pauses(visit, tmp_path):
    page = visit(made.make_video(tmp_path / "clip"))
    page.keyboard.press("Space")
    expect(page.locator("#number")).not_to_have_text("0 / 11")
    page.keyboard.press("Space")
    page.keyboard.press("Home")
    expect(page.locator("#number")).to_have_text("0 / 11")
    expect(page.locator("#play")).to_have_attribute("aria-label", "Play")


@pytest.mark.slow
def test_points_of_another_video_are_kept(visit, tmp_path):
    for name in ("one", "two"):
        made.make_video(tmp_path / "videos" / name)
    page = visit(tmp_path / "videos")
    page.mouse.click(*at(page, 20, 24))
    expect(page.locator("#rows .row")).to_have_count(1)
    page.select_option("#video", label="two")
    expect(page.locator("#rows .row")).to_have_count(0)
    page.select_option("#video", label="one")
    expect(page.locator("#rows .row")).to_have_text(["point-1"])
    expect(page.locator("#save")).to_be_enabled()


def test_names_are_text_and_never_markup(visit, tmp_path):
    page = visit(made.make_results(tmp_path / "results", made.HOSTILE))
    expect(page.locator("#video")).to_have_text(made.HOSTILE)
    page.mouse.click(*at(page, 10, 20))
    expect(page.locator("#chosen p")).to_contain_text(made.HOSTILE)
    expect(page.locator("#rows .name")).to_have_text(made.HOSTILE)
    expect(page.locator("img")).to_have_count(0)
    expect(page.locator("#save")).to_be_disabled()  # its source is not there
