"""Several files as one recording: their order, frames, times and gaps."""

import contextlib
import csv
import os
import pickle
from pathlib import Path

import numpy as np
import pytest

import everypoint
from everypoint.applications.exports.footage import footage
from everypoint.base.artifacts.rates import played
from everypoint.base.artifacts.stored_tracks import save_tracks_csv
from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.lazy import LazyFrames
from everypoint.data.video.reader import Reader
from everypoint.data.video.sources.discover import Entry, discover
from everypoint.data.video.sources.recording import joined_entry, rows_to_join
from everypoint.data.video.timing.chapters import recording_files
from everypoint.errors import InputError
from everypoint.interfaces.viewer.frames import open_frames
from everypoint.interfaces.viewer.videos import joined_video
from tests.unit.data.video.clips import LOSSLESS, encode, pattern, run
from tests.unit.trackers.live.scenes import sliding

FRAMES = pattern(16)
H264 = "-c:v", "libx264", "-pix_fmt", "yuv420p"


def read(entry, **options):
    return read_frames(entry, FramesOptions(on_cut="ignore", **options))


def touched(folder, *names):
    for name in names:
        (folder / name).touch()
    return [folder / name for name in names]


@pytest.fixture(scope="module")
def parts(tmp_path_factory):
    folder = tmp_path_factory.mktemp("parts")
    return [
        encode(folder / f"part{n}.mkv", frames) for n, frames in zip((8, 9, 10), np.split(FRAMES, [7, 8]), strict=True)
    ]


@pytest.mark.parametrize(
    "names",
    [
        ("GX010042.MP4", "GX020042.MP4", "GX010043.MP4"),
        ("GOPR0042.MP4", "GP010042.MP4", "GP020042.MP4"),
        ("GHAA0001.MP4", "GHAA0002.MP4", "GHAB0001.MP4"),
        ("DJI_0007_001.MP4", "DJI_0007_002.MP4"),
        ("part9.avi", "part10.avi"),
        ("run.ome.tif", "run_1.ome.tif", "run_10.ome.tif"),
        ("31-12-2024_235900.ts", "01-01-2025_000000.ts"),
        ("20240503_170400_NF.mp4", "20240503_170500_EF.mp4"),
    ],
)
def test_a_folder_or_a_pattern_gives_the_order_of_recording(tmp_path, names, caplog):
    files = touched(tmp_path, *names)
    touched(tmp_path, "GX010042.THM")
    assert recording_files([tmp_path]) == recording_files([tmp_path / "*"]) == recording_files(files) == files
    assert not caplog.text


def test_listed_files_keep_their_order_with_a_warning(tmp_path, caplog):
    files = touched(tmp_path, "a10.mp4", "a9.mp4")
    assert recording_files(files) == files
    assert "a10.mp4 is joined before a9.mp4" in caplog.text


@pytest.mark.parametrize(
    ("items", "says"),
    [
        (["a.mp4", "b.mp4"], "no video at"),
        (["a.mp4", "*.mp4"], "twice"),
        (["a.mp4", "a.tif"], "TIFF"),
        (["a.png"], "folder"),
    ],
)
def test_what_cannot_be_joined_is_refused(tmp_path, items, says):
    touched(tmp_path, "a.mp4", "a.tif", "a.png")
    with pytest.raises(InputError, match=says):
        recording_files([tmp_path / item for item in items])


def test_chapters_stay_separate_videos_and_get_advice(tmp_path, caplog, monkeypatch):
    monkeypatch.chdir(tmp_path)
    names = "GX010042.MP4", "GX020042.MP4", "GX010043.MP4", "DJI_0001_001.MP4", "DJI_0001_002.MP4", "DJI_0002_001.MP4"
    touched(tmp_path, *names)
    assert len(discover(Path())) == 6
    advice = [message.partition("`--join ")[2].partition("`")[0] for message in caplog.messages]
    assert advice == ["DJI_0001_001.MP4 DJI_0001_002.MP4", "GX010042.MP4 GX020042.MP4"]


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("start", "stride", "count"), [(0, 1, None), (2, 3, None), (7, 1, 2), (9, 2, 3), (0, 1, 3)])
def test_every_reader_gives_the_frames_and_times_of_one_file(parts, start, stride, count):
    options, entry = {"start": start, "stride": stride, "max_frames": count}, joined_entry(parts)
    (frames, meta), numbers = read(entry, **options), np.arange(16)[start::stride][:count]
    np.testing.assert_array_equal(frames, FRAMES[numbers])
    np.testing.assert_allclose(meta.timestamps, numbers / 10)
    assert (meta.warnings, meta.uneven_times, meta.fps) == ([], None, 10)
    lazy = pickle.loads(pickle.dumps(LazyFrames(Entry.from_json(entry.to_json()), meta)))
    np.testing.assert_array_equal([lazy[t] for t in reversed(range(len(frames)))], frames[::-1])
    with contextlib.closing(Reader(entry, FramesOptions(**options))) as reader:
        np.testing.assert_array_equal(reader[:], frames)
        assert (reader.meta.source_hash, reader.meta.files) == (meta.source_hash, meta.files)


def test_the_viewer_opens_a_recording(parts):
    with contextlib.closing(open_frames(joined_video([str(parts[0].parent)]))) as frames:
        np.testing.assert_array_equal(frames[:], FRAMES)


@pytest.mark.slow
@pytest.mark.parametrize(("suffix", "reset"), [(".mp4", "1"), (".mp4", "0"), (".ts", "0"), (".ts", "1"), (".mkv", "0")])
def test_the_segments_of_ffmpeg_are_the_whole_video_and_a_missing_one_is_a_gap(tmp_path, suffix, reset):
    whole = encode(tmp_path / "whole.mp4", pattern(60), *H264, "-g", "20", "-sc_threshold", "0")
    split = "-f", "segment", "-segment_time", "2", "-reset_timestamps", reset
    run(tmp_path / f"s%d{suffix}", "-i", str(whole), "-c", "copy", *split)
    frames, meta = read(joined_entry([tmp_path / "s*"]))
    np.testing.assert_array_equal(frames, read(Entry("whole", "video", whole))[0])
    np.testing.assert_allclose(meta.timestamps, np.arange(60) / 10, atol=0.002)
    assert not meta.warnings
    if reset == "0":
        meta = read(joined_entry([tmp_path / f"s[02]{suffix}"]))[1]
        np.testing.assert_allclose(meta.timestamps[19:21], [1.9, 4], atol=0.002)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("names", "created", "gap", "says"),
    [
        (("20240503_170400", "20240503_170402"), None, 0, ""),
        (("20240503_170400", "20240503_170403"), None, 0, ""),
        (("20240503_170450", "20240503_170510"), None, 18, "by their names"),
        (
            ("a", "b"),
            ("00:00", "00:12"),
            0,
            "withheld, because 10 s pass between a.mp4 and b.mp4 by their creation times",
        ),
        (("20240503_170510", "20240503_170450"), None, 0, "withheld, because 20240503_170510.mp4 and"),
        (("20240331_015958", "20240331_030000"), None, 0, ""),  # summer time begins
        (("a", "b"), ("00:00", "00:00"), 0, ""),
        (("a", "b"), ("00:02", "00:07"), 0, ""),  # the ends of the files
        (("GX010042", "GX020042"), ("00:00", "20:00"), 0, ""),  # a time-lapse
        (("GX010042", "GX030042"), ("00:00", "00:00"), 0, "withheld, because the chapters"),
    ],
)
def test_a_gap_between_files_stays_in_the_times(tmp_path, names, created, gap, says):
    tags = [("-metadata", f"creation_time=2024-05-03T17:{at}Z") for at in created] if created else [(), ()]
    files = [
        encode(tmp_path / f"{of}.mp4", pattern(n), *H264, *tag)
        for of, n, tag in zip(names, (20, 50), tags, strict=True)
    ]
    meta = read(entry := joined_entry(files))[1]
    assert (meta.timestamps[20], meta.fps, len(meta.warnings)) == (2 + gap, 10, bool(says))
    assert says in "".join(meta.warnings)
    assert ((seamless := read(entry.with_clock("none"))[1]).timestamps[20], seamless.warnings) == (2, [])
    if "creation times" in says:
        assert read(entry.with_clock("exif"))[1].timestamps[20] == 12


@pytest.mark.slow
@pytest.mark.parametrize("overlap", [1, 3, 10, 20])
def test_frames_that_the_next_file_repeats_count_once(tmp_path, overlap):
    frames = sliding(80, 1)[:, :96, :128]
    files = [
        encode(tmp_path / f"20240503_17040{n}.mp4", part, *H264)
        for n, part in ((0, frames[: 40 + overlap]), (4, frames[40:]))
    ]
    found, meta = read(entry := joined_entry(files))
    assert np.abs(found.astype(int) - frames).mean(axis=(1, 2, 3)).max() < 8  # H.264 is lossy
    np.testing.assert_allclose(meta.timestamps, np.arange(80) / 10)
    assert (meta.file_starts, meta.warnings) == ([0, 40], [])
    np.testing.assert_array_equal(LazyFrames(entry, meta)[39:42], found[39:42])


@pytest.mark.slow
def test_an_overlap_that_the_pictures_do_not_show_is_refused(tmp_path):
    files = [encode(tmp_path / f"20240503_17040{n}.mp4", pattern(60, seed=n), *H264) for n in (0, 3)]
    with pytest.raises(InputError, match="overlap by 3 s by their names, but their pictures do not tell where"):
        read(joined_entry(files))


def test_looping_videos_get_advice(tmp_path, caplog):
    touched(tmp_path, "GHAA0001.MP4", "GHAA0002.MP4")
    discover(tmp_path)
    assert caplog.text.count("are parts of one recording") == 1


def test_separate_videos_of_a_drone_or_a_gopro_get_no_advice(tmp_path, caplog):
    drone = "DJI_0001.MP4", "DJI_0002.MP4", "DJI_20240503170400_0003_D.MP4", "DJI_20240503170400_0003_T.MP4"
    files = touched(tmp_path, *drone, "GX010042.MP4", "GX010043.MP4", "GH010042.MP4")
    os.truncate(files[0], 4_000_000_000)
    assert (len(discover(tmp_path)), caplog.text) == (7, "")


@pytest.mark.slow
@pytest.mark.parametrize("speed", [0, 1])
def test_seamless_files_whose_rounded_names_suggest_an_overlap_keep_all_frames(tmp_path, speed):
    frames = sliding(68, speed)[:, :96, :128]
    files = [encode(tmp_path / f"20240503_17040{n}.mp4", of, *H264) for n, of in ((0, frames[:48]), (4, frames[48:]))]
    meta = read(joined_entry(files))[1]
    np.testing.assert_allclose(meta.timestamps, np.arange(68) / 10)
    assert meta.warnings == []


@pytest.mark.slow
def test_files_of_another_size_are_refused_and_a_damaged_one_is_named(parts, tmp_path):
    with pytest.raises(InputError, match=r"b\.mkv cannot be joined with part8\.mkv: its frames have 48x24"):
        read(joined_entry([parts[0], encode(tmp_path / "b.mkv", pattern(2, width=48))]))
    (cut := tmp_path / "cut.mkv").write_bytes(parts[2].read_bytes()[:-4000])
    frames, meta = read(joined_entry([cut, parts[0]]))
    assert meta.warnings[0].startswith("cut.mkv: the file is")
    np.testing.assert_array_equal(frames[meta.file_starts[1] :], FRAMES[:7])


@pytest.mark.slow
@pytest.mark.parametrize("preset", ["draft", "quick"])
def test_three_files_give_the_tracks_of_one(tmp_path, preset):
    frames, points = sliding(9, 1.5)[:, :96, :128], [(0, 100, 50), (8, 40, 30)]
    files = [encode(tmp_path / f"{n}.mkv", part) for n, part in enumerate(np.split(frames, [3, 7]))]
    one, three = (
        everypoint.track(of, points, preset=preset, max_side=96) for of in (encode(tmp_path / "all.mkv", frames), files)
    )
    for name in ("xy", "visible", "confidence", "times"):
        np.testing.assert_array_equal(getattr(three, name), getattr(one, name))


@pytest.mark.slow
def test_tracks_name_their_place_in_the_files_and_find_them_again(tmp_path):
    names = "20240503_170400.mkv", "20240503_170500.mkv"
    files = [encode(tmp_path / name, part, *LOSSLESS) for name, part in zip(names, np.split(FRAMES, 2), strict=True)]
    tracks = everypoint.track(files, [(0, 9, 9)], preset="draft", start=3, stride=3, on_cut="ignore")
    save_tracks_csv(tmp_path / "tracks.csv", tracks)
    rows = [row[7:] for row in csv.reader((tmp_path / "tracks.csv").read_text().splitlines())]
    assert rows[0] == ["source_frame", "source_time_s", "source_file", "file_frame"]
    assert rows[2:4] == [["6", "0.6000", names[0], "6"], ["9", "60.1000", names[1], "1"]]
    assert played(tracks)[1].tolist() == [3, 6, 9, 12, 15]  # an editor puts the files end to end
    with footage(files[0], tracks) as frames:
        np.testing.assert_array_equal(frames[:], FRAMES[3::3])


def test_recordings_of_the_command_line_stay_apart():
    rows = rows_to_join([["a/1.mp4", "a/2.mp4"], ["b/1.mp4"]])
    assert [row["join"] for row in rows] == ["1-joined", "1-joined", "1-joined-2"]


def test_rows_of_a_list_are_joined_by_their_column(tmp_path):
    a, b, c, d = touched(tmp_path, "a.mp4", "b.mp4", "c1.mp4", "c2.mp4")
    rows = "a.mp4,ride,5,x", "c?.mp4,走行,,y", "b.mp4,Ride,,", "a.mp4,,,z", "a.mp4,late,,", "b.mp4,late,3,"
    (tmp_path / "list.csv").write_text("\n".join(["path,Join,start,label", *rows]), "utf-8")
    ride, other, alone, late = (clip.entry for clip in everypoint.list_clips(tmp_path / "list.csv"))
    assert (ride.name, ride.files, ride.listing.start, ride.listing.columns) == ("ride", (a, b), 5, {"label": "x"})
    assert (other.title, other.files, alone.name, alone.files) == ("走行", (c, d), "a", (a,))
    assert "line 7 of list.csv has a range" in late.listing.problem
