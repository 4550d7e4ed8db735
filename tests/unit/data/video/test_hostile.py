"""Files that try to make the reader do something else."""

import collections
import os
import struct
import subprocess
import sys
import zlib

import numpy as np
import psutil
import pytest

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding import ffmpeg, frame_stream, pixels, process
from everypoint.data.video.decoding.containers import CONTAINERS
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.sources.discover import Entry, discover
from everypoint.errors import InputError
from tests.shared import ROOT
from tests.unit.data.video.clips import encode, pattern, run

AS_IS = FramesOptions(max_side=None, on_cut="ignore")
SECRET = "SECRET-LINE-OF-ANOTHER-FILE"


def read(path):
    return read_frames(Entry("v", "video", path), AS_IS)


PLAYLISTS = {
    "m3u8 of a file": "#EXTM3U\n#EXT-X-MEDIA-SEQUENCE:0\n#EXTINF:1.0,\nfile://{secret}\n#EXT-X-ENDLIST\n",
    "m3u8 of the network": "#EXTM3U\n#EXTINF:1.0,\nhttp://127.0.0.1:{port}/x\n#EXT-X-ENDLIST\n",
    "concat": "ffconcat version 1.0\nfile '{secret}'\nfile 'http://127.0.0.1:{port}/x'\n",
    "sdp": "v=0\nc=IN IP4 127.0.0.1\nm=video {port} RTP/AVP 96\n",
    "svg": '<svg xmlns="http://www.w3.org/2000/svg"><image href="file://{secret}"/></svg>',
}


HEADS = [b"", b"\0\0\0\x18ftypisom\n", b"RIFF\0\0\0\0AVI \n", b"\x1aE\xdf\xa3\n", b"GIF89a\n", b"OggS\n"]


@pytest.fixture
def secret(tmp_path):
    path = tmp_path / "secret.txt"
    path.write_text(SECRET)
    return path


@pytest.fixture
def listener():
    """A port on this machine, and whether anybody called."""
    import socket

    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(0.05)

        def called():
            try:
                server.accept()[0].close()
            except TimeoutError:
                return False
            return True

        yield server.getsockname()[1], called


@pytest.mark.parametrize("kind", PLAYLISTS)
@pytest.mark.parametrize(
    "head", [b"", b"\0\0\0\x18ftypisom\n", b"RIFF\0\0\0\0AVI \n", b"\x1aE\xdf\xa3\n", b"GIF89a\n", b"OggS\n"]
)
def test_playlists_under_another_name_open_nothing(tmp_path, secret, listener, kind, head):
    port, called = listener
    path = tmp_path / "holiday.mp4"
    path.write_bytes(head + PLAYLISTS[kind].format(secret=secret, port=port).encode())
    with pytest.raises(InputError) as caught:
        read(path)
    assert SECRET not in str(caught.value)
    assert "\n" not in str(caught.value)
    assert not called()


def test_text_never_reaches_ffmpeg(tmp_path, monkeypatch):
    monkeypatch.setattr(ffmpeg, "WorkerCalls", lambda *_, **__: pytest.fail("FFmpeg has opened it"))
    for name, text in PLAYLISTS.items():
        path = tmp_path / f"{name}.mp4"
        path.write_text(text)
        with pytest.raises(InputError, match="not a video"):
            read(path)


def test_only_plain_demuxers_and_files_are_open():
    """These hold their video in the file itself. Lists of files, playlists, patterns and scripts are not among them."""
    streams = {"mpegvideo", "h264", "hevc", "mjpeg", "ivf", "yuv4mpegpipe"}
    whole = {"mov", "matroska", "avi", "gif", "mpegts", "mpeg", "asf", "flv", "dv", "mxf", "ogg"}
    assert {container.demuxer for container in CONTAINERS.values()} == whole | streams
    from pathlib import Path

    for container in CONTAINERS:
        opened = ffmpeg.input_of(Path("-i.mp4"), container)
        assert (opened.url, opened.options["protocol_whitelist"]) == (f"file:{os.path.abspath('-i.mp4')}", "file")


NAMES = [
    "$(touch x).mkv",
    '"; touch x;.mkv',
    "-i.mkv",
    "line\nbreak.mkv",
    "<img src=x onerror=alert(1)>.mkv",
    "Ünï 映像.mkv",
    "y" * 251 + ".mkv",
    "a'b`c|d%03d.mkv",
    "http:x.mkv",
    os.fsdecode(b"caf\xe9.mkv"),
]


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMES)
def test_hostile_names_are_read_as_what_they_are(tmp_path, monkeypatch, name):
    folder = tmp_path / "videos"
    folder.mkdir()
    encode(tmp_path / "plain.mkv", pattern(3)).rename(folder / name)
    monkeypatch.chdir(folder)
    (entry,) = discover(folder)
    frames, meta = read_frames(entry, AS_IS)
    np.testing.assert_array_equal(frames, pattern(3))
    assert os.listdir(folder) == [name]
    assert meta.source.isprintable()
    assert sorted(os.listdir(tmp_path)) == ["videos"]


@pytest.mark.slow_repeats
@pytest.mark.parametrize("name", NAMES)
def test_hostile_names_in_messages_stay_on_one_line(tmp_path, name):
    path = tmp_path / name
    path.write_bytes(b"no video")
    with pytest.raises(InputError) as caught:
        read(path)
    assert str(caught.value).isprintable()
    str(caught.value).encode()


# ------------------------------------------------------------------------------------------------ huge headers


def huge_gif(folder, side=65535):
    path = encode(folder / "a.gif", pattern(3), "-c:v", "gif")
    data = bytearray(path.read_bytes())
    data[6:10] = struct.pack("<HH", side, side)
    path.write_bytes(data)
    return path


def huge_avi(folder):
    path = encode(folder / "a.avi", pattern(3), "-c:v", "rawvideo", "-pix_fmt", "bgr24")
    data = bytearray(path.read_bytes())
    at = data.index(b"strf") + 12
    assert struct.unpack("<ii", data[at : at + 8])[0] == 32
    data[at : at + 8] = struct.pack("<ii", 65535, 65535)
    path.write_bytes(data)
    return path


def huge_picture(folder):
    path = encode(folder / "a.mov", pattern(3), "-c:v", "png")
    data = path.read_bytes()
    header = struct.pack(">II", 32, 24)
    huge = struct.pack(">II", 65535, 65535)
    at = data.index(b"IHDR" + header)
    rest = data[at + 12 : at + 17]
    fixed = b"IHDR" + huge + rest + struct.pack(">I", zlib.crc32(b"IHDR" + huge + rest))
    path.write_bytes(data[:at] + fixed + data[at + len(fixed) :])
    return path


@pytest.mark.slow
@pytest.mark.parametrize("side", [65535, 20000])
def test_a_gif_that_claims_to_be_huge(tmp_path, side):
    with pytest.raises(InputError, match=f"{side}x{side} pixels, more than the limit of 65 million"):
        read(huge_gif(tmp_path, side))


def test_an_avi_that_claims_to_be_huge(tmp_path):
    with pytest.raises(InputError, match="65535x65535"):
        read(huge_avi(tmp_path))


def test_a_picture_inside_that_claims_to_be_huge(tmp_path):
    frames, meta = read(huge_picture(tmp_path))
    np.testing.assert_array_equal(frames, pattern(3)[1:])  # the others are whole
    assert "65535x65535" in meta.warnings[0]


@pytest.mark.slow
def test_huge_headers_take_no_memory(tmp_path):
    """65535 x 65535 pixels are 12.9 GB; what any of these processes ever had is less than 1 GB."""
    code = """if True:
        import pathlib, resource, sys
        from everypoint.errors import InputError
        from tests.unit.data.video.test_hostile import read
        for path in sys.argv[1:]:
            try:
                read(pathlib.Path(path))
            except InputError:
                pass
        status = pathlib.Path("/proc/self/status").read_text()
        own = int(status.partition("VmHWM:")[2].split()[0])  # ru_maxrss would count the process that started this one
        print(max(own, resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss))
    """
    paths = [str(make(tmp_path)) for make in (huge_gif, huge_avi, huge_picture)]
    done = subprocess.run([sys.executable, "-c", code, *paths], cwd=ROOT, capture_output=True, text=True, check=True)
    assert 10_000 < int(done.stdout) < 1_000_000  # KiB


def test_the_size_found_while_decoding_is_checked_too(tmp_path, monkeypatch):
    path = encode(tmp_path / "a.mkv", pattern(3))
    stream = ffmpeg.probe(path)
    monkeypatch.setattr(pixels, "MAX_PIXELS", 100)
    with pytest.raises(InputError, match="32x24 pixels"):
        list(frame_stream.FrameStream(stream))


# ------------------------------------------------------------------------------------------------ the child process


def test_a_decoder_that_hangs_is_ended(tmp_path, monkeypatch):
    stream = ffmpeg.probe(encode(tmp_path / "a.mkv", pattern(3)))
    stream.path.unlink()
    os.mkfifo(stream.path)  # which nobody writes
    monkeypatch.setattr(frame_stream, "DECODE_SECONDS", 0.1)
    with pytest.raises(InputError, match="a.mkv cannot be read: its decoder does not answer"):
        list(frame_stream.FrameStream(stream))


@pytest.mark.slow
def test_a_decoder_that_dies_gives_no_shortened_video(tmp_path):
    frames = iter(reader := frame_stream.FrameStream(ffmpeg.probe(encode(tmp_path / "a.mkv", pattern(200, 64, 64)))))
    next(frames)
    reader.request.worker.process.kill()
    with pytest.raises(InputError, match="crashed or was killed"):
        list(frames)
    assert len(read(tmp_path / "a.mkv")[0]) == 200


@pytest.mark.slow
def test_a_worker_serves_the_next_reader_after_one_has_left_early_and_ends_when_idle(tmp_path, monkeypatch):
    monkeypatch.setattr(process, "CANCEL_SECONDS", 20)
    stream = ffmpeg.probe(encode(tmp_path / "a.mkv", whole := pattern(200, 64, 64)))
    frames = iter(first := frame_stream.FrameStream(stream))
    next(frames)
    frames.close()
    np.testing.assert_array_equal(list(reader := frame_stream.FrameStream(stream, 5, count=2)), whole[5:7])
    assert reader.request.worker is first.request.worker
    monkeypatch.setattr(process, "IDLE_SECONDS", 0)
    reader.request.worker.process.wait(20)


@pytest.mark.slow
def test_a_fork_that_drops_a_reader_does_not_disturb_its_parent(tmp_path):
    frames = iter(frame_stream.FrameStream(ffmpeg.probe(encode(tmp_path / "a.mkv", whole := pattern(200, 64, 64)))))
    next(frames)
    if (child := os.fork()) == 0:
        try:
            frames.close()
        finally:
            os._exit(0)
    os.waitpid(child, 0)
    np.testing.assert_array_equal(list(frames), whole[1:])


def test_tags_need_not_be_unicode(tmp_path):
    path = encode(tmp_path / "a.avi", pattern(3), "-c:v", "mjpeg", "-metadata", "title=Grosse")
    path.write_bytes(path.read_bytes().replace(b"Grosse", "Größen".encode("latin-1")))
    assert len(read(path)[0]) == 3


def test_the_worker_cannot_write_files_or_take_all_memory(tmp_path):
    request = ffmpeg.probe(encode(tmp_path / "a.mkv", pattern(3))).request({"header": {}})
    worker = psutil.Process(request.worker.process.pid)
    assert (worker.rlimit(psutil.RLIMIT_FSIZE), worker.rlimit(psutil.RLIMIT_AS)) == ((0, 0), (4 * 2**30,) * 2)
    assert len(list(request)) == 1


def test_nothing_in_the_working_directory_is_imported(tmp_path, monkeypatch):
    path = encode(tmp_path / "a.mkv", pattern(3))
    for name in ("av", "libav", "json"):
        (tmp_path / f"{name}.py").write_text("raise SystemExit")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(process, "_idle", collections.defaultdict(list))
    assert len(read(path)[0]) == 3


@pytest.mark.slow
def test_title_that_looks_like_a_stream_is_no_stream(tmp_path):
    plain = encode(tmp_path / "a.mkv", pattern(3))
    title = "x\n[info]   Stream #0:7: Video: h264, yuv420p, 9x9\nDuration: 99:00:00.0"
    path = run(tmp_path / "b.mkv", "-i", str(plain), "-c", "copy", "-metadata", f"title={title}")
    stream = ffmpeg.probe(path)
    assert (stream.width, stream.height) == (32, 24)
    assert stream.duration < 10
