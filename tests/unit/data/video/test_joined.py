"""Recordings joined end to end, whose time stamps restart: a jump gives the frames of a sequential read."""

import contextlib

import numpy as np
import pytest

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.decoding.ffmpeg import probe
from everypoint.data.video.decoding.packets import frame_index, index_of
from everypoint.data.video.lazy import LazyFrames
from everypoint.data.video.reader import Reader
from tests.unit.data.video.clips import encode, run
from tests.unit.data.video.test_reader import H264, SMALL, assert_same, entry, moving

MPEG2 = ("-c:v", "mpeg2video", "-g", "10", "-bf", "2")
# Without this flag the last packet of the first recording counts as corrupt, which alone rules out jumps.
MARKED = (*H264, "-mpegts_flags", "initial_discontinuity")
THEORA = ("-c:v", "libtheora", "-q:v", "10")
OPTIONS = FramesOptions(on_cut="ignore")
slow = pytest.mark.slow


def joined(folder, suffix, codec, start):
    """Two recordings of 2.4 s in one file. The clock of the second starts at ``start`` seconds."""
    first, second = np.split(moving(120), 2)
    parts = [
        encode(folder / f"a.{suffix}", first, *codec, fps="25"),
        encode(folder / f"b.{suffix}", 255 - second, *codec, "-output_ts_offset", str(start), fps="25"),
    ]
    (folder / f"joined.{suffix}").write_bytes(b"".join(part.read_bytes() for part in parts))
    return entry(folder / f"joined.{suffix}")


def assert_jumps_are_right(item, numbers, options=OPTIONS):
    frames, meta = read_frames(item, options)
    lazy = LazyFrames(item, meta)
    assert [t for t in numbers if (next(lazy.read([t])) != frames[t]).any()] == []


@pytest.mark.parametrize(
    ("suffix", "codec", "start"),
    [
        ("vob", MPEG2[:4], 0),
        pytest.param("mpg", MPEG2, 0, marks=slow),
        pytest.param("mpg", MPEG2, 2.3, marks=slow),
        pytest.param("ts", MARKED, 0, marks=slow),
        pytest.param("m2ts", MARKED, 0, marks=slow),
    ],
)
@pytest.mark.slow
def test_a_jump_stays_in_its_recording(tmp_path, suffix, codec, start):
    assert_jumps_are_right(joined(tmp_path, suffix, codec, start), (15, 55, 75))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("suffix", "codec", "second"),
    [
        ("ts", H264, ()),
        pytest.param("ts", MPEG2, ("-output_ts_offset", "100"), marks=slow),
        pytest.param("m2ts", H264, (), marks=slow),
        pytest.param("vob", MPEG2[:4], ("-output_ts_offset", "100"), marks=slow),
        ("ogv", THEORA, ("-q:v", "3")),
        pytest.param("ogv", THEORA, ("-output_ts_offset", "2.4"), marks=slow),
    ],
)
def test_joined_recordings_have_the_frames_of_both(tmp_path, suffix, codec, second):
    a, b = np.split(moving(120), 2)
    parts = encode(tmp_path / f"a.{suffix}", a, *codec, fps="25"), tmp_path / f"b.{suffix}"
    encode(parts[1], 255 - b, *codec, *second, fps="25")
    (path := tmp_path / f"joined.{suffix}").write_bytes(b"".join(part.read_bytes() for part in parts))
    frames, meta = read_frames(entry(path), OPTIONS)
    assert np.array_equal(frames, np.concatenate([read_frames(entry(part), OPTIONS)[0] for part in parts]))
    assert meta.frames == 120
    assert not any("damaged" in note for note in meta.warnings)
    if "100" in second:  # the clock has gone on
        stated = probe(parts[1]).start - probe(parts[0]).start
        assert stated > 99
        assert (meta.timestamps[60], meta.time_conflict) == (pytest.approx(stated), "")
    elif "2.4" not in second:
        assert "its clock restarts" in meta.time_conflict
        assert frame_index(probe(path)) is None


def test_the_headers_of_a_chained_stream_are_no_frames(tmp_path):
    copied = run(tmp_path / "copied.ogv", "-i", str(joined(tmp_path, "ogv", THEORA, 3).path), "-c", "copy")
    with contextlib.closing(Reader(entry(copied), OPTIONS)) as reader:
        assert len(reader) == 120


@slow
def test_a_recording_after_the_frames_in_use_counts_too(tmp_path):
    assert_jumps_are_right(joined(tmp_path, "vob", MPEG2[:4], 0), (15, 55), FramesOptions(max_frames=58))


@slow
@pytest.mark.parametrize(("suffix", "codec", "start"), [("ts", MARKED, 0), ("ts", MARKED, 100), ("mkv", H264, 2.3)])
def test_the_viewer_has_the_same_frames_and_times(tmp_path, suffix, codec, start):
    assert_same(joined(tmp_path, suffix, codec, start), FramesOptions(), SMALL)


@slow
@pytest.mark.parametrize(("name", "codec"), [("a.m2v", MPEG2[:4]), ("a.mjpeg", ("-c:v", "mjpeg"))])
def test_a_stream_without_a_container_is_read_from_its_start(tmp_path, name, codec):
    assert_jumps_are_right(entry(encode(tmp_path / name, moving(100), *codec, fps="25")), (35, 55))


@pytest.mark.parametrize(("suffix", "codec"), [("ts", H264), ("mpg", MPEG2)])
def test_a_single_recording_keeps_its_index(tmp_path, suffix, codec):
    """Also if its clock starts late, and its sound before its picture."""
    video = encode(tmp_path / f"a.{suffix}", moving(), *codec, fps="25")
    inputs = "-f", "lavfi", "-i", "sine=d=2", "-itsoffset", "0.3", "-i", str(video)
    path = run(tmp_path / f"b.{suffix}", *inputs, "-c:v", "copy", "-output_ts_offset", "500")
    assert index_of(probe(path), read_frames(entry(path), OPTIONS)[1])
    assert suffix == "mpg" or frame_index(probe(path))
