"""The Object tool with a mock network: its server, and the page in a real browser."""

import io
import threading
import zipfile

import cv2
import numpy as np
import pytest
from PIL import Image
from playwright.sync_api import expect

from everypoint.applications.segmentation.files import FORMATS
from everypoint.config.sections import FramesOptions
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.reading import read_marks
from everypoint.interfaces.viewer import tasks, videos
from everypoint.interfaces.viewer.tools import masks, objects
from tests.browser import reload, until
from tests.unit.applications.segmentation.made import BALL, BODY, ByColour, car, overlap, saved, scene
from tests.unit.data.video.player import play
from tests.unit.interfaces.viewer import made, test_page
from tests.unit.interfaces.viewer.test_page import at
from tests.unit.interfaces.viewer.test_page_study import download
from tests.unit.interfaces.viewer.test_page_tracks import colour
from tests.unit.interfaces.viewer.test_server import client, idle, put, state_of

visit, _quick = test_page.visit, test_page._quick
FRAMES, PARTS = scene(range(4, 28, 2))
CLICK = {"t": 0, "x": 8, "y": 18}


@pytest.fixture
def video(tmp_path, monkeypatch):
    monkeypatch.setattr("everypoint.applications.segmentation.sam2.Sam2", ByColour)
    monkeypatch.setattr(objects, "PAUSE", 0)
    return saved(tmp_path / "clip", FRAMES)


def shown(browser, t):
    data = np.frombuffer(browser.get(f"videos/0/objects/{t}.png").content, np.uint8)
    return cv2.imdecode(data, cv2.IMREAD_UNCHANGED)[..., 3] > 0


def test_an_object_is_followed_filled_kept_and_saved(video, tmp_path, monkeypatch):
    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path / "cache"))
    monkeypatch.setattr(made, "GIGABYTES", 1)
    browser = client(video)
    put(browser, {"kind": "object", "name": "car", "marks": [CLICK]}, clicked=0)
    assert [(row["number"], row["name"]) for row in idle(browser, "objects")["objects"]["rows"]] == [(1, "car")]
    assert overlap(shown(browser, 0), car(PARTS[0])) == 1
    x, y, t = np.array(browser.get("videos/0/objects/1/grid/0").json()).astype(int).T  # waits for all frames
    assert len(t) > 30
    assert car(PARTS)[t, y, x].mean() > 0.9
    assert overlap(shown(browser, 11), car(PARTS[11])) > 0.9
    for wrong, sentence in [({"x": 60}, "nothing was found"), ({"x": 99}, "outside"), ({"answer": 0}, "invalid")]:
        revision = state_of(browser)["revision"]
        refused = put(browser, {"kind": "object", "name": "b", "marks": [CLICK | wrong]}, clicked=0).get("error")
        idle(browser, "objects")
        assert sentence in (refused or state_of(browser, since=revision)["notes"][0])
    assert browser.get("videos/0/objects/12.png").status_code == 404
    assert not (file := video.with_name("clip.objects.csv")).exists()

    monkeypatch.delattr(ByColour, "decode")
    again = client(video)
    assert state_of(again)["unsaved"]
    assert again.get("videos/0/objects/1/grid/3").status_code == 200
    assert state_of(again, command="save")["saved"] == [file.name]
    assert read_marks(file) == [Mark("car", **CLICK)]


@pytest.mark.slow
def test_objects_are_clicked_corrected_saved_and_filled(visit, video):
    page = visit(video)

    def masked(true, t=0):
        """Wait until the page shows these pixels tinted, at four places."""
        places = [(8 + 2 * t, 18), (17 + 2 * t, 18), (12, 40), (50, 40)]
        wanted = [[*at(page, x + 0.5, y + 0.5), FRAMES[t, y, x].tolist(), bool(true[y, x])] for x, y in places]
        tinted = """(wanted) => wanted.every(([x, y, colour, on]) => {
            const canvas = document.querySelector("#panels canvas"), box = canvas.getBoundingClientRect();
            const found = canvas.getContext("2d").getImageData(x - box.x + 12, y - box.y, 1, 1).data;
            return colour.some((value, k) => Math.abs(value - found[k]) > 30) === on; })"""
        until(page, lambda: page.evaluate(tinted, wanted))

    page.click("#object")
    expect(page.locator("#chosen p")).to_contain_text("Click an object")
    page.mouse.click(*at(page, 7, 14))
    masked(car(PARTS[0]))
    page.click("#answer-2")
    masked(PARTS[0] == BODY)
    page.keyboard.press("Control+z")
    masked(car(PARTS[0]))
    page.keyboard.down("Alt")
    page.mouse.click(*at(page, 18, 14))
    page.keyboard.up("Alt")
    masked(PARTS[0] == BODY)
    page.click("#object-new")
    page.mouse.click(*at(page, 60, 5))
    expect(page.locator("#message")).to_contain_text("nothing was found")
    expect(page.locator("#rows .name")).to_have_text(["Object 1"])
    page.keyboard.press("b")
    page.mouse.move(*at(page, 6, 34))
    page.mouse.down()
    page.mouse.move(*at(page, 18, 46))
    page.mouse.up()
    expect(page.locator("#rows .marked")).to_have_text("Object 2")
    page.keyboard.press("End")
    masked(np.isin(PARTS[11], (BODY, BALL)), 11)
    page.click("#save")
    expect(page.locator("#message")).to_contain_text("Saved in clip.objects.csv")
    marks = read_marks(video.with_name("clip.objects.csv"))
    assert [(of.object, of.inside, of.x2 and round(of.x2)) for of in marks] == [
        ("1", 1, None),
        ("1", 0, None),
        ("2", 1, 18),
    ]
    assert page.locator("#rows .row:not(.listed)").count() == 0
    page.click("#object-fill")
    expect(page.locator("#chosen p")).to_contain_text("tracks")


@pytest.mark.slow
def test_every_format_is_exported_from_the_masks_on_screen(video, tmp_path, monkeypatch):
    video.with_name("clip.objects.txt").write_text("1,1,4,12,18,14,1,-1,-1,-1\n1,2,8,36,10,10,1,-1,-1,-1\n")  # MOT
    browser = client(video)
    made.OPENED[-1].objects.followed()
    monkeypatch.delattr(ByColour, "decode")
    files = {kind: browser.post("videos/0/objects/export", json={"format": kind, "names": ["1"]}) for kind in FORMATS}
    assert {file.status_code for file in files.values()} == {200}
    for kind in ("prores", "webm"):
        (path := tmp_path / files[kind].headers["X-File-Name"]).write_bytes(files[kind].content)
        assert overlap(play(path).frames[0, ..., 3] > 127, car(PARTS[0])) > 0.9
    assert "matte-1/000.png" in zipfile.ZipFile(io.BytesIO(files["mattes"].content)).namelist()


@pytest.mark.slow
def test_two_tabs_and_an_editor_share_the_objects(visit, video, request):
    (file := video.with_name("clip.objects.csv")).write_text("object,t,x,y,note\ncar,0,8,18,checked\n")
    one = visit(video)
    two = one.context.new_page()
    request.addfinalizer(two.close)
    two.goto(one.url)
    two.click("#object")
    two.click("#object-new")
    two.mouse.click(*at(two, 12, 40))
    expect(one.locator("#rows .name")).to_have_text(["car", "Object 2"])
    reload(two)  # unsaved objects are shown, and can be saved
    expect(two.locator("#rows .name")).to_have_text(["car", "Object 2"])
    two.click("#save")
    expect(two.locator("#message")).to_contain_text("Saved")
    file.write_text(file.read_text() + "door,0,17,18,typed\n")
    one.locator("#rows .name").first.click()
    one.mouse.click(*at(one, 6, 14))
    one.click("#save")
    expect(one.locator("#message")).to_contain_text("Saved")
    assert sorted(file.read_text().splitlines()[1:]) == [
        "2,0,12,40,",
        "car,0,6,14,",
        "car,0,8,18,checked",
        "door,0,17,18,typed",
    ]


@pytest.mark.slow
def test_a_row_is_renamed_ended_hidden_and_deleted(visit, video, monkeypatch):
    file = video.with_name("clip.objects.csv")
    file.write_text("object,t,x,y\n1,0,8,18\n1,0,6,14\nball,0,12,40\nball,11,12,40\n")
    monkeypatch.setattr(test_page, "find_videos", lambda path: videos.find_videos(path, FramesOptions(max_frames=4)))
    page = visit(video)
    page.locator("#rows .name").first.dblclick()
    page.keyboard.type("<b>car\n")
    page.mouse.click(*at(page, 6, 14))
    page.keyboard.press("Delete")
    page.keyboard.press("End")
    page.click("#object-end")
    page.keyboard.press("Home")
    page.get_by_label("Hide ball").click()
    page.click("#cutout")
    with zipfile.ZipFile(download(page, "object:masks")) as files:
        first, last = (np.array(Image.open(files.open(f"00{t}.png"))) > 0 for t in (0, 3))
    assert overlap(first, car(PARTS[0])) == 1
    assert not last.any()
    assert np.ptp(colour(page, 12, 40)[:3]) == 0  # the checkerboard
    assert np.ptp(colour(page, 10, 21)[:3]) == pytest.approx(100, abs=3)  # the car, opaque and without a tint
    page.get_by_label("Delete ball").click()
    expect(page.locator("#rows .name")).to_have_text(["<b>car"])
    page.click("#save")
    expect(page.locator("#save")).to_be_disabled()
    assert read_marks(file) == [Mark("<b>car", 0, 8, 18), Mark("<b>car", 3, ends=True)]
    assert "ball,11,12,40" in file.with_suffix(".csv.before").read_text()  # which lay outside the range


@pytest.mark.slow
def test_following_is_stopped_and_goes_on(visit, video, monkeypatch):
    def endless(*_, **__):
        tasks.report(0.25)
        tasks.rest(threading.TIMEOUT_MAX)

    video.with_name("clip.objects.csv").write_text("object,t,x,y\ncar,0,8,18\n")
    with monkeypatch.context() as patched:
        patched.setattr(masks, "each_mask", endless)
        page = visit(video)
        expect(page.locator("#tasks")).to_contain_text("Following car")
        expect(page.locator("#tasks progress")).to_have_attribute("value", "0.25")
        page.click("#tasks button")
        expect(page.locator("#tasks")).to_be_empty()
    page.click("#object")
    page.click("#object-follow")
    expect(page.locator("#object-follow")).to_be_hidden()
    assert overlap(made.OPENED[-1].objects.known()[11] > 0, car(PARTS[11])) > 0.9
