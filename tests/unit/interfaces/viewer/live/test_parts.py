"""The sources, the recorder, the session and the server of ``everypoint live``, without a browser."""

import itertools
import threading
import tracemalloc

import cv2
import numpy as np
import pytest
from starlette.testclient import TestClient

import everypoint
from everypoint.__main__ import main
from everypoint.config.applications.exports import FORMATS
from everypoint.config.sections import FramesOptions
from everypoint.errors import InputError, ResourceError
from everypoint.interfaces.viewer.live import recorder, sources
from everypoint.interfaces.viewer.live.server import make_server
from everypoint.interfaces.viewer.live.session import Session
from everypoint.interfaces.viewer.live.sources import Camera, Frame, Playback
from everypoint.stream import Positions
from tests.unit.data.video.clips import LOSSLESS, encode, pattern
from tests.unit.trackers.live.scenes import panning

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
    monkeypatch.setattr(sources, "time", clock := Clock())
    return clock


@pytest.fixture
def camera(monkeypatch, clock):
    """Camera 0 declares no rate, fails once, delivers ``IMAGES`` every 0.1 s, and is unplugged. There is no other."""

    class Capture:
        in_use = False

        def __init__(self, device):
            self.images, self.is_open = iter([None, *IMAGES[..., ::-1]]), device == 0 and not Capture.in_use
            Capture.in_use = True

        def isOpened(self):  # noqa: N802
            return self.is_open

        def get(self, _):
            return -1.0

        def read(self):
            clock.sleep(0.1)
            image = next(self.images, None)
            return image is not None, image

        def release(self):
            Capture.in_use = False

    monkeypatch.setattr(cv2, "VideoCapture", Capture)
    return Camera(0)


def started(folder):
    (made := recorder.Recorder(folder, 25.0, {"video": "clip"})).start()
    return made


def add(recording, number, ids, skipped=(), image=IMAGES[0]):
    """Record a frame in which point n lies at (n, number)."""
    xy = np.float32([(n, number) for n in ids]).reshape(-1, 2)
    found = Positions(np.array(ids, int), xy, np.ones(len(ids), bool), np.ones(len(ids)))
    recording.add_frame(Frame(number, number / 25, image), found, [t / 25 for t in skipped])


def saved(folder):
    return [everypoint.load_tracks(path) for path in sorted(folder.rglob("*.npz"))]


def test_a_file_plays_by_its_time_stamps_and_a_loop_counts_on(tmp_path, clock):
    path = encode(tmp_path / "a.mkv", pattern(4), "-vf", "setpts=N*N", "-fps_mode", "passthrough", *LOSSLESS)
    (source := Playback(path, FramesOptions(start=1), loop=True)).playing.set()
    frames, arrivals = zip(*((frame, clock.now) for frame in itertools.islice(source.frames(), 5)))
    numbers, seconds, images = zip(*frames)
    assert numbers == (1, 2, 3, 4, 5)
    np.testing.assert_allclose(seconds, [0.1, 0.4, 0.9, 1.3, 1.6])
    np.testing.assert_allclose(np.diff(arrivals), np.diff(seconds))
    np.testing.assert_array_equal(images, pattern(4)[[1, 2, 3, 1, 2]])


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
    assert first.visible.tolist() == np.isfinite(first.xy[..., 0]).tolist() == [[1, 0, 0], [0] * 3, [0] * 3, [1] * 3]
    assert (second.meta["skipped_frames"], second.meta["start_time"], resized.frame_size) == ([11], 0.44, (50, 256))


@pytest.mark.slow
def test_the_memory_of_a_recording_is_bounded(tmp_path, monkeypatch):
    monkeypatch.setattr(recorder, "PART_POSITIONS", 20_000)
    recording, peaks = started(tmp_path), []
    tracemalloc.start()
    for t in range(1500):
        add(recording, t, range(t, t + 50))
        if t in (300, 1499):
            peaks.append(tracemalloc.get_traced_memory()[1])
    tracemalloc.stop()
    assert peaks[1] < 1.3 * peaks[0]


@pytest.mark.slow
def test_a_recording_can_be_exported_with_the_frame_numbers_of_its_source(tmp_path):
    add(recording := started(tmp_path), 7, [2])
    add(recording, 10, [2, 3], skipped=[8, 9])
    recording.stop()
    for kind in FORMATS:
        out = tmp_path / kind
        assert main(["export", str(tmp_path / "clip-001/tracks-0001.npz"), str(out), "--format", kind]) == 0
    (track,) = (tmp_path / "nuke").glob("track-2*")
    assert np.loadtxt(track, delimiter=",")[:, 0].tolist() == [8, 11]  # Nuke counts from 1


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

    def in_bursts():
        yield next(frames)
        for count in (2, 3, 1, 1):
            session._worker.submit((idle := threading.Event()).wait)
            yield from itertools.islice(frames, count)
            idle.set()
            session.edit(lambda: None)
            if session.state.frame.number == 6:
                session.edit(session.add, [(100, 80)], 2)
        yield from frames

    camera.frames = in_bursts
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
        ("scheme://", "network streams are not supported"),
        ("0 --loop", "apply only to files"),
        ("0 --grid 0", "grid"),
        ("0 --preset quick", "cannot track a stream"),
        ("0 --record --out text.mp4", "cannot write text.mp4"),
        ("0 --port 70000", "port 70000 cannot be used"),
    ],
)
def test_mistakes_are_explained(tmp_path, monkeypatch, capsys, camera, arguments, message):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("OPENCV_LOG_LEVEL", "OFF")  # so that it is restored
    (tmp_path / "text.mp4").write_text("no video")
    assert main(["live", *arguments.split(), "--no-browser"]) == 1
    assert message in capsys.readouterr().err
