"""Masks are written like the given ones, with the names of their frames, and their video plays like its source."""

import subprocess
from dataclasses import replace

import numpy as np
import pytest
from imageio_ffmpeg import get_ffmpeg_exe
from PIL import Image

import everypoint
from everypoint.applications.exports.layers import save_layers
from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.decoding.ffmpeg import probe
from everypoint.data.video.masks import label_type, read_masks
from everypoint.data.video.sources.discover import Entry, only_entry
from everypoint.pipeline.stages import frames as frames_stage
from everypoint.pipeline.stages.applications import overlay as overlay_stage
from tests.shared import shared
from tests.stages import call
from tests.unit.data.video.test_sidecars import META

FRAMES = np.zeros((3, 24, 32, 3), np.uint8)


def ffmpeg(*words):
    return subprocess.run([get_ffmpeg_exe(), "-v", "error", *map(str, words)], check=True, capture_output=True).stdout


def played(entry, folder, **options):
    """The header of the video that shows empty masks."""
    frames, meta = read_frames(entry, FramesOptions(**options))
    save_layers(folder, 0 * frames[..., 0], frames, meta, entry)
    return probe(folder / "video.mp4")


@pytest.mark.slow
@pytest.mark.parametrize("clip", ["dog", "india"])  # in grey, and with a palette
def test_masks_of_davis_are_written_as_davis_has_them(clip, tmp_path):
    files = sorted(shared(f"data/davis480_masks/{clip}").iterdir())[2:9:3]
    labels, palette = read_masks(dict(enumerate(files)), (480, 854))
    save_layers(tmp_path / "out", labels.values(), FRAMES, META, None, palette)
    for file in files:
        with Image.open(file) as theirs, Image.open(tmp_path / "out" / file.name) as ours:
            assert (ours.mode, ours.getpalette(), ours.tobytes()) == (
                theirs.mode,
                theirs.getpalette(),
                theirs.tobytes(),
            )


@pytest.mark.slow
@pytest.mark.parametrize(("largest", "suffix", "mode"), [(254, "png", "P"), (255, "png", "I;16"), (70000, "tif", "I")])
def test_every_id_is_written_under_the_name_of_its_frame(largest, suffix, mode, tmp_path):
    for t in range(1001, 1010):
        (tmp_path / f"shot.{t}.jpg").touch()
    labels = np.zeros((24, 32), label_type(largest))
    labels[:4], labels[-4:] = 1, largest
    save_layers(tmp_path / "out", [labels] * 3, FRAMES, META, Entry("v", "images", tmp_path))
    files = sorted((tmp_path / "out").glob("shot*"))
    assert [file.name for file in files] == [f"shot.{t}.{suffix}" for t in (1003, 1006, 1009)]
    with Image.open(files[0]) as image:
        assert image.mode == mode
    assert np.array_equal(read_masks({0: files[0]}, (24, 32)).labels[0], labels)


@pytest.fixture(scope="module")
def film(tmp_path_factory):
    """Two seconds in wide pixels, with a beep from 1.2 s on."""
    path = tmp_path_factory.mktemp("film") / "film.mp4"
    picture, beep = "testsrc=s=64x48:r=10:d=2,setsar=4/3", "aevalsrc='gte(t,1.2)*sin(3000*t)/2':d=2"
    ffmpeg("-f", "lavfi", "-i", picture, "-f", "lavfi", "-i", beep, "-pix_fmt", "yuv420p", path)
    return only_entry(path)


def beep(path):
    """When it begins and ends, in seconds."""
    samples = np.frombuffer(ffmpeg("-i", path, "-vn", "-ac", 1, "-ar", 8000, "-f", "f32le", "-"), np.float32)
    return np.flatnonzero(abs(samples) > 0.2)[[0, -1]] / 8000


@pytest.mark.slow
def test_the_video_has_the_sound_of_its_frames_and_their_pixels(film, tmp_path):
    video = played(film, tmp_path / "out", start=8, stride=2, max_frames=4)
    assert (video.fps, video.pixel_aspect) == pytest.approx((5, 4 / 3))
    assert beep(video.path) == pytest.approx([0.4, 0.8], abs=0.025)  # a packet of AAC has 21 ms


def test_the_overlay_has_the_sound_too(film, tmp_path):
    call(frames_stage, entry=film, options={"start": 8}, output=(frames := str(tmp_path / "frames" / "frames.npy")))
    everypoint.track(film.path, grid=2, preset="draft", start=8).save(tmp_path / "tracks.npz")
    files = {name: str(tmp_path / f"{name}.mp4") for name in ("overlay", "trails")}
    call(
        overlay_stage,
        tracks=str(tmp_path / "tracks.npz"),
        options={},
        frames=frames,
        entry=film,
        output=files["overlay"],
    )
    assert beep(files["overlay"]) == pytest.approx([0.4, 1.2], abs=0.025)


@pytest.mark.slow
@pytest.mark.parametrize("interval", [600, 3600])
def test_a_time_lapse_plays_like_any_images(interval, tmp_path):
    told = {"axes": "TYX", "finterval": interval}
    pytest.importorskip("tifffile").imwrite(
        tmp_path / "a.tif", np.zeros((12, 24, 32), "u1"), imagej=True, metadata=told
    )
    assert played(only_entry(tmp_path / "a.tif"), tmp_path / "out").duration == pytest.approx(12 / 25)


@pytest.mark.slow
def test_frames_keep_their_times_however_uneven_or_slow(tmp_path):
    frames = np.uint8([0, 80, 160, 240])[:, None, None, None] + FRAMES[0]
    for times in ([0, 0.1, 0.2, 0.5], [0, 3600, 7200, 10800], [0, 0.004, 0.008, 7200]):
        meta = replace(META, frames=4, start=0, stride=1, timestamps=times, fps=3 / times[-1])
        save_layers(tmp_path / "out", 0 * frames[..., 0], frames, meta, None)
        found, written = read_frames(only_entry(tmp_path / "out" / "video.mp4"), FramesOptions(on_cut="ignore"))
        assert (found.mean((1, 2, 3)) / 80).round().tolist() == [0, 1, 2, 3]
        assert written.timestamps == pytest.approx(times)
