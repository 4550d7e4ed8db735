"""In a real browser, an edit does what was meant, or tells why not, and Save changes nothing else."""

import threading
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from everypoint.interfaces.viewer import editing
from tests.browser import until
from tests.unit.interfaces.viewer import faked, made, test_page, test_page_occlusions, test_page_tracks
from tests.unit.interfaces.viewer.test_page import at
from tests.unit.interfaces.viewer.test_page_occlusions import go_to, occluded_frames, saved
from tests.unit.interfaces.viewer.test_page_tracks import colour, drag

pytestmark = pytest.mark.slow
visit, _quick, labelled = test_page.visit, test_page._quick, test_page_occlusions.labelled
visit_faked = test_page_tracks.visit
TABLE = "t,x,y,id,visible,group,line_to,note\n1,20.50,9,nose,1,m,tail,a\n2,9,30,tail,1,m,,b\n9,36,9,nose,1,m,tail,c\n"


def save(page: Page) -> None:
    page.click("#save")
    expect(page.locator("#save")).to_be_disabled()


def rename(page: Page, old: str, new: str) -> None:
    page.locator("#rows .name", has_text=old).dblclick()
    page.keyboard.type(new)
    page.keyboard.press("Enter")


def with_table(visit, folder: Path, text: str = TABLE) -> tuple[Page, Path]:
    (table := folder / "clip.queries.csv").write_text(text)
    return visit(made.make_video(folder / "clip")), table


def test_notes_stay_through_a_new_name_a_group_and_undo(visit, tmp_path):
    page, table = with_table(visit, tmp_path)
    expect(page.locator("#where")).to_have_text(f"Save writes to {tmp_path}")
    rename(page, "tail", "tip")
    save(page)
    assert table.read_text() == TABLE.replace("tail", "tip")
    page.click("#group")
    page.fill("#group-dialog input", "rat")
    page.keyboard.press("Enter")
    save(page)
    assert table.read_text() == TABLE.replace("tail,1,m", "tail,1,rat").replace("tail", "rat/tip")
    for _ in range(2):
        page.click("#undo")
    expect(page.locator("#rows .name")).to_have_text(["nose", "tail"])
    save(page)
    assert table.read_text() == TABLE


@pytest.mark.parametrize(
    ("t", "how", "occluded"), [(6, "drag", [5]), (6, "v", [5]), (5, "v", []), (5, "unlabel", [])], ids=str
)
def test_an_occlusion_that_starts_in_a_labelled_frame_can_be_ended(labelled, t, how, occluded):
    page = labelled("0,20,24,1,", "5,30,24,1,")
    go_to(page, 5, "30.0, 24.0")
    page.keyboard.press("h")
    assert occluded_frames(page) == list(range(5, 12))
    go_to(page, t, f"{20 + 2 * t}.0, 24.0  occluded")
    if how == "drag":
        drag(page, at(page, 32, 24), at(page, 32, 30))
    else:
        page.click("#confirm" if how == "v" else "#unlabel")
    assert occluded_frames(page) == occluded


@pytest.mark.parametrize("button", ["#confirm", "#unlabel"])
def test_the_same_holds_before_the_query(labelled, button):
    page = labelled("10,40,24,1,", "5,30,24,1,")
    go_to(page, 5, "30.0, 24.0")
    page.keyboard.press("h")
    assert occluded_frames(page) == list(range(6))
    page.click(button)
    assert occluded_frames(page) == []


def test_zooming_to_a_point_without_a_position_shows_the_picture(visit_faked):
    server = faked.Faked()
    server.quiet = True
    page = visit_faked(server)
    page.mouse.click(*test_page_tracks.at(page, 20, 24))
    page.keyboard.press("ArrowRight")
    expect(page.locator("#chosen p")).to_contain_text("not tracked here yet")
    page.keyboard.press("+")
    until(page, lambda: colour(page, faked.WIDTH / 2, faked.HEIGHT / 2) == [40, 40, 40, 255])


def test_a_drag_moves_the_selected_one_of_two_close_points_and_a_click_selects_the_nearer(visit, tmp_path):
    page, table = with_table(visit, tmp_path, "t,x,y,id,visible\n0,20,24,a,1\n0,20.5,24,b,1\n")
    page.locator("#rows .name", has_text="a").click()
    drag(page, at(page, 20.4, 24), at(page, 20.4, 34))
    save(page)
    _, first, second = (line.split(",") for line in table.read_text().splitlines())
    assert (round(float(first[2])), second) == (34, ["0", "20.5", "24", "b", "1"])
    page.click("#undo")
    expect(page.locator("#chosen p")).to_contain_text("a  20.0, 24.0")
    page.mouse.click(*at(page, 20.4, 24))
    expect(page.locator("#chosen p")).to_contain_text("b  20.5")


@pytest.mark.parametrize("moves_on", [False, True])
def test_the_wait_for_an_uncertain_frame_is_shown_and_causes_no_late_jump(labelled, monkeypatch, request, moves_on):
    ready = threading.Event()
    request.addfinalizer(ready.set)
    monkeypatch.setattr(editing, "uncertain_data", lambda *_: ready.wait() and [{"t": 7, "name": "nose"}])
    page = labelled("0,20,24,1,")
    page.keyboard.press("n")
    expect(page.locator("#tasks")).to_contain_text("to find an uncertain frame")
    if moves_on:
        page.keyboard.press("ArrowRight")
    ready.set()
    if moves_on:
        expect(page.locator("#message")).to_contain_text("Press N again")
    expect(page.locator("#number")).to_have_text("1 / 11" if moves_on else "7 / 11")


def test_several_points_are_labelled_in_one_step(visit, tmp_path):
    page, _ = with_table(visit, tmp_path, "t,x,y,id,visible,until\n0,10,10,a,1,\n0,10,20,b,1,\n4,18,30,c,1,\n")
    page.keyboard.press("h")
    expect(page.locator("#message")).to_contain_text("Select a point first")
    for name in page.locator("#rows .name").all():
        name.click(modifiers=["Control"])
    go_to(page, 4, "3 tracks")
    page.keyboard.press("h")
    expect(page.locator("#message")).to_have_text("Labelled 2 of 3 points as occluded. Not c: this is the query frame.")
    go_to(page, 8, "3 tracks")
    page.keyboard.press("v")
    assert sorted(occluded_frames(page)) == [4, 4, 5, 5, 6, 6, 7, 7]
    for _ in range(2):
        page.click("#undo")
    expect(page.locator("#undo")).to_be_disabled()
    assert len(saved(page, tmp_path)) == 2


def test_a_second_h_takes_back_the_occlusions_of_several_points(visit, tmp_path):
    page, table = with_table(visit, tmp_path, text := "t,x,y,id\n0,10,10,a\n0,10,20,b\n4,18,20,b\n4,18,30,c\n")
    for name in page.locator("#rows .name").all():
        name.click(modifiers=["Control"])
    go_to(page, 4, "3 tracks")
    page.keyboard.press("h")
    save(page)
    assert table.read_text().splitlines()[2:5:2] == ["4,,,a,0,11", "4,18,20,b,0,11"]
    page.keyboard.press("h")
    expect(page.locator("#message")).to_have_text("The occlusions are taken back.")
    expect(page.locator("#chosen p")).to_have_text("3 tracks")
    save(page)
    assert table.read_text() == text


def test_body_asks_again_for_a_part_that_was_undone_or_skipped(visit, tmp_path):
    page = visit(made.make_video(tmp_path / "clip"))
    page.click("#body")
    page.fill("[name=parts]", "nose, neck, tail")
    page.keyboard.press("Enter")
    steps = (
        ["nose", 10],
        ["neck", "undo"],
        ["nose", 12],
        ["neck", "skip"],
        ["tail", "undo"],
        ["neck", "skip"],
        ["tail", 30],
    )
    for part, step in steps:
        expect(page.locator("#chosen p")).to_contain_text(f'Click "{part}"')
        if step == "undo":
            page.keyboard.press("Control+z")
        elif step == "skip":
            page.click("#skip")
        else:
            page.mouse.click(*at(page, step, 20))
    expect(page.locator("#message")).to_contain_text("animal lacks neck")
    page.click("#body")
    expect(page.locator("#body-dialog")).to_be_visible()
    expect(page.locator("[name=parts]")).to_have_value("nose, neck, tail")
    page.click("#body-dialog .main")
    expect(page.locator("#chosen p")).to_contain_text('Click "neck" of animal,')
    page.mouse.click(*at(page, 20, 20))
    save(page)
    assert "animal/neck,1,animal,animal/nose|animal/tail" in (tmp_path / "clip.queries.csv").read_text()
