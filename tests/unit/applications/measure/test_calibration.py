"""Times, lengths and shapes follow the video's own calibration, from its file to measures and exports."""

import dataclasses
import json

import cv2
import numpy as np
import pandas as pd
import pytest
from PIL import Image

from everypoint.applications.report.overlay import draw_overlay
from everypoint.base.artifacts.runs.notes import notes_of
from everypoint.base.artifacts.video import load_meta
from everypoint.config.sections import FramesOptions, OverlayOptions
from everypoint.data.video.calibration import completed
from everypoint.data.video.decoding.decode import read_array, read_frames
from everypoint.data.video.decoding.ffmpeg import probe
from everypoint.data.video.decoding.stills import STILL_FPS
from everypoint.data.video.reader import Reader
from everypoint.data.video.sources.discover import only_entry
from everypoint.pipeline.stages.applications import measure
from tests.stages import call
from tests.unit.applications.measure.made import GRID, moved, tracks_of
from tests.unit.data.video.clips import LOSSLESS, encode, pattern, run

AS_IS = FramesOptions(on_cut="ignore")
FRAMES = pattern(10)
OME = '<?xml version="1.0"?><OME><Image><Pixels DimensionOrder="XYCZT" SizeZ="1" {}></Pixels></Image></OME>'
SCALED = 'TimeIncrement="250" TimeIncrementUnit="ms" PhysicalSizeX="0.2" PhysicalSizeY="0.2"'


def stack(path, description, resolution=(2, 2), **options):
    first, *others = (Image.fromarray(frame[..., 0]) for frame in FRAMES)
    options |= {"description": description.encode(), "x_resolution": resolution[0], "y_resolution": resolution[1]}
    first.save(path, save_all=True, append_images=others, **options)
    return only_entry(path)


def tracked(meta, xy, ids=None):
    """Tracks [T, N, 2] as a tracker records them of this video."""
    return tracks_of(xy, ids, meta.fps / meta.stride, meta.original_size, **json.loads(json.dumps(meta.for_tracks)))


def gliding(meta, step, starts=((5, 5),), ids=None):
    return tracked(meta, np.arange(meta.frames)[:, None, None] * meta.stride * np.array(step) + starts, ids)


@pytest.mark.parametrize(
    ("description", "resolution", "seconds", "speed", "unit"),
    [
        ("ImageJ=1.54f\nfinterval=3\nunit=micron\n", (2, 2), 3, 2.5 / 3, "um/s"),
        ("ImageJ=1.54f\nfinterval=2\ntunit=min\nunit=\\u00B5m\nfps=7\n", (2, 2), 120, 2.5 / 120, "um/s"),
        ("ImageJ=1.54f\nfinterval=0.5\ntunit=msec\nunit=mm\n", (1, 4), 5e-4, 10**0.5 / 5e-4, "mm/s"),
        ("ImageJ=1.54f\nfinterval=1\ntunit=hours\nunit=nm\n", (0.01, 0.01), 3600, 0.5 / 3600, "um/s"),
        ("ImageJ=1.54f\nfinterval=3\nunit=pixel\n", (1, 1), 3, 5 / 3, "px/s"),
        (OME.format(SCALED), (72, 72), 0.25, 4, "um/s"),
    ],
)
@pytest.mark.parametrize("big", [False, True])
def test_a_stack_is_measured_in_its_own_units(tmp_path, caplog, description, resolution, seconds, speed, unit, big):
    entry = stack(tmp_path / "a.tif", description, resolution, big_tiff=big)
    meta = read_frames(entry, FramesOptions(start=1, stride=2, max_side=16, on_cut="ignore"))[1]
    measures = gliding(meta, (3, 4)).measure(window=5)
    np.testing.assert_allclose(measures.time, 2 * seconds * np.arange(5))
    np.testing.assert_allclose(measures.speed("0").value, speed, rtol=1e-5)
    assert (measures.speed("0").unit, measures.time_base, caplog.text) == (unit, "video", "")


def test_channels_of_an_ome_tiff_are_not_taken_for_time(tmp_path):
    frames, _ = read_frames(stack(tmp_path / "a.tif", OME.format('SizeC="2" SizeT="5"')), AS_IS)
    np.testing.assert_array_equal(frames[..., 0], FRAMES[::2, ..., 0])
    plain, _ = read_frames(stack(tmp_path / "b.tif", OME.format('SizeC="10" SizeT="1"')), AS_IS)  # axes without names
    assert len(plain) == 10


def test_the_viewer_and_earlier_descriptions_get_the_same_calibration(tmp_path):
    entry = stack(tmp_path / "a.tif", "ImageJ=1.54f\nfinterval=3\nunit=micron\n")
    meta = read_frames(entry, AS_IS)[1]
    reader = Reader(entry, AS_IS)
    reader.close()
    assert reader.meta.for_tracks == meta.for_tracks
    earlier = dict(list(dataclasses.asdict(meta).items())[:14])
    earlier |= {"fps": 25.0, "timestamps": [t / 25 for t in range(10)], "frames_sha256": "0"}
    (tmp_path / "video.json").write_text(json.dumps(earlier))
    assert completed(load_meta(tmp_path), entry) == completed(meta, entry) == meta


def test_a_time_lapse_is_played_like_other_images(tmp_path):
    frames, meta = read_frames(stack(tmp_path / "a.tif", "ImageJ=1.54f\nfinterval=7200\n"), AS_IS)
    tracks = gliding(meta, (1, 1))
    draw_overlay(frames, tracks, OverlayOptions(max_side=64), tmp_path / "a.mp4")
    tracks.export("after-effects-transform", tmp_path / "a.txt")
    assert probe(tmp_path / "a.mp4").fps == 25
    assert "Units Per Second\t25\n" in (tmp_path / "a.txt").read_text()


@pytest.mark.slow_repeats
@pytest.mark.parametrize("kind", ["array", "print", "damaged", "mjpeg"])
def test_without_a_rate_speeds_are_per_frame(tmp_path, caplog, kind):
    if kind == "array":
        assert not read_array(FRAMES, AS_IS, float("25"))[1].assumed_rate
        meta = read_array(FRAMES, AS_IS, STILL_FPS)[1]
    elif kind == "mjpeg":
        meta = read_frames(only_entry(encode(tmp_path / "a.mjpeg", FRAMES, "-c:v", "mjpeg")), AS_IS)[1]
    else:
        description = "ImageJ=1.54f\nfinterval=NaN\nunit=furlong\n" if kind == "damaged" else "a photograph"
        meta = read_frames(stack(tmp_path / "a.tif", description, (72, 72)), AS_IS)[1]
    tracks = gliding(meta, (3, 4))
    assert tracks.measure(capture_fps=10).speed("0").value[0] == pytest.approx(50)
    assert not caplog.text
    speed, measures = tracks.measure().speed("0"), tracks.measure()
    assert (speed.value[0], speed.unit, measures.point("0")["ax"].unit) == (pytest.approx(5), "px/frame", "px/frame2")
    assert np.isnan(measures.time).all()
    assert "speeds are per frame; set capture_fps" in caplog.text


def test_the_run_and_the_table_tell_of_an_assumed_rate(tmp_path):
    entry, table = stack(tmp_path / "a.tif", ""), tmp_path / "a/measure/draft/measures.csv"
    gliding(read_frames(entry, FramesOptions(start=4))[1], (1, 1)).save(tmp_path / "tracks.npz")
    for options, base, notes in (({}, "frames", 1), ({"capture_fps": 5}, "capture_fps", 0)):
        call(measure, tracks=str(tmp_path / "tracks.npz"), file=entry.measure, options=options, output=str(table))
        rows = pd.read_csv(table)
        assert (set(rows.time_base), len(notes_of(tmp_path / "a"))) == ({base}, notes)
    assert (rows.t.tolist(), rows.frame.tolist()) == (list(range(6)), list(range(4, 10)))


# ----------------------------------------------------------------------------------- pixels that are not square


@pytest.fixture(scope="module")
def wide(tmp_path_factory):
    """A video of 32 x 24 pixels of 4:3."""
    return only_entry(encode(tmp_path_factory.mktemp("wide") / "a.mkv", FRAMES, "-vf", "setsar=4/3", *LOSSLESS))


@pytest.mark.slow
def test_speeds_and_angles_are_those_of_the_picture_as_shown(wide):
    tracks = gliding(read_frames(wide, AS_IS)[1], (3, 4), [(0, 0), (6, 0), (6, 8)], "abc")  # (4, 4) as shown
    for line in ([(0, 0), (15, 0)], [(0, 0), (0, 20)]):
        measures = tracks.calibrate(line, 2, "cm").measure()
        np.testing.assert_allclose(measures.speed("a").value, 10 * 32**0.5 / 10)
        np.testing.assert_allclose(measures.angle("b", "a", "c").value, 45)
    np.testing.assert_allclose(tracks.measure().distance("a", "b").value, 8)


@pytest.mark.slow
def test_turning_a_video_upright_turns_its_pixels(tmp_path):
    stored = encode(tmp_path / "a.mp4", FRAMES, "-vf", "setsar=4/3", "-pix_fmt", "yuv420p")
    assert (
        probe(run(tmp_path / "b.mp4", "-display_rotation", "90", "-i", str(stored), "-c", "copy")).pixel_aspect == 0.75
    )


@pytest.mark.parametrize("points", [GRID, GRID[[0, 30]]])
def test_a_surface_turns_rigidly_as_shown(points):
    stored = moved(points, tilt=0) / (2, 1)
    plane = tracks_of(stored, pixel_aspect=2).plane()
    np.testing.assert_allclose(plane.rotation, -2 * np.arange(12), atol=1e-4)
    np.testing.assert_allclose(plane.scale, 1 + np.arange(12) / 100, atol=1e-6)
    np.testing.assert_allclose(cv2.perspectiveTransform(stored[:1], plane.similarities[-1])[0], stored[-1], atol=1e-4)


@pytest.mark.slow
def test_exports_keep_the_shape(wide, tmp_path):
    frames, meta = read_frames(wide, AS_IS)
    tracks = gliding(meta, (0, -1), [(9, 20)])
    tracks.export("stabilised-video", tmp_path / "still.mp4", video=wide.path)
    tracks.export("after-effects-transform", tmp_path / "a.txt")
    draw_overlay(frames, tracks, OverlayOptions(max_side=86), tmp_path / "overlay.mp4")
    still, overlay = probe(tmp_path / "still.mp4"), probe(tmp_path / "overlay.mp4")
    assert (still.size, still.pixel_aspect, overlay.size, overlay.pixel_aspect) == ((24, 32), 4 / 3, (48, 86), 1)
    assert "Source Pixel Aspect Ratio\t1.33333\n" in (tmp_path / "a.txt").read_text()
