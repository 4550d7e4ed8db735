"""Other programs' labels, later ranges of a video, names and the choice of exports, in a real browser."""

import re
import threading
from types import SimpleNamespace

import cv2
import numpy as np
import pytest
from playwright.sync_api import expect

from everypoint.config.applications.exports import DERIVED, FORMATS, STMAP
from everypoint.config.sections import FramesOptions
from everypoint.data.points.queries_csv import Place
from everypoint.interfaces.viewer import beside, videos
from everypoint.interfaces.viewer.document.items import point_items
from everypoint.interfaces.viewer.opened import Marked, Opened
from everypoint.trackers.preview import rated_of
from tests.unit.interfaces.viewer import made, test_page
from tests.unit.interfaces.viewer.test_page_study import answer, download

visit, _quick = test_page.visit, test_page._quick

LABELS = "scorer,a,a,a,a\nindividuals,female,female,male,male\nbodyparts,forelegL4,forelegL4,forelegL4,forelegL4\n"
LABELS += "coords,x,y,x,y\nimg03.png,10,10,10,30\nimg09.png,22,10,,\n"


@pytest.fixture
def moving(tmp_path, monkeypatch):
    """A video that moves to the right by 2 px per frame, as the made tracks do. The viewer keeps what is done."""
    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path / "cache"))
    monkeypatch.setattr(made, "GIGABYTES", 1)
    (tmp_path / "clip").mkdir()
    picture = cv2.GaussianBlur(made.frames()[0], (0, 0), 1)
    for t in range(made.FRAMES):
        cv2.imwrite(str(tmp_path / f"clip/{t:03d}.png"), np.roll(picture, 2 * t, axis=1))
    return tmp_path / "clip"


@pytest.mark.slow
def test_labels_are_opened_undone_and_saved(visit, moving, tmp_path):
    page = visit(moving)
    page.set_input_files("#labels", {"name": "a.csv", "mimeType": "text/csv", "buffer": b"a,b\n1,2\n"})
    expect(page.locator("#message")).to_contain_text("a.csv has no header")
    page.set_input_files("#labels", {"name": "a.csv", "mimeType": "text/csv", "buffer": LABELS.encode()})
    names = page.locator("#rows .name")
    expect(names).to_have_text(["female/forelegL4", "male/forelegL4"])
    assert names.first.locator("span").last.evaluate("(part) => part.scrollWidth <= part.clientWidth")
    names.first.click()
    expect(page.locator("#chosen p")).to_have_text("female/forelegL4  10.5, 10.5  visible")
    page.click("#undo")
    expect(names).to_have_count(0)
    page.click("#redo")
    page.click("#save")
    expect(page.locator("#message")).to_contain_text("Saved")
    assert "9,22.5,10.5,female/forelegL4,1,female" in (tmp_path / "clip.queries.csv").read_text()


@pytest.mark.slow
def test_a_later_range_has_the_videos_numbers_and_the_saved_points(visit, moving, tmp_path, monkeypatch):
    file = tmp_path / "clip.queries.csv"
    file.write_text("t,x,y,id,group,colour\n1,20,24,mouse/nose,mouse,red\n0,62,24,mouse/tail,mouse,\n")  # which leaves
    later = FramesOptions(start=6, max_frames=4)
    monkeypatch.setattr(test_page, "find_videos", lambda path: videos.find_videos(path, later))
    monkeypatch.setattr(made, "FRAMES", 4)
    page = visit(moving)
    expect(page.locator("#number")).to_have_text("6 / 9")
    expect(page.locator("#message")).to_contain_text("from frame 1. Drag them or press V to label them")
    expect(page.locator("#message")).to_contain_text("Lost before these frames: mouse/tail")
    page.locator("#rows .name", has_text="nose").click()
    expect(page.locator("#chosen p")).to_have_text("mouse/nose  30.0, 24.0  visible")
    page.keyboard.press("v")
    for parts in ("nose", "nose, tail"):
        page.click("#body")
        expect(page.locator("[name=individual]")).to_have_value("mouse")
        page.fill("[name=parts]", parts)
        page.keyboard.press("Enter")
        expect(page.locator("#message")).to_contain_text("mouse has all these parts")
    expect(page.locator("#chosen p")).to_contain_text('Click "tail" of mouse')
    page.mouse.click(*test_page.at(page, 10, 40))
    page.click("#save")
    expect(page.locator("#message")).to_contain_text("Saved")
    assert [row.split(",")[::3][:2] for row in file.read_text().splitlines()[1:]] == [
        ["1", "mouse/nose"], ["6", "mouse/nose"], ["0", "mouse/tail"], ["6", "mouse/tail"],
    ]  # fmt: skip
    page.click("#python")
    expect(page.locator("#python-dialog pre")).to_contain_text("start=6, max_frames=4)")


@pytest.mark.slow
def test_points_go_on_from_the_tracks_that_were_on_screen(moving, monkeypatch):
    monkeypatch.setattr(made, "FRAMES", 6)
    first, later = (made.open_here(*videos.find_videos(moving, FramesOptions(start=t, max_frames=6))) for t in (0, 6))
    points = [Marked("nose", [Place(0, 20.100000381469727, 24.0)])]  # as the page sends it
    first.track(points)
    first.work.document.edit([("nose", None, *point_items(points))])
    first.save()
    found = beside.carried_data(later, points)
    assert "from frame 5" in found["note"]
    assert dict(found["guesses"]) == {"nose": pytest.approx({"t": 6, "x": 32.1, "y": 24}, abs=0.1)}
    moved = [Marked("nose", [Place(0, 10, 24)])]  # so the kept track is outdated
    assert dict(beside.carried_data(later, moved)["guesses"])["nose"]["x"] == pytest.approx(22, abs=0.1)


@pytest.mark.slow
def test_a_point_without_a_label_in_a_saved_range_goes_on_from_its_track_there(moving, monkeypatch):
    monkeypatch.setattr(made, "FRAMES", 4)
    moving.with_suffix(".queries.csv").write_text("t,x,y,id\n0,20,24,nose\n")
    middle, last = (made.open_here(*videos.find_videos(moving, FramesOptions(start=t, max_frames=4))) for t in (4, 8))
    on_screen = Marked("nose", [Place(0, 28.0, 24.0)])
    middle.tracks.news([(on_screen, 0)], 0, range(4), 0)
    middle.track([on_screen])
    middle.work.document.edit([("ear", None, *point_items([Marked("ear", [Place(5, 9, 9)])]))])
    middle.save()
    assert "from frame 7" in beside.carried_data(last, [Marked("nose", [Place(0, 20, 24)])])["note"]


@pytest.mark.slow
def test_every_format_is_described_under_its_program_and_the_last_is_remembered(visit, moving):
    page = visit(moving)
    offered = page.locator("#format optgroup option").evaluate_all("(all) => all.map(({ value }) => value)")
    assert (offered[0], sorted(offered)) == ("csv", sorted([*FORMATS, *DERIVED, STMAP]))
    page.click("#body")
    page.fill("[name=parts]", "nose")
    page.keyboard.press("Enter")
    answer(page, (20, 24))
    download(page, "napari")
    expect(visit(moving).locator("#format")).to_have_value("napari")


@pytest.mark.slow
def test_names_cover_nothing_and_no_colour_is_amber(visit, moving):
    page = visit(moving)
    place = """async (size) => {
        const { placeNames } = await import("./page/names.js");
        const parts = Array.from({ length: 13 }, (_, k) => ({ x: size * Math.cos(k), y: size * Math.sin(k) * k / 13 }));
        const named = parts.map((part, k) => ({ ...part, text: `part${k}`, group: "fly" }));
        return [parts, placeNames(named, 3, () => 50)];
    }"""
    assert [name["text"] for name in page.evaluate(place, 25)[1]] == ["fly"]
    parts, names = page.evaluate(place, 120)
    assert len(names) > 10
    for a in names:
        assert not any(0 < at["x"] - a["left"] < 50 and 0 < at["y"] - a["top"] < 14 for at in parts)
        assert not any(abs(a["left"] - b["left"]) < 50 and abs(a["top"] - b["top"]) < 14 for b in names if b is not a)
    colours = """async () => {
        const range = { start: 0, stride: 1, frames: 1 };
        const guesses = new (await import("./page/guesses.js")).Guesses(range, true);
        const points = new (await import("./page/points.js")).Points(range, guesses, () => {});
        points.add(Array(50).fill({ labels: [{ t: 0, x: 1, y: 1, visible: true }] }));
        return points.list.map(({ colour }) => parseFloat(colour.slice(4)));
    }"""
    assert not any(10 < hue < 70 for hue in page.evaluate(colours))  # amber is at 39 degrees


@pytest.mark.slow
def test_wide_pixels_are_shown_wide_and_an_assumed_rate_is_named(visit, moving, monkeypatch):
    described = Opened._description
    monkeypatch.setattr(Opened, "_description", lambda video: described(video) | {"aspect": 2})
    page = visit(moving)
    box = page.locator("#panels canvas").bounding_box()
    scale = box["width"] / (2 * made.WIDTH)  # the picture fills the width
    page.mouse.click(box["x"] + 2 * 20 * scale, box["y"] + box["height"] / 2 + 10 * scale)
    x, y = map(float, re.findall(r"\d+\.\d", page.locator("#chosen p", has_text="point-1").inner_text()))
    assert (x, y) == pytest.approx((20, 34), abs=0.3)  # the pointer is on whole pixels of the screen
    page.click("#measure")
    expect(page.locator("#smoothing")).to_contain_text("The frame rate is unknown")


@pytest.mark.slow
def test_drafts_of_many_labels_come_before_the_exact_tracker_answers(moving):
    closed = threading.Event()
    silent = SimpleNamespace(call=lambda *_, **__: closed.wait() and [], close=closed.set)
    made.OPENED.append(opened := Opened(videos.find_videos(moving)[0], 0, lambda _: silent))
    points = [[Place(t, 5 + n / 99 + 2 * t, 24) for t in range(made.FRAMES) if t != 6 or n] for n in range(1500)]
    marked = [Marked(str(n), places) for n, places in enumerate(points)]
    opened.tracks.news([(point, 0) for point in marked], 0, range(made.FRAMES), 0)
    rows = rated_of(opened.tracks.track(marked))
    np.testing.assert_allclose(rows.tracks[:, 0, 0], 5 + 2 * np.arange(made.FRAMES), atol=0.1)
    assert rows.visible.all()
