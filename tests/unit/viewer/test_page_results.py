"""The results of a run in a real browser: its grid is corrected and hidden, and its presets are compared."""

import numpy as np
import pytest
from playwright.sync_api import expect

from everypoint.artifacts.points import load_queries
from tests.unit.viewer import made, test_page
from tests.unit.viewer.test_page import at
from tests.unit.viewer.test_page_tracks import drag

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
    page.reload()
    expect(page.locator("#rows .name")).to_have_text(["grid-1"])
    save(page)
    expect(page.locator("#message")).not_to_contain_text("instead")

    made.track_saved(results, {})
    queries, saved_ids, corrections = load_queries(file)
    assert np.array_equal(queries, grid)
    assert np.array_equal(saved_ids, ids)
    assert corrections.column.tolist() == [1]
    assert corrections.places[0] == pytest.approx([11, 20, 20], abs=0.2)  # a pixel of the window is 0.1 px


def test_undo_gives_the_grid_back_and_save_tells_when_points_replace_it(visit, results):
    page = visit(results)
    drag(page, at(page, 3, 1), at(page, 20, 20))
    expect(page.locator("#save")).to_be_enabled()
    page.reload()
    expect(page.locator("#rows .name")).to_have_text(["grid-1"])
    page.keyboard.press("Control+z")
    expect(page.locator("#save")).to_be_disabled()
    page.mouse.click(*at(page, 3, 1))
    expect(page.locator("#chosen p")).to_have_text("grid-1  3.0, 1.0  visible")
    page.mouse.click(*at(page, 20, 20))
    save(page)
    expect(page.locator("#message")).to_contain_text("only your points, instead of the grid of 768")
