"""The player: its data say where points are, and the page follows one track alone."""

import base64
import io
import re
import shutil
from dataclasses import replace

import numpy as np
import pytest
from PIL import Image
from playwright.sync_api import expect

from everypoint.applications.report.data import PresetReport, VideoReport
from everypoint.applications.report.html import write_report
from everypoint.applications.report.player import track_data
from everypoint.applications.report.software import software_used
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.stored_tracks import load_tracks, save_tracks
from everypoint.config.sections import ReportOptions
from tests.browser import browser
from tests.unit.applications.report.made import meta, metrics, player_files, tracks_of
from tests.unit.data.video.clips import encode


@pytest.fixture(scope="module")
def shared_browser():
    with browser() as opened:
        yield opened


@pytest.fixture
def chromium(shared_browser):
    """The browser of this file, without the pages of earlier tests, whose players would go on playing."""
    yield shared_browser
    for context in shared_browser.contexts:
        context.close()


def test_positions_are_rounded_by_a_fraction_of_a_pixel():
    rng = np.random.default_rng(0)
    xy = rng.uniform([-854, -480], [2 * 854, 2 * 480], (5, 7, 2))
    xy[0, 0], xy[1, 1] = np.nan, [1e9, -1e9]
    visible = rng.random((5, 7)) < 0.5
    data = track_data(tracks_of(xy, (480, 854), visible))
    steps = np.frombuffer(base64.b64decode(data["positions"]), "<u2").reshape(5, 7, 2)
    found = (steps / 21845 - 1) * [854, 480]
    assert found[0, 0].tolist() == [-854, -480]
    assert found[1, 1].tolist() == [2 * 854, -480]
    xy[0, 0], xy[1, 1] = found[0, 0], found[1, 1]
    assert np.abs(found - xy).max() < 0.02
    bits = np.unpackbits(np.frombuffer(base64.b64decode(data["visible"]), np.uint8))[:35]
    assert np.array_equal(bits.reshape(5, 7), visible)


@pytest.mark.slow
def test_the_page_follows_the_track_under_the_pointer(chromium, tmp_path):
    """It opens from disk, without a server."""
    frames, tracks = player_files(tmp_path)  # all points are at (20, 20) in the first of 6 frames and move by (1, 1)
    video = VideoReport("clip", meta(), {"chain": PresetReport(tracks=tracks)}, frames=frames)
    write_report(tmp_path / "report.html", tmp_path / "metrics.csv", [video], ReportOptions(), software_used({}))
    errors = []
    page = chromium.new_page(viewport={"width": 1200, "height": 900})
    page.on("pageerror", errors.append)
    page.on("console", lambda message: errors.append(message.text))
    page.goto((tmp_path / "report.html").as_uri())
    canvas, name = page.locator(".player canvas"), page.locator(".picture output")
    canvas.scroll_into_view_if_needed()
    scale = canvas.bounding_box()["width"] / 64
    for frame, text in ((0, "0"), (5, "")):  # in the last frame the point is elsewhere
        page.locator(".transport input").fill(str(frame))
        canvas.hover(position={"x": 50, "y": 50})
        canvas.hover(position={"x": 20 * scale, "y": 20 * scale})
        assert name.text_content() == text
    assert errors == []


@pytest.mark.slow
def test_the_first_screen_has_the_video_and_its_files(chromium, tmp_path):
    """What somebody wants who has tracked one clip, without ground truth."""
    frames, tracks = player_files(tmp_path)
    (tmp_path / "tracks.csv").write_text("id,t\n")
    (tmp_path / "after-effects").mkdir()
    made = PresetReport(tracks=tracks, table=tmp_path / "tracks.csv", exports=(tmp_path / "after-effects",))
    video = VideoReport("clip", meta(), {"quick": made}, frames=frames)
    write_report(tmp_path / "report.html", tmp_path / "metrics.csv", [video], ReportOptions(), software_used({}))
    page = chromium.new_page(viewport={"width": 1280, "height": 800})
    page.goto((tmp_path / "report.html").as_uri())
    picture = page.locator(".player canvas").bounding_box()
    assert picture["y"] + picture["height"] < 800
    for name in ("tracks.csv", "tracks.npz", "after-effects"):
        link = page.get_by_role("link", name=name)
        assert link.get_attribute("href") == f"./{name}"
        assert link.bounding_box()["y"] < 400


@pytest.mark.slow
def test_a_page_with_scores_opens_playing_all_presets_beside_the_depth_and_the_paint(chromium, tmp_path):
    frames, tracks = player_files(tmp_path)
    atomic.save_npy(tmp_path / "depth.npy", np.full((6, 12, 16), 255, np.uint8))
    for t in range(6):
        Image.new("RGBA", (8, 6), (0, 0, 255, 255)).save(tmp_path / f"{t}.png")
    model = PresetReport(
        metrics(0.8) | {"rendered": True},
        tracks=tracks,
        depth=tmp_path / "depth.npy",
        propagated=tmp_path / "video.mp4",
    )
    video = VideoReport(
        "clip", meta(), {"quick": PresetReport(metrics(0.5), tracks=tracks), "model": model}, frames=frames
    )
    write_report(tmp_path / "report.html", tmp_path / "metrics.csv", [video], ReportOptions(), software_used({}))
    page = chromium.new_page(viewport={"width": 1200, "height": 800})
    page.goto((tmp_path / "report.html").as_uri())
    expect(page.locator(".tabs [aria-pressed=true]")).to_have_text("model")
    for canvas in page.locator(".player canvas").all():
        expect(canvas).to_be_in_viewport(ratio=1)
    colour = "document.querySelector('{} canvas').getContext('2d').getImageData(9, 9, 1, 1).data".format
    page.wait_for_function(f"() => {colour('.depth')}[0] > {colour('.depth')}[2] + 60")  # near is red
    page.wait_for_function(f"() => {colour('[data-layer=paint]')}[2] > 240")
    expect(page.locator("[data-preset] output")).to_have_text(["quick", "model"])
    expect(page.locator(".transport button")).to_have_attribute("aria-label", "Pause")
    expect(page.locator(".tiles")).to_contain_text("rendered scene")


@pytest.mark.slow
def test_the_player_names_the_sources_frame_and_shows_it_through_a_flat_depth(chromium, tmp_path):
    frames, tracks = player_files(tmp_path)
    save_tracks(tracks, replace(load_tracks(tracks), meta={"start": 95, "stride": 2}))
    atomic.save_npy(frames, np.broadcast_to(np.uint8([20, 235]).repeat(32)[:, None], (6, 48, 64, 3)))
    atomic.save_npy(tmp_path / "depth.npy", np.zeros((6, 12, 16), np.uint8))
    model = PresetReport(tracks=tracks, depth=tmp_path / "depth.npy")
    video = VideoReport("clip", meta(), {"model": model}, frames=frames)
    write_report(tmp_path / "report.html", tmp_path / "metrics.csv", [video], ReportOptions(), software_used({}))
    page = chromium.new_page()
    page.goto((tmp_path / "report.html").as_uri())
    expect(page.locator(".transport output")).to_have_text(re.compile(r"frame\s+99$"))
    page.get_by_label("Frame", exact=True).fill("5")
    expect(page.locator(".transport output")).to_have_text("frame 105")
    canvas = "document.querySelector('.depth canvas')"
    blue = f"{canvas}.getContext('2d').getImageData({{}} * {canvas}.width, 9, 1, 1).data[2]".format
    page.wait_for_function(f"() => {blue(0.25)} > 100 && {blue(0.75)} > {blue(0.25)} + 50")


@pytest.mark.slow
def test_the_selected_tab_of_the_depth_is_the_bright_one_in_both_colour_schemes(chromium, tmp_path):
    frames, tracks = player_files(tmp_path)
    atomic.save_npy(tmp_path / "depth.npy", np.zeros((6, 12, 16), np.uint8))
    models = {name: PresetReport(metrics(0.8), tracks=tracks, depth=tmp_path / "depth.npy") for name in ("a", "b")}
    video = VideoReport("clip", meta(), models, frames=frames)
    write_report(tmp_path / "report.html", tmp_path / "metrics.csv", [video], ReportOptions(), software_used({}))
    for scheme in ("light", "dark"):
        page = chromium.new_page(color_scheme=scheme)
        page.goto((tmp_path / "report.html").as_uri())
        tabs = [page.locator(".tabs").get_by_text(name, exact=True) for name in ("a", "b")]
        tabs[1].click()
        other, selected = (np.median(Image.open(io.BytesIO(tab.screenshot())).convert("L")) for tab in tabs)
        assert selected > other + 128


@pytest.mark.slow
def test_on_a_phone_players_are_drawn_before_they_are_seen_and_no_number_is_cut(chromium, tmp_path):
    frames, tracks = player_files(tmp_path)
    results = {
        name: PresetReport(metrics(0.8), tracks=tracks) for name in ("quick", "best", "omnimotion-fast", "chain")
    }
    videos = [VideoReport(f"clip-{n}", meta(), results, frames=frames) for n in range(3)]
    write_report(tmp_path / "report.html", tmp_path / "metrics.csv", videos, ReportOptions(), software_used({}))
    page = chromium.new_page(viewport={"width": 390, "height": 700})
    page.goto((tmp_path / "report.html").as_uri())
    expect(page.locator(".player canvas").last).not_to_be_in_viewport()
    opaque = "(canvas) => canvas.getContext('2d').getImageData(99, 99, 1, 1).data[3]"
    page.wait_for_function(f"() => [...document.querySelectorAll('.player canvas')].every({opaque})")
    assert page.evaluate("[...document.querySelectorAll('.scroll')].filter((e) => e.scrollWidth > e.clientWidth)") == []
    expect(page.locator(".tiles")).to_contain_text("80.0 %accuracy (average Jaccard)")


@pytest.mark.slow_repeats
@pytest.mark.parametrize("damaged", ["tracks", "frames"])
def test_a_damaged_file_is_named_and_hides_only_itself(tmp_path, damaged):
    frames, tracks = player_files(tmp_path)
    other = shutil.copy(tracks, tmp_path / "other.npz")
    file = other if damaged == "tracks" else frames
    file.write_bytes(file.read_bytes()[:200])
    video = VideoReport(
        "clip", meta(), {"a": PresetReport(tracks=other), "b": PresetReport(tracks=tracks)}, frames=frames
    )
    write_report(tmp_path / "report.html", tmp_path / "metrics.csv", [video], ReportOptions(), software_used({}))
    page = (tmp_path / "report.html").read_text()
    assert re.search(f"Warning.*{file.name}", page)
    assert ('data-preset="b"' in page) == (damaged == "tracks")


@pytest.mark.slow
def test_the_files_of_objects_are_linked_and_those_that_a_copy_lacks_are_named(chromium, tmp_path):
    frames, tracks = player_files(tmp_path)
    (tmp_path / "objects/masks").mkdir(parents=True)
    (tmp_path / "objects/objects.csv").write_text("object,t\n")
    for name in ("overlay.mp4", "trails.mp4", "objects/masks/video.mp4"):
        encode(tmp_path / name, np.load(frames), "-c:v", "libx264", "-pix_fmt", "yuv420p")
    made = PresetReport(tracks=tracks, overlay=tmp_path / "overlay.mp4", trails=tmp_path / "trails.mp4")
    video = VideoReport("clip", meta(), {"quick": made}, frames=frames, objects=tmp_path / "objects/masks/video.mp4")
    write_report(tmp_path / "report.html", tmp_path / "metrics.csv", [video], ReportOptions(), software_used({}))
    (tmp_path / "overlay.mp4").unlink()
    page = chromium.new_page()
    page.goto((tmp_path / "report.html").as_uri())
    expect(page.locator(".alert")).to_have_text("These files are missing beside this page, or damaged: overlay.mp4.")
    expect(page.locator(".numbers a")).to_have_text(["objects.csv", "masks", "tracks.npz", "trails.mp4"])
    (tmp_path / "alone").mkdir()
    page.goto(shutil.copy(tmp_path / "report.html", tmp_path / "alone" / "report.html").as_uri())
    for name in ("objects/objects.csv", "objects/masks,", "tracks.npz", "trails.mp4"):
        expect(page.locator(".alert")).to_contain_text(name)
    expect(page.locator(".numbers a, video")).to_have_count(0)
    assert "Objects" not in page.locator("h4").all_text_contents()
    expect(page.get_by_text("Videos of masks and paint")).to_have_count(0)
    expect(page.locator(".player canvas")).to_be_visible()
