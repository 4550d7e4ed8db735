"""Results that were copied, or whose video is gone or has changed, in a real browser."""

import json
import shutil
import zipfile

import cv2
import numpy as np
import pytest
from playwright.sync_api import expect

import everypoint
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.reading import read_marks
from everypoint.data.video.sources.discover import only_entry
from everypoint.data.video.sources.recorded import RecordedSource, write_sources
from everypoint.interfaces.viewer.tools import objects as object_tool
from everypoint.interfaces.viewer.videos import find_videos
from everypoint.pipeline.stages import frames, objects
from tests.browser import reload, until
from tests.stages import call
from tests.unit.applications.segmentation.made import ByColour, car, saved, scene
from tests.unit.data.video.sources.test_recorded import write_absolute
from tests.unit.interfaces.viewer import made, test_page
from tests.unit.interfaces.viewer.test_page import at
from tests.unit.interfaces.viewer.test_page_study import download
from tests.unit.interfaces.viewer.test_page_tracks import colour
from tests.unit.interfaces.viewer.test_server import POINT, client, idle, item_of, put, state_of
from tests.workflow.conftest import add_mp4

pytestmark = pytest.mark.slow
visit, _quick = test_page.visit, test_page._quick
FRAMES, PARTS = scene(range(4, 28, 2))


@pytest.fixture
def project(tmp_path, monkeypatch):
    """The results of a run at half the video's size, with a car and the two points of a group."""
    monkeypatch.setattr("everypoint.applications.segmentation.sam2.Sam2", ByColour)
    monkeypatch.setattr(object_tool, "PAUSE", 0)
    monkeypatch.setattr(made, "GIGABYTES", 1)
    monkeypatch.setenv("EVERYPOINT_ASSETS", str(tmp_path / "cache"))
    (project := tmp_path / "project").mkdir()
    video, folder = saved(project / "clip", FRAMES), project / "results" / "clip"
    (project / "clip.objects.csv").write_text("t,x,y,object\n0,8,18,car\n")
    (project / "clip.queries.csv").write_text("t,x,y,id,group\n0,50,6,mouse/nose,mouse\n0,56,6,mouse/tail,mouse\n")
    files = {"meta": str(folder / "frames" / "video.json"), "frames": str(folder / "frames" / "frames.npy")}
    call(frames, entry=only_entry(video), options={"resize": (24, 32)}, output=files["meta"])
    listing = str(folder / "objects" / "objects.json")
    call(objects, entry=only_entry(video), options={"cutouts": False}, output=listing, device="cpu", threads=1, **files)
    write_sources(folder.parent, {"clip": RecordedSource.of([video], "")})
    made.track_saved(folder.parent, {"quick": 0})
    return project


def contents(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def replace_footage(video):
    shutil.rmtree(video)
    saved(video, 255 - FRAMES)


def cut_out(page):
    """Frame 5 of the exported cut-out, as RGBA."""
    with zipfile.ZipFile(download(page, "object:cutout")) as files:
        data = np.frombuffer(files.read(sorted(files.namelist())[5]), np.uint8)
    return cv2.cvtColor(cv2.imdecode(data, cv2.IMREAD_UNCHANGED), cv2.COLOR_BGRA2RGBA)


@pytest.mark.parametrize("write", [write_sources, write_absolute])
def test_a_copy_saves_into_the_copy(visit, project, tmp_path, write):
    write(project / "results", {"clip": RecordedSource.of([project / "clip"], "")})
    copy, before = shutil.copytree(project, tmp_path / "copy"), contents(project)
    page = visit(copy / "results")
    expect(page.locator("#missing")).to_be_hidden()
    page.click("#object")
    page.click("#object-new")
    page.mouse.click(*at(page, 12, 40))
    page.click("#save")
    expect(page.locator("#message")).to_contain_text("Saved in clip.objects.csv")
    assert len((copy / "clip.objects.csv").read_text().splitlines()) == 3
    assert contents(project) == before


def test_a_copy_without_its_video_saves_nothing_into_the_original(project, tmp_path):
    copy, before = tmp_path / "copy", contents(project)
    shutil.copytree(project / "results", copy / "results")
    browser = client(copy / "results")
    assert "This copy of the project has no video" in browser.get("videos/0").json()["notice"]
    assert "cannot be saved" in put(browser, item_of(POINT), command="save")["error"]
    assert contents(project) == before


@pytest.mark.parametrize(("lose", "cause"), [(shutil.rmtree, "clip is missing"), (replace_footage, "has changed")])
def test_results_without_their_video_show_objects_names_and_groups(visit, project, lose, cause):
    assert client(project / "results").get("videos/0").json()["notice"] == ""  # which the cache remembers
    lose(project / "clip")
    page = visit(project / "results")
    for sentence in (cause, "cannot be saved", "enlarged from 32x24 to 64x48"):
        expect(page.locator("#missing")).to_contain_text(sentence)
    page.click("#missing button")
    expect(page.locator("#rows .name")).to_have_text(["car", "mouse/nose", "mouse/tail"])
    page.click("#rows .eye")
    until(page, lambda: colour(page, 10, 18)[3])
    plain = colour(page, 10, 18)
    page.click("#rows .eye")
    until(page, lambda: colour(page, 10, 18) != plain)

    image = cut_out(page)
    assert image.shape == (48, 64, 4)
    inner = cv2.erode(car(PARTS[5]).view(np.uint8), np.ones((5, 5), np.uint8)) > 0
    assert (image[inner, 3] > 200).all()
    assert np.abs(image[inner, :3].astype(int) - FRAMES[5][inner]).mean() < 20  # the other footage is 90 levels off
    page.click("#export")
    page.select_option("#format", "csv")
    expect(page.locator("#which")).to_contain_text("the group mouse")
    page.keyboard.press("Escape")

    page.click("#object")
    page.mouse.click(*at(page, 12, 40))
    expect(page.locator("#rows .object .name")).to_have_text(["car", "Object 2"])
    expect(page.locator("#save")).to_be_disabled()


def test_a_missing_file_of_masks_hides_only_its_object_and_a_cut_out_has_the_name_of_the_other(visit, project):
    listing = project / "results" / "clip" / "objects" / "objects.json"
    (row,) = json.loads(listing.read_text())["objects"]
    rows = [row | {"number": 2, "name": "bus", "file": "lost.npz"}, row | {"name": "red/car"}]
    listing.write_text(json.dumps({"objects": rows}))
    shutil.rmtree(project / "clip")
    page = visit(project / "results")
    expect(page.locator("#damaged span")).to_have_text(
        "objects/stored/lost.npz is missing, so the object bus is not shown."
    )
    expect(page.locator("#rows .object .name")).to_have_text(["red/car"])
    assert cut_out(page)[..., 3].any()
    expect(page.locator("#message")).to_have_text("Downloaded clip-red_car-cutout.zip")


def test_a_video_that_is_replaced_while_it_is_open_is_neither_exported_nor_labelled(project):
    browser = client(project / "results")
    put(browser, item_of(POINT))
    replace_footage(project / "clip")
    for answer in (
        browser.post("videos/0/objects/export", json={"format": "cutout"}).json(),
        state_of(browser, command="save"),
    ):
        assert "has changed since it was opened" in answer["error"]


@pytest.mark.parametrize("options", [{}, {"start": 2, "stride": 2}])
def test_python_uses_a_video_file_only_while_it_has_its_content(tmp_path, caplog, options):
    add_mp4(tmp_path, "clip", FRAMES)
    video, folder = tmp_path / "clip.mp4", tmp_path / "results" / "clip"
    call(frames, entry=only_entry(video), options=options, output=str(folder / "frames/x"))
    write_sources(folder.parent, {"clip": RecordedSource.of([video], "")})
    video.touch()
    assert everypoint.open_clip(folder, "draft").footage.entry.path == video
    add_mp4(tmp_path, "clip", 255 - FRAMES)
    assert everypoint.open_clip(folder, "draft").footage.entry is None
    assert "has changed since it was tracked" in caplog.text


def test_a_long_video_that_is_gone_shows_its_tracks_without_frames(visit, project):
    folder = project / "results" / "clip" / "frames"
    meta = json.loads((folder / "video.json").read_text())
    del meta["frames_sha256"]
    (folder / "video.json").write_text(json.dumps(meta))
    (folder / "frames.npy").unlink()
    shutil.rmtree(project / "clip")
    page = visit(project / "results")
    expect(page.locator("#missing")).to_contain_text("nothing new can be tracked")
    page.mouse.click(*at(page, 50, 6))
    expect(page.locator("#chosen p")).to_contain_text("mouse/nose  50.0, 6.0")
    assert "mouse/tail" in download(page, "csv").read_text()
    page.mouse.click(*at(page, 30, 20))
    expect(page.locator("#message")).to_contain_text("the frames of clip cannot be read")
    page.click("#export")
    page.select_option("#which", "quick")
    with page.expect_download() as stored:
        page.click("#export-dialog .main")
    assert "mouse/tail" in stored.value.path().read_text()
    made.OPENED.pop().close()  # which ends the request that waits for news


def test_a_video_that_is_copied_into_place_is_found_at_the_next_visit(project, tmp_path):
    (project / "clip").rename(tmp_path / "away")
    browser = client(project / "results")
    assert "clip is missing" in browser.get("videos/0").json()["notice"]
    (tmp_path / "away").rename(project / "clip")
    assert browser.get("videos/0").json()["notice"] == ""


def test_a_table_that_is_a_link_out_of_the_project_is_saved_only_after_asking(project, tmp_path):
    table = project / "clip.queries.csv"
    table.symlink_to(table.rename(tmp_path / "shared.csv"))
    browser = client(project / "results")
    assert "outside the opened project" in put(browser, item_of(POINT), command="save")["error"]


def test_unsaved_work_follows_a_move_but_not_a_copy(project, tmp_path):
    def names(folder):
        return [item["name"] for _, item in state_of(client(folder / "results"))["items"] if item["kind"] == "point"]

    put(client(project / "results"), item_of(POINT))
    assert "nose" not in names(shutil.copytree(project, tmp_path / "copy"))
    assert "nose" in names(project.rename(tmp_path / "moved"))
    assert find_videos(tmp_path / "moved" / "results")[0].entry.path == tmp_path / "moved" / "clip"


@pytest.mark.parametrize("comes_with_files", [False, True])
def test_objects_and_unsaved_points_stay_when_the_video_arrives(visit, project, tmp_path, comes_with_files):
    (away := tmp_path / "away").mkdir()
    for path in project.glob("clip*"):
        path.rename(away / path.name)
    page = visit(project / "results")
    page.click("#missing button")
    page.mouse.click(*at(page, 50, 20))
    names = ["car", "mouse/nose", "mouse/tail", "point-1"]
    expect(page.locator("#rows .name")).to_have_text(names)
    reload(page)
    for path in away.glob("clip*" if comes_with_files else "clip"):
        path.rename(project / path.name)
    page = visit(project / "results")
    expect(page.locator("#rows .name")).to_have_text(names)
    if not comes_with_files:
        expect(page.locator("#unsaved-files")).to_contain_text("clip.objects.csv is missing")
    page.click("#save")
    expect(page.locator("#save")).to_be_disabled()
    expect(page.locator("#unsaved-files")).to_be_hidden()
    assert read_marks(project / "clip.objects.csv") == [Mark("car", 0, 8, 18)]
    assert [row.split(",")[3] for row in (project / "clip.queries.csv").read_text().splitlines()[1:]] == names[1:]


def test_what_was_deleted_and_saved_does_not_come_back_from_the_run(project):
    browser = client(project / "results")
    changes = [[key, item, None] for key, item in state_of(browser)["items"] if item["kind"] != "measure"]
    state_of(browser, changes=changes, command="save")
    state = idle(client(project / "results"), "objects")
    assert ([item["kind"] for _, item in state["items"]], state["objects"]["rows"]) == (["measure"], [])


def test_objects_of_a_run_that_recorded_no_marks_are_shown_with_advice(project):
    listing = project / "results" / "clip" / "objects" / "objects.json"
    listing.write_text(json.dumps({"objects": json.loads(listing.read_text())["objects"]}))
    (project / "clip.objects.csv").unlink()
    browser = client(project / "results")
    assert "the next run removes these objects" in browser.get("videos/0").json()["problems"][0]
    assert [row["name"] for row in idle(browser, "objects")["objects"]["rows"]] == ["car"]
