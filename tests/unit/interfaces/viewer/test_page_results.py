"""The results of a run in a real browser: its grid is corrected and hidden, and its presets are compared."""

import numpy as np
import pandas as pd
import pytest
from playwright.sync_api import expect

from everypoint.base.artifacts.points import load_queries
from everypoint.base.artifacts.stored_tracks import load_tracks, save_tracks
from tests.browser import reload
from tests.unit.interfaces.viewer import made, test_page
from tests.unit.interfaces.viewer.test_page import at
from tests.unit.interfaces.viewer.test_page_tracks import colour, drag

pytestmark = pytest.mark.slow
visit, _quick = test_page.visit, test_page._quick


@pytest.fixture
def results(tmp_path):
    """A grid of 32 x 24 still points at odd coordinates. The tracks of chain lie 0.25 px below those of quick."""
    folder = made.make_results(tmp_path / "results", "clip", made.make_video(tmp_path / "clip"))
    made.track_saved(folder, {"chain": 0.25, "quick": 0})
    return folder


def save(page):
    page.click("#save")
    expect(page.locator("#message")).to_contain_text("Saved in clip.queries.csv")


def test_a_correction_keeps_the_other_tracks_of_the_grid(visit, results):
    file = results / "clip" / "queries" / "queries.npz"
    grid, ids, _ = load_queries(file)
    page = visit(results)
    page.keyboard.press("End")
    drag(page, at(page, 3, 1), at(page, 20, 20))
    expect(page.locator("#rows .name")).to_have_text(["grid-1"])  # the page tracks no other point
    reload(page)
    expect(page.locator("#rows .name")).to_have_text(["grid-1"])
    save(page)
    expect(page.locator("#message")).not_to_contain_text("instead")

    made.track_saved(results, {})
    queries, saved_ids, corrections = load_queries(file)
    assert np.array_equal(queries, grid)
    assert np.array_equal(saved_ids, ids)
    assert corrections.column.tolist() == [1]
    assert corrections.places[0] == pytest.approx([11, 20, 20], abs=0.2)  # a pixel of the window is 0.1 px


def test_all_tracks_of_a_preset_are_exported_as_its_panel_shows_them(visit, results):
    page = visit(results)
    page.keyboard.press("End")
    drag(page, at(page, 3, 1), at(page, 20, 20))
    expect(page.locator("#rows .name")).to_have_text(["grid-1"])
    page.mouse.click(*at(page, 7, 1))
    expect(page.locator("#chosen p")).to_contain_text("grid-3")
    page.keyboard.press("Delete")
    page.click("#export")
    page.select_option("#which", "chain")  # which has no panel yet
    with page.expect_download() as download:
        page.click("#export-dialog .main")
    last = pd.read_csv(download.value.path()).query("t == 11").set_index("id")
    assert list(last.index) == [f"grid-{n}" for n in range(768) if n != 3]
    assert last.loc["grid-1", ["x", "y"]].tolist() == pytest.approx([20, 20], abs=0.2)
    assert last.loc["grid-2", ["x", "y"]].tolist() == [5, 1.25]


def test_undo_gives_the_grid_back_and_save_tells_when_points_replace_it(visit, results):
    page = visit(results)
    drag(page, at(page, 3, 1), at(page, 20, 20))
    expect(page.locator("#save")).to_be_enabled()
    reload(page)
    expect(page.locator("#rows .name")).to_have_text(["grid-1"])
    page.keyboard.press("Control+z")
    expect(page.locator("#save")).to_be_disabled()
    page.mouse.click(*at(page, 3, 1))
    expect(page.locator("#chosen p")).to_have_text("grid-1  3.0, 1.0  visible")
    page.mouse.click(*at(page, 20, 20))
    save(page)
    expect(page.locator("#message")).to_contain_text("only your points, instead of the grid of 768")


def test_a_click_adds_a_point_where_a_track_of_the_hidden_grid_lies(visit, results):
    page = visit(results)
    page.click("#grid")
    page.mouse.click(*at(page, 21, 21))
    expect(page.locator("#chosen p")).to_have_text("point-1  21.0, 21.0  visible")
    page.keyboard.press("g")
    page.mouse.click(*at(page, 3, 1))
    expect(page.locator("#chosen p")).to_contain_text("grid-1")


def test_tracks_on_which_two_presets_disagree_are_counted_and_marked(visit, results):
    file = results / "clip" / "tracks" / "chain" / "tracks.npz"
    tracks = load_tracks(file)
    tracks.xy[5:8, 0] += 20
    tracks.visible[6, 1:3] = False
    save_tracks(file, tracks)
    page = visit(results)
    expect(page.locator("#differences")).to_be_hidden()
    page.click("#presets button[value=chain]")
    expect(page.locator("#disagreement output")).to_have_text("0 of 768")
    page.click("#disagreement button")
    expect(page.locator("#number")).to_have_text("6 / 11")
    expect(page.locator("#disagreement output")).to_have_text("3 of 768")

    def is_marked():
        """Whether a red line passes between the two positions of the first track."""
        x, y = at(page, 10, 10.125)
        pixels = [colour(page, x + shift, y, "#panels figure canvas") for shift in (-1, 0, 1)]
        return any(red > 220 and max(green, blue) < 90 for red, green, blue, _ in pixels)

    page.keyboard.press("t")
    assert is_marked()
    page.click("#differences")
    expect(page.locator("#disagreement")).to_be_hidden()
    assert not is_marked()


def test_labelled_points_have_rows_and_a_proposal_before_any_is_selected(visit, results, tmp_path):
    (tmp_path / "clip.queries.csv").write_text("t,x,y,id\n0,20,10,nose\n4,20,10,nose\n0,50,10,ear\n")
    made.track_saved(results, {"chain": 0, "quick": 0})
    file = results / "clip" / "tracks" / "quick" / "tracks.npz"
    tracks = load_tracks(file)
    tracks.confidence[8, 1] = 0.3
    save_tracks(file, tracks)
    page = visit(results)
    expect(page.locator("#rows .name")).to_have_text(["nose", "ear"])
    page.get_by_role("button", name="Next uncertain frame").click()
    expect(page.locator("#number")).to_have_text("8 / 11")
    expect(page.locator("#chosen p")).to_contain_text("ear")


def test_a_renamed_point_keeps_the_track_of_the_run(visit, results, tmp_path):
    (tmp_path / "clip.queries.csv").write_text("t,x,y,id\n0,20,10,nose\n")
    made.track_saved(results, {"chain": 5, "quick": 5})
    page = visit(results)
    page.locator("#rows .name").dblclick()
    page.keyboard.type("snout")
    page.keyboard.press("Enter")
    save(page)
    for again in (reload, lambda _: visit(results)):  # the second has a new server
        again(page)
        page.keyboard.press("End")
        page.click("#rows .name")
        expect(page.locator("#chosen p")).to_have_text("snout  20.0, 15.0  visible")
        expect(page.locator("#rows .name")).to_have_text(["snout"])
        expect(page.locator("#left")).to_be_empty()
