"""Frames read where people look: the same pixels, numbers and times as when the whole video is read."""

import dataclasses
import subprocess
import sys
import threading

import cv2
import numpy as np
import pytest

from everypoint.config.sections import FramesOptions
from everypoint.data.video import reader
from everypoint.data.video.decoding import seek
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.decoding.ffmpeg import probe
from everypoint.data.video.decoding.packets import frame_index
from everypoint.data.video.reader import Reader
from everypoint.data.video.sources.discover import Entry, discover
from everypoint.errors import InputError, ResourceError
from tests.unit.data.video.clips import encode, pattern, run

H264 = ("-c:v", "libx264", "-pix_fmt", "yuv420p", "-g", "10", "-bf", "3", "-threads", "1")
OPEN = (*H264, "-x264-params", "open-gop=1:scenecut=0")
UNEVEN = ("-vf", "settb=1/1000,setpts=N*40+mod(N\\,3)*9", "-fps_mode", "passthrough", "-enc_time_base", "1:1000")
VIDEOS = {
    "constant rate.mp4": H264,
    "variable rate.mp4": (*UNEVEN, *H264),
    "open groups.mp4": OPEN,
    "open groups.mkv": OPEN,
    "hevc.mp4": ("-c:v", "libx265", "-g", "10", "-x265-params", "log-level=none:scenecut=0", "-pix_fmt", "yuv420p"),
    "vp8.webm": ("-c:v", "libvpx", "-g", "10", "-lag-in-frames", "10", "-auto-alt-ref", "1"),
    "each a keyframe.avi": ("-c:v", "mjpeg"),
    "no times.avi": ("-c:v", "mpeg4", "-bf", "2", "-g", "10"),
    "animation.gif": ("-c:v", "gif"),
}
SMALL = 1e-6  # megabytes, so that only the least number of frames is kept


def moving(count=44, height=48, width=64):
    """Frames of a texture that moves and changes, so that every frame differs from all others."""
    soft = cv2.GaussianBlur(pattern(1, height, width + 2 * count)[0], (5, 5), 0)
    return np.stack([soft[:, 2 * t : 2 * t + width] // 2 + 2 * t % 128 for t in range(count)])


def entry(path):
    return Entry("v", "video", path)


def known_early(meta):
    late = "cuts", "signature", "warnings"  # which need a pass through all frames
    return {name: value for name, value in dataclasses.asdict(meta).items() if name not in late}


def assert_same(item, options, megabytes):
    """All frames of an entry, in blocks that are read out of order, are those of ``read_frames``."""
    frames, meta = read_frames(item, options)
    video = Reader(item, options, megabytes)
    try:
        assert known_early(video.meta) == known_early(meta)
        assert len(video) == len(frames)
        for first in np.random.default_rng(0).permutation(range(0, len(frames), 12)):
            for t in range(first, min(first + 12, len(frames))):
                np.testing.assert_array_equal(video[t], frames[t], err_msg=f"frame {t}")
    finally:
        video.close()


@pytest.mark.slow
@pytest.mark.parametrize("name", VIDEOS)
def test_a_video_read_in_any_order(tmp_path, name):
    assert_same(entry(encode(tmp_path / name, moving(), *VIDEOS[name])), FramesOptions(), SMALL)


@pytest.mark.parametrize("name", ["open groups.mkv", "no times.avi"])
@pytest.mark.slow
def test_a_video_that_fits_into_memory(tmp_path, name):
    assert_same(entry(encode(tmp_path / name, moving(), *VIDEOS[name])), FramesOptions(), 100)


@pytest.mark.slow
def test_frames_that_are_never_shown_do_not_count(tmp_path):
    """VP8 stores some that only help to decode others, in packets of their own, when it encodes in two passes."""
    two = (
        "-c:v",
        "libvpx",
        "-b:v",
        "200k",
        "-auto-alt-ref",
        "1",
        "-lag-in-frames",
        "16",
        "-passlogfile",
        f"{tmp_path}/log",
    )
    encode(tmp_path / "first.webm", moving(), *two, "-pass", "1")
    path = encode(tmp_path / "a.webm", moving(), *two, "-pass", "2")
    assert len(frame_index(probe(path)).stamps) == 44
    assert_same(entry(path), FramesOptions(), SMALL)


@pytest.mark.slow
def test_half_pictures_in_packets_of_their_own_are_no_frames(tmp_path, monkeypatch):
    """As some camcorders store them. No encoder that we have does, so a list of packets stands for theirs."""
    interlaced = ("-x264opts", "tff=1", "-flags", "+ildct+ilme")
    path = encode(tmp_path / "a.mp4", moving(12), *H264, *interlaced)
    index = frame_index(probe(path))
    halves = dataclasses.replace(index, stamps=sorted(index.stamps + [stamp + 50_000 for stamp in index.stamps]))
    monkeypatch.setattr(reader, "frame_index", lambda stream: halves)
    assert_same(entry(path), FramesOptions(), 100)


def test_damage_that_only_the_decoder_finds_costs_no_other_frame(tmp_path, monkeypatch):
    """Packets that give no frame are known too late to change the number of frames: the last one stands for them."""
    path = encode(tmp_path / "a.mp4", moving(12), *H264)
    frames, _ = read_frames(entry(path), FramesOptions())
    index = frame_index(probe(path))
    more = dataclasses.replace(index, stamps=index.stamps + [index.stamps[-1] + 100_000 * n for n in (1, 2, 3)])
    monkeypatch.setattr(reader, "frame_index", lambda stream: more)
    video = Reader(entry(path), FramesOptions())
    np.testing.assert_array_equal(video[:], np.concatenate([frames, frames[[-1, -1, -1]]]))
    video.close()


@pytest.mark.slow
def test_a_video_cut_by_an_edit_list(tmp_path):
    path = encode(tmp_path / "a.mp4", moving(), *OPEN)
    trimmed = run(tmp_path / "b.mp4", "-ss", "0.7", "-i", str(path), "-c", "copy")
    assert_same(entry(trimmed), FramesOptions(), SMALL)
    assert len(Reader(entry(trimmed), FramesOptions())) == 37


@pytest.mark.slow
def test_chosen_frames_in_another_size(tmp_path):
    path = encode(tmp_path / "a.mp4", moving(), *H264)
    assert_same(entry(path), FramesOptions(start=3, stride=2, max_frames=19, max_side=40), SMALL)


@pytest.mark.slow
def test_a_rotated_video(tmp_path):
    path = encode(tmp_path / "a.mp4", moving(), *H264)
    turned = run(tmp_path / "b.mp4", "-display_rotation:v:0", "90", "-i", str(path), "-c", "copy")
    assert_same(entry(turned), FramesOptions(max_side=40), 100)


@pytest.mark.slow
def test_images_and_entries_of_tapvid(tmp_path):
    import pickle

    (tmp_path / "images").mkdir()
    for t, frame in enumerate(moving(20)):
        cv2.imwrite(str(tmp_path / "images" / f"{t}.png"), frame)
    points = {"points": np.zeros((1, 20, 2), np.float32), "occluded": np.zeros((1, 20), bool)}
    (tmp_path / "set.pkl").write_bytes(pickle.dumps({"a": {"video": moving(20), **points}}))
    for item in (Entry("v", "images", tmp_path / "images"), *discover(None, tmp_path / "set.pkl")):
        assert_same(item, FramesOptions(start=1, stride=2, max_side=40), SMALL)


@pytest.mark.slow
def test_the_frame_that_is_looked_at_comes_first(tmp_path, monkeypatch):
    monkeypatch.setattr("everypoint.data.video.frame_cache.JUMP", 0)
    began = []
    frames = seek.SeekableVideo.frames
    monkeypatch.setattr(seek.SeekableVideo, "frames", lambda self, first: began.append(first) or frames(self, first))
    video = Reader(entry(encode(tmp_path / "a.mp4", moving(200), *H264)), FramesOptions(), SMALL)
    video[0]
    assert not video.has(150)
    video.look(150)
    video[100]
    assert video.has(150)
    assert began[1:4] == [0, 149, 99]  # the first run is empty; jumps keep the frame before
    assert not video.has(70)
    video.close()


@pytest.mark.slow
def test_frames_leave_memory_and_come_again(tmp_path):
    path = encode(tmp_path / "a.mp4", moving(), *H264)
    video = Reader(entry(path), FramesOptions(), SMALL)
    first = video[0]
    before = first.copy()
    video.look(43)
    for t in range(20, 44):
        video[t]
    assert not video.has(0)
    assert sum(video.has(t) for t in range(44)) <= reader.LEAST
    np.testing.assert_array_equal(video[0], before)
    np.testing.assert_array_equal(first, before)  # what somebody holds stays as it was
    video.close()


@pytest.mark.slow
def test_several_threads_read_at_once(tmp_path):
    path = encode(tmp_path / "a.mp4", moving(), *H264)
    frames, _ = read_frames(entry(path), FramesOptions())
    video, wrong = Reader(entry(path), FramesOptions(), SMALL), []

    def read(first):
        wrong.extend(t for t in range(first, first + 10) if (video[t] != frames[t]).any())

    threads = [threading.Thread(target=read, args=(first,)) for first in (0, 30, 10)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(60)
        assert not thread.is_alive()
    assert wrong == []
    video.close()


@pytest.mark.slow
def test_indices_are_those_of_a_sequence(tmp_path):
    path = encode(tmp_path / "a.mp4", moving(12), *H264)
    for megabytes in (SMALL, 100):
        video = Reader(entry(path), FramesOptions(), megabytes)
        frames, _ = read_frames(entry(path), FramesOptions())
        np.testing.assert_array_equal(video[-1], frames[11])
        for part in (slice(None, None, 5), slice(3, 6), slice(5, 2, -1), slice(4, 4)):
            np.testing.assert_array_equal(video[part], frames[part])
        for outside in (12, -13):
            with pytest.raises(IndexError):
                video[outside]
        video.close()


@pytest.mark.slow
def test_closing_ends_ffmpeg_and_whoever_waits(tmp_path):
    video = Reader(entry(encode(tmp_path / "a.mp4", moving(400), *H264)), FramesOptions(), SMALL)
    video[0]
    child = video._source._run.request.worker
    video.close()
    child.process.wait(10)
    with pytest.raises(ValueError, match="closed"):
        video[300]


def test_what_cannot_be_opened_is_said_at_once(tmp_path, monkeypatch):
    with pytest.raises(InputError, match="cannot be opened"):
        Reader(entry(tmp_path / "missing.mp4"), FramesOptions())
    path = encode(tmp_path / "a.mp4", moving(12), *H264)
    with pytest.raises(InputError, match="start 50"):
        Reader(entry(path), FramesOptions(start=50))
    monkeypatch.setattr("everypoint.data.video.decoding.decode.MAX_FRAMES", 10)
    with pytest.raises(ResourceError, match="more than 10 frames"):
        Reader(entry(path), FramesOptions())


def test_a_broken_image_is_raised_where_a_frame_is_asked_for(tmp_path):
    for t, frame in enumerate(moving(9)):
        cv2.imwrite(str(tmp_path / f"{t}.png"), frame)
    (tmp_path / "5.png").write_bytes((tmp_path / "5.png").read_bytes()[:200])
    video = Reader(Entry("v", "images", tmp_path), FramesOptions())
    assert video[4].shape == (48, 64, 3)
    with pytest.raises(InputError, match=r"5\.png"):
        video[8]


@pytest.mark.slow
def test_importing_is_quick():
    code = "import sys, everypoint.data.video.reader; print(*{'torch', 'scipy'} & set(sys.modules))"
    assert subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout == "\n"
