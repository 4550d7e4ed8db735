"""Video files with a narrow range of 16-bit values, and files whose size changes midway."""

import contextlib

import cv2
import numpy as np
import pytest

import everypoint
from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.decoding.ffmpeg import probe
from everypoint.data.video.lazy import LazyFrames
from everypoint.data.video.originals import originals_of
from everypoint.data.video.reader import Reader
from everypoint.data.video.sources.discover import only_entry
from tests.unit.data.video.clips import encode, run

TEXTURE = cv2.resize(np.random.default_rng(0).random((20, 30)), (120, 80))
GLIDING = np.stack([TEXTURE[10 - t : 74 - t, 20 - 2 * t : 116 - 2 * t] for t in range(8)])  # by (2, 1) px per frame


def read(path, **options):
    return read_frames(only_entry(path), FramesOptions(on_cut="ignore", **options))


def deep(path, values, pixels="gray16le"):
    source = "-f", "rawvideo", "-pix_fmt", "gray16le", "-s", "96x64", "-framerate", "10", "-i", "-"
    return run(path, *source, "-c:v", "ffv1", "-pix_fmt", pixels, data=values.round().astype("<u2").tobytes())


@pytest.mark.parametrize("pixels", ["gray16le", "gray12le", "gbrp16le", "yuv444p16le"])
@pytest.mark.slow
def test_points_follow_a_picture_within_one_level_of_8_bits(tmp_path, pixels):
    path = deep(tmp_path / "a.mkv", 29900 + 240 * GLIDING, pixels)
    frames, _ = read(path)
    assert np.corrcoef(frames[..., 1].ravel(), GLIDING.ravel())[0, 1] > 0.98
    assert np.ptp(frames) > 180
    tracks = everypoint.track(path, [(0, 30, 30)], preset="draft")
    np.testing.assert_allclose(tracks.xy[-1, 0], (44, 37), atol=0.2)


@pytest.mark.slow
def test_one_range_serves_all_frames_wherever_reading_starts(tmp_path):
    path = deep(tmp_path / "a.mkv", 8000 + 200 * GLIDING + 50 * np.arange(8)[:, None, None])  # it warms up
    frames, _ = read(path)
    assert (np.diff(frames.mean(axis=(1, 2, 3))) > 10).all()
    assert 0 < frames.min() < frames.max() < 255
    np.testing.assert_array_equal(read(path, start=5)[0], frames[5:])


def test_a_wide_range_is_only_scaled(tmp_path):
    frames, _ = read(deep(tmp_path / "a.mkv", 65535 * (0.2 + 0.5 * GLIDING)))
    assert np.abs(frames[..., 0] - 255 * (0.2 + 0.5 * GLIDING)).max() < 1.5  # ffmpeg divides by 256, not 257


@pytest.fixture(scope="module")
def changing(tmp_path_factory):
    """Five frames of 96x64, five of 192x128 and five upright ones of 32x64. A square tells the number of each."""
    folder, data = tmp_path_factory.mktemp("changing"), b""
    for part, (height, width) in enumerate([(64, 96), (128, 192), (64, 32)]):
        frames = np.full((5, height, width, 3), 250, np.uint8)
        square = np.s_[:, height * 3 // 8 : height * 5 // 8, (width - height // 4) // 2 : (width + height // 4) // 2]
        frames[square] = 10 * np.arange(5 * part, 5 * part + 5)[:, None, None, None]
        data += encode(folder / "a.h264", frames, "-pix_fmt", "yuv420p", "-bf", "0", "-crf", "5").read_bytes()
    return run(folder / "a.mp4", "-r", "10", "-f", "h264", "-i", "-", "-c", "copy", data=data)


def numbers(frames):
    return [round(frame[len(frame) // 2, frame.shape[1] // 2, 0] / 10) for frame in frames]


@pytest.mark.slow
def test_frames_of_another_size_keep_their_shape_and_are_no_damage(changing):
    frames, meta = read(changing)
    assert (frames.shape, numbers(frames)) == ((15, 64, 96, 3), list(range(15)))
    middle = frames[:, :, 36:60, 0] < 195
    assert set(middle[:, 32].sum(axis=1)) == set(middle[:, :, 12].sum(axis=1)) == {16}  # a square in all
    assert frames[10:, :, :32].max() == frames[10:, :, 64:].max() == 0
    (warning,) = meta.warnings
    assert "changes midway, from 96x64 to 32x64" in warning


@pytest.mark.slow
def test_frames_keep_their_numbers_across_the_change_for_every_reader(changing):
    options = {"start": 6, "stride": 2, "max_side": 48}
    (frames, meta), entry = read(changing, **options), only_entry(changing)
    assert numbers(frames) == numbers(originals_of(entry, meta)(range(5))) == [6, 8, 10, 12, 14]
    np.testing.assert_array_equal(LazyFrames(entry, meta)[3], frames[3])
    with contextlib.closing(Reader(entry, FramesOptions(**options))) as reader:
        np.testing.assert_array_equal(reader[:], frames)


def test_a_turned_video_keeps_its_shape_too(changing, tmp_path):
    frames, meta = read(run(tmp_path / "a.mp4", "-display_rotation", "90", "-i", str(changing), "-c", "copy"))
    assert np.abs(frames.astype(int) - np.rot90(read(changing)[0], axes=(1, 2))).mean() < 0.5
    (warning,) = meta.warnings
    assert "fitted into 64x96" in warning


@pytest.mark.slow
def test_an_interlaced_video_keeps_its_shape_too(tmp_path):
    woven = (
        "-vf",
        "tinterlace=interleave_top,setfield=tff",
        "-flags",
        "+ildct+ilme",
        "-pix_fmt",
        "yuv420p",
        "-f",
        "h264",
    )
    sources = (("-f", "lavfi", "-i", f"testsrc2=s={size}:d=2,lutyuv=y=100+val/2") for size in ("128x96", "64x96"))
    (path := tmp_path / "a.h264").write_bytes(b"".join(run(tmp_path / "b", *of, *woven).read_bytes() for of in sources))
    frames, _ = read(path)
    assert probe(path).fields == "tff"
    assert len(frames) == 50
    assert frames[25:, :, :32].max() == frames[25:, :, 96:].max() == 0
    assert frames[25:, :, 32:96].max(axis=3).min() > 0
