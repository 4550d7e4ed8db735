"""The Paint tool fits a small model: its server, and the page in a real browser."""

import io
import json
import zipfile

import numpy as np
import pytest
from PIL import Image
from playwright.sync_api import expect

from everypoint.applications.propagate.layers import placed
from everypoint.config.presets import load_preset
from everypoint.config.user import Config
from everypoint.data.video.masks import encoded
from everypoint.interfaces.viewer.tools import painting
from tests.browser import reload
from tests.unit.applications.segmentation.made import saved
from tests.unit.interfaces.viewer import made, test_page
from tests.unit.interfaces.viewer.test_page import at
from tests.unit.interfaces.viewer.test_page_study import download
from tests.unit.interfaces.viewer.test_page_tracks import drag
from tests.unit.interfaces.viewer.test_server import client, idle, put, state_of
from tests.unit.supervision.long_tracks import made as world

visit, _quick = test_page.visit, test_page._quick
RED = encoded(np.full((12, 12, 4), (255, 0, 0, 255), np.uint8))[0]
CORNERS = [(30, 10), (42, 10), (42, 22), (30, 22)]
DROP = """async ([x, y]) => {
    const image = new OffscreenCanvas(12, 12), dataTransfer = new DataTransfer();
    Object.assign(image.getContext("2d"), { fillStyle: "red" }).fillRect(0, 0, 12, 12);
    dataTransfer.items.add(new File([await image.convertToBlob()], "red.png"));
    const event = new DragEvent("drop", { dataTransfer, clientX: x, clientY: y, bubbles: true });
    document.querySelector("#panels canvas").dispatchEvent(event);
}"""


@pytest.fixture
def video(tmp_path, monkeypatch):
    """By its last frame, all has moved 4 px to the left and 2 px down."""
    monkeypatch.setattr(painting, "load_preset", lambda name, _: load_preset(name, {name: world.small(name, 40)}))
    return saved(tmp_path / "clip", world.images([world.BACKGROUND], 5)[:, :48, :64])


def centre(data):
    return np.argwhere(np.array(Image.open(io.BytesIO(data)))[..., 3] > 127).mean(0)[::-1] + 0.5


def test_an_image_lies_exactly_between_its_corners():
    image = np.random.default_rng(0).integers(0, 255, (12, 12, 4), np.uint8) | np.uint8([0, 0, 0, 255])
    layer = placed(image, np.float32(CORNERS), (48, 64))
    assert np.array_equal(layer, np.pad(image, ((10, 26), (30, 22), (0, 0))))


@pytest.mark.slow
def test_a_model_is_fitted_once_and_carries_the_paint(video, tmp_path, monkeypatch):
    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path / "cache"))
    monkeypatch.setattr(made, "GIGABYTES", 1)
    browser = client(video)

    def refusal(**changes):
        image = browser.post("videos/0/paint/images", content=RED).json()
        layer = {"kind": "paint", "name": "red", "image": image, "frame": 0, "corners": CORNERS}
        return put(browser, layer | changes).get("error")

    assert not state_of(browser)["paint"]["fitted"]
    assert "there is no paint" in browser.post("videos/0/paint/video").json()["error"]
    assert browser.post("videos/0/paint/images", content=RED[:40]).status_code == 400
    assert "folded" in refusal(corners=[CORNERS[k] for k in (0, 2, 1, 3)])
    assert "nothing of the image" in refusal(corners=[(x + 99, y) for x, y in CORNERS])
    assert not refusal()
    browser.post("videos/0/paint/follow")
    last = browser.get(
        "videos/0/paint/4.png", params={"result": idle(browser, "paint")["paint"]["rows"]["paint:red"]["id"]}
    )
    assert centre(last.content) == pytest.approx((32, 18), abs=0.6)
    assert browser.post("videos/0/paint/video").content[4:8] == b"ftyp"
    assert state_of(client(video))["paint"]["fitted"]


@pytest.mark.slow
def test_each_tab_exports_the_layers_that_it_shows(visit, video, request):
    one = visit(video)
    one.evaluate(DROP, list(at(one, 20, 20)))
    expect(one.locator("#paint-follow")).to_have_text("Fit a model and follow")
    drag(one, at(one, 17, 23), at(one, 37, 28))
    two = one.context.new_page()
    request.addfinalizer(two.close)
    two.goto(one.url)
    expect(two.locator("#rows .name")).to_have_text(["red"])
    two.evaluate(DROP, list(at(two, 15, 15)))
    two.get_by_label("Hide red", exact=True).click()
    one.get_by_label("Hide red (2)").click()
    one.click("#paint-follow")
    expect(one.locator("#play")).to_have_attribute("aria-label", "Pause", timeout=300_000)  # loops may be compiled
    for page, expected in ((one, (36, 27)), (two, (11, 17))):
        with zipfile.ZipFile(download(page, "paint:layers")) as layers:
            assert centre(layers.read("004.png")) == pytest.approx(expected, abs=1)
    expect(one.locator("#paint-follow")).to_be_hidden()
    one.click("#paint-shading")
    expect(one.locator("#paint-follow")).to_be_visible()
    expect(one.locator("#paint-follow")).to_have_text("Follow")


@pytest.mark.slow
def test_undo_takes_back_the_move_of_a_logo_also_after_a_reload(visit, video, monkeypatch):
    options = Config.model_validate({"paint": {"warp": "free", "shading": False}})
    monkeypatch.setattr("everypoint.pipeline.clip.opening.options_in_force", lambda _: options)
    monkeypatch.setattr(made, "FRAMES", 5)
    page = visit(video)
    page.mouse.click(*at(page, 50, 40))
    page.evaluate(DROP, list(at(page, 20, 20)))
    expect(page.locator("#paint-warp")).to_have_value("free")
    expect(page.locator("#paint-shading")).to_have_attribute("aria-pressed", "false")
    drag(page, at(page, 14, 14), at(page, 40, 40))
    expect(page.locator("#message")).to_contain_text("folded")
    reload(page)
    page.click("#rows .paint .name")
    drag(page, at(page, 17, 23), at(page, 37, 28))
    for corner in ((34, 19), (14, 14)):
        page.click("#save")
        expect(page.locator("#save")).to_be_disabled()
        (layer,) = json.loads((video.with_name("clip.paint") / "layers.json").read_text())["layers"]
        assert layer["corners"][0] == pytest.approx(corner, abs=0.2)
        reload(page)
        expect(page.locator("#rows .name")).to_have_text(["red", "point-1"])
        page.keyboard.press("Control+z")
    expect(page.locator("#rows .name")).to_have_text(["point-1"])
