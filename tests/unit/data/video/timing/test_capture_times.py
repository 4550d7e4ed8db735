"""A frame has the time at which it was taken, or none."""

import csv

import cv2
import numpy as np
import pytest
import tifffile

import everypoint
from everypoint.base.artifacts.rates import played
from everypoint.base.artifacts.stored_tracks import save_tracks_csv
from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.sources.discover import discover, only_entry
from everypoint.errors import InputError
from tests.unit.data.video.clips import encode, pattern

H264 = "-c:v", "libx264", "-pix_fmt", "yuv420p"
WALL = cv2.GaussianBlur(np.random.default_rng(0).normal(size=(96, 400, 3)), (0, 0), 2)
WALL = (128 + 45 * WALL / WALL.std()).clip(0, 255).astype(np.uint8)


def panning(shifts):
    return np.stack([cv2.warpAffine(WALL, np.float32([[1, 0, -shift], [0, 1, 0]]), (160, 96)) for shift in shifts])


def rolling(shifts):
    """A small ball in front of a wall at rest."""
    frames = panning(np.zeros(len(shifts))) // 2
    return np.stack(
        [cv2.circle(of, (round(150 - x), 48), 5, (255,) * 3, -1) for of, x in zip(frames, shifts, strict=True)]
    )


def exact_tracks(path, shifts, clock="auto"):
    """The track of a point that moves with the picture, with all that a run records of its video."""
    meta = read_frames(only_entry(path).with_clock(clock), FramesOptions(on_cut="ignore"))[1]
    xy = np.float32([[(150 - shift, 48)] for shift in shifts])
    ones = np.ones((len(xy), 1), np.float32)
    return everypoint.Tracks(
        xy, ones > 0, ones, np.zeros((1, 3)), np.array(["a"]), meta.size, meta.fps, meta.for_tracks
    )


def rows_of(tracks, folder):
    save_tracks_csv(folder / "tracks.csv", tracks)
    tracks.measure().save(folder / "measures.csv")
    return (list(csv.DictReader((folder / f"{name}.csv").read_text().splitlines())) for name in ("tracks", "measures"))


def android(path, captured):
    tags = "-movflags", "use_metadata_tags", "-metadata", f"com.android.capture.fps={captured:.6f}"
    return encode(path, panning(2 * np.arange(20)), *H264, *tags, fps="30")


@pytest.mark.slow_repeats
@pytest.mark.parametrize(("captured", "true"), [(240, 240), (2, 2), (29.9, 30)])
def test_a_phone_notes_the_rate_of_slow_motion_and_of_a_time_lapse(tmp_path, captured, true):
    tracks = exact_tracks(android(tmp_path / "a.mp4", captured), 2 * np.arange(20))
    np.testing.assert_allclose(tracks.times, np.arange(20) / true)
    np.testing.assert_allclose(tracks.measure().speed("a").value, 2 * true)
    np.testing.assert_allclose(tracks.measure(capture_fps=100).speed("a").value, 200)
    assert played(tracks)[0] == 30


def test_a_conflict_withholds_times_and_speeds_until_an_option_decides(tmp_path):
    path, shifts = android(tmp_path / "a.mp4", 60), 2 * np.arange(20)  # slow motion, or dim light
    tracks = exact_tracks(path, shifts)
    with pytest.raises(InputError, match="plays at 30 .* notes 60.*capture_fps"):
        tracks.measure().speed("a")
    positions, measures = rows_of(tracks, tmp_path)
    assert {(row["time_s"], row["time_base"]) for row in positions + measures} == {("", "withheld")}
    assert {row["speed_px_s"] + row["ax_px_s2"] for row in measures} == {""}
    np.testing.assert_allclose([float(row["x_px"]) for row in measures], 150 - shifts)
    np.testing.assert_allclose(tracks.measure(capture_fps=60).speed("a").value, 120)
    np.testing.assert_allclose(exact_tracks(path, shifts, "none").measure().speed("a").value, 60)


def test_numbered_images_have_speeds_per_frame_of_their_source(tmp_path):
    (folder := tmp_path / "frames").mkdir()
    numbers = [t for t in range(12) if t != 5]
    for t, image in zip(numbers, panning(numbers), strict=True):
        cv2.imwrite(str(folder / f"{t:04d}.png"), image)
    positions, measures = rows_of(exact_tracks(folder, numbers), tmp_path)
    times = {(row["time_s"], row["source_time_s"], row["time_base"]) for row in positions}
    assert times == {("", "", "assumed 25 frames per second")}
    assert {(row["time_s"], row["time_base"], row["speed_px_frame"]) for row in measures} == {("", "frames", "1")}


@pytest.mark.slow
@pytest.mark.parametrize("suffix", [".ts", ".mpg", ".mkv"])
def test_a_long_dropout_stays_in_the_times(tmp_path, suffix):
    kept = "-vf", "select='lt(n,50)+gte(n,350)'", "-fps_mode", "passthrough"
    tracks = exact_tracks(
        encode(tmp_path / f"a{suffix}", pattern(400, 96, 128), "-g", "10", *kept, fps="25"), range(100)
    )
    np.testing.assert_allclose(tracks.times, np.r_[:50, 350:400] / 25, atol=0.041)  # MPEG-PS times only some frames


@pytest.mark.slow
def test_time_stamps_that_stand_still_are_a_conflict(tmp_path):
    tracks = exact_tracks(
        encode(tmp_path / "a.mkv", panning(range(20)), fps="2000"), range(20)
    )  # it counts milliseconds
    assert np.isnan(tracks.times).all()
    np.testing.assert_allclose(tracks.measure(capture_fps=2000).speed("a").value, 2000)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("scene", [panning, rolling])
@pytest.mark.parametrize(("taken", "stored"), [(24, 30), (25, 30), (15, 30), (12, 30), (24, 60), (20, 30), (50, 60)])
def test_a_conversion_to_a_higher_rate_keeps_a_steady_speed(tmp_path, scene, taken, stored):
    pictures = np.floor(np.arange(60) * taken / stored + 0.3)
    tracks = exact_tracks(encode(tmp_path / "a.mp4", scene(2 * pictures), *H264, fps=str(stored)), 2 * pictures)
    np.testing.assert_allclose(tracks.times, pictures / taken, atol=0.2 / stored)
    np.testing.assert_allclose(tracks.measure().speed("a").value, 2 * taken, rtol=0.01)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("lost", [[7, 19, 20, 33], list(range(4, 40, 5))])
def test_repeats_in_place_of_lost_pictures_keep_the_times_of_the_others(tmp_path, lost):
    pictures = np.maximum.accumulate(np.where(np.isin(np.arange(40), lost), 0, np.arange(40)))
    tracks = exact_tracks(encode(tmp_path / "a.mp4", panning(2 * pictures), *H264, fps="30"), 2 * pictures)
    np.testing.assert_allclose(tracks.times, pictures / 30, atol=1e-6)
    np.testing.assert_allclose(tracks.measure().speed("a").value, 60, rtol=1e-4)


@pytest.mark.slow_repeats
@pytest.mark.parametrize(
    "shifts",
    [np.r_[:20:2, [20] * 12, 22:40:2], (np.arange(16) - 7.5) ** 2, np.r_[0, 0, 0:30:2, 28, 28], np.arange(30) / 10],
    ids=["pause", "turning point", "start and stop", "crawl"],
)
def test_real_rest_is_no_repeat(tmp_path, shifts):
    tracks = exact_tracks(encode(tmp_path / "a.mp4", panning(shifts), *H264, fps="30"), shifts)
    np.testing.assert_allclose(tracks.times, np.arange(len(shifts)) / 30, atol=1e-6)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("scene", [rolling, panning])
@pytest.mark.parametrize(
    ("steps", "noise"),
    [
        (([3] * 6 + [0] * 4) * 4, 2),
        (([3] * 6 + [0] * 2) * 4, 0),
        (([3] * 8 + [0]) * 4, 0),
        (([3] + [0] * 3) * 8, 0),
        ([3, 3, 3, 0, 3, 3, 3, 3, 3, 3, 3, 3, 3, 0, 3, 3, 0, *[3] * 15, 0, 3, 3], 0),
        ([3, 2, 1, 0, 0, 0, 8, 5, 3] * 3, 0),
    ],
    ids=["long", "short", "regular", "ticking", "single frames", "flicks"],
)
def test_a_real_pause_is_no_repeat(tmp_path, scene, steps, noise):
    frames = scene(shifts := np.cumsum(steps)) + np.random.default_rng(0).normal(0, noise, (len(steps), 96, 160, 3))
    video = encode(tmp_path / "a.mp4", frames.clip(0, 255).astype(np.uint8), *H264, "-crf", "14", fps="30")
    np.testing.assert_allclose(exact_tracks(video, shifts).times, np.arange(len(steps)) / 30, atol=1e-6)


@pytest.mark.parametrize("has_fresh_noise", [True, False])
def test_the_noise_of_the_camera_tells_a_regular_pause_from_a_conversion(tmp_path, has_fresh_noise):
    pictures = np.floor(np.arange(30) * 0.8).astype(int)
    noise = np.random.default_rng(0).integers(0, 6, (30, 96, 160, 3), np.uint8)
    frames = np.minimum(rolling(3 * pictures), 250) + (noise if has_fresh_noise else noise[pictures])
    assert len(exact_tracks(encode(tmp_path / "a.mkv", frames), pictures).meta.get("repeats", ())) == 6 * (
        not has_fresh_noise
    )


@pytest.mark.parametrize("suffix", ["tif", "btf", "tf2", "tf8"])
def test_an_ome_tiff_has_the_times_of_its_planes(tmp_path, suffix):
    true = np.array([0, 2, 4, 66, 68, 70])
    planes = {"DeltaT": (1000.0 * (5 + true[:, None] + (0, 0.5))).ravel().tolist(), "DeltaTUnit": ["ms"] * 12}
    channels = pattern(6)[..., :2].transpose(0, 3, 1, 2)
    metadata = {"axes": "TCYX", "TimeIncrement": 2.0, "Plane": planes}
    tifffile.imwrite(tmp_path / f"a.ome.{suffix}", channels, ome=True, bigtiff=True, metadata=metadata)
    (entry,) = discover(tmp_path)
    frames, meta = read_frames(entry, FramesOptions(start=1, stride=2, on_cut="ignore"))
    np.testing.assert_array_equal(frames[..., 0], channels[1::2, 0])
    assert (meta.timestamps, meta.assumed_rate) == (true[1::2].tolist(), False)


def test_repeats_get_a_warning_that_names_the_option_for_stop_motion(tmp_path):
    entry = only_entry(encode(tmp_path / "a.mkv", rolling(3 * (np.arange(12) // 2))))
    (warning,) = read_frames(entry, FramesOptions())[1].warnings
    assert warning.startswith("6 frames repeat")
    assert warning.endswith("set frames.clock to none")
    assert not read_frames(entry.with_clock("none"), FramesOptions())[1].repeats
