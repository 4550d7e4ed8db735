"""The sources, the recorder, the session and the server of ``everypoint live``, without a browser."""

import itertools
import threading
import tracemalloc
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from types import SimpleNamespace

import cv2
import numpy as np
import pytest
from starlette.testclient import TestClient

import everypoint
from everypoint.__main__ import main
from everypoint.config.applications.exports import FORMATS
from everypoint.config.sections import FramesOptions
from everypoint.data.video.sources.discover import only_entry
from everypoint.errors import InputError, ResourceError
from everypoint.interfaces.viewer.live import kept_video, recorder
from everypoint.interfaces.viewer.live.server import make_server
from everypoint.interfaces.viewer.live.session import Session
from everypoint.interfaces.viewer.live.sources import Camera, Frame, Playback
from everypoint.stream import Positions
from tests.fakes.cameras import Webcam, exposed
from tests.unit.data.video.clips import LOSSLESS, encode, pattern
from tests.unit.trackers.live.scenes import PAN, panning

IMAGES = panning(8)


class Clock:
    """Replaces the module ``time``."""

    now = 100.0

    def perf_counter(self):
        return self.now

    def sleep(self, seconds):
        self.now += seconds


@pytest.fixture
def clock(monkeypatch):
    clock = Clock()
    for module in ("base", "camera", "playback"):
        monkeypatch.setattr(f"everypoint.interfaces.viewer.live.{module}.time", clock)
    return clock


@pytest.fixture
def webcam(monkeypatch, clock):
    """Camera 0 fails once, delivers ``IMAGES``, and is unplugged."""
    monkeypatch.setattr(cv2, "VideoCapture", webcam := Webcam([None, *IMAGES], clock))
    return webcam


@pytest.fixture
def camera(webcam):
    return Camera(0, patience=0)


def in_bursts(session, frames, counts, before=lambda: None):
    """After the first frame, deliver several at a time while the tracker is busy, so that it gets only the last."""
    yield next(frames)
    for count in counts:
        session.edit(lambda: None)
        before()
        session._worker.submit((idle := threading.Event()).wait)
        yield from itertools.islice(frames, count)
        idle.set()
    yield from frames


def started(folder, **options):
    (made := recorder.Recorder(folder, SimpleNamespace(fps=25.0, meta={"video": "clip"}), {}, **options)).start()
    return made


def add(recording, number, ids, skipped=(), image=IMAGES[0]):
    """Record a frame in which point n lies at (n, number)."""
    xy = np.float32([(n, number) for n in ids]).reshape(-1, 2)
    found = Positions(np.array(ids, int), xy, np.ones(len(ids), bool), np.ones(len(ids)))
    recording.add_frame(
        Frame(number, number / 25, image), found, list(map(str, ids)), [Frame(t, t / 25, image) for t in skipped]
    )


def saved(folder):
    return [everypoint.load_tracks(path) for path in sorted(folder.rglob("*.npz"))]


def test_a_file_plays_by_its_time_stamps_and_a_loop_counts_on(tmp_path, clock):
    path = encode(tmp_path / "a.mkv", pattern(4), "-vf", "setpts=N*N", "-fps_mode", "passthrough", *LOSSLESS)
    (source := Playback(path, FramesOptions(start=1), loop=True)).playing.set()
    frames, arrivals = zip(*((frame, clock.now) for frame in itertools.islice(source.frames(), 5)))
    numbers, seconds, images, cuts = zip(*frames)
    assert cuts == (False, False, False, True, False)
    assert numbers == (1, 2, 3, 4, 5)
    np.testing.assert_allclose(seconds, [0.1, 0.4, 0.9, 1.3, 1.6])
    np.testing.assert_allclose(np.diff(arrivals), np.diff(seconds))
    np.testing.assert_array_equal(images, pattern(4)[[1, 2, 3, 1, 2]])


@pytest.mark.slow
def test_points_survive_all_that_a_real_camera_does(tmp_path, webcam, caplog):
    dark_start = [exposed(IMAGES[0], gain) for gain in (0, 0, 0.1, 0.4, 1)]
    stall, unplugged, dimmed = [None] * 8, 20.0, [exposed(image, 0.3) for image in IMAGES[4:6]]  # frame 3 is dropped
    webcam.events = iter([*dark_start, IMAGES[1], *stall, IMAGES[2], *dimmed, unplugged, dark_start[0], *IMAGES[6:]])
    session = Session(Camera(0, patience=30), everypoint.Stream(grid=4), started(tmp_path))
    session.every_frame = True
    session.run()
    (tracks,) = saved(tmp_path)
    assert (webcam.openings, tracks.meta["cuts"], tracks.query_ids.tolist()) == (2, [9], list(map(str, range(12))))
    assert np.flatnonzero(~tracks.visible.all(1)).tolist() == [0, 1, 9]
    assert (tracks.queries[:, 0] == 4).all()  # the first well exposed frame
    np.testing.assert_allclose(tracks.xy[-1], tracks.xy[0] + 7 * PAN, atol=0.5)
    assert np.median(tracks.confidence[-1]) > 0.9
    assert "camera-0 is back after 20." in caplog.text


def test_a_camera_gets_its_mode_each_time_that_it_opens(webcam):
    webcam.events = iter([IMAGES[0], 5.0, IMAGES[1]])
    camera = Camera(0, (1080, 1920), 30)
    assert "uses 1280x720 at 30 frames" in camera.warnings[0]
    assert [frame.image.shape[:2] for frame in itertools.islice(camera.frames(), 2)] == [(720, 1280)] * 2


def test_macos_gets_time_to_ask_for_permission(webcam, clock, monkeypatch, caplog):
    monkeypatch.setattr("platform.system", lambda: "Darwin")
    webcam.absent_until = clock.now + 20
    np.testing.assert_array_equal(next(Camera(0).frames()).image, IMAGES[0])
    assert "Allow it" in caplog.text
    with pytest.raises(InputError, match="camera 1 cannot be opened"):
        Camera(1)


@pytest.mark.slow
def test_a_kept_video_has_the_frames_times_and_queries_of_its_tracks(tmp_path, webcam, monkeypatch, caplog):
    monkeypatch.setattr(recorder, "PART_FRAMES", 3)
    webcam.events, camera = iter([*IMAGES[:4], None, *IMAGES[4:]]), Camera(0, (191, 255), patience=0)
    session = Session(camera, everypoint.Stream(), recorder.Recorder(tmp_path, camera, {}, keeps_video=True))

    def click():
        if number := session.state.frame.number:
            session.edit(session.record, True)
            session.edit(session.add, [(100, 80)], number)

    camera.frames = lambda: in_bursts(session, Camera.frames(camera), (1, 2, 2, 2), click)
    session.run()
    caplog.clear()
    entry, live = only_entry(tmp_path / "camera-0-001"), everypoint.load_tracks(tmp_path / "camera-0-001")
    assert not caplog.text
    again = everypoint.track(entry.path, entry.queries, preset="live")
    assert again.query_ids.tolist() == live.query_ids.tolist() == ["0", "1", "2"]
    assert (again.source_frames.tolist(), live.meta["first_live_frame"]) == (live.source_frames.tolist(), 1)
    np.testing.assert_allclose(again.times, live.times, atol=1e-4)
    np.testing.assert_allclose(again.queries, live.queries)
    np.testing.assert_allclose(again.xy[-1], live.xy[-1], atol=0.5)


def test_a_video_that_cannot_be_written_loses_no_tracks(tmp_path):
    recording = started(tmp_path, keeps_video=True)
    (tmp_path / "clip-001/clip-001.mp4").mkdir()
    with pytest.raises(ResourceError, match="cannot write"):
        add(recording, 0, [1])
        recording.stop()
    assert saved(tmp_path)[0].xy.tolist() == [[[1, 0]]]


@pytest.mark.slow
def test_a_video_repeats_an_image_that_was_dropped(tmp_path, caplog):
    frames = [Frame(t, t / 25, image) for t, image in enumerate([IMAGES[0], kept_video.NO_IMAGE, IMAGES[2]])]
    video = kept_video.KeptVideo(tmp_path / "a.mp4", frames[0], 25, 1)
    for frame in frames:
        video.add(frame)
    video.close()
    tracks = everypoint.track(tmp_path / "a.mp4", [(0, 100, 80)], preset="live")
    np.testing.assert_allclose(tracks.xy[:, 0] - (100, 80), np.outer([0, 0, 2], PAN), atol=0.3)
    assert "repeat the one before" in caplog.text


def test_a_long_recording_is_split_without_a_gap_and_overwrites_nothing(tmp_path, monkeypatch):
    monkeypatch.setattr(recorder, "PART_POSITIONS", 12)
    recording, other = started(tmp_path), started(tmp_path)
    add(recording, 7, [2])
    add(recording, 10, [2, 10, 11], skipped=[8, 9])
    add(recording, 12, [10], skipped=[11])
    add(recording, 13, [10], image=IMAGES[0, :50])
    add(other, 0, [5])
    recording.stop()
    other.start()
    add(other, 1, [])
    other.stop()
    assert sorted(path.name for path in tmp_path.iterdir()) == ["clip-001", "clip-002"]
    first, second, resized, _ = parts = saved(tmp_path)
    assert [part.source_frames.tolist() for part in parts] == [[7, 8, 9, 10], [11, 12], [13], [0]]
    assert first.query_ids.tolist() == ["2", "10", "11"]
    assert first.queries.tolist() == [[0, 2, 7], [3, 10, 10], [3, 11, 10]]
    assert first.visible.tolist() == np.isfinite(first.xy[..., 0]).tolist() == [[1, 0, 0]] * 3 + [[1] * 3]
    assert (second.meta["skipped_frames"], second.meta["start_time"], resized.frame_size) == ([11], 0.44, (50, 256))


def peaks_of_a_long_recording(folder):
    recorder.PART_POSITIONS = 20_000
    recording, peaks = started(folder), []
    tracemalloc.start()
    for t in range(1500):
        add(recording, t, range(t, t + 50))
        if t in (300, 1499):
            peaks.append(tracemalloc.get_traced_memory()[1])
    return peaks


@pytest.mark.slow
def test_the_memory_of_a_recording_is_bounded(tmp_path):
    """It has a process of its own, since tracemalloc also counts the threads and tables of earlier tests."""
    with ProcessPoolExecutor(1, get_context("spawn")) as pool:
        early, late = pool.submit(peaks_of_a_long_recording, tmp_path).result()
    assert late < 1.3 * early


@pytest.mark.slow
def test_a_recording_can_be_exported_with_the_frame_numbers_of_its_source(tmp_path):
    add(recording := started(tmp_path), 7, [2])
    add(recording, 10, [2, 3], skipped=[8, 9])
    recording.stop()
    for kind in FORMATS:
        out = tmp_path / kind
        assert main(["export", str(tmp_path / "clip-001"), str(out), "--format", kind]) == 0
    (track,) = (tmp_path / "nuke").glob("track-2*")
    assert np.loadtxt(track, delimiter=",")[:, 0].tolist() == [8, 9, 10, 11]  # Nuke counts from 1


def test_tracks_that_cannot_be_written_are_kept_for_another_attempt(tmp_path, monkeypatch):
    monkeypatch.setattr(recorder, "PART_FRAMES", 1)
    add(recording := started(tmp_path), 0, [1])
    (obstacle := tmp_path / "clip-001/tracks-0001.npz").mkdir()
    with pytest.raises(ResourceError, match="cannot write"):
        add(recording, 1, [1])
    assert not recording.is_recording
    obstacle.rmdir()
    recording.stop()
    assert saved(tmp_path)[0].xy.tolist() == [[[1, 0]]]


@pytest.mark.slow
def test_a_busy_tracker_skips_frames_and_a_late_click_starts_in_the_frame_that_it_names(tmp_path, camera):
    session, frames = Session(camera, everypoint.Stream(), started(tmp_path)), camera.frames()

    def click():
        if session.state.frame.number == 6:
            session.edit(session.add, [(100, 80)], 2)

    camera.frames = lambda: in_bursts(session, frames, (2, 3, 1, 1), click)
    session.run(lambda: None)
    assert (session.state.tracked, session.state.skipped, session.state.ended) == (5, 3, True)
    assert "camera 0 delivers no frames" in session.state.error
    np.testing.assert_array_equal(session.state.frame.image, IMAGES[7])
    stream = everypoint.Stream()
    for t in (0, 2):
        stream.step(IMAGES[t])
    stream.add([(100, 80)])
    (tracks,) = saved(tmp_path)
    np.testing.assert_array_equal(tracks.xy[6:], [stream.step(image).xy for image in IMAGES[5:]][1:])
    assert (tracks.queries.tolist(), tracks.meta["skipped_frames"]) == ([[2, 100, 80]], [1, 3, 4])
    np.testing.assert_allclose([*tracks.times, tracks.fps], [*np.arange(8) / 10, 10])
    with pytest.raises(InputError, match="no point can start in frame 3"):
        session.edit(session.add, [(100, 80)], 3)


@pytest.mark.slow
def test_a_bug_in_the_tracker_is_reported_and_loses_no_recording(tmp_path, camera, caplog):
    class Failing(everypoint.Stream):
        def step(self, frame):
            return super().step(frame) if self.frame < 0 else 1 / 0

    (session := Session(camera, Failing(grid=2), started(tmp_path))).run(lambda: None)
    assert session.state.ended
    assert "ZeroDivisionError" in caplog.text
    assert len(saved(tmp_path)[0].xy) == 1


@pytest.mark.slow
def test_the_server_has_the_viewers_guards_and_refuses_wrong_values(tmp_path, camera):
    (session := Session(camera, everypoint.Stream(), started(tmp_path))).run(lambda: None)
    client = TestClient(make_server(session, "token", "ticket"), "http://localhost")
    assert [client.get(path).status_code for path in ("/ticket", "/ticket", "/other/state/0")] == [200, 404, 404]
    assert client.get("/token/state/0", headers={"host": "other.invalid"}).status_code == 400
    assert "default-src 'none'" in client.get("/token/").headers["content-security-policy"]
    wrong = [("add", "[[[-1, 5]], 7]"), ("add", "[[[NaN, 5]], 7]"), ("add", "{"), ("remove", "[[9]]"), ("record", "[]")]
    for path, body in wrong:
        assert client.post(f"/token/{path}", content=body).status_code == 400
    assert client.get("/token/state/0").json()["positions"]["ids"] == []


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("1", "camera 1 cannot be opened"),
        ("20240101120000", "write ./20240101120000"),
        ("none.mp4", "none.mp4 does not exist"),
        ("text.mp4", "text.mp4"),
        ("scheme://a:s3cret@", "only addresses with rtsp://"),
        ("rtsp://a:s3cret@", "not valid"),
        ("rtsp://a:1/s3cret@", "ambiguous"),
        ("rtsp:/a:s3cret@", "begin an address with"),
        ("env:EVERYPOINT_UNSET", "contains no address"),
        ("0 --size 720p", "such as 1280x720"),
        ("0 --fps 0", "positive"),
        ("0 --queries none.csv", "no file none.csv"),
        ("0 --no-page --grid 2", "add --json or --record"),
        ("0 --no-page --record", "add --grid or --queries"),
        ("0 --loop", "applies only to files"),
        ("0 --grid 0", "grid"),
        ("0 --preset quick", "cannot track a stream"),
        ("0 --record --out text.mp4", "cannot write text.mp4"),
        ("0 --port 70000", "port 70000 cannot be used"),
    ],
)
def test_mistakes_are_explained(tmp_path, monkeypatch, capsys, webcam, arguments, message):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("OPENCV_LOG_LEVEL", "OFF")  # so that it is restored
    (tmp_path / "text.mp4").write_text("no video")
    assert main(["live", *arguments.split(), "--no-browser"]) == 1
    assert message in (printed := capsys.readouterr().err)
    assert "s3cret" not in printed
