"""A server that stays open during a run gives each page one state of the results."""

import shutil

import pytest
from playwright.sync_api import expect
from starlette.testclient import TestClient

from everypoint.interfaces.viewer.server import make_server
from everypoint.interfaces.viewer.videos import find_videos
from tests.unit.interfaces.viewer import made, test_page, test_page_results
from tests.unit.interfaces.viewer.test_page import at
from tests.unit.interfaces.viewer.test_server import client

visit, _quick, results = test_page.visit, test_page._quick, test_page_results.results


def test_an_open_page_gets_nothing_of_a_later_run(results):
    browser = client(results)
    old = browser.get("videos/0").json()["address"]
    assert not browser.post(f"{old}/document", json={}).json()["outdated"]
    made.track_saved(results, {"chain": 5})
    assert browser.post(f"{old}/document", json={}).json()["outdated"]
    assert browser.get(f"{old}/results/quick").status_code == 200
    assert "a run has replaced tracks/chain/tracks.npz" in browser.get(f"{old}/results/chain").json()["error"]
    new = browser.get("videos/0").json()["address"]  # as by a reload
    assert browser.get(f"{new}/results/chain").status_code == 200
    assert browser.get(f"{old}/results/quick").json()["outdated"]
    assert browser.get("videos/0").json()["address"] == new


def test_a_reload_lists_the_videos_that_a_run_has_added(results):
    server = make_server(find_videos(results), "token", open_video=made.open_here, run=results)
    browser = TestClient(server, base_url="http://127.0.0.1:1/token/")
    shutil.copytree(results / "clip", results / "added")
    assert browser.get("videos").json()["videos"] == ["clip", "added"]
    assert browser.get("videos/1/results/chain").status_code == 200


@pytest.mark.slow
def test_saved_points_have_the_tracks_of_the_next_run_also_if_another_tab_opens_these(visit, results):
    page = visit(results)
    page.keyboard.press("g")
    page.mouse.click(*at(page, 20, 20))
    test_page_results.save(page)
    made.track_saved(results, {"quick": 3, "live": 0})
    page.request.get(f"{page.url}videos/0")
    expect(page.locator("#presets button")).to_have_text(["chain", "live", "quick50.0"])
    page.locator("#rows .name").click()
    expect(page.locator("#chosen p")).to_contain_text("point-1  20.0, 23.0")
