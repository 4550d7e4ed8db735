"""In a real browser, Save leaves a user's table as it was, and a range of frames is only a view of it."""

import csv
import random
import re
from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import cv2
import pytest
from playwright.sync_api import Page, expect

from everypoint.config.sections import FramesOptions
from everypoint.data.points.queries_csv import Place
from everypoint.interfaces.viewer import videos
from everypoint.interfaces.viewer.document.frames_in_use import in_use
from everypoint.interfaces.viewer.document.items import Marked, points_data
from everypoint.interfaces.viewer.tools.objects import ObjectTool
from tests.browser import reload
from tests.unit.interfaces.viewer import made, test_page
from tests.unit.interfaces.viewer.test_page import at
from tests.unit.interfaces.viewer.test_page_edits import rename, save, with_table
from tests.unit.interfaces.viewer.test_page_labels import LABELS
from tests.unit.interfaces.viewer.test_page_study import download
from tests.unit.interfaces.viewer.test_page_tracks import drag
from tests.unit.interfaces.viewer.test_point_edits import META

pytestmark = pytest.mark.slow
visit, _quick = test_page.visit, test_page._quick
LENGTH = 140  # frames of the long video
NOTES = 't,x,y,id,note\n0,20,24,nose,wet\n4,28,24,nose,\n2,9,30,tail,"thin, long"\n'
Ranged = Callable[..., tuple[Page, Path]]


def test_a_new_name_changes_only_the_ids(visit, tmp_path):
    tables = [
        "frame,x,y,id,confidence,note\n0,20.50,24,nose,0.98,a\n3,26,24,nose,0.5,b\n",
        "frame,x,y,id,unsure,note\n0,20.50,24,nose,0,a\n3,26,24,nose,1,b\n",
        "frame,x,y,id,occluded,note\n0,20.50,24,nose,no,a\n3,26,24,nose,yes,b\n",
        "video,frame,x,y,id\nclip,0,20.50,24,nose\nother.mp4,3,26,24,tail\n",
        "frame (from 1),x,y,id\n1,20.50,24,nose\n",
        't,x,y,id,note\r\n0,20.50,24,nose,"a"\r\n\r\n3,26,24,nose,b',
    ]
    page, table = with_table(visit, tmp_path, tables[0])
    for number, text in enumerate(tables):
        table.write_bytes(text.replace("nose", f"nose{number}").encode())
        rename(page, f"nose{number}", "snout")
        save(page)
        assert table.read_bytes() == text.replace("nose", "snout").encode()
        expect(page.locator("#message")).to_have_text(re.compile("^Saved in clip.queries.csv(\n|$)"))
    assert [path.name for path in tmp_path.glob("clip.*")] == [table.name]


def test_ctrl_s_saves_the_name_that_is_being_typed(visit, tmp_path):
    page, table = with_table(visit, tmp_path, NOTES)
    page.locator("#rows .name", has_text="tail").dblclick()
    page.keyboard.type("tip")
    page.keyboard.press("Control+s")
    expect(page.locator("#message")).to_have_text("Saved in clip.queries.csv")
    assert table.read_text() == NOTES.replace("tail", "tip")


def test_a_table_whose_points_are_all_deleted_is_kept_as_a_copy(visit, tmp_path):
    page, table = with_table(visit, tmp_path, NOTES)
    for name in page.locator("#rows .name").all():
        name.click(modifiers=["Control"])
    page.keyboard.press("Delete")
    save(page)
    expect(page.locator("#message")).to_contain_text("the former table is clip.queries.csv.before")
    assert (table.exists(), table.with_suffix(".csv.before").read_text()) == (False, NOTES)
    page.click("#undo")
    save(page)
    assert table.read_text() == NOTES


def test_the_notes_of_an_opened_table_are_saved(visit, tmp_path):
    page, table = with_table(visit, tmp_path, "t,x,y,id\n1,5,5,ear\n")
    page.set_input_files("#labels", {"name": "a.csv", "mimeType": "text/csv", "buffer": NOTES.encode()})
    expect(page.locator("#rows .name")).to_have_count(3)
    reload(page)
    save(page)
    assert table.read_text() == NOTES.replace("note\n", "note\n1,5,5,ear,\n")


def test_the_page_names_what_it_cannot_take_or_read(visit, tmp_path):
    page, table = with_table(visit, tmp_path, "t,x,y,id\n1,5,5,ear\n")
    for text, message in [
        ("t,x,y,id,status,name,confidence,note\n0,9,9,a,asleep,Tom,0.9,b\n", "its columns status, name, confidence;"),
        (f"t,x,y,id\n0,9,9,{'b' * 250}\n", "has 250 characters, and the limit is 200"),
    ]:
        page.set_input_files("#labels", {"name": "a.csv", "mimeType": "text/csv", "buffer": text.encode()})
        expect(page.locator("#message")).to_contain_text(message)
    table.write_text("t,x,y,id\n1,five,5,ear\n")
    expect(page.locator("#unsaved-files")).to_contain_text("which is not a number")  # a notice, which stays


def test_another_programs_table_stays_and_the_page_says_so(visit, tmp_path):
    page, table = with_table(visit, tmp_path, LABELS)
    notice = page.locator("#unsaved-files")
    expect(notice).to_contain_text("clip.queries.csv cannot be edited in place, so Save writes clip.queries.edited.csv")
    rename(page, "female/forelegL4", "leg")
    save(page)
    expect(page.locator("#message")).to_contain_text(
        "Saved in clip.queries.edited.csv (clip.queries.csv cannot be edited"
    )
    expect(notice).to_be_hidden()
    assert table.read_text() == LABELS
    expect(visit(tmp_path / "clip").locator("#rows .name")).to_have_text(["leg", "male/forelegL4"])


# ------------------------------------------------------------------------------------------------------ ranges


@pytest.fixture
def ranged(visit, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Ranged:
    """Opens frames 100 to 129 of a still video with a table, or all its frames."""
    (tmp_path / "clip").mkdir()
    picture = cv2.imencode(".png", cv2.GaussianBlur(made.frames()[0], (0, 0), 1))[1].tobytes()
    for t in range(LENGTH):
        (tmp_path / f"clip/{t:03d}.png").write_bytes(picture)
    monkeypatch.setattr(made, "STEP", 0.0)

    def open_page(text: str, *, whole: bool = False) -> tuple[Page, Path]:
        frames = None if whole else FramesOptions(start=100, max_frames=30)
        monkeypatch.setattr(test_page, "find_videos", lambda path: videos.find_videos(path, frames))
        monkeypatch.setattr(made, "FRAMES", LENGTH if whole else 30)
        (table := tmp_path / "clip.queries.csv").write_text(text)
        return visit(tmp_path / "clip"), table

    return open_page


def go_to(page: Page, number: int, shown: str = "") -> None:
    page.locator("#frame").fill(str(number - 100 * (made.FRAMES < LENGTH)))
    expect(page.locator("#number")).to_contain_text(f"{number} / ")
    expect(page.locator("#chosen p")).to_contain_text(shown)


def test_a_point_of_other_frames_is_saved_only_as_far_as_it_is_edited(ranged: Ranged) -> None:
    page, table = ranged(text := "t,x,y,id,note\n105,20,24,nose,a\n60,40,30,tail,b\n")
    expect(page.locator("#rows .name")).to_have_text(["nose", "tail"])
    expect(page.locator("#save")).to_be_disabled()
    rename(page, "nose", "snout")
    save(page)
    assert table.read_text() == (text := text.replace("nose", "snout"))
    rename(page, "tail", "tip")
    save(page)
    assert table.read_text() == (text := text.replace("tail", "tip"))
    go_to(page, 110, "tip  40.0, 30.0  visible")
    page.keyboard.press("v")
    save(page)
    assert re.fullmatch(text + r"110,(40|39\.9).*,tip,\n", table.read_text())
    page.click("#undo")
    save(page)
    page.keyboard.press("Delete")
    save(page)
    assert table.read_text() == "t,x,y,id,note\n105,20,24,snout,a\n"
    assert table.with_suffix(".csv.before").read_text() == text
    reload(page)
    expect(page.locator("#rows .name")).to_have_text(["snout"])


def test_edits_in_a_range_give_the_file_that_they_give_in_the_whole_video(ranged: Ranged) -> None:
    header = "t,x,y,id,visible,until\n"
    text = header + "0,20,24,nose,1,\n90,,,nose,0,110\n120,20,24,nose,1,\n0,40,30,tail,1,\n105,40,30,tail,1,\n"
    files = []
    for whole in (False, True):
        page, table = ranged(text, whole=whole)
        page.locator("#rows .name", has_text="nose").click()
        go_to(page, 105, "20.0, 24.0  occluded")
        drag(page, at(page, 20, 24), at(page, 26, 12))
        for number, state in ((104, "occluded"), (105, "visible"), (106, "occluded")):
            go_to(page, number, state)
        page.locator("#rows .name", has_text="tail").click()
        go_to(page, 105, "tail")
        page.click("#unlabel")
        expect(page.locator("#unlabel")).to_be_disabled()
        go_to(page, 100, "tail  40.0, 30.0  visible")
        page.keyboard.press("h")
        expect(page.locator("#message")).to_have_text("Marked as occluded in frames 100 to 139.")
        expect(page.locator("#chosen p")).to_contain_text("occluded")
        save(page)
        files.append(table.read_text())
    assert files[0] == files[1]
    dragged = re.search(r"105,2[56][.\d]*,1[12][.\d]*,nose,1,\n", files[0])[0]
    assert files[0] == text.replace(
        "0,40,30,tail,1,\n105,40,30,tail,1,\n", f"{dragged}0,40,30,tail,1,\n100,,,tail,0,139\n"
    )


def test_a_range_exports_the_occlusions_of_the_whole_video(ranged: Ranged) -> None:
    text = "t,x,y,id,visible,until\n80,20,24,marked,1,\n95,,,marked,0,139\n"
    text += "80,30,24,open,1,\n95,,,open,0,\n110,30,24,open,1,\n80,40,24,endless,1,\n95,,,endless,0,\n"
    text += "80,40,30,later,1,\n105,,,later,0,\n120,40,30,later,1,\n135,9,9,before,1,\n104,,,before,0,\n"
    exports = []
    for whole in (False, True):
        page, _ = ranged(text, whole=whole)
        expect(page.locator("#rows .row:not(.lost) .name")).to_have_count(5)
        rows = csv.DictReader(download(page, "csv").read_text().splitlines())
        own = [row for row in rows if 100 <= int(row["source_frame"]) < 130]
        exports.append({(row["id"], row["source_frame"]): row["confidence"] for row in own if row["visible"] == "0"})
    assert exports[0] == exports[1]
    hidden = Counter(name for name, _ in exports[0])
    assert hidden == {"marked": 30, "open": 10, "endless": 30, "later": 15, "before": 5}


def test_a_lost_point_can_be_renamed_deleted_and_placed(ranged: Ranged, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr("everypoint.interfaces.viewer.beside.carried", lambda *_: {})
    (measures := tmp_path / "clip.measure.yaml").write_text(comment := "distances:  # of the body\n- [nose, tail]\n")
    page, table = ranged("t,x,y,id\n5,20,24,nose\n6,40,30,tail\n7,9,9,ear\n")
    expect(page.locator("#message")).to_contain_text("Press Place in their rows")
    rename(page, "tail", "tip")
    page.locator("#rows .lost", has_text="ear").locator(".delete").click()
    page.locator("#rows .lost", has_text="nose").locator(".place").click()
    page.mouse.click(*at(page, 30, 12))
    expect(page.locator("#rows .lost .name")).to_have_text(["tip"])
    expect(page.locator("#chosen p")).to_contain_text("nose")
    save(page)
    assert re.fullmatch(r"t,x,y,id\n5,20,24,nose\n100,(30|29\.9).*,nose\n6,40,30,tip\n", table.read_text())
    assert measures.read_text() == comment.replace("tail", "tip")


def test_an_object_is_deleted_in_all_frames_and_its_table_is_kept(ranged: Ranged, tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(ObjectTool, "_take", lambda *_: None)  # no masks are needed
    text = "t,x,y,object\r\n60,5,5,car\r\n105,6,6,car\r\n110,7.50,7,bus\r\n"
    (table := tmp_path / "clip.objects.csv").write_bytes(text.encode())
    page, _ = ranged("t,x,y,id\n105,20,24,nose\n")
    page.locator("#rows .object", has_text="car").locator(".delete").click()
    save(page)
    expect(page.locator("#message")).to_contain_text("the former table is clip.objects.csv.before")
    assert table.with_suffix(".csv.before").read_bytes() == text.encode()
    assert table.read_bytes() == b"t,x,y,object,mask_number\r\n110,7.50,7,bus,2\r\n"  # it keeps its number


def test_the_page_and_the_server_give_trackers_the_same_places(visit, tmp_path):
    draw, cases = random.Random(0), []
    for _ in range(400):
        meta = replace(META, start=draw.randrange(12), stride=draw.randrange(1, 4), frames=draw.randrange(2, 8))
        query, *others = draw.sample(range(30), 7)
        occlusions = [Place(t, visible=False, until=draw.choice([None, t + draw.randrange(15)])) for t in others[3:]]
        point = Marked("a", [Place(query, 1, 2), *occlusions, *(Place(t, 3, 4) for t in others[: draw.randrange(4)])])
        labels, places = (of["places"] for of in points_data([point, *in_use([point], meta)]))
        cases.append(([labels, {"start": meta.start, "stride": meta.stride, "frames": meta.frames}], places))
    script = """async (cases) => {
        const { placesOf } = await import("./page/range.js");
        return cases.map((given) => placesOf(...given));
    }"""
    page = visit(made.make_video(tmp_path / "clip"))
    assert page.evaluate(script, [given for given, _ in cases]) == [places for _, places in cases]
