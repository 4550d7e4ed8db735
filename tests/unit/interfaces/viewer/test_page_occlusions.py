"""Labels in a real browser: each key writes one thing, whatever the tracker shows, and an occlusion has its range."""

import pandas as pd
import pytest
from playwright.sync_api import expect

from tests.browser import reload
from tests.unit.interfaces.viewer import made, test_page
from tests.unit.interfaces.viewer.test_page import at
from tests.unit.interfaces.viewer.test_page_study import download
from tests.unit.interfaces.viewer.test_page_tracks import drag

pytestmark = pytest.mark.slow
visit, _quick = test_page.visit, test_page._quick


@pytest.fixture
def labelled(visit, tmp_path):
    """Opens a video with these rows of the point "nose", which is selected. It moves 2 px per frame to the right."""

    def open_page(*rows):
        lines = ["t,x,y,visible,until,id", *(f"{row},nose" for row in rows)]
        (tmp_path / "clip.queries.csv").write_text("\n".join(lines) + "\n")
        page = visit(made.make_video(tmp_path / "clip"))
        page.click("#rows .name")
        return page

    return open_page


def go_to(page, t, shown=""):
    page.locator("#frame").fill(str(t))
    expect(page.locator("#number")).to_have_text(f"{t} / 11")
    expect(page.locator("#left")).to_be_empty()
    expect(page.locator("#chosen p")).to_contain_text(shown)


def saved(page, folder):
    """The corrections in the file by frame: a rounded position, or the last frame of an occlusion."""
    if page.locator("#save").is_enabled():
        page.click("#save")
        expect(page.locator("#save")).to_be_disabled()
    rows = list(pd.read_csv(folder / "clip.queries.csv").itertuples())[1:]
    return {row.t: (round(row.x), round(row.y)) if row.visible else row.until for row in rows}


def occluded_frames(page):
    return pd.read_csv(download(page, "csv")).query("visible == 0").t.tolist()


@pytest.mark.parametrize(("key", "until"), [("h", 11), ("Shift+H", 8)])
@pytest.mark.parametrize("marks", [[], ["4,,,0,"]], ids=["by the tracker", "by an open end"])
def test_a_point_that_is_shown_as_occluded_gets_the_label_occluded(labelled, tmp_path, monkeypatch, marks, key, until):
    def losing(queries, step, follow=made.follow):
        found = follow(queries, step)
        found.visible[6:] = bool(marks)
        return found

    monkeypatch.setattr(made, "follow", losing)
    page = labelled("0,20,24,1,", *marks)
    go_to(page, 8, "occluded")
    page.keyboard.press(key)
    assert saved(page, tmp_path)[8] == until


@pytest.mark.parametrize("key", ["h", "Shift+H"])
@pytest.mark.parametrize("t", [2, 8], ids=["before the query", "after it"])
def test_the_same_key_twice_leaves_a_correction_as_it_was(labelled, tmp_path, key, t):
    page = labelled("5,30,24,1,")
    go_to(page, t, f"{20 + 2 * t}.0, 24.0")
    drag(page, at(page, 20 + 2 * t, 24), at(page, 30, 10))
    page.keyboard.press(key)
    expect(page.locator("#chosen p")).to_have_text("nose  30.0, 10.0  occluded")
    page.keyboard.press(key)
    expect(page.locator("#chosen p")).to_have_text("nose  30.0, 10.0  visible")
    assert saved(page, tmp_path) == {t: (30, 10)}


@pytest.mark.parametrize("mark", [None, "0,,,0,7", "7,,,0,"], ids=["pressed", "saved", "saved with an open end"])
def test_a_correction_before_an_occlusion_up_to_here_is_where_that_starts(labelled, tmp_path, mark):
    page = labelled("10,40,24,1,", *filter(None, [mark]))
    if mark is None:
        go_to(page, 7)
        page.get_by_role("button", name="Occluded up to here").click()
    assert occluded_frames(page) == list(range(8))
    go_to(page, 3, "26.0, 24.0  occluded")
    drag(page, at(page, 26, 24), at(page, 26, 30))
    assert saved(page, tmp_path) == {3: (26, 30), 4: 7}
    reload(page)
    assert occluded_frames(page) == [4, 5, 6, 7]


def test_an_occlusion_from_here_on_ends_at_the_next_visible_label_until_it_is_deleted(labelled, tmp_path):
    page = labelled("0,20,24,1,", "10,40,24,1,")
    go_to(page, 3)
    page.keyboard.press("h")
    expect(page.locator("#message")).to_have_text("Marked as occluded in frames 3 to 9.")
    go_to(page, 5)
    page.keyboard.press("h")
    expect(page.locator("#message")).to_contain_text("Already marked")
    go_to(page, 7, "34.0, 24.0  occluded")
    page.keyboard.press("v")
    assert saved(page, tmp_path) == {3: 6, 7: (34, 24), 10: (40, 24)}
    assert occluded_frames(page) == [3, 4, 5, 6]
    go_to(page, 4)
    page.click("#unlabel")
    assert saved(page, tmp_path) == {7: (34, 24), 10: (40, 24)}


def test_an_occlusion_with_two_ends_of_its_own_keeps_them(labelled, tmp_path):
    page = labelled("0,20,24,1,", "3,,,0,8")
    go_to(page, 5, "30.0, 24.0")
    page.keyboard.press("v")
    assert saved(page, tmp_path) == {3: 8, 5: (30, 24)}
    assert occluded_frames(page) == [3, 4, 6, 7, 8]


def test_a_move_by_three_pixels_of_the_screen_is_a_label_and_a_tremor_is_none(labelled, tmp_path):
    page = labelled("0,20,24,1,")
    for t, pixels in ((2, 1), (4, 3)):
        go_to(page, t, f"{20 + 2 * t}.0, 24.0")
        x, y = at(page, 20 + 2 * t, 24)
        drag(page, (x, y), (x + pixels, y))
    assert saved(page, tmp_path) == {4: (28, 24)}


def test_escape_cancels_a_drag(labelled):
    page = labelled("0,20,24,1,")
    go_to(page, 4, "28.0, 24.0")
    page.mouse.move(*at(page, 28, 24))
    page.mouse.down()
    page.mouse.move(*at(page, 40, 10), steps=3)
    page.keyboard.press("Escape")
    page.mouse.move(*at(page, 42, 10))
    page.mouse.up()
    go_to(page, 5, "nose  30.0, 24.0  visible")
    expect(page.locator("#undo")).to_be_disabled()
