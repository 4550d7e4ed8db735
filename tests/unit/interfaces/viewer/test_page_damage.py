"""In a real browser, one damaged or missing file of the results hides only itself, and exports follow the screen."""

import shutil
from pathlib import Path

import cv2
import numpy as np
import pandas as pd
import pytest
from playwright.sync_api import Page, expect

from everypoint.applications.report.colours import pseudo_depth_colours
from everypoint.base.artifacts import atomic
from tests.browser import reload, until
from tests.unit.interfaces.viewer import made, test_page, test_page_results
from tests.unit.interfaces.viewer.test_page import at
from tests.unit.interfaces.viewer.test_page_tracks import colour

pytestmark = pytest.mark.slow
visit, _quick, results = test_page.visit, test_page._quick, test_page_results.results
TRACKS = "tracks/quick/tracks.npz"


def truncate(path: Path) -> None:
    path.write_bytes(path.read_bytes()[: path.stat().st_size // 2])


def overwrite_start(path: Path) -> None:
    path.write_bytes(bytes(200) + path.read_bytes()[200:])


def exported(page: Page) -> tuple[str, pd.DataFrame]:
    page.click("#export")
    with page.expect_download() as download:
        page.click("#export-dialog .main")
    return download.value.suggested_filename, pd.read_csv(download.value.path())


@pytest.mark.parametrize(
    ("name", "damage", "y"),
    [
        (TRACKS, truncate, 1.25),
        (TRACKS, overwrite_start, 1.25),
        ("evaluate/quick/metrics.json", truncate, 1),
        ("frames/frames.npy", Path.unlink, 1),
        ("frames/frames.npy", truncate, 1),
        ("queries/queries.npz", truncate, 1),
        ("queries/annotations.npz", truncate, 1),
    ],
)
def test_a_damaged_file_is_named_and_the_rest_shows(visit, results, name, damage, y):
    damage(results / "clip" / name)
    page = visit(results)
    expect(page.locator("#damaged")).to_contain_text(Path(name).name)
    page.click("#damaged button")
    expect(page.locator("#grid")).to_be_visible()
    until(page, lambda: colour(page, 20, 20)[3])
    page.mouse.click(*at(page, 3, y))
    expect(page.locator("#chosen p")).to_contain_text("grid-1  3.0, 1.")
    page.mouse.click(*at(page, 20, 20))
    page.keyboard.press("End")
    expect(page.locator("#chosen p")).to_contain_text("point-1  42.0, 20.0")


@pytest.mark.parametrize("lacking", [["clip"], ["clip", "other"]], ids=["one video", "all"])
def test_a_copy_without_frames_shows_the_tracks(visit, results, lacking):
    shutil.copytree(results / "clip", results / "other")
    for name in lacking:
        shutil.rmtree(results / name / "frames")
    page = visit(results)
    expect(page.locator("#video option")).to_have_text(["clip", "other"])
    expect(page.locator("#damaged")).to_contain_text(
        "frames/video.json is missing, so the frames are read from the video"
    )
    page.click("#damaged button")
    expect(page.locator("#grid")).to_be_visible()
    page.mouse.click(*at(page, 3, 1))
    expect(page.locator("#chosen p")).to_contain_text("grid-1  3.0, 1.0")
    page.keyboard.press("g")
    page.mouse.click(*at(page, 20, 20))
    page.keyboard.press("End")
    expect(page.locator("#chosen p")).to_contain_text("point-1  42.0, 20.0")
    page.select_option("#video", label="other")  # whose video is not there either
    expect(page.locator("#missing")).to_contain_text("do not name their video")
    expect(page.locator("#damaged")).to_be_visible(visible="other" in lacking)
    expect(page.locator("#presets button")).to_have_count(2)


def test_the_tracks_scores_and_objects_that_a_copy_lacks_are_named(visit, results):
    rows = ["video,clip,quick,ok", "video,clip,chain,no ground truth", "video,clip,live,failed", "video,cat,draft,ok"]
    (results / "metrics.csv").write_text("\n".join(["kind,video,preset,status", *rows]))
    (results / "clip/objects/masks").mkdir(parents=True)
    (results / "clip/tracks/running/.0123456789abcdef0123").mkdir(parents=True)
    for folder in ("tracks/chain", "evaluate"):
        shutil.rmtree(results / "clip" / folder)
    page = visit(results)
    assert page.locator("#damaged span").inner_text().splitlines() == [
        "evaluate/quick/metrics.json is missing, so quick has no score.",
        "objects/objects.json is missing, so only objects whose marks are beside the video are shown.",
        "tracks/chain/tracks.npz is missing, so chain is not shown.",
    ]
    expect(page.locator("#presets button")).to_have_text(["quick"])


def test_a_copy_whose_videos_are_a_link_to_the_original_asks_before_saving(visit, tmp_path):
    project, copy = tmp_path / "project", tmp_path / "copy"
    made.make_results(project / "results", "clip", made.make_video(project / "videos/clip"))
    shutil.copytree(project / "results", copy / "results")
    (copy / "videos").symlink_to(project / "videos")
    page = visit(copy / "results")
    page.mouse.click(*at(page, 20, 40))
    page.click("#save")
    expect(page.locator("#outside-dialog code")).to_have_text(str(project / "videos"))
    assert not (project / "videos/clip.queries.csv").exists()
    page.keyboard.press("Escape")


def test_the_stored_depth_shows_without_its_model_in_the_reports_colours_also_after_a_reload(visit, results):
    depth = np.random.default_rng(0).integers(0, 256, (made.FRAMES, 12, 16), np.uint8)
    atomic.save_npy(results / "clip/pseudo_depth/chain/pseudo_depth.npy", depth)
    page = visit(results)
    expect(page.locator("#damaged")).to_contain_text("optimize/chain/model.pt is missing")
    with page.expect_response("**/results/chain/depth/0.png") as answer:
        page.click("#depth")
    picture = cv2.imdecode(np.frombuffer(page.request.get(answer.value.url).body(), np.uint8), cv2.IMREAD_COLOR_RGB)
    assert np.array_equal(picture, pseudo_depth_colours(depth[0]))
    reload(page)
    expect(page.locator("#presets [aria-pressed=true]")).to_have_count(2)
    expect(page.locator("#depth")).to_have_attribute("aria-pressed", "true")


@pytest.mark.parametrize("has_points", [False, True])
def test_the_export_has_the_tracks_and_the_name_of_the_preset_that_is_shown(visit, results, tmp_path, has_points):
    if has_points:
        (tmp_path / "clip.queries.csv").write_text("t,x,y,id\n0,1,1,nose\n")
        made.track_saved(results, {"chain": 0.25, "quick": 0})
    page = visit(results)
    for preset, y in (("quick", 1), ("chain", 1.25)):
        expect(page.locator("#presets [aria-pressed=true]")).to_contain_text([preset])
        page.mouse.click(*at(page, 1, y))
        expect(page.locator("#chosen p")).to_contain_text("  1.0, 1.")
        name, table = exported(page)
        assert (name, table.y[0]) == (f"clip-{preset}-tracks.csv", y)
        if preset == "quick":
            with page.expect_response("**/results/chain"):
                page.click("#presets button[value=chain]")
            expect(page.locator("#disagreement")).to_be_visible()
            page.click("#presets button[value=quick]")


@pytest.mark.parametrize("copy", ["copy/results", "results"])
def test_results_that_have_left_their_video_behind_ask_before_saving(visit, tmp_path, copy):
    project = tmp_path / "project"
    original = made.make_results(project / "results", "clip", made.make_video(project / "clip"))
    shutil.copytree(original, tmp_path / copy)
    original.rename(project / "earlier")
    page = visit(tmp_path / copy)
    expect(page.locator("#where")).to_have_text(f"Save writes to {project}, outside the opened project")
    page.mouse.click(*at(page, 20, 40))
    page.click("#save")
    expect(page.locator("#outside-dialog")).to_contain_text(str(project))
    page.keyboard.press("Escape")
    refusal = page.request.post(f"{page.url}videos/0/document", data={"command": "save"}).json()
    assert "outside the opened project" in refusal["error"]
    assert not (project / "clip.queries.csv").exists()
    page.click("#save")
    page.get_by_role("button", name="Save there").click()
    expect(page.locator("#message")).to_contain_text("Saved in clip.queries.csv")
    expect(visit(project / "earlier").locator("#where")).to_have_text(f"Save writes to {project}")
