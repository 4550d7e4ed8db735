"""Every kind of video file that people bring, by what ffmpeg says about its streams."""

import subprocess

import cv2
import numpy as np
import pytest
from imageio_ffmpeg import get_ffmpeg_exe

from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.containers import CONTAINERS, container_of
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.decoding.ffmpeg import probe
from everypoint.data.video.reader import Reader
from everypoint.data.video.sizes import source_sizes
from everypoint.data.video.sources.discover import Entry, discover
from everypoint.errors import InputError
from tests.unit.data.video.clips import encode, pattern, run
from tests.unit.data.video.decoding.test_decode import EXACT, smooth
from tests.unit.data.video.test_reader import known_early

AS_IS = FramesOptions(max_side=None, on_cut="ignore")
MPEG2 = ("-c:v", "mpeg2video", "-q:v", "2", "-pix_fmt", "yuv420p")
H264 = ("-c:v", "libx264", "-crf", "10", "-pix_fmt", "yuv420p")
ENDINGS = {  # what cameras, laboratories, editing programs and old discs bring
    "phone.m4v": ("-f", "mp4", *H264),
    "phone.3gp": H264,
    "old.3g2": H264,
    "web.f4v": H264,
    "lab.mpg": MPEG2,
    "disc.vob": MPEG2,
    "stream.m2v": MPEG2,
    "cam.MTS": ("-f", "mpegts", "-mpegts_m2ts_mode", "1", *H264),
    "tv.ts": H264,
    "win.wmv": ("-c:v", "wmv2", "-q:v", "2"),
    "flash.flv": ("-c:v", "flv", "-q:v", "2"),
    "broadcast.mxf": MPEG2,
    "free.ogv": ("-c:v", "libtheora", "-q:v", "10"),
    "raw.y4m": ("-pix_fmt", "yuv420p"),
    "pi.h264": H264,
    "pi.h265": ("-c:v", "libx265", "-crf", "10", "-x265-params", "log-level=none", "-pix_fmt", "yuv420p"),
    "test.ivf": ("-c:v", "libvpx", "-crf", "4", "-b:v", "4M"),
    "webcam.mjpeg": ("-c:v", "mjpeg", "-q:v", "2"),
    "tape.dv": ("-vf", "scale=720:576", "-pix_fmt", "yuv420p", "-r", "25"),
}


def read(path, options=AS_IS):
    return read_frames(Entry("v", "video", path), options)


def error(frames, reference):
    assert frames.shape == reference.shape
    return np.abs(frames.astype(int) - reference).mean()


@pytest.mark.slow
@pytest.mark.parametrize("name", ENDINGS)
def test_other_endings_are_read(tmp_path, name):
    reference = smooth(6, 96, 128)
    path = encode(tmp_path / name, reference, *ENDINGS[name], fps="25")
    (entry,) = discover(tmp_path)
    frames, meta = read_frames(entry, AS_IS)
    if name == "tape.dv":
        reference = np.stack([cv2.resize(frame, (720, 576), interpolation=cv2.INTER_CUBIC) for frame in reference])
    assert error(frames, reference) < 5
    assert meta.fps == pytest.approx(25)
    np.testing.assert_allclose(np.diff(meta.timestamps), 1 / 25, atol=0.0011)
    assert [note for note in meta.warnings if "damaged" in note or "incomplete" in note] == []
    video = Reader(Entry("v", "video", path), AS_IS)
    np.testing.assert_array_equal(video[4], frames[4])
    assert known_early(video.meta) == known_early(meta) | {"name": "v"}
    video.close()


@pytest.mark.slow
def test_every_format_is_told_by_its_first_bytes_alone(tmp_path):
    for name, options in ENDINGS.items():
        plain = encode(tmp_path / name, smooth(3, 96, 128), *options, fps="25").rename(tmp_path / "x")
        assert container_of(plain) in CONTAINERS


def test_what_is_left_out_is_named_with_the_reason(tmp_path, caplog):
    for name in ("GX01.MP4", "GX01.LRV", "old.rm", "photo.jpg", "notes.txt"):
        (tmp_path / name).write_bytes(b"x")
    reasons = {
        "GX01.LRV": "they are previews that a camera has stored beside its videos",
        "old.rm": "their format is not read; convert them to mp4, or to a folder of images",
        "photo.jpg": "they are single images; the images of a video need a folder of their own",
        "notes.txt": "they are neither videos nor folders of images",
    }
    discover(tmp_path)
    assert sorted(caplog.messages) == sorted(f"skipped, because {why}: {name}" for name, why in reasons.items())


# ------------------------------------------------------------------------------------------------ which stream


@pytest.mark.slow
def test_a_timecode_track_is_no_obstacle(tmp_path):
    """GoPro cameras, cameras for film and editing programs write one; ffmpeg then lists the streams as a group."""
    path = encode(tmp_path / "a.mov", pattern(6), "-timecode", "01:00:00:00", *EXACT["png.mov"])
    listing = subprocess.run([get_ffmpeg_exe(), "-i", str(path)], capture_output=True, text=True, check=False).stderr
    assert "tmcd" in listing
    np.testing.assert_array_equal(read(path)[0], pattern(6))


@pytest.mark.slow
def test_a_preview_before_the_film_is_not_taken_for_it(tmp_path):
    small = encode(tmp_path / "small.mkv", pattern(6, 12, 16, seed=1))
    film = encode(tmp_path / "film.mkv", pattern(6))
    both = run(tmp_path / "a.mkv", "-i", str(small), "-i", str(film), "-map", "0", "-map", "1", "-c", "copy")
    np.testing.assert_array_equal(read(both)[0], pattern(6))
    video = Reader(Entry("v", "video", both), AS_IS)
    np.testing.assert_array_equal(video[5], pattern(6)[5])
    video.close()


@pytest.mark.slow
def test_of_two_equal_cameras_the_first_one_is_read(tmp_path):
    left, right = (encode(tmp_path / f"{seed}.mkv", pattern(4, seed=seed)) for seed in range(2))
    both = run(tmp_path / "a.mkv", "-i", str(left), "-i", str(right), "-map", "0", "-map", "1", "-c", "copy")
    np.testing.assert_array_equal(read(both)[0], pattern(4))


# ------------------------------------------------------------------------------------------------ what pixels mean


def woven(tops, bottoms):
    """Interlaced frames: the even lines of one picture and the odd lines of a later one."""
    frames = tops.copy()
    frames[:, 1::2] = bottoms[:, 1::2]
    return frames


@pytest.mark.parametrize("first", ["top", "bottom"])
@pytest.mark.slow
def test_interlaced_video_shows_things_where_they_are(tmp_path, monkeypatch, first):
    """A disc moves by 4 pixels between the two halves of a picture: without a remedy it is 2 pixels off."""
    y, x = np.mgrid[:96, :160]
    fields = [((x - 30 - 4 * n) ** 2 + (y - 48) ** 2 < 300) * np.uint8(200) + np.uint8(20) for n in range(24)]
    fields = np.repeat(np.stack(fields)[..., None], 3, axis=3)
    early, late = fields[::2], fields[1::2]
    frames = woven(early, late) if first == "top" else woven(late, early)
    order = ("-x264opts", "tff=1" if first == "top" else "bff=1", "-flags", "+ildct+ilme")
    path = encode(tmp_path / "a.mp4", frames, *H264, *order, "-g", "5", fps="25")
    assert probe(path).fields == {"top": "tff", "bottom": "bff"}[first]
    got, meta = read(path)
    for t in range(1, 11):
        weight = got[t, ..., 0].astype(float) - 20
        assert (weight * x).sum() / weight.sum() == pytest.approx(30 + 8 * t, abs=0.3)
    assert meta.frames == 12
    monkeypatch.setattr("everypoint.data.video.frame_cache.JUMP", 0)
    video = Reader(Entry("v", "video", path), AS_IS)
    for t in (10, 5, 1, 6):
        np.testing.assert_array_equal(video[t], got[t])
    video.close()


@pytest.mark.slow
def test_whole_pictures_that_are_called_interlaced_stay_whole(tmp_path):
    """As camcorders store 25 pictures per second in a format for 50 half pictures."""
    plain = encode(tmp_path / "a.mp4", smooth(12, 96, 160), *H264, fps="25")
    called = encode(
        tmp_path / "b.mp4", smooth(12, 96, 160), *H264, "-x264opts", "tff=1", "-flags", "+ildct+ilme", fps="25"
    )
    assert probe(called).fields == probe(plain).fields == ""
    assert error(read(called)[0], smooth(12, 96, 160)) < 2


@pytest.mark.slow
def test_hd_without_a_colour_tag_has_the_colours_of_hd(tmp_path):
    """Players take untagged video of this size for BT.709, and smaller video for BT.601."""
    colours = np.zeros((2, 720, 1280, 3), np.uint8)
    colours[:] = (200, 60, 90)
    clean = ("-bsf:v", "h264_metadata=colour_primaries=2:transfer_characteristics=2:matrix_coefficients=2")
    for matrix, width, fits in (("bt709", 1280, True), ("bt601", 1280, False), ("bt601", 640, True)):
        stored = colours[:, : width * 9 // 16, :width]
        scale = f"scale=out_color_matrix={matrix}:out_range=tv,format=yuv420p"
        path = encode(tmp_path / "a.mp4", stored, "-vf", scale, *H264, *clean)
        assert probe(path).untagged_hd == (width == 1280)
        assert (error(read(path)[0], stored) < 2) == fits


@pytest.mark.slow
def test_the_unused_byte_of_uncompressed_avi_is_no_transparency(tmp_path):
    frames = np.concatenate([pattern(4), np.zeros((4, 24, 32, 1), np.uint8)], axis=3)
    path = encode(tmp_path / "a.avi", frames, "-c:v", "rawvideo", "-pix_fmt", "bgra")
    np.testing.assert_array_equal(read(path)[0], pattern(4))


@pytest.mark.slow
def test_nearly_square_pixels_are_square(tmp_path):
    path = encode(tmp_path / "a.mkv", pattern(3), "-vf", "setsar=1281/1280", *EXACT["ffv1.mkv"])
    assert read(path)[1].warnings == []


@pytest.mark.slow
def test_two_thousand_frames_per_second(tmp_path):
    for count in (7, 12, 30):
        path = encode(tmp_path / f"{count}.mp4", pattern(count), *H264, fps="2000")
        _, meta = read(path)
        assert (meta.frames, meta.fps, meta.warnings) == (count, 2000.0, [])


@pytest.mark.slow
def test_a_stored_size_is_planned_as_it_is_shown(tmp_path):
    upright = encode(tmp_path / "a.mp4", smooth(3), *H264)
    turned = run(tmp_path / "b.mp4", "-display_rotation:v:0", "90", "-i", str(upright), "-c", "copy")
    size = source_sizes([Entry("v", "video", turned)])["v"]
    assert (size.height, size.width) == read(turned)[0].shape[1:3]


# ------------------------------------------------------------------------------------------------ what is refused


@pytest.mark.slow
def test_titles_cannot_pretend_to_be_streams(tmp_path):
    plain = encode(tmp_path / "a.mov", pattern(3), *EXACT["png.mov"])
    line = "Stream #0:7: Video: h264, yuv420p, 999x999, 1 fps"
    titles = ("-metadata", f"{line}=x", "-metadata", f"title=x\n  {line}", "-metadata:s:v", f"{line}=x")
    path = run(tmp_path / "b.mov", "-i", str(plain), "-c", "copy", "-movflags", "use_metadata_tags", *titles)
    assert probe(path).size == (24, 32)


def test_sound_in_a_container_for_video_is_one_sentence(tmp_path):
    path = run(tmp_path / "a.wmv", "-f", "lavfi", "-i", "sine=duration=1", "-c:a", "wmav2")
    with pytest.raises(InputError, match="no video stream"):
        read(path)


@pytest.mark.slow
def test_the_start_of_a_format_is_not_enough(tmp_path):
    starts = {
        "a.ts": b"G" * 2000,
        "a.mpg": b"\0\0\x01\xba" * 9,
        "a.mxf": b"\x06\x0e\x2b\x34",
        "a.dv": b"\x1f\x07\0\x3f",
    }
    for name, start in starts.items():
        (tmp_path / name).write_bytes(start)
        with pytest.raises(InputError) as caught:
            read(tmp_path / name)
        assert "\n" not in str(caught.value)
