"""The viewer shows the layers of paint that the stage has rendered, without a model."""

import io
import json
import shutil
import zipfile

import numpy as np
import pytest
from PIL import Image
from playwright.sync_api import expect

from everypoint.applications.propagate.result import Propagated
from everypoint.config.presets import load_preset
from everypoint.data.video.masks import PALETTE, decoded, encoded
from everypoint.interfaces.viewer.videos import find_videos
from everypoint.pipeline.clip.clip import Clip
from everypoint.pipeline.stages.applications import propagate
from tests.browser import until
from tests.stages import call
from tests.unit.interfaces.viewer import made, test_page
from tests.unit.interfaces.viewer.test_page_tracks import colour
from tests.unit.interfaces.viewer.test_server import client

visit = test_page.visit
LOGO = np.full((8, 8, 4), (0, 200, 0, 255), np.uint8)


@pytest.fixture
def results(tmp_path, monkeypatch):
    """Of a video in which paint moves one pixel to the right per frame."""

    def carry(clip, given, *_):
        (image,) = [layer.image for layer in given.layers] or given.images.values()
        files = [encoded(np.roll(image, t, axis=1))[0] for t in range(made.FRAMES)]
        return Propagated(clip.footage, files, PALETTE, None)

    monkeypatch.setattr(Clip, "carry", carry)
    return made.make_results(tmp_path / "results", "clip", made.make_video(tmp_path / "clip"))


def render(results):
    (video,) = find_videos(results)
    frames, output = video.results / "frames", video.results / "propagate" / "quick"
    files = {"meta": str(frames / "meta.json"), "frames": str(frames / "frames.npy"), "output": str(output)}
    options = load_preset("quick")
    call(
        propagate,
        entry=video.entry,
        options=options,
        paint={},
        results=str(video.results),
        preset="quick",
        device="cpu",
        threads=1,
        **files,
    )
    return np.array(Image.open(sorted(output.glob("*.png"))[5]))


def place(folder, **lefts):
    folder.mkdir(exist_ok=True)
    Image.fromarray(LOGO).save(folder / "logo.png")
    layers = [
        {"name": name, "image": "logo.png", "frame": 0, "corners": [[x, 4], [x + 8, 4], [x + 8, 12], [x, 12]]}
        for name, x in lefts.items()
    ]
    (folder / "layers.json").write_text(json.dumps({"layers": layers}))


def rows_of(browser):
    return browser.post("videos/0/document", json={}).json()["paint"]["rows"]


@pytest.mark.slow
def test_each_rendered_layer_is_shown_and_exported_until_it_is_moved(results, tmp_path):
    place(tmp_path / "clip.paint", left=2, right=30)
    rendered = render(results)
    browser = client(results)
    rows = rows_of(browser)
    assert [(row["final"], row["present"]) for row in rows.values()] == [(True, [[0, made.FRAMES]])] * 2
    right = decoded(browser.get("videos/0/paint/5.png", params={"result": rows["paint:right"]["id"]}).content)
    assert np.flatnonzero(right[8, :, 3]).tolist() == list(range(35, 43))
    with zipfile.ZipFile(io.BytesIO(browser.post("videos/0/paint/layers").content)) as files:
        assert np.array_equal(decoded(files.read("005.png")), rendered)

    place(tmp_path / "clip.paint", renamed=2, right=31)
    assert list(rows_of(browser)) == ["paint:renamed"]
    render(results)
    assert len(list(results.glob("clip/layers/quick/*.npz"))) == 2


@pytest.mark.slow
def test_a_single_image_of_paint_is_shown_as_rendered(results, tmp_path):
    image = np.full((made.HEIGHT, made.WIDTH, 4), (9, 9, 9, 0), np.uint8)
    image[4:12, 4:12] = LOGO
    image[12, 4:12] = (13, 201, 77, 40)  # a soft edge, whose colours change when they are premultiplied
    Image.fromarray(image).save(tmp_path / "clip.propagate.png")
    render(results)
    assert [row["final"] for row in rows_of(client(results)).values()] == [True]


@pytest.mark.slow
def test_rendered_layers_are_shown_without_the_video(visit, results, tmp_path):
    place(tmp_path / "clip.paint", logo=30)
    render(results)
    shutil.rmtree(tmp_path / "clip")
    page = visit(results)
    page.locator("#rows .paint .name").click()
    expect(page.locator("#rows .paint .name")).to_have_text("Paint 1")
    page.locator("#frame").fill("5")
    until(page, lambda: colour(page, 39, 8) == [0, 200, 0, 255])
