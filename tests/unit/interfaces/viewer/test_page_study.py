"""Bodies, the scale, curves and surfaces in a real browser. Every point moves to the right by 2 px per frame."""

import re

import pandas as pd
import pytest
from playwright.sync_api import expect

from everypoint.config.load import read_measure
from everypoint.data.points.roles import roles_in
from everypoint.data.points.table import Sheet
from tests.browser import reload, until
from tests.unit.interfaces.viewer import made, test_page
from tests.unit.interfaces.viewer.test_page_tracks import at, colour, drag

pytestmark = pytest.mark.slow

visit, _quick = test_page.visit, test_page._quick


def answer(page, *places):
    for n, xy in enumerate(places, 1):
        expect(page.locator("#chosen p")).to_contain_text(f"{n} of {len(places)}")
        page.mouse.click(*at(page, *xy))


def choose(page, *rows):
    for n, row in enumerate(rows):
        page.locator("#rows .name").nth(row).click(modifiers=["Control"] if n else [])


def download(page, kind):
    page.click("#export")
    page.select_option("#format", kind)
    with page.expect_download() as saved:
        page.click("#export-dialog .main")
    return saved.value.path()


def test_from_body_parts_to_speeds_labels_and_the_next_video(visit, tmp_path, monkeypatch):
    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path / "cache"))
    monkeypatch.setattr(made, "GIGABYTES", 1)
    page = visit(made.make_video(tmp_path / "clip"))
    page.click("#body")
    page.fill("[name=individual]", "mouse")
    page.fill("[name=parts]", f"nose, neck, {made.HOSTILE}")
    page.keyboard.press("Enter")
    answer(page, (30, 10), (10, 10), (10, 30))
    choose(page, 2)
    page.fill("#colour", "#123456")
    page.click("#scale")
    page.fill("[name=lengths]", "2,5")
    page.keyboard.press("Enter")
    answer(page, (5, 42), (55, 42))
    for rows in ([0], [0, 1, 2]):
        choose(page, *rows)
        page.click("#measure")
    expect(page.locator("#left")).to_be_empty()
    values = [re.compile(r"^0\.1 cm/frame"), re.compile("^90°")]
    expect(page.locator("#curves output")).to_have_text(values)
    curve = page.locator("#curves canvas").first
    curve.click(position={"x": curve.bounding_box()["width"] - 8, "y": 20})
    expect(page.locator("#number")).to_have_text("11 / 11")
    table = pd.read_csv(download(page, "measures"))
    assert table[["speed_cm_frame", "angle_deg"]].mean().tolist() == pytest.approx([0.1, 90], rel=1e-3)

    (tmp_path / "config.yaml").write_text("scorer: Ann\n")
    page.click("#export")
    page.select_option("#format", "deeplabcut-labels")
    page.fill("#project", str(tmp_path))
    page.keyboard.press("Enter")
    expect(page.locator("#message")).to_contain_text("12 frames labelled")
    page.click("#save")
    expect(page.locator("#message")).to_contain_text("and clip.measure.yaml")
    assert read_measure(tmp_path / "clip.measure.yaml")["angles"] == [
        list(roles_in(Sheet(tmp_path / "clip.queries.csv").points()))
    ]
    reload(page)
    expect(page.locator("#curves output")).to_have_text(values)
    expect(page.locator("#save")).to_be_disabled()

    page = visit(made.make_video(tmp_path / "next"))
    page.click("#body")
    page.click("#body-dialog .main")
    answer(page, (20, 10), (10, 20), (10, 30))
    page.click("#save")
    expect(page.locator("#save")).to_be_disabled()
    roles = roles_in(Sheet(tmp_path / "next.queries.csv").points())
    assert roles == roles_in(Sheet(tmp_path / "clip.queries.csv").points())
    assert roles[f"mouse/{made.HOSTILE}"] == ("mouse", ("mouse/neck",), "#123456")


def test_a_surface_is_pinned_stabilised_and_exported(visit, tmp_path):
    page = visit(made.make_video(tmp_path / "clip"))
    for xy in ((10, 10), (30, 30)):
        page.mouse.click(*at(page, *xy))
    choose(page, 0, 1)
    page.click("#join")
    page.click("#group")
    page.keyboard.type("sign\n")
    expect(page.locator("#rows .name")).to_have_text(["sign/point-1", "sign/point-2"])
    expect(page.locator("#left")).to_be_empty()
    page.click("#plane")

    def handle_at(x, y):
        until(page, lambda: colour(page, x, y)[:3] == [0x5E, 0xE6, 0xFF])

    handle_at(30, 10)
    drag(page, at(page, 30, 10), at(page, 36, 6))
    page.keyboard.press("End")
    handle_at(58, 6)
    page.select_option("#look", "still")
    handle_at(36, 6)
    pin = re.search(" to3 .*", download(page, "nuke-corner-pin").read_text())[0]
    assert list(map(float, re.findall(r"x12 ([\d.]+)", pin))) == pytest.approx([58, 42], abs=0.1)


def test_a_track_of_a_preset_is_measured_and_a_wrong_scale_is_refused(visit, tmp_path):
    page = visit(made.make_results(tmp_path, "clip"))
    page.click("#scale")
    page.fill("[name=lengths]", "3")
    page.keyboard.press("Enter")
    answer(page, (5, 42), (5, 42))
    expect(page.locator("#message")).to_contain_text("less than a pixel")
    page.mouse.click(*at(page, 32, 24))
    page.click("#measure")
    expect(page.locator("#curves output")).to_have_text("50 px/s")
    page.get_by_label("Remove this curve").click()
    expect(page.locator("#curves output")).to_have_count(0)
