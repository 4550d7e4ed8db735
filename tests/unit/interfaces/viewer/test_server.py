"""The server: what it shows, what it writes, and whom it refuses."""

import base64
import io
import os
import sys
import time
import urllib.parse
import zipfile

import cv2
import numpy as np
import pytest
from starlette.testclient import TestClient

from everypoint import api
from everypoint.base.artifacts import atomic
from everypoint.config.applications.exports import FORMATS
from everypoint.errors import InputError, ResourceError
from everypoint.interfaces.viewer.server import make_server
from everypoint.interfaces.viewer.tracking import improving
from everypoint.interfaces.viewer.videos import find_videos
from tests.unit.interfaces.viewer import made

POINT = {"id": "nose", "places": [{"t": 2, "x": 20.5, "y": 10.25, "visible": True}]}
CORRECTED = {"id": "nose", "places": [*POINT["places"], {"t": 5, "x": 40, "y": 12, "visible": True}]}
HIDDEN = {"id": "a", "places": [*POINT["places"], {"t": 4, "x": None, "y": None, "visible": False}]}


@pytest.fixture(autouse=True)
def _quick(monkeypatch):
    monkeypatch.setattr(improving, "Clip", made.Moving)
    monkeypatch.setattr("everypoint.pipeline.clip.clip.torch_device", lambda _: "cpu")  # without the import of torch


def client(path, **options) -> TestClient:
    """A browser on this machine that knows the token."""
    return TestClient(
        make_server(find_videos(path), "token", open_video=made.open_here),
        base_url="http://127.0.0.1:1/token/",
        **options,
    )


def state_of(browser, **sent) -> dict:
    """The answer to a tab that sends an edit or a command, or only asks for news."""
    return browser.post("videos/0/document", json=sent).json()


def put(browser, *items, **more) -> dict:
    """Add items to the document, or replace those of the same names."""
    present = dict(state_of(browser)["items"])
    keys = [f"{item['kind']}:{item['name']}" for item in items]
    return state_of(
        browser, changes=[[key, present.get(key), item] for key, item in zip(keys, items, strict=True)], **more
    )


def idle(browser, tool) -> dict:
    """The state, as soon as the tool of "objects" or "paint" has nothing to do."""
    while (state := state_of(browser))[tool]["busy"]:
        time.sleep(0.01)
    return state


def item_of(point) -> dict:
    return {"kind": "point", "name": point["id"], "places": point["places"]}


def save(browser, *points) -> dict:
    return put(browser, *map(item_of, points), command="save")


def follow(browser, point, **within) -> dict:
    """Ask for a point's track as the page does, until it is final or has failed. Returns all that is known then."""
    asked, have = {"t": 0, **within}, 0
    while True:
        answer = browser.post("videos/0/follow", json=asked | {"points": [point | {"have": have}]}).json()
        if answer["error"]:
            return answer
        if answer["done"]:
            return browser.post("videos/0/follow", json=asked | {"points": [point]}).json()
        have = answer["points"][0]["have"] if answer["points"] else have


def on_screen(browser, point, **within) -> np.ndarray:
    """The final positions [T, 2] of a point as the page gets them; NaN in other frames."""
    xy = np.full((made.FRAMES, 2), np.nan)
    for piece in follow(browser, point, **within)["points"][0]["pieces"]:
        if piece["final"]:
            found = positions(piece | {"size": (made.HEIGHT, made.WIDTH), "frames": piece["count"]})
            xy[piece["first"] : piece["first"] + piece["count"]] = found[:, 0]
    return xy


@pytest.fixture
def results(tmp_path):
    """The results of one video whose source is there."""
    return made.make_results(tmp_path / "results", "clip", made.make_video(tmp_path / "videos" / "clip"))


def positions(data) -> np.ndarray:
    """Positions [T, N, 2] of tracks as the page gets them."""
    height, width = data["size"]
    steps = np.frombuffer(base64.b64decode(data["positions"]), "<u2").reshape(data["frames"], -1, 2)
    return (steps / 21845 - 1) * [width, height]


# ------------------------------------------------------------------------------------------------------ safety


@pytest.mark.slow
def test_without_the_token_there_is_nothing(results):
    browser = client(results)
    for address in ("/", "/videos", "/page/main.js", "/token", "/tokenx/videos", "/TOKEN/videos"):
        assert browser.get(f"http://127.0.0.1:1{address}", follow_redirects=False).status_code in (404, 307)
    assert browser.get("videos").status_code == 200


@pytest.mark.slow_repeats
@pytest.mark.parametrize("host", ["example.org", "example.org:1", "127.0.0.1.example.org", "0.0.0.0", ""])
def test_another_host_is_refused(results, host):
    """A page elsewhere could point its own name at this machine."""
    assert client(results).get("videos", headers={"Host": host}).status_code == 400


@pytest.mark.parametrize(
    "address",
    [
        "page/..%2fserver.py",
        "page/%2e%2e/server.py",
        "page/../server.py",
        "page/..%5cserver.py",
        "page//etc/passwd",
        "videos/0/results/..%2f..%2fframes",
        "videos/0/results/quick%00",
        "videos/1",
        "videos/-1",
        "videos/0/frames/12.png",
        "videos/0/frames/1.npy",
    ],
)
def test_nothing_outside_is_served(results, address):
    assert client(results).get(address).status_code == 404


@pytest.mark.slow
def test_every_answer_forbids_other_scripts_and_frames(results):
    for address in ("", "page/main.js", "videos", "videos/0/results/none"):
        headers = client(results).get(address).headers
        assert "default-src 'none'" in headers["Content-Security-Policy"]
        assert "unsafe" not in headers["Content-Security-Policy"]
        assert headers["Referrer-Policy"] == "no-referrer"
        assert headers["X-Content-Type-Options"] == "nosniff"


def test_values_that_do_not_fit_are_refused(results):
    browser = client(results)
    for points in ("", "[]x", '[{"id": "a"}]', '[{"id": "", "places": []}]', '[{"id": "a", "places": [{"t": -1}]}]'):
        answer = browser.post("videos/0/python", content=f'{{"points": {points}}}')
        assert answer.status_code == 400
        assert "reload" in answer.json()["error"]


# ----------------------------------------------------------------------------------------------------- looking


def test_frames_are_exact(results):
    picture = client(results).get("videos/0/frames/7.png").content
    shown = cv2.cvtColor(cv2.imdecode(np.frombuffer(picture, np.uint8), cv2.IMREAD_COLOR), cv2.COLOR_BGR2RGB)
    assert np.array_equal(shown, made.frames()[7])


def test_results_come_with_their_truth(results):
    browser = client(results)
    browser.get("videos/0/frames/0.jpg")  # waits until the video is open
    about = browser.get("videos/0").json()
    assert about["presets"] == [{"name": "quick", "score": 0.5}]
    assert (about["frames"], about["size"]) == (made.FRAMES, [made.HEIGHT, made.WIDTH])
    tracks, truth = browser.get("videos/0/results/quick").json(), browser.get("videos/0/truth").json()
    assert tracks["ids"] == ["strided-0-0", made.HOSTILE]
    assert tracks["truth"] == [0, -1]
    assert np.abs(positions(tracks)[5, 0] - [32 + 5 * made.STEP, 24]).max() < 0.002
    assert np.abs(positions(truth) - [32, 24]).max() < 0.002


@pytest.mark.slow
def test_looking_at_results_prepares_no_tracker(results, monkeypatch):
    """It would take minutes, and weights that may not be there."""
    monkeypatch.setattr(improving, "Clip", None)
    browser = client(results)
    for address in ("frames/0.jpg", "results/quick", "truth", "opening", ""):
        assert browser.get(f"videos/0/{address}".rstrip("/")).status_code == 200
    assert browser.get("videos/0").json()["stage"] == "ready"


def test_a_tracker_that_cannot_be_prepared_is_tried_again(results, monkeypatch):
    def fail(*_):
        raise ResourceError("there is no network")

    browser = client(results)
    with monkeypatch.context() as broken:
        broken.setattr(made.Moving, "answer_in_parts", fail)
        assert follow(browser, POINT)["error"] == "there is no network."
    assert browser.get("videos/0").json()["stage"] == "ready"
    assert follow(browser, CORRECTED)["done"]


def test_every_pixel_of_a_frame_is_followed(results):
    browser = client(results)
    assert browser.get("videos/0/dense/3").json() is None
    picture = browser.get("videos/0/dense/3/5.png").content
    assert cv2.imdecode(np.frombuffer(picture, np.uint8), cv2.IMREAD_UNCHANGED)[-1, -1, 3] == 255
    assert browser.get("videos/0/dense/12").status_code == browser.get("videos/0/dense/3/12.png").status_code == 404


def test_dense_tracks_of_results_are_kept(results, monkeypatch):
    """The next start shows them without a tracker, but only on the frames that they were made of."""
    file, address = results / "clip" / "dense" / "quick-3.npz", "videos/0/dense/3/5.png"
    first = client(results).get(address).content
    written = file.stat().st_mtime_ns
    with monkeypatch.context() as without:
        without.setattr(improving, "Clip", None)
        assert client(results).get(address).content == first
    for damaged in (False, True):
        described = results / "clip" / "frames" / "video.json"
        atomic.write_json(described, atomic.read_json(described) | {"source_hash": "cd"})  # that of another source
        if damaged:
            file.write_bytes(b"")
        assert client(results).get(address).content == first
        assert file.stat().st_mtime_ns > written
        written = file.stat().st_mtime_ns


@pytest.mark.slow
def test_dense_tracks_are_shown_where_they_cannot_be_kept(results, tmp_path):
    (results / "clip" / "dense").write_text("no folder")
    assert client(results).get("videos/0/dense/3").status_code == 200
    before = sorted(tmp_path.rglob("*"))
    assert client(tmp_path / "videos").get("videos/0/dense/3").status_code == 200
    assert sorted(tmp_path.rglob("*")) == before


def test_a_video_that_cannot_be_read_is_explained(tmp_path):
    (tmp_path / "broken.mp4").write_bytes(b"no video")
    browser = client(tmp_path / "broken.mp4")
    while (state := browser.get("videos/0").json())["stage"] == "reading":
        time.sleep(0.01)
    assert state["stage"] == "failed"
    assert "broken.mp4" in state["error"]
    assert browser.get("videos/0/frames/0.jpg").json() == {"error": state["error"]}


def test_an_empty_or_missing_folder_is_explained(tmp_path):
    for path in (tmp_path, tmp_path / "none"):
        with pytest.raises(InputError):
            find_videos(path)


# --------------------------------------------------------------------------------------- points and corrections


def test_a_point_is_tracked_through_its_corrections(results):
    browser = client(results)
    plain, corrected = (on_screen(browser, point) for point in (POINT, CORRECTED))
    assert np.abs(plain[:, 0] - (20.5 + made.STEP * (np.arange(made.FRAMES) - 2))).max() < 0.002
    assert np.abs(corrected[5] - [40, 12]).max() < 0.002


@pytest.mark.slow
def test_points_are_written_only_when_they_are_saved(results, tmp_path):
    browser, file = client(results), tmp_path / "videos" / "clip.queries.csv"
    put(browser, item_of(CORRECTED))
    follow(browser, CORRECTED)
    browser.post("videos/0/export", json={"kind": "csv", "preset": None, "points": [CORRECTED]})
    before = sorted(tmp_path.rglob("*"))
    assert not file.exists()
    assert state_of(browser, command="save")["saved"] == [file.name]
    assert sorted(tmp_path.rglob("*")) == sorted([*before, file])
    again = client(results)  # a new start
    assert dict(state_of(again)["items"])["point:nose"] == item_of(CORRECTED)
    state_of(again, changes=[["point:nose", item_of(CORRECTED), None]], command="save")
    assert not file.exists()


@pytest.mark.slow
def test_a_tab_learns_the_points_that_the_workflow_has_tracked(results):
    save(client(results), CORRECTED, HIDDEN)
    made.track_saved(results, {})
    save(client(results), POINT)
    assert client(results).get("videos/0/opening").json()["made"] == [CORRECTED, HIDDEN]


def test_a_hidden_mark_keeps_its_missing_place(results):
    save(client(results), HIDDEN)
    assert dict(state_of(client(results))["items"])["point:a"] == item_of(HIDDEN)


def test_the_browser_is_sent_to_an_address_that_works_once(results):
    browser = TestClient(make_server(find_videos(results), "token", "ticket"), base_url="http://127.0.0.1:1")
    first = browser.get("/ticket", follow_redirects=False)
    assert first.headers["location"] == "/token/"
    assert browser.get("/ticket").status_code == 404


def test_results_open_when_their_images_were_deleted(results, tmp_path):
    for image in (tmp_path / "videos" / "clip").iterdir():
        image.unlink()
    assert "Not saved" in save(client(results), POINT)["error"]


def test_a_folder_whose_name_is_no_text_is_saved_beside(tmp_path):
    video = made.make_video(tmp_path / "clip").rename(tmp_path / os.fsdecode(b"caf\xe9"))
    browser = client(video)
    browser.get("videos/0/frames/0.jpg")
    assert browser.get("videos/0").json()["file"].endswith("caf\\udce9.queries.csv")
    assert save(browser, POINT)["saved"]
    assert video.with_name(f"{video.name}.queries.csv").is_file()


def test_points_without_a_source_cannot_be_saved(tmp_path):
    browser = client(made.make_results(tmp_path, "clip"))
    assert "cannot be saved" in save(browser, POINT)["error"]


# ---------------------------------------------------------------------------------------------------- take away


@pytest.mark.slow
@pytest.mark.parametrize("kind", FORMATS)
def test_every_format_is_exported(results, kind):
    answer = client(results).post("videos/0/export", json={"kind": kind, "preset": None, "points": [POINT]})
    name = urllib.parse.unquote(answer.headers["X-File-Name"])
    if FORMATS[kind].per_track:
        assert name == f"clip-quick-{kind}.zip"
        assert zipfile.ZipFile(io.BytesIO(answer.content)).namelist() == ["track-nose.txt"]
    else:
        assert name.endswith(FORMATS[kind].suffix)
        assert answer.content


def test_curves_and_a_surface_are_measured(results):
    tail = {"id": "tail", "places": [POINT["places"][0] | {"x": 23.5, "y": 14.25}]}
    asked = {"points": [POINT, tail], "curves": [{"ids": ["nose", "tail"], "what": "distance"}]}
    asked["measure"] = {"scale": {"points": [[0, 0], [10, 0]], "lengths": [1], "unit": "cm"}}
    corners = [[10, 5], [30, 5], [30, 20], [10, 20]]
    asked["plane"] = {"ids": ["nose", "tail"], "frame": 2, "corners": corners}
    found = client(results).post("videos/0/study", json=asked).json()
    (curve,) = found["curves"]
    distances, pins = (np.frombuffer(base64.b64decode(of), "<f4") for of in (curve["value"], found["plane"]["pin"]))
    assert (distances[2], curve["unit"]) == (pytest.approx(0.5), "cm")
    np.testing.assert_allclose(pins.reshape(-1, 4, 2)[2], corners, atol=1e-3)


def test_stmaps_of_a_frame_are_exported(results, monkeypatch):
    answer = client(results).post("videos/0/dense/3/stmaps")
    assert answer.headers["X-File-Name"] == "clip-stmap-3.zip"
    names = zipfile.ZipFile(io.BytesIO(answer.content)).namelist()
    assert sorted(names) == [f"stmap.{number:04d}.exr" for number in range(1, made.FRAMES + 1)]
    monkeypatch.setitem(sys.modules, "OpenEXR", None)
    monkeypatch.setattr(improving, "Clip", None)  # it is refused before pixels are tracked
    refused = client(results).post("videos/0/dense/4/stmaps")
    assert (refused.status_code, "OpenEXR" in refused.json()["error"]) == (400, True)


@pytest.mark.slow
def test_tracks_of_a_preset_are_exported(results):
    table = client(results).post("videos/0/export", json={"kind": "csv", "preset": "quick", "points": []}).text
    assert len(table.splitlines()) == 1 + 2 * made.FRAMES


@pytest.mark.slow
@pytest.mark.parametrize("point", [POINT, CORRECTED])
def test_the_python_code_gives_the_same_tracks(tmp_path, point, monkeypatch):
    """The code runs, with the cheap tracker in place of the real one."""
    monkeypatch.setattr(api, "Clip", made.Moving)
    video = made.make_video(tmp_path / 'it\'s <a> "clip"')
    browser = client(video)
    names: dict = {}
    exec(browser.post("videos/0/python", json={"points": [point]}).text, names)
    assert np.abs(names["tracks"].xy[:, 0] - on_screen(browser, point)).max() < 0.002
