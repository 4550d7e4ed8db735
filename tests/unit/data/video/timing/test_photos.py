"""The order and the times of photos, by the naming schemes of real cameras and phones."""

import datetime
import functools
import io
import random
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

import everypoint
from everypoint.base.artifacts.rates import played
from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding.decode import read_frames
from everypoint.data.video.frame_names import FrameNames
from everypoint.data.video.paths import in_order
from everypoint.data.video.sources.discover import only_entry
from everypoint.data.video.timing.photos import in_time, photos_in
from everypoint.errors import InputError
from tests.unit.trackers.live.scenes import sliding

START = datetime.datetime(2024, 5, 3, 17, 4)
CLOCKS = {  # each with the seconds that it resolves
    "Android": (lambda at, _: f"IMG_{at:%Y%m%d_%H%M%S}", 1),
    "Samsung": (lambda at, _: f"{at:%Y%m%d_%H%M%S}", 1),
    "Xiaomi": (lambda at, _: f"IMG{at:%Y%m%d%H%M%S}", 1),
    "Pixel": (lambda at, _: f"PXL_{at:%Y%m%d_%H%M%S%f}"[:-3], 0.001),
    "Dropbox": (lambda at, _: f"{at:%Y-%m-%d %H.%M.%S}", 1),
    "macOS": (lambda at, _: f"Screenshot {at:%Y-%m-%d} at {at.hour % 12 or 12}.{at:%M.%S}\u202f{at:%p}", 1),
    "DJI": (lambda at, n: f"DJI_{at:%Y%m%d%H%M%S}_{n:04d}_D", 1),
    "Viofo": (lambda at, n: f"{at:%Y_%m%d_%H%M%S}_{n:04d}", 1),
    "Hikvision": (lambda at, _: f"192.168.1.64_01_{at:%Y%m%d%H%M%S%f}"[:-3] + "_TIMING", 0.001),
    "Motion": (lambda at, _: f"01-{at:%Y%m%d%H%M%S}-00", 1),
    "cron": (lambda at, _: f"{at:%Y-%m-%d_%H%M}", 60),
    "minutes": (lambda at, _: f"{at:%Y%m%d%H%M}", 60),
    "ISO": (lambda at, _: f"{at:%Y-%m-%dT%H-%M-%S.%f}", 1e-6),
    "short year first": (lambda at, _: f"cam_{at:%y%m%d_%H%M%S}", 1),
    "day first": (lambda at, _: f"{at:%d.%m.%Y_%H-%M-%S}", 1),
    "short day first": (lambda at, _: f"{at:%d-%m-%y_%H-%M-%S}", 1),
    "Japanese": (lambda at, _: f"{at:%Y}年{at:%m}月{at:%d}日{at:%H}時{at:%M}分{at:%S}秒", 1),
    "month first": (lambda at, _: f"{at:%m-%d-%Y %H.%M.%S}", 1),
    "month's name": (lambda at, _: f"{at:%d-%b-%Y_%H%M%S}", 1),
    "Unix in ms": (lambda at, n: f"{int(at.replace(tzinfo=datetime.UTC).timestamp())}00{n % 2}", 0.002),
    "TUM": (lambda at, _: f"{at.replace(tzinfo=datetime.UTC).timestamp():.6f}", 1e-5),
}
DATE_ORDERS = {
    "short year first": "year-month",
    "day first": "day-month",
    "short day first": "day-month",
    "month first": "month-day",
}
COUNTERS = ["IMG_{:04d}", "DSC_{:04d}", "DSC0{:04d}", "DSCF{:04d}", "GOPR{:04d}", "G001{:04d}", "P503{:04d}"]


def read(stems, clock="auto"):
    """Photos of these names, which need not exist."""
    return in_time([Path(name) for name in in_order([f"{stem}.jpg" for stem in stems])], clock)


def stems_of(photos):
    return [file.stem for file in photos.files]


@functools.cache
def plain_jpeg():
    Image.new("RGB", (16, 16)).save(data := io.BytesIO(), "JPEG")
    return data.getvalue()


def shoot(folder, stems, moments, zones=None):
    """Write photos with their capture times in EXIF; None leaves it out."""
    folder.mkdir(exist_ok=True)
    for number, (stem, at) in enumerate(zip(stems, moments, strict=True)):
        tags = Image.Exif()
        tags[306] = "2030:01:01 00:00:00"  # the last edit
        if at:
            tags.get_ifd(0x8769).update({36867: f"{at:%Y:%m:%d %H:%M:%S}", 37521: f"{at:%f}"[:2]})
            tags.get_ifd(0x8769).update({36881: zones[number]} if zones else {})
        data = tags.tobytes()
        (folder / f"{stem}.jpg").write_bytes(
            b"\xff\xd8\xff\xe1%b%b%b" % ((len(data) + 2).to_bytes(2), data, plain_jpeg()[2:])
        )
    return folder


def after(seconds, start=START):
    return [start + datetime.timedelta(seconds=float(second)) for second in seconds]


def drawn_times(draw, unit):
    """Seconds of an even, an interrupted or an uneven time-lapse, and a start near the end of an hour, day or year."""
    count, step = draw.randint(3, 40), unit * draw.choice([1, 2, 5, 10, 30, 60, 600, 3600])
    factors = draw.choice([[1], [1] * 8 + [50], [2, 5, 9, 17]])
    seconds = np.cumsum([0, *(step * draw.choice(factors) for _ in range(count - 1))])
    edge = datetime.datetime(
        draw.randint(2015, 2030), draw.choice([1, 3, 7]), draw.choice([1, 9]), draw.choice([0, 13])
    )
    return seconds, edge - datetime.timedelta(seconds=int(draw.choice(seconds)))


@pytest.mark.parametrize("scheme", CLOCKS)
def test_clocks_in_names_give_the_true_order_and_times_or_a_message(scheme):
    (name, resolution), draw, silent = CLOCKS[scheme], random.Random(scheme), 0
    for _ in range(20):
        (seconds, start), first = drawn_times(draw, max(1, resolution)), draw.choice([1, 4321, 9990])
        stems = [name(at, (first + n - 1) % 9999 + 1) for n, at in enumerate(after(seconds, start))]
        photos = read(stems)
        if photos.notes or photos.conflict:
            assert "frames.clock" in (photos.conflict or photos.notes[0])
            if scheme in DATE_ORDERS:
                assert stems_of(read(stems, DATE_ORDERS[scheme])) == stems
            continue
        silent += 1
        assert stems_of(photos) == stems
        times = photos.times or read(stems, "names").times  # a few may be counters
        assert times == pytest.approx(seconds, abs=resolution), stems
        silent -= not photos.times
    assert silent >= (3 if scheme in DATE_ORDERS else 15)


@pytest.mark.slow_repeats
@pytest.mark.parametrize("scheme", COUNTERS)
def test_counters_give_the_true_order_and_exif_the_true_times(tmp_path, scheme):
    draw = random.Random(scheme)
    for trial in range(6):
        seconds, start = drawn_times(draw, 1)
        first = draw.choice([draw.randint(1, 9000), 10001 - draw.randint(2, len(seconds))])
        stems = [scheme.format((first + n - 1) % 9999 + 1) for n in range(len(seconds))]
        alone = read(stems)
        assert (stems_of(alone), alone.places, alone.times) == (stems, list(range(len(stems))), None)
        assert bool(alone.notes) == (first > 9000)
        photos = photos_in(shoot(tmp_path / str(trial), stems, after(seconds, start)))
        assert (stems_of(photos), photos.notes) == (stems, [])
        np.testing.assert_allclose(photos.times, seconds)


@pytest.mark.parametrize(
    "stems",
    [
        [f"{n:06d}" for n in range(130)],
        [f"{n:06d}" for n in range(0, 3000, 100)],
        [f"{n:04d}" for n in range(0, 400, 10)],
        [f"{n:06d}" for n in (10, 50, 120, 135, 301)],
        [f"2024-05-03_{n:06d}" for n in range(70)],
        [f"2024-05-03_{n:06d}" for n in range(120, 140)],
        [f"2024-05-03_{n:04d}" for n in range(10, 60, 10)],
        [f"{1714755890 + n}" for n in range(30)],
        [f"{1500000000001 + n}" for n in range(30)],
        [f"{k:02d}{n:02d}" for k in (1, 2, 3) for n in range(1, 13)],  # no days and months
        [f"img{n:04d}" for n in (105, 312, 640, 1203)],
        [f"IMG_{n:04d}" for n in (*range(1, 6), *range(5000, 5005))],  # no wraps
        [f"frame_{n:04d}" for n in range(0, 10000, 101)],
        [f"frame_{n:03d}" for n in range(1000)],
        [f"{n:02d}" for n in (1, 2, 3, 97, 98, 99)],
        [f"VID_20240503_170400_{n:03d}" for n in range(1, 30)],  # the frames of an Android phone's video
        [f"IMG_20240503_170400_BURST{n:03d}" for n in range(1, 30)],
        [f"DJI_{n:04d}" for n in range(100, 160)],
        [f"codec_{n:02d}" for n in range(1, 20)],
        [f"{k:02d}_{n:02d}" for k in range(1, 13) for n in (1, 2, 3)],
        [f"{n:04d}" for n in (10, 20, 30, 2200)],
        [f"20240503_{n:04d}" for n in range(1, 140)],
        [f"20240503_170400_{n:06d}" for n in range(0, 200, 5)],
        [f"IMG-20240503-WA{n:04d}" for n in range(5, 20)],
        [f"{1000012345 + n}" for n in range(9)],
        [f"trial{k}_{n:02d}" for k in (1, 2) for n in range(30)],
        [f"{k:02d}_{n:02d}" for k in (1, 2) for n in range(30)],
    ],
    ids=lambda stems: stems[-1],
)
def test_counters_are_no_clocks(stems):
    photos = read(stems)
    assert (stems_of(photos), photos.times, photos.notes) == (stems, None, [])


@pytest.mark.parametrize("interval", [0.2, 0.4, 1.5, 2.5, 10.3])
def test_a_clock_of_whole_seconds_does_not_make_an_even_series_uneven(interval):
    moments = after(0.3 + interval * np.arange(40))
    steps = np.diff(read([f"{at:%Y%m%d_%H%M%S}_{n:04d}" for n, at in enumerate(moments)]).times)
    np.testing.assert_allclose(steps, interval, rtol=0.03)


@pytest.mark.parametrize("seconds", [[0, 10, 20, 31, 41, 51], [0, 3, 8, 10, 17, 21], [0, 2, 4, 6, 9, 12, 15, 18]])
def test_uneven_steps_that_rounding_does_not_explain_stay(seconds):
    assert read([f"{at:%Y%m%d_%H%M%S}" for at in after(seconds)])[2:] == (seconds, "file names", [], "")


def test_ten_digits_are_unix_times_only_on_request():
    stems = [str(1714755890 + step) for step in (0, 10, 25, 30)]
    assert "may be a Unix time or a number; set frames.clock to names or to none" in read(stems).conflict
    assert read(stems, "names")[2:] == ([0, 10, 25, 30], "file names", [], "")
    assert (read(stems, "none").times, read(stems, "none").conflict) == (None, "")


@pytest.mark.parametrize("first", [1520600400000, 1705031704000])
def test_unix_times_that_resemble_a_date_stay_unix_times(first):
    assert read([str(first + step) for step in (0, 250, 2001)]).times == [0, 0.25, 2.001]


def test_photos_a_month_apart_are_not_taken_for_those_of_one_night():
    stems = ["01-03-2024_180000", "01-04-2024_090000"]
    assert "set frames.clock to day-month or month-day" in read(stems).conflict
    assert read(stems, "day-month").times == [0, 31 * 86400 - 9 * 3600]


def test_a_date_with_two_readings_does_not_matter_within_one_day():
    assert read(["01-03-2024_180000", "01-03-2024_180010"])[2:] == ([0, 10], "file names", [], "")


def test_digits_after_a_date_may_count_or_begin_at_midnight():
    stems = [f"2024-05-03_{n:06d}" for n in range(4)]
    assert (read(stems).times, read(stems, "names").times) == (None, [0, 1, 2, 3])


@pytest.mark.parametrize("numbers", [range(1, 11), [1, 2, 3, 6, 7]])
def test_the_option_wrap_leaves_a_folder_alone_whose_counter_has_not_started_again(numbers):
    stems = [f"IMG_{number:04}" for number in numbers]
    assert stems_of(read(stems, "wrap")) == stems


def test_a_doubtful_wrap_names_the_option_that_chooses_it():
    stems = [f"IMG_{n:04d}" for n in (*range(9000, 9005), *range(1, 5))]
    assert "set frames.clock to wrap" in read(stems).notes[0]
    assert (stems_of(read(stems)), stems_of(read(stems, "wrap"))) == (sorted(stems), stems)


def test_steps_that_may_be_rounded_or_real_get_a_message():
    stems = [f"{at:%Y%m%d_%H%M%S}" for at in after([0, 1, 3, 4, 6, 7, 9])]
    assert "are read as a rounded 1.5 s; to take them literally, set frames.clock to names" in read(stems).notes[0]
    assert read(stems, "names")[2:] == ([0, 1, 3, 4, 6, 7, 9], "file names", [], "")


def test_the_start_of_a_session_is_no_time_of_its_photos():
    photos = read([f"{at:%Y%m%d_%H%M%S}_{n:03d}" for at in after([0, 300, 900]) for n in range(9)])
    assert photos.times is None
    assert "evenly spaced" in photos.notes[0]


def test_times_without_a_date_may_pass_midnight():
    stems = [f"{at:%H%M%S}" for at in after(range(0, 200, 10), datetime.datetime(2024, 5, 3, 23, 58))]
    photos = read(stems)
    assert (stems_of(photos), photos.times) == (stems, None)
    assert "235800.jpg is the first photo; set frames.clock to names" in photos.notes[0]
    assert read(stems, "names")[2:] == (list(range(0, 200, 10)), "file names", [], "")
    assert stems_of(read(stems, "none")) == sorted(stems)


def test_an_ambiguous_date_names_both_readings_and_the_option_chooses():
    stems = ["01-02-2024", "02-02-2024", "03-02-2024"]
    assert "set frames.clock to day-month or month-day" in read(stems).conflict
    assert read(stems, "day-month")[2:] == ([0, 86400, 2 * 86400], "file names", [], "")
    assert read(stems, "month-day")[2:] == ([0, 31 * 86400, 60 * 86400], "file names", [], "")


def test_a_clock_that_is_set_back_yields_to_the_counter_unless_it_has_its_zone(tmp_path):
    stems, moments = [f"IMG_{n:04d}" for n in range(1, 5)], after([0, 600, 1200 - 7200, 1800 - 7200])
    photos = photos_in(folder := shoot(tmp_path / "local", stems, moments))
    assert (stems_of(photos), photos.times) == (stems, None)
    assert "IMG_0002.jpg comes before IMG_0003.jpg by its number, but after it by the time in EXIF" in photos.conflict
    assert stems_of(photos_in(folder, "exif")) == stems[2:] + stems[:2]
    zoned = photos_in(shoot(tmp_path / "zoned", stems, moments, ["+02:00"] * 2 + ["+00:00"] * 2))
    assert (zoned.times, zoned.notes) == ([0, 600, 1200, 1800], [])


@pytest.mark.parametrize(
    ("start", "leap", "pause"),
    [
        ("2024-10-27 02:20", -3600, 0),
        ("2024-03-31 01:20", 3600, 0),
        ("2024-03-10 01:20", 3600, 0),
        ("2024-06-12 01:20", 0, 3600),
        ("2024-03-31 11:20", 0, 3600),  # on the day of the change
        ("2024-03-31 01:20", 0, 0),  # a camera that ignores it
    ],
)
def test_summer_time_is_undone_and_a_pause_of_an_hour_stays(tmp_path, start, leap, pause):
    true = 600 * np.arange(10) + pause * (np.arange(10) >= 4)
    shown = after(true + leap * (np.arange(10) >= 4), datetime.datetime.fromisoformat(start))
    counted, named = (
        [f"IMG_{n:04d}" for n in range(101, 111)],
        [f"{at:%Y%m%d_%H%M%S}_{n:04d}" for n, at in enumerate(shown)],
    )
    for stems, photos in ((counted, photos_in(shoot(tmp_path / "a", counted, shown))), (named, read(named))):
        assert (stems_of(photos), photos.times, photos.conflict) == (stems, true.tolist(), "")


@pytest.mark.parametrize(
    "scheme", ["%m%d_%H%M%S", "%m-%d_%H-%M", "%d.%m %H.%M.%S", "%b%d_%H%M", "%m%d%H%M", "cam_%m%d%H%M%S"]
)
@pytest.mark.parametrize("start", ["2024-05-03 21:10", "2024-05-31 21:10", "2024-12-31 21:10"])
def test_names_without_a_year_have_times_only_on_request(scheme, start):
    stems = [at.strftime(scheme) for at in after(1200 * np.arange(20), datetime.datetime.fromisoformat(start))]
    photos = read(stems)
    assert (stems_of(photos), photos.places, photos.times) == (stems, list(range(20)), None)
    photos = read(stems, "names")
    assert (stems_of(photos), photos.times, photos.conflict) == (stems, list(range(0, 24000, 1200)), "")


@pytest.mark.parametrize(("scheme", "step"), [("%m%d_%H%M%S", 10), ("%H%M%S", 1), ("%d%H%M%S", 60), ("%y%m%d", 86400)])
def test_digits_that_may_be_a_clock_leave_no_gaps(scheme, step):
    photos = read([at.strftime(scheme) for at in after(step * np.arange(200))])
    assert photos[1:] == (list(range(200)), None, "", [], "")


@pytest.mark.parametrize("numbers", [[*range(1, 30), *range(31, 59)], [*range(90, 99), 101], [0, 50, 100, 200, 250]])
def test_a_counter_keeps_its_gaps(numbers):
    photos = read([f"IMG_{number:06d}" for number in numbers])
    assert (photos.times, photos.places[-1] >= len(numbers)) == (None, True)


def test_a_counter_stays_one_where_the_option_names_ignores_exif():
    assert read([f"IMG_{number:04d}" for number in range(1201, 1240)], "names").times is None


def test_a_date_with_times_from_midnight_on_is_no_counter():
    stems = [f"{at:%Y%m%d_%H%M}" for at in after(21600 * np.arange(8), datetime.datetime(2024, 5, 3))]
    assert read(stems).times == list(range(0, 8 * 21600, 21600))


@pytest.mark.parametrize("scheme", ["%m%d", "%m-%d", "%d%m"])
def test_daily_photos_without_a_year_have_no_gap_at_the_end_of_a_month(scheme):
    stems = [at.strftime(scheme) for at in after(86400 * np.arange(90), datetime.datetime(2024, 4, 20))]
    photos = read(stems)
    assert (stems_of(photos), photos.places, photos.times) == (stems, list(range(90)), None)
    assert set(np.diff(read(stems, "day-month" if scheme == "%d%m" else "month-day").times)) == {86400}


def test_blanks_before_a_fraction_are_zeros(tmp_path):
    for t, fraction in enumerate([1020, 980, 1050, 940]):
        (tags := Image.Exif()).get_ifd(0x8769).update({36867: f"2024:05:03 17:04:0{t}", 37521: f"{fraction:4d}"})
        Image.new("RGB", (8, 8)).save(tmp_path / f"G025623{t}.JPG", exif=tags)
    np.testing.assert_allclose(photos_in(tmp_path).times, [0, 0.996, 2.003, 2.992], atol=0.001)


def test_exif_orders_names_without_a_counter_and_needs_all_photos(tmp_path):
    stems = ["f3a9", "0b7c", "d41d"]
    photos = photos_in(folder := shoot(tmp_path / "a", stems, after([0, 0.25, 0.75])))
    assert (stems_of(photos), photos.times) == (stems, [0, 0.25, 0.75])
    assert photos_in(folder, "names").times is None
    shoot(folder, ["e5"], [None])
    assert "e5.jpg has no capture time" in photos_in(folder).notes[0]
    with pytest.raises(InputError, match="no capture time"):
        photos_in(folder, "exif")


def test_names_and_exif_with_other_intervals_get_a_message(tmp_path):
    folder = shoot(tmp_path / "a", [f"{at:%Y%m%d_%H%M%S}" for at in after([0, 1, 2])], after([0, 60, 120]))
    assert "is 2 s after 20240503_170400.jpg by its name, but 120 s by EXIF" in photos_in(folder).conflict


@pytest.mark.parametrize("suffix", [".png", ".webp", ".tif"])
def test_other_formats_have_capture_times_too(tmp_path, suffix):
    for number, at in enumerate(after([0, 7, 9])):
        (tags := Image.Exif()).get_ifd(0x8769)[36867] = f"{at:%Y:%m:%d %H:%M:%S}"
        Image.new("RGB", (8, 8)).save(tmp_path / f"{number}{suffix}", exif=tags.tobytes())
    assert photos_in(tmp_path).times == [0, 7, 9]


def test_frames_have_the_names_and_times_of_their_photos(tmp_path):
    stems = ["a9998", "a9999", "a0001", "a0002", "a0003"]
    entry = only_entry(shoot(tmp_path / "a", stems, after([0, 45, 90, 200, 245])))
    assert [FrameNames(entry)[t] for t in range(5)] == stems
    meta = read_frames(entry, FramesOptions(start_time="1:30"))[1]
    assert (meta.start, meta.timestamps, meta.assumed_rate, meta.fps) == (2, [90, 200, 245], False, 1 / 45)


@pytest.mark.slow
def test_an_uneven_time_lapse_has_true_speeds_and_plays_one_photo_per_frame(tmp_path):
    seconds, frames = np.array([0, 10, 20, 50, 60, 70, 110, 120]), sliding(13, 1)
    for second, at in zip(seconds, after(seconds), strict=True):
        Image.fromarray(frames[second // 10]).save(tmp_path / f"IMG_{at:%Y%m%d_%H%M%S}.png")
    tracks = everypoint.track(tmp_path, [(0, 100, 80)], preset="draft")
    np.testing.assert_allclose(np.diff(tracks.xy[:, 0, 0]) / np.diff(tracks.times), -0.1, rtol=0.1)
    assert played(tracks)[1].tolist() == list(range(8))
