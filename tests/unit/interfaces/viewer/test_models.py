"""A click under a model's name is answered by that model, and its pseudo-depth is a layer."""

import re
import shutil

import cv2
import numpy as np
import pytest
import torch
from playwright.sync_api import expect
from starlette.testclient import TestClient

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.checkpoint import Checkpoints
from everypoint.base.artifacts.runs.key import KEY_FILE, Key
from everypoint.config.presets import load_preset
from everypoint.interfaces.viewer.server import make_server
from everypoint.interfaces.viewer.tracking import improving
from everypoint.interfaces.viewer.videos import find_videos
from everypoint.motion.files import AS_MODEL, save_model
from everypoint.motion.on_tracks.lattice import LEVELS
from tests.browser import until
from tests.unit.interfaces.viewer import made, test_page
from tests.unit.interfaces.viewer.test_page_answers import at, expect_place, page_of
from tests.unit.interfaces.viewer.test_page_damage import overwrite_start, truncate
from tests.unit.supervision.long_tracks.made import KINDS


def save_falling_model(folder, pixels, near):
    """A model in which points move down by some pixels per frame, and some columns of its depth are nearer."""
    options = load_preset("motion-model", {"motion-model": KINDS["motion-model"]}).model
    model = options.build(made.FRAMES, (made.HEIGHT, made.WIDTH), 0)
    shifts = model.bijection.levels[2].nodes.data[1, :, :, ::2]  # of y, in a frame of height 2
    shifts[:] = torch.arange(made.FRAMES)[:, None, None] * (-2 * pixels / (made.HEIGHT - 1) / LEVELS[2][2])
    model.depth.maps().data[..., near] = -0.5
    save_model(folder / "optimize" / "cadex-fast" / "model.pt", model)


@pytest.fixture
def results(tmp_path, monkeypatch):
    """The exact tracker moves points to the right; the model moves them down, and has the left half nearer."""
    monkeypatch.setattr(improving, "Clip", made.Moving)
    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path / "cache"))
    folder = made.make_results(tmp_path / "results", "clip") / "clip"
    save_falling_model(folder, pixels=1, near=slice(8))
    shutil.copytree(folder / "tracks" / "quick", folder / "tracks" / "cadex-fast")
    return folder.parent


def test_the_server_answers_each_point_by_its_own_tracker(results):
    client = TestClient(make_server(find_videos(results), "t", open_video=made.open_here), "http://localhost/t/videos/")
    place = [{"t": 0, "x": 10, "y": 20, "visible": True}]
    points = [{"id": "a", "places": place, "model": "cadex-fast"}, {"id": "b", "places": place}]
    table = client.post("0/export", json={"kind": "csv", "preset": None, "points": points[:1]}).text
    assert re.search(r"\b10\.0+,31\.0+\b", table)
    client.post("0/export", json={"kind": "csv", "preset": None, "points": points}).raise_for_status()
    assert "clip', 'cadex-fast')" in client.post("0/python", json={"points": points}).text
    picture = cv2.imdecode(np.frombuffer(client.get("0/results/cadex-fast/depth/3.png").content, np.uint8), 1)
    red = picture[..., 2]  # near is red, and far is blue
    assert red[:, :20].min() > 200 > 50 >= red[:, 44:].max()
    assert "has no model of quick" in client.get("0/results/quick/depth/3.png").json()["error"]
    assert client.get("0/results/cadex-fast/depth/12.png").status_code == 404


def test_one_point_and_dense_get_the_answer_of_each_method(results):
    client = TestClient(make_server(find_videos(results), "t", open_video=made.open_here), "http://localhost/t/videos/")
    shutil.copytree(results / "clip/optimize/cadex-fast", results / "clip/optimize/other")
    point = {"id": "a", "places": [{"t": 0, "x": 10, "y": 20, "visible": True}]}
    asked = [point | {"model": "cadex-fast"}, point | {"model": "other", "have": 1}]
    news = client.post("0/follow", json={"t": 0, "points": asked}).json()["points"]
    assert [(of["model"], len(of["pieces"])) for of in news] == [("cadex-fast", 1), ("other", 0)]

    def coloured(query):
        return cv2.imdecode(np.frombuffer(client.get(f"0/dense/0/8.png{query}").content, np.uint8), -1)[..., 3] > 0

    down, right = coloured("?model=cadex-fast"), coloured("")
    assert (down[1, 20], down[18, 2]) == (False, True)
    assert (right[18, 2], right[18, 20]) == (False, True)
    assert "has no model of quick" in client.get("0/dense/0?model=quick").json()["error"]


@pytest.fixture
def stopped(results):
    """The model is the checkpoint of an unfinished fit, which has no tracks."""
    shutil.rmtree(results / "clip/tracks/cadex-fast")
    model = results / "clip/optimize/cadex-fast/model.pt"
    folder = model.with_name(f".{'0' * 20}") / "checkpoints"
    Checkpoints(folder, "f").save(150, {AS_MODEL: torch.load(model, weights_only=True)})
    Key("f", options={"optimize.steps": 300}).save(folder / KEY_FILE)
    model.unlink()
    return results


def test_an_unfinished_fit_tracks_the_labelled_points_and_gives_code_that_fits_nothing(stopped):
    queries = {"queries": np.float32([[0, 10, 20]]), "query_ids": np.array(["a"]), "query_sets": np.array(["csv"])}
    atomic.save_npz(stopped / "clip/queries/queries.npz", **queries)
    client = TestClient(make_server(find_videos(stopped), "t", open_video=made.open_here), "http://localhost/t/videos/")
    table = client.post("0/export", json={"kind": "csv", "preset": "cadex-fast", "points": []}).text
    assert re.search(r"\b10\.0+,31\.0+\b", table)
    point = {"id": "a", "places": [{"t": 0, "x": 10, "y": 20, "visible": True}], "source": ["cadex-fast", "a"]}
    assert re.search(r"checkpoint='.*cadex-fast", client.post("0/python", json={"points": [point]}).text)


@pytest.mark.slow
def test_an_unfinished_fit_has_a_panel(window, stopped):
    with page_of(window[0].context.browser, stopped) as page:
        expect(page.locator("body")).to_contain_text("The fit of cadex-fast is unfinished, at step 150 of 300.")
        with page.expect_response("**/results/cadex-fast/depth/0.png"):
            page.keyboard.press("p")
        page.locator("#presets button", has_text="quick").click()
        expect(page.locator("#panels canvas")).to_have_count(1)
        page.mouse.click(*at(page, 50.5, 8.5))
        page.keyboard.press("End")
        expect_place(page, "point-1", 50.5, 19.5)


@pytest.mark.slow
def test_the_page(window, results):
    with page_of(window[0].context.browser, results) as page:
        expect(page.locator("#presets [aria-pressed=true]")).to_contain_text("quick")
        with page.expect_response("**/results/cadex-fast/depth/0.png"):
            page.keyboard.press("p")
        page.locator("#presets button", has_text="quick").click()
        expect(page.locator("#panels canvas")).to_have_count(1)
        page.mouse.click(*at(page, 50.5, 8.5))
        page.keyboard.press("End")
        expect_place(page, "point-1", 50.5, 19.5)
        expect(page.locator("#chosen p")).to_contain_text("by cadex-fast")
        with page.expect_response("**/dense/11/11.png?model=cadex-fast"):
            page.keyboard.press("d")
        with page.expect_response("**/dense/11/11.png"):
            page.locator("#presets button", has_text="quick").click()
        page.locator("#presets button", has_text="cadex-fast").click()
        expect_place(page, "point-1", 50.5 + 11 * made.STEP, 8.5)
        expect(page.locator("#chosen p")).to_contain_text("by quick")


@pytest.mark.slow
def test_a_damaged_model_is_explained_and_playback_goes_on(window, results):
    model = results / "clip/optimize/cadex-fast/model.pt"
    overwrite_start(model)
    with page_of(window[0].context.browser, results) as page:
        asked = []
        page.on("request", lambda request: "/depth/" in request.url and asked.append(request.url))
        page.keyboard.press("p")
        page.keyboard.press("Space")
        expect(page.locator("#message")).to_contain_text("model.pt")
        expect(page.locator("#depth")).to_have_attribute("aria-pressed", "false")
        until(page, lambda: int(page.input_value("#frame")) > 3)
        assert len(asked) <= 4  # the frame on screen and the next, each as an image and once more for the reason


@pytest.mark.slow
@pytest.mark.parametrize("damage", [truncate, overwrite_start])
def test_a_damaged_model_is_named_and_holds_up_no_other_panel(window, results, damage):
    damage(results / "clip/optimize/cadex-fast/model.pt")
    with page_of(window[0].context.browser, results) as page:
        page.locator("#presets button", has_text="cadex-fast").click()
        expect(page.locator("#panels canvas")).to_have_count(2)
        page.mouse.click(*test_page.at(page, 20.5, 8.5, panel=1))
        page.keyboard.press("End")
        expect_place(page, "point-1", 20.5 + 11 * made.STEP, 8.5)
        expect(page.locator("#damaged")).to_contain_text("model.pt")
        expect(page.locator("#damaged")).to_contain_text("quick tracks your clicks in the panel of cadex-fast")
        expect(page.locator("#panels figure").first).to_contain_text("cadex-fast; clicks and Dense by quick")


@pytest.mark.slow
def test_after_a_run_the_page_offers_the_new_results_and_shows_their_model_depth_and_presets(window, results):
    def click_goes_to(y):
        page.keyboard.press("End")
        page.locator("#rows .name").click()
        expect_place(page, "point-1", 50.5, y)

    def depth_after(act):
        with page.expect_response("**/results/cadex-fast/depth/*.png") as answer:
            act()
        return answer.value.url, page.request.get(answer.value.url).body()

    clip = results / "clip"
    with page_of(window[0].context.browser, results) as page:
        old_address, old_depth = depth_after(lambda: page.keyboard.press("p"))
        page.locator("#presets button", has_text="quick").click()
        page.mouse.click(*at(page, 50.5, 8.5))
        click_goes_to(19.5)
        expect(page.locator("#outdated")).to_be_hidden()

        save_falling_model(clip, pixels=2, near=slice(8, None))
        shutil.copytree(clip / "tracks/quick", clip / "tracks/chain")
        atomic.write_json(clip / "evaluate/quick/metrics.json", {"modes": {"first": {"average_jaccard": 0.75}}})
        expect(page.locator("#outdated")).to_contain_text("A run has changed these results")
        expect(page.locator("#presets button")).to_have_text(["cadex-fast", "quick50.0"])

        address, depth = depth_after(page.get_by_role("button", name="Show the new results").click)
        expect(page.locator("#presets button")).to_have_text(["cadex-fast", "chain", "quick75.0"])
        assert address.partition("/results/")[0] != old_address.partition("/results/")[0]  # which the browser caches
        assert depth != old_depth
        click_goes_to(30.5)  # the unsaved point has stayed
        expect(page.locator("#outdated")).to_be_hidden()


@pytest.mark.slow
def test_a_comparison_stays_in_the_next_video_that_has_its_presets(window, results):
    shutil.copytree(results / "clip", results / "other")
    made.make_results(results, "plain")
    with page_of(window[0].context.browser, results) as page:
        page.keyboard.press("p")
        expect(page.locator("#panels canvas")).to_have_count(2)
        with page.expect_response("**/videos/1-0/results/cadex-fast/depth/0.png"):
            page.select_option("#video", label="other")
        expect(page.locator("#presets [aria-pressed=true]")).to_have_count(2)
        expect(page.locator("#depth")).to_have_attribute("aria-pressed", "true")
        page.select_option("#video", label="plain")
        expect(page.locator("#panels canvas")).to_have_count(1)
        expect(page.locator("#depth")).to_have_attribute("aria-pressed", "false")
        page.select_option("#video", label="clip")
        expect(page.locator("#panels canvas")).to_have_count(2)
