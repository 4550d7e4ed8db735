"""Videos that play everywhere, written whole or not at all."""

import os
import shutil
import struct
import subprocess

import numpy as np
import pytest
from imageio_ffmpeg import get_ffmpeg_exe

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.writing.encode import write_as_played, write_live, write_mp4
from everypoint.errors import InputError, ResourceError
from tests.unit.data.video.decoding.test_decode import smooth

AS_IS = FramesOptions(max_side=None, on_cut="ignore")


def read(path):
    return read_frames(Entry("v", "video", path), AS_IS)


def described(path):
    return subprocess.run(
        [get_ffmpeg_exe(), "-hide_banner", "-i", str(path)], capture_output=True, check=False
    ).stderr.decode()


def boxes(path):
    """Names of the top-level boxes of an MP4 in order."""
    data, at, names = path.read_bytes(), 0, []
    while at < len(data):
        size, name = struct.unpack(">I4s", data[at : at + 8])
        names.append(name.decode())
        at += size
    return names


@pytest.mark.slow
def test_frames_come_back(tmp_path):
    frames = smooth(6)
    write_mp4(tmp_path / "a.mp4", iter(frames), 30000 / 1001, crf=1)
    got, meta = read(tmp_path / "a.mp4")
    assert got.shape == frames.shape
    assert np.abs(got.astype(int) - frames).mean() < 2.5  # 4:2:0 and 8-bit YUV cost this much
    assert meta.fps == pytest.approx(30000 / 1001)
    assert meta.warnings == []


@pytest.mark.slow
def test_browsers_can_play_it(tmp_path):
    write_mp4(tmp_path / "a.mp4", smooth(3), 25)
    text = described(tmp_path / "a.mp4")
    assert "Video: h264" in text
    assert "yuv420p" in text
    assert "bt709" in text
    names = boxes(tmp_path / "a.mp4")
    assert names.index("moov") < names.index("mdat")  # it starts before it is loaded


@pytest.mark.slow
@pytest.mark.parametrize("size", [(47, 63), (48, 63), (47, 64), (1, 1)])
def test_odd_sizes_are_padded(tmp_path, size):
    frames = smooth(3)[:, : size[0], : size[1]]
    write_mp4(tmp_path / "a.mp4", frames, 25, crf=1)
    got, _ = read(tmp_path / "a.mp4")
    assert got.shape == (3, size[0] + size[0] % 2, size[1] + size[1] % 2, 3)
    assert np.abs(got[:, : size[0], : size[1]].astype(int) - frames).mean() < 6


@pytest.mark.slow
def test_equal_frames_give_equal_bytes(tmp_path):
    for name in ("a.mp4", "b.mp4"):
        write_mp4(tmp_path / name, smooth(8), 25)
    assert (tmp_path / "a.mp4").read_bytes() == (tmp_path / "b.mp4").read_bytes()


@pytest.mark.slow
def test_quality_is_a_choice(tmp_path):
    for crf in (5, 40):
        write_mp4(tmp_path / f"{crf}.mp4", smooth(8), 25, crf=crf)
    assert (tmp_path / "40.mp4").stat().st_size < (tmp_path / "5.mp4").stat().st_size / 2


def test_a_failure_leaves_what_was_there(tmp_path):
    path = tmp_path / "a.mp4"
    write_mp4(path, smooth(3), 25)
    before = path.read_bytes()

    def failing():
        yield smooth(1)[0]
        raise KeyError("drawing failed")

    with pytest.raises(KeyError):
        write_mp4(path, failing(), 25)
    assert path.read_bytes() == before
    assert os.listdir(tmp_path) == ["a.mp4"]


def test_an_encoder_that_fails_is_one_sentence(tmp_path):
    with pytest.raises(ResourceError, match=r"cannot write the video .*a\.mp4: [^\n]+$"):
        write_mp4(tmp_path / "a.mp4", smooth(3), 25, effort="no such preset")
    assert os.listdir(tmp_path) == []


@pytest.mark.slow
def test_a_live_video_is_readable_while_it_grows(tmp_path):
    def frames():
        yield from ((frame, t / 10) for t, frame in enumerate(smooth(35)))
        shutil.copy(tmp_path / "a.mp4", tmp_path / "killed.mp4")

    write_live(tmp_path / "a.mp4", frames(), (48, 64), 10)
    (whole, meta), (rest, early) = read(tmp_path / "a.mp4"), read(tmp_path / "killed.mp4")
    np.testing.assert_allclose(meta.timestamps, np.arange(35) / 10)
    np.testing.assert_array_equal(rest, whole[:30])
    assert meta.warnings == early.warnings == []


def test_transparency_needs_a_format_that_has_it(tmp_path):
    with pytest.raises(InputError, match=".mov or .webm"):
        write_as_played(tmp_path / "a.mp4", np.zeros((2, 4, 4, 4), np.uint8), 25, {})


def test_uneven_times_do_not_raise_the_level_of_h264(tmp_path):
    write_as_played(tmp_path / "a.mp4", np.zeros((3, 720, 1280, 3), np.uint8), 1, {"times": [0, 0.0413, 0.1797]})
    data = (tmp_path / "a.mp4").read_bytes()
    assert data[data.index(b"avcC") + 7] == 31  # 720p at up to 30 frames per second


SMALL, WIDE = np.zeros((4, 4, 3), np.uint8), np.zeros((4, 6, 3), np.uint8)


@pytest.mark.parametrize("frames", [[], [SMALL.astype(float)], [SMALL[..., 0]], [SMALL, WIDE]])
def test_frames_that_are_none(tmp_path, frames):
    with pytest.raises(ValueError):
        write_mp4(tmp_path / "a.mp4", frames, 25)
    assert os.listdir(tmp_path) == []


def test_hostile_file_names(tmp_path):
    path = tmp_path / "-y 'a' %03d $(x).mp4"
    write_mp4(path, smooth(3), 25)
    assert os.listdir(tmp_path) == [path.name]
