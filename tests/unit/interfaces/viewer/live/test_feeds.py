"""``everypoint live`` between other programs: network cameras and pipes in, lines of JSON out."""

import contextlib
import itertools
import json
import os
import re
import signal
import subprocess
import sys
import traceback

import numpy as np
import psutil
import pytest

import everypoint
from everypoint.data.video.decoding import feed
from everypoint.errors import InputError
from everypoint.interfaces.viewer.live import base, network
from everypoint.interfaces.viewer.live.json_lines import LineWriter
from everypoint.interfaces.viewer.live.network import NetworkSource
from everypoint.interfaces.viewer.live.pipe import Pipe
from tests.fakes.cameras import FPS, PASSWORD, USER, FileServer, MjpegCamera, RtspCamera
from tests.shared import ROOT
from tests.unit.data.video.clips import encode
from tests.unit.interfaces.viewer.live.test_parts import Clock
from tests.unit.trackers.live.scenes import sliding

FRAMES = sliding(24, 0.5)
H264 = "-c:v", "libx264", "-pix_fmt", "yuv420p", "-crf", "15"
each_camera = pytest.mark.parametrize("kind", [MjpegCamera, RtspCamera])


@contextlib.contextmanager
def command(folder, *arguments, **environment):
    """The command without a page, in a process group of its own, as a shell starts it."""
    line = [sys.executable, "-m", "everypoint", "live", *arguments, "--json", "--no-page"]
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    environment = os.environ | {"PYTHONPATH": str(ROOT)} | environment
    before = signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job passes on that it ignores it
    with subprocess.Popen(line, cwd=folder, env=environment, process_group=0, **pipes) as process:
        signal.signal(signal.SIGINT, before)
        try:
            yield process
        finally:
            process.kill()


def line_of_frame(process, number):
    return next(line for line in map(json.loads, process.stdout) if line["frame"] >= number)


@pytest.mark.slow
@each_camera
def test_points_keep_their_ids_when_the_server_restarts_and_ctrl_c_saves_the_video(tmp_path, kind):
    (tmp_path / "points.csv").write_text("t,x,y,id\n0,100,80,nose\n5,150,120,tail\n")
    server = kind(kind.encoded(FRAMES[:12], tmp_path))
    options = "env:CAMERA", "--queries", "points.csv", "--record", "--keep-video", "--reconnect", "600"
    with command(tmp_path, *options, CAMERA=server.address) as process:
        with server:
            before = line_of_frame(process, 11)
        messages = process.stderr.readline()
        assert b"reconnecting" in messages
        with kind(kind.encoded(FRAMES[12:], tmp_path), server.port):
            after = line_of_frame(process, 23)
        os.killpg(process.pid, signal.SIGINT)
        messages += process.stderr.read()
        assert process.wait() == 0, messages
    for line in (before, after):
        assert [(point["id"], point["visible"]) for point in line["points"]] == [("nose", True), ("tail", True)]
        truth = np.array([(100, 80), (152.5, 120)]) - (line["frame"] / 2, 0)
        np.testing.assert_allclose([(point["x"], point["y"]) for point in line["points"]], truth, atol=0.5)
    (folder,) = (tmp_path / "recordings").iterdir()
    tracks = everypoint.load_tracks(folder)
    assert (tracks.query_ids.tolist(), tracks.meta["cuts"]) == (["nose", "tail"], [12])
    assert (folder / f"{folder.name}.mp4").exists()
    assert "s3cret" not in f"{messages} {folder} {tracks.meta} {[path.read_bytes() for path in folder.iterdir()]}"


@pytest.mark.slow
@each_camera
def test_the_password_is_in_no_error_and_no_command_line(tmp_path, monkeypatch, kind):
    monkeypatch.setattr(network, "time", Clock())
    with kind(itertools.cycle(kind.encoded(FRAMES, tmp_path))) as server:
        with pytest.raises(InputError, match="401 Unauthorized") as refusal:
            next(NetworkSource(server.address.replace(USER, "guest")).frames())
        unescaped = f"{kind.scheme}://{USER}:{PASSWORD}@127.0.0.1:{server.port}/"
        with contextlib.closing((source := NetworkSource(unescaped)).frames()) as frames:
            *_, before, last = itertools.islice(frames, 12)
            assert "s3cret" not in str(psutil.Process(source._feed._request.worker.process.pid).cmdline())
    assert "s3cret" not in "".join(traceback.format_exception(refusal.value))
    if kind is RtspCamera:  # the frames came all at once, but have the camera's times
        assert (last.seconds - before.seconds, source.fps) == pytest.approx((1 / FPS, FPS), abs=1e-5)


@pytest.mark.slow
@each_camera
def test_a_stream_that_falls_behind_is_dropped(tmp_path, monkeypatch, kind):
    monkeypatch.setattr(network, "time", clock := Clock())
    monkeypatch.setattr(feed, "time", clock)
    with kind(itertools.cycle(kind.encoded(FRAMES, tmp_path))) as server, pytest.raises(InputError, match="too late"):
        for _ in itertools.islice(NetworkSource(server.address, patience=0).frames(), 2000):
            clock.sleep(0.5)


@pytest.mark.slow
def test_a_file_on_a_web_server_plays_once_at_its_pace_and_a_page_is_refused(tmp_path, monkeypatch):
    monkeypatch.setattr(network, "time", clock := Clock())
    with FileServer(encode(tmp_path / "a.mkv", FRAMES[:5]).read_bytes()) as server:
        arrivals = [clock.now for _ in NetworkSource(server.address, patience=0).frames()]
    np.testing.assert_allclose(np.diff(arrivals), [0.1] * 4)
    with FileServer(b"<html>") as server, pytest.raises(InputError, match="not a web page"):
        next(NetworkSource(server.address).frames())


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    ("name", "codec", "fps"),
    [
        ("a.ts", H264, None),
        ("a.mkv", H264, None),
        ("a.y4m", ("-pix_fmt", "yuv420p"), None),
        ("a.h264", H264, 10),
        ("a.mjpeg", ("-q:v", "2"), 10),
    ],
)
def test_a_pipe_delivers_all_frames_with_their_times(tmp_path, monkeypatch, name, codec, fps):
    monkeypatch.setattr(base, "time", Clock())
    images = FRAMES[::3]
    frames = list((pipe := Pipe(encode(tmp_path / name, images, *codec), fps)).frames())
    np.testing.assert_allclose([*(frame.seconds for frame in frames), pipe.fps], [*np.arange(8) / 10, 10])
    assert [np.abs(images - frame.image.astype(int)).mean((1, 2, 3)).argmin() for frame in frames] == list(range(8))


@pytest.mark.slow
def test_the_command_ends_with_its_pipe_and_the_manuals_program_reads_it(tmp_path):
    (tmp_path / "points.csv").write_text("T;X;Y;ID\n0;100,5;80;0\n")
    with command(tmp_path, "-", "--every-frame", "--grid", "1", "--queries", "points.csv") as process:
        output, _ = process.communicate(encode(tmp_path / "a.mkv", FRAMES[:6]).read_bytes())
    lines = list(map(json.loads, output.splitlines()))
    assert (process.returncode, [(of["frame"], of["time"]) for of in lines]) == (0, [(t, t / 10) for t in range(6)])
    assert [(point["id"], round(point["x"])) for point in lines[1]["points"]][1:] == [("0", 100)]
    assert lines[0]["points"][0]["id"] == "new-0"
    program = re.search(r"```python\n(import json.*?)```", (ROOT / "docs/live.md").read_text(), re.DOTALL)[1]
    printed = subprocess.run([sys.executable, "-c", program], input=output, capture_output=True, check=True).stdout
    assert len(printed.splitlines()) == 12


@pytest.mark.slow
def test_a_reader_that_leaves_ends_the_command_and_loses_no_recording(tmp_path):
    with command(tmp_path, encode(tmp_path / "a.mkv", FRAMES), "--loop", "--grid", "2", "--record") as process:
        line_of_frame(process, 1)
        process.stdout.close()
        assert process.wait() == 0
    assert len(everypoint.load_tracks(tmp_path / "recordings/a-001").xy) > 1


def test_a_slow_reader_misses_old_lines_but_gets_whole_ones_and_the_newest(caplog):
    theirs, ours = os.pipe()
    (writer := LineWriter(ours)).start(pytest.fail)
    for number in range(1000):  # far more than a pipe holds
        writer.put(b"%5000d\n" % number)
    with open(theirs, "rb") as pipe:
        lines = list(itertools.takewhile(lambda line: int(line) < 999, pipe))
    writer.close()
    os.close(ours)
    assert len(lines) < 300
    assert (lines, set(map(len, lines))) == (sorted(lines), {5001})
    assert caplog.text.count("too slow") == 1
