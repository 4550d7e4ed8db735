"""Frames that are read on demand equal those that are read at once, at a bounded cost."""

import contextlib
import copy
import gc
import math
import subprocess
import sys
import weakref
from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest

from everypoint.base.host import progress
from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding import decode, seek
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.lazy import LazyFrames, open_video
from everypoint.data.video.reader import Reader
from everypoint.data.video.sources.discover import only_entry
from everypoint.errors import InputError
from tests.unit.data.video.clips import encode, run

OPTIONS = FramesOptions(start=3, stride=2, max_side=48, on_cut="ignore")
FORTY = 40 * 32 * 48 * 3 / 1e6  # megabytes of so many frames


def made(folder, name="clip.mp4", keys="50", *output, rate="25"):
    run(folder / name, "-f", "lavfi", "-i", f"testsrc=s=96x64:d=10:r={rate},scroll=h=0.013", "-g", keys, *output)
    entry = only_entry(folder)
    return entry, *read_frames(entry, OPTIONS)


@pytest.fixture(scope="module")
def clip(tmp_path_factory):
    return made(tmp_path_factory.mktemp("clip"))


@pytest.fixture
def started(monkeypatch):
    """The decoders that have been started."""
    runs, start = [], seek.FrameStream
    monkeypatch.setattr(seek, "FrameStream", lambda *args, **named: runs.append(start(*args, **named)) or runs[-1])
    return runs


@pytest.mark.slow
@pytest.mark.parametrize("name", ["clip.mp4", "clip.h264", "%03d.png"])
def test_every_kind_of_index_gives_the_frames_of_the_array(tmp_path, name):
    entry, frames, meta = made(tmp_path, name)
    lazy = LazyFrames(entry, meta, FORTY)
    assert (len(lazy), lazy.shape, lazy.dtype, lazy.ndim) == (len(frames), frames.shape, frames.dtype, 4)
    for index in (
        70,
        -1,
        np.s_[10:90:7],
        [100, 2, 2, -5],
        np.s_[5:5],
        np.s_[7, 3:9],
        np.s_[4:9, 2],
        np.s_[..., 0],
        ([9, 4], [1, 2]),
    ):
        np.testing.assert_array_equal(lazy[index], frames[index], strict=True)
    np.testing.assert_array_equal(list(lazy.every(9, 4)), frames[4::9])
    np.testing.assert_array_equal(np.asarray(copy.deepcopy(lazy)), frames)
    assert (lazy.nbytes, lazy.mean(), (lazy / 255).max()) == (frames.nbytes, frames.mean(), frames.max() / 255)
    with pytest.raises(IndexError):
        lazy[len(frames)]


@pytest.mark.slow
def test_stepping_forwards_starts_one_decoder_even_with_overlapping_windows(clip, started):
    entry, frames, meta = clip
    lazy = LazyFrames(entry, meta, FORTY)
    for t in range(0, len(frames), 20):
        np.testing.assert_array_equal(lazy[t : t + 30], frames[t : t + 30])
    assert len(started) == 1


@pytest.mark.slow
@pytest.mark.parametrize("keys", ["1", "50", "999"])
def test_stepping_backwards_starts_one_decoder_per_block(tmp_path, started, keys):
    entry, frames, meta = made(tmp_path, keys=keys)
    started.clear()  # that of read_frames
    lazy = LazyFrames(entry, meta, FORTY)
    np.testing.assert_array_equal([lazy[t] for t in range(len(frames))[::-1]], frames[::-1])
    assert len(started) <= 2 + len(frames) // 30


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "codec", "rate"),
    [
        ("a.avi", "libx264", "25"),
        ("a.avi", "libx264", "30000/1001"),
        ("a.avi", "mpeg4", "30"),
        ("a.mpg", "mpeg2video", "25"),
    ],
)
def test_files_without_times_of_showing_are_not_decoded_from_their_start(tmp_path, started, name, codec, rate):
    entry, frames, meta = made(tmp_path, name, "24", "-c:v", codec, "-bf", "3", rate=rate)
    started.clear()  # that of read_frames
    for t in (*range(57, 63), len(frames) - 1):  # around a keyframe
        np.testing.assert_array_equal(LazyFrames(entry, meta)[t], frames[t])
    with contextlib.closing(Reader(entry, OPTIONS, FORTY, meta)) as reader:
        assert all(run.seek for run in started[:7])
        np.testing.assert_array_equal(reader[100], frames[100])


def test_two_threads_keep_a_decoder_each(clip, started):
    entry, frames, meta = clip
    lazy = LazyFrames(entry, meta, FORTY / 4)
    with ThreadPoolExecutor(2) as pool:
        found = [list(pool.map(lazy.get, (t, t + 90))) for t in range(30)]
    np.testing.assert_array_equal(found, np.stack([frames[:30], frames[90:120]], axis=1))
    assert len(started) == 2


@pytest.mark.slow
def test_old_frames_and_the_decoder_are_freed_without_the_garbage_collector(clip, started):
    entry, _, meta = clip
    gc.disable()
    try:
        lazy = LazyFrames(entry, meta, FORTY)
        seen = [weakref.ref(lazy[t]) for t in range(100)]
        assert sum(frame() is not None for frame in seen) <= 40
        del lazy
        assert seen[-1]() is None
        assert started[0].request.worker.idle_since < math.inf  # it no longer decodes
    finally:
        gc.enable()


def test_decoding_a_long_video_reports_its_progress(clip, monkeypatch):
    shares = []
    monkeypatch.setattr(decode, "MANY", 100)
    monkeypatch.setattr(progress, "listeners", [shares.append])
    read_frames(clip[0], OPTIONS)
    np.testing.assert_allclose(shares, np.arange(1, 125) / 124)


@pytest.mark.slow
def test_only_long_videos_stay_in_their_file_and_a_changed_one_is_refused(tmp_path):
    entry, frames, meta = made(tmp_path)
    assert isinstance(open_video(entry, OPTIONS)[0], np.ndarray)
    lazy, described = open_video(entry, OPTIONS, frames.nbytes / 2e6)
    assert (type(lazy), described) == (LazyFrames, meta)
    run(entry.path, "-f", "lavfi", "-i", "testsrc=s=96x64:d=10")
    with pytest.raises(InputError, match="changed, moved or deleted"):
        lazy[0]


@pytest.mark.slow
def test_a_script_ends_cleanly_while_a_decoder_is_open(tmp_path):
    script = """
import pathlib, sys
from everypoint.data.video.sources import discover
from everypoint.data.video import lazy
frames, _ = lazy.open_video(discover.only_entry(pathlib.Path(sys.argv[1])), lazy.FramesOptions(), 0)
frames[0]
"""
    video = encode(tmp_path / "a.mkv", np.zeros((60, 256, 256, 3), np.uint8))
    done = subprocess.run([sys.executable, "-c", script, video], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
